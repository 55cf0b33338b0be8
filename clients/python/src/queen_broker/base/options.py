"""Checks the names and types of options.

A method's signature is its list of options. The code that uses a value checks its range.
"""
import inspect
import logging
import numbers
import re
import types
import typing
from collections.abc import Callable, Collection, Iterator, Mapping
from datetime import timedelta
from difflib import get_close_matches
from functools import wraps
from typing import Any, TypeVar

from .broker_options import BROKER_OPTIONS
from .durations import Duration, seconds

log = logging.getLogger(__name__)

Class = TypeVar("Class", bound=type)

_MAX_WARNINGS = 1000  # that are remembered; a guess
# What Celery, BullMQ and the TypeScript library call each option.
_SPELLINGS = {
    "at": "eta run_at deliver_at",
    "backoff": "retry_backoff retry_backoff_max default_retry_delay",
    "completed_retention_seconds": "remove_on_complete",
    "cron": "pattern crontab schedule",
    "dead_letter_retention_seconds": "remove_on_fail",
    "delay": "countdown",
    "expires": "expires_at expires_in ttl",
    "job_id": "task_id deduplication",
    "job_retention_seconds": "result_expires",
    "lease_time": "lock_duration visibility_timeout",
    "limit": "limiter rate_limit",
    "no_retry_on": "dont_autoretry_for",
    "queue": "routing_key",
    "rate": "max duration",
    "retries": "max_retries attempts",
    "retry_limit": "retries max_retries attempts",
    "retry_on": "autoretry_for",
    "running": "concurrency",
    "start": "subscription_mode subscription_from auto_offset_reset",
    "task_defaults": "defaults default_job_options task_annotations",
    "timeout": "time_limit soft_time_limit",
    "timezone": "tz",
    "track": "ignore_result backend result_backend",
    "url": "broker broker_url connection",
}
# For names that belong elsewhere.
_ADVICE = {
    "acks_late": "a job is always acknowledged after it has run; see at_most_once",
    "batch": "only tasks and consumers have batches, and they cannot have steps",
    "bind": "call current_job() in the task",
    **dict.fromkeys(("limit", "limiter", "rate_limit"), "set limit with app.queue"),
    "limit_per_key": "set it with app.queue",
    "concurrency": "set it with app.queue or app.work",
    **dict.fromkeys(("retries", "max_retries", "attempts"), "set retries with app.task"),
    **dict.fromkeys(("time_limit", "soft_time_limit"), "set timeout with app.task"),
    **dict.fromkeys(("delay", "priority"), "set it with task.options"),
}
_WIDER: dict[type, tuple[type, ...]] = {
    int: (int, numbers.Integral), float: (float, int, numbers.Number), tuple: (tuple, list)}

_TYPES: dict[str, Any] = {
    "seconds": Duration, "ms": Duration, "number": float, "boolean": bool, "string": str}
QUEUE_OPTIONS = {name: _TYPES[kind] for name, kind in BROKER_OPTIONS.items() if name != "weights"}
"""The broker's, apart from those that `App.queue` has as parameters."""


class Warnings:
    """Logs what an App cannot reject, because a correct program may do the same."""

    def __init__(self) -> None:
        self._logged: set[str] = set()

    def warn(self, problem: str) -> None:
        """Logs each problem once."""
        if problem not in self._logged:
            if len(self._logged) >= _MAX_WARNINGS:
                self._logged.clear()
            self._logged.add(problem)
            log.warning("%s", problem)


class Options:
    """The options of one call, with the classes that their annotations allow."""

    def __init__(self, subject: str, hints: Mapping[str, Any], is_open: bool = False) -> None:
        self._subject = subject
        self._is_open = is_open
        self._classes = {name: tuple(_classes(hint)) for name, hint in hints.items()}
        self._accepted = {
            name: tuple(wider for each in classes for wider in _WIDER.get(each, [each]))
            for name, classes in self._classes.items()}

    def check(self, given: Mapping[str, object]) -> None:
        """Raises TypeError for an unknown name or a wrong type."""
        for name, value in given.items():
            if (accepted := self._accepted.get(name)) is None:
                if not self._is_open:
                    raise TypeError(unknown(self._subject, name, self._classes))
            elif type(value) not in accepted and not _matches(value, accepted):
                names = " or ".join(each.__name__ for each in self._classes[name])
                raise TypeError(f"the option {name} of {self._subject} must be {names}, "
                                f"not {type(value).__name__}".replace("NoneType", "None"))


