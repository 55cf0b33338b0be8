"""Each job starts from the context that the start hooks leave, and its changes end with it.

A copy of the context variables does that, except for Django's language and time zone. Those are in
asgiref's `Local`, which belongs to the thread before asgiref 3.8, and in 3.8 is one dictionary for
all copies of a context. From 3.12, other threads do not see it.
"""
import asyncio
import inspect
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from contextvars import Context, ContextVar, copy_context
from datetime import tzinfo
from functools import partial
from importlib import import_module
from typing import Any, NamedTuple


class _Locale(NamedTuple):
    language: str | None
    zone: tzinfo | None


_START_LOCALE: ContextVar[_Locale | None] = ContextVar("queen_broker.locale")
"""None if the start hooks ran before Django was configured, which stands for its defaults."""


async def call_hook(hook: Callable[[], Any]) -> object:
    """Calls a start or stop hook, and keeps its changes.

    A plain one runs in a thread, and its variables may hold objects that other threads cannot use.
    Only its language and time zone are kept.
    """
    if inspect.iscoroutinefunction(hook):
        result = hook()
    else:
        context = copy_context()
        result = await asyncio.to_thread(lambda: context.run(_call_plain, hook))
        _START_LOCALE.set(context[_START_LOCALE])
    with _keeping_locale():
        return await result if inspect.isawaitable(result) else result


def _call_plain(hook: Callable[[], Any]) -> Any:
    with _keeping_locale():
        return hook()


def own_locale(_job: object = None) -> AbstractContextManager[None]:
    """Activates the language and time zone of the start hooks, and afterwards the former ones."""
    _unshare_locals()
    return _using(_START_LOCALE.get(_active()))


def with_active_locale(function: Callable[..., Any]) -> Callable[..., Any]:
    """For a call in a thread that jobs share."""
    if (locale := _active()) is None:
        return function
    if isinstance(function, partial) and _enters_context(function):
        # `to_thread` enters a copy of the job's context, which hides what was activated outside it.
        function = partial(function.func, _call_in_copy, locale, *function.args,
                           **function.keywords)
    return partial(_call_using, locale, function)


def _call_using(locale: _Locale, function: Callable[..., Any], /, *args: Any) -> Any:
    with _using(locale):
        return function(*args)


def _call_in_copy(locale: _Locale, function: Callable[..., Any], /, *args: Any, **more: Any) -> Any:
    _unshare_locals()
    _activate(locale)
    return function(*args, **more)


def _unshare_locals() -> None:
    """In asgiref 3.8, all copies of a context share one dictionary. Later versions copy it."""
    for variable, value in copy_context().items():
        if variable.name == "asgiref.local" and type(value) is dict:
            variable.set(value.copy())


def _enters_context(call: "partial[Any]") -> bool:
    return isinstance(getattr(call.func, "__self__", None), Context) and bool(call.args)


@contextmanager
def _using(locale: _Locale | None) -> Iterator[None]:
    former = _active()
    _activate(locale)
    try:
        yield
    finally:
        _activate(former)


@contextmanager
def _keeping_locale() -> Iterator[None]:
    with own_locale():
        yield
        _START_LOCALE.set(_active())


def _active() -> _Locale | None:
    """Returns None unless Django is configured."""
    settings = getattr(sys.modules.get("django.conf"), "settings", None)
    if settings is None or not settings.configured:
        return None
    translation, timezone = _django_modules()
    try:
        zone = timezone.get_current_timezone()
    except Exception:  # a project that uses no time zones need not have their database
        zone = None
    return _Locale(translation.get_language(), zone)


def _activate(locale: _Locale | None) -> None:
    """Activates only what differs from the defaults, because a language needs the apps loaded."""
    if _active() == locale:
        return
    translation, timezone = _django_modules()
    translation.deactivate()
    timezone.deactivate()
    if locale and (default := _active()):
        if locale.language is None:
            translation.deactivate_all()
        elif locale.language != default.language:
            translation.activate(locale.language)
        if locale.zone not in (None, default.zone):
            timezone.activate(locale.zone)


def _django_modules() -> tuple[Any, Any]:
    return import_module("django.utils.translation"), import_module("django.utils.timezone")
