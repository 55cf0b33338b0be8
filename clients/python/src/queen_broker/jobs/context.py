"""Each job starts from the context that the start hooks leave, and its changes end with it.

A copy of the context variables does that, except for Django's language and time zone. Those are in
asgiref's `Local`, which belongs to the thread before asgiref 3.8, and in 3.8 is one dictionary for
all copies of a context.
"""
import asyncio
import inspect
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar, copy_context
from typing import Any

_ASGIREF = "asgiref.local"  # the name of the variable of each Local
# Django's public functions need its apps to be loaded, and cannot tell a default from a choice.
_DJANGO_MODULES = ("django.utils.translation.trans_real", "django.utils.timezone")

_Locale = dict[str, Any]
"""The active value of each of those modules that has one."""
_START_LOCALE: ContextVar[_Locale] = ContextVar("queen_broker.locale")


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
    for variable, value in copy_context().items():
        if variable.name == _ASGIREF:
            variable.set(dict(value))
    return _using(_START_LOCALE.get(_active()))


def with_active_locale(function: Callable[..., Any]) -> Callable[..., Any]:
    """For a call in a thread that jobs share."""
    return _using(_active())(function) if _locals() else function


@contextmanager
def _using(locale: _Locale) -> Iterator[None]:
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


def _locals() -> dict[str, Any]:
    found = {name: getattr(sys.modules.get(name), "_active", None) for name in _DJANGO_MODULES}
    return {name: local for name, local in found.items() if local is not None}


def _active() -> _Locale:
    return {name: local.value for name, local in _locals().items() if hasattr(local, "value")}


def _activate(locale: _Locale) -> None:
    for name, local in _locals().items():
        if name in locale:
            local.value = locale[name]
        elif hasattr(local, "value"):
            del local.value