def unknown(subject: str, name: str, known: Collection[str]) -> str:
    """Describes an unknown name, with the likely right one."""
    problem, plain = f"{subject} has no option {name}", _snake_case(name).removesuffix("_ms")
    likely = [each for each in known if plain in (each, *_SPELLINGS.get(each, "").split())]
    if not likely and plain in _ADVICE:
        return f"{problem}; {_ADVICE[plain]}"
    likely = likely or get_close_matches(plain, known, cutoff=0.75)
    return f"{problem}; did you mean {likely[0]}?" if likely else problem


def checked(cls: Class) -> Class:
    """Checks the keyword arguments of a class's public methods."""
    for name, method in list(vars(cls).items()):
        if inspect.isfunction(method) and not name.startswith("_"):
            setattr(cls, name, _checked(f"{cls.__name__}.{name}", method))
    return cls


def checked_constructor(cls: Class) -> Class:
    """Like `checked`, for the constructor."""
    setattr(cls, "__init__", _checked(cls.__name__, getattr(cls, "__init__")))
    return cls


def to_queue_options(queue: str, given: Mapping[str, Any]) -> dict[str, Any]:
    """Converts to the broker's names and units."""
    subject, converted = f"queue {queue}", {}
    options = Options(subject, QUEUE_OPTIONS)
    for key, value in given.items():
        if (name := _snake_case(key)) not in QUEUE_OPTIONS:
            known = [*QUEUE_OPTIONS, "concurrency", "limit", "limit_per_key", "weights"]
            raise TypeError(unknown(subject, key, known))
        if value is not None:
            options.check({name: value})
        is_text = isinstance(value, str) and QUEUE_OPTIONS.get(name) is Duration
        in_ms = BROKER_OPTIONS[name] == "ms"
        if in_ms or is_text or isinstance(value, timedelta):
            value = round(seconds(key, value) * (1000 if in_ms else 1))
        converted[re.sub("_(.)", lambda match: match[1].upper(), key)] = value
    if isinstance(lease := converted.get("leaseTime"), int) and lease > 3600:
        log.warning("leaseTime is %d seconds; a crashed worker's jobs return only then", lease)
    return converted


def _checked(subject: str, method: Callable[..., Any]) -> Callable[..., Any]:
    _, *parameters = inspect.signature(method).parameters.values()
    hints = {each.name: each.annotation for each in parameters
             if each.kind in (each.POSITIONAL_OR_KEYWORD, each.KEYWORD_ONLY)}
    if not hints:
        return method
    options = Options(subject, hints, parameters[-1].kind is inspect.Parameter.VAR_KEYWORD)

    def call(self: object, /, *args: Any, **given: Any) -> Any:
        if given:
            options.check(given)
        return method(self, *args, **given)

    async def call_async(self: object, /, *args: Any, **given: Any) -> Any:
        return await call(self, *args, **given)

    return wraps(method)(call_async if inspect.iscoroutinefunction(method) else call)


def _matches(value: object, accepted: tuple[type, ...]) -> bool:
    if isinstance(value, str):  # it is a collection too, but not the one that was meant
        return str in accepted or object in accepted
    return isinstance(value, accepted)


def _classes(hint: Any) -> Iterator[type]:
    kind, members = typing.get_origin(hint) or hint, typing.get_args(hint)
    if kind in (typing.Union, types.UnionType):
        yield from dict.fromkeys(each for member in members for each in _classes(member))
    elif kind is typing.Literal:
        yield from dict.fromkeys(map(type, members))
    elif typing.is_typeddict(kind):
        yield Mapping
    elif not isinstance(kind, type) or kind is Any or _is_protocol(kind):
        yield object
    else:
        yield kind


def _is_protocol(kind: type) -> bool:
    bases: tuple[object, ...] = kind.__bases__
    return typing.Protocol in bases


def _snake_case(name: str) -> str:
    return re.sub("(?<=[a-z])(?=[A-Z])", "_", name).lower()
