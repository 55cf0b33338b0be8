"""Keeps the paths that modules had in 0.3.0, for imports and for pickled objects."""
import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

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


def keep_old_paths() -> None:
    sys.meta_path.append(_Importer())
    for old, new in PATHS.items():
        if new in sys.modules:
            setattr(sys.modules[__package__], old.rpartition(".")[2], sys.modules[new])
