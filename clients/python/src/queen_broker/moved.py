"""Keeps the paths that modules had in 0.3.0, for imports, pickled objects and loggers."""
import logging
import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from .base.private_names import warn_of_change

_FOLDERS = {
    "base": ["arguments", "background", "durations", "options", "round_trip"],
    "client": ["admin", "handle", "outbox", "producer", "queue_requests", "queue_state", "sender",
               "task"],
    "jobs": ["job", "middleware", "notices", "registry", "tracing", "waking"],
    "jobs.steps": ["branches", "children", "failures", "functions", "journal", "replay", "states",
                   "steps", "waits"],
    "protocol": ["brokers", "compat", "identity", "limits", "message", "queues", "sql",
                 "transport"],
    "testing": ["memory", "testing_calls", "testing_loop", "testing_queue"],
}
PATHS = {f"{__package__}.{name}": f"{__package__}.{folder}.{name.removeprefix('testing_')}"
         for folder, names in _FOLDERS.items() for name in names}


class _Importer:
    """An old path gives the same module as the new one, so that a patch of either works."""

    def find_spec(self: Any, name: str, *_: object) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name in PATHS else None

    def create_module(self, _: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(PATHS[module.__name__])


class _RenamedLogger:
    """Applies the settings of a logger's old name too, once the program has used that name.

    One object under both names would not do: `dictConfig` would configure it under one name, and
    then disable or reset it under the other.
    """

    def __init__(self, logger: logging.Logger, old_name: str) -> None:
        self._logger = logger
        self._old_name = old_name
        vars(logger).update(isEnabledFor=self._is_enabled_for, handle=self._handle)

    def _is_enabled_for(self, level: int) -> bool:
        logger = self._merged()
        return type(logger).isEnabledFor(logger, level)

    def _handle(self, record: logging.LogRecord) -> None:
        logger = self._merged()
        if logger.name == self._old_name:
            record.name = logger.name
        type(logger).handle(logger, record)

    def _merged(self) -> logging.Logger:
        new, old = self._logger, _existing_logger(self._old_name)
        if old is None:
            return new
        # `dictConfig` disables the name that it does not list, so one with settings overrules that.
        in_use = [each for each in (new, old) if _has_settings(each) and not each.disabled]
        merged = logging.Logger((in_use or [new])[0].name)
        merged.parent, merged.disabled = new.parent, not in_use and (new.disabled or old.disabled)
        for each in in_use:
            merged.level = merged.level or each.level
            merged.propagate = merged.propagate and each.propagate
            merged.filters += [one for one in each.filters if one not in merged.filters]
            merged.handlers += [one for one in each.handlers if one not in merged.handlers]
        return merged


def _existing_logger(name: str) -> logging.Logger | None:
    """Unlike `logging.getLogger`, this creates none."""
    try:
        found = logging.root.manager.loggerDict.get(name)
    except AttributeError:
        warn_of_change("logging's loggerDict", "the short names of loggers have no effect")
        return None
    return found if isinstance(found, logging.Logger) else None


def _has_settings(logger: logging.Logger) -> bool:
    return bool(logger.level or logger.filters or logger.handlers or not logger.propagate)


def keep_old_paths() -> None:
    sys.meta_path.append(_Importer())
    for old, new in PATHS.items():
        if new in sys.modules:
            setattr(sys.modules[__package__], old.rpartition(".")[2], sys.modules[new])
        if logger := _existing_logger(new):
            _RenamedLogger(logger, old)
