"""Keeps Django's language and time zone, here called the locale, separate for each job.

Each job starts from the context that the App's start hooks have left, and its changes end with it.
A copy of the context variables achieves that, except for the locale. Django keeps the locale in
asgiref's `Local`, which belongs to the thread before asgiref 3.8, and in 3.8 is one dictionary for
all copies of a context. From asgiref 3.12, other threads do not see it.

The worker runs the start and stop hooks through `call_hook`, and `middleware` puts `own_locale`
around each job of a Django project.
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
"""The locale that the start hooks have left. None means Django's defaults, because the hooks ran
before Django was configured.
"""


async def call_hook(hook: Callable[[], Any]) -> object:
    """Calls a start or stop hook, and keeps the changes that it makes to the context.

    A plain hook runs in a thread, and its context variables may hold objects that other threads
    cannot use. Only the locale of such a hook is therefore kept.
    """
    if inspect.iscoroutinefunction(hook):
        result = hook()
    else:
        context = copy_context()
        result = await asyncio.to_thread(lambda: context.run(_call_plain, hook))
        _START_LOCALE.set(context[_START_LOCALE])
    with _keeping_locale():
        # A plain hook may have returned a coroutine too, as an async one behind a decorator does.
        return await result if inspect.isawaitable(result) else result


def _call_plain(hook: Callable[[], Any]) -> Any:
    with _keeping_locale():
        return hook()


def own_locale(_job: object = None) -> AbstractContextManager[None]:
    """Returns a context manager that activates the start hooks' locale, and restores the former one
    at its exit. It accepts a job so that it can serve as a hook around a handler.
    """
    _unshare_locals()
    # If no start hook has run, the variable is unset, and the active locale stays.
    return _using(_START_LOCALE.get(_active()))


def with_active_locale(function: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps a function so that it runs with the caller's current locale.

    The worker uses this for a job's calls to an executor, whose threads all jobs share.
    """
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
    """Gives the current context its own copy of asgiref's dictionary.

    In asgiref 3.8, all copies of a context share one dictionary. Later versions copy it themselves.
    """
    for variable, value in copy_context().items():
        if variable.name == "asgiref.local" and type(value) is dict:
            variable.set(value.copy())


def _enters_context(call: "partial[Any]") -> bool:
    """Whether the call has the form `partial(context.run, function)`, as `to_thread` makes it."""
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
    """Runs a block with the start hooks' locale, and keeps its changes as the new start locale."""
    with own_locale():
        yield
        _START_LOCALE.set(_active())


def _active() -> _Locale | None:
    """Returns the active locale, or None if Django is not configured."""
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
    """Makes a locale the active one.

    Only the parts that differ from Django's defaults are activated, because activating a language
    needs Django's apps to be loaded.
    """
    if _active() == locale:
        return
    translation, timezone = _django_modules()
    translation.deactivate()
    timezone.deactivate()
    if locale and (default := _active()):  # the defaults are active now
        if locale.language is None:  # Django's value when translations are switched off
            translation.deactivate_all()
        elif locale.language != default.language:
            translation.activate(locale.language)
        if locale.zone not in (None, default.zone):
            timezone.activate(locale.zone)


def _django_modules() -> tuple[Any, Any]:
    return import_module("django.utils.translation"), import_module("django.utils.timezone")
