"""Each job starts from the context that the start hooks leave, and its changes end with it.

A copy of the context variables does that, except for Django's language and time zone. Those are in
asgiref's `Local`, which belongs to the thread before asgiref 3.8, and in 3.8 is one dictionary for
all copies of a context.
"""
import asyncio
import inspect
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar, copy_context
from typing import Any

_ASGIREF = "asgiref.local"  # the name of the variable of each Local
# Django's public functions need its apps to be loaded, and cannot tell a default from a choice.
_DJANGO_MODULES = ("django.utils.translation.trans_real", "django.utils.timezone")

_Locale = dict[str, Any]
"""The active value of each of those modules that has one."""
_START_LOCALE: ContextVar[_Locale] = ContextVar("queen_broker.locale")


async def call_hook(hook: Callable[[], Any]) -> object:
    """Calls a start or stop hook, and keeps its changes. A plain one runs in a thread."""
    if inspect.iscoroutinefunction(hook):
        result = hook()
    else:
        context = copy_context()
        result = await asyncio.to_thread(lambda: context.run(_call_plain, hook))
        for variable, value in context.items():
            if variable.name != _ASGIREF:  # a Local may hold a client that threads cannot share
                variable.set(value)
    with _keeping_locale():
        return await result if inspect.isawaitable(result) else result


def _call_plain(hook: Callable[[], Any]) -> Any:
    with _keeping_locale():
        return hook()


@contextmanager
def own_locale(_job: object = None) -> Iterator[None]:
    """Activates the language and time zone of the start hooks, and afterwards the former ones."""
    for variable, value in copy_context().items():
        if variable.name == _ASGIREF:
            variable.set(dict(value))
    former = _active()
    _activate(_START_LOCALE.get(former))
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
