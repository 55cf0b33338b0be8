"""Receives SIGTERM and SIGINT, and keeps their handling out of the processes that tasks fork.

A service manager or a terminal signals every process, and a launcher such as uv or tini forwards
its own copy, so one request to stop often arrives twice.
"""
import _thread
import atexit
import math
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from time import monotonic, sleep
from types import FrameType
from typing import Any

STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)
_COPY_TIME = 1  # seconds by which a forwarded copy may follow the original; a guess
_workers: list[None] = []
_forking = threading.local()


class _Listener:
    """The signal handler of one worker.

    An idle worker can end before a copy arrives, and its program still has to clean up. The handler
    of a signal that was received therefore stays, and removes itself at a later signal. A signal
    that the program raises in order to end itself is not a copy, and is only delayed.
    """

    def __init__(self, stop: Callable[[], None], share: bool) -> None:
        self.ended = False
        self.ignores_until: dict[int, float] = {}
        self._stop = stop
        self._share = share
        self._pid = os.getpid()
        self._previous = {int(number): _current(signal.getsignal(number), number)
                          for number in STOP_SIGNALS}

    def __call__(self, number: int, frame: FrameType | None) -> None:
        if self.ended:
            if not self.ignores(number) and self._handles(number):
                signal.signal(number, self.previous(number))
                signal.raise_signal(number)
            elif frame and "raise_signal" in frame.f_code.co_names:  # that has no audit event
                self.raise_later(number)
            return
        self._stop()
        self.ignores_until.setdefault(number, monotonic() + _COPY_TIME)
        if self._share and self._has_host and callable(handler := self.previous(number)):
            handler(number, frame)
        elif number == signal.SIGINT and not self.ignores(number):
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
            os._exit(128 + number)  # the first process of a container survives that

    def previous(self, number: int) -> Any:
        return _current(self._previous[number], number)

    def ignores(self, number: int) -> bool:
        return self._pid == os.getpid() and monotonic() < self.ignores_until.get(number, -math.inf)

    def end(self) -> None:
        if signal.SIGTERM in self.ignores_until:
            self.ignores_until[signal.SIGTERM] = monotonic() + _COPY_TIME
        self.ended = True
        for number in STOP_SIGNALS:
            if self._handles(number) and (self._has_host or not self.ignores(number)):
                signal.signal(number, self.previous(number))
            elif self._handles(number):
                _watch_own_signals()

    def raise_later(self, number: int) -> None:
        """Sends a signal again once it is no longer ignored."""
        def send() -> None:
            while self.ignores(number):
                sleep(_COPY_TIME / 10)
            os.kill(self._pid, number)

        if self.ended and self.ignores(number):
            _thread.start_new_thread(send, ())  # interrupted code may hold the locks of `threading`

    def _handles(self, number: int) -> bool:
        handler: object = signal.getsignal(number)
        return handler is self

    @property
    def _has_host(self) -> bool:
        return callable(self.previous(signal.SIGTERM))


@cache
def _watch_own_signals() -> None:
    """Python does not name a signal's sender, but reports each signal that this process sends."""
    def audit(event: str, arguments: tuple[Any, ...]) -> None:
        if event not in ("os.kill", "os.killpg", "signal.pthread_kill"):
            return
        target, number = arguments
        group = os.getpgrp() if hasattr(os, "getpgrp") else 0
        own = (0, group) if event == "os.killpg" else (0, os.getpid(), -group)
        is_own = number in STOP_SIGNALS and (event == "signal.pthread_kill" or target in own)
        if is_own and isinstance(listener := signal.getsignal(number), _Listener):
            listener.raise_later(number)

    sys.addaudithook(audit)


def _current(handler: Any, number: int) -> Any:
    """Skips the handlers of workers that have ended."""
    if isinstance(handler, _Listener) and handler.ended:
        return handler.previous(number)
    return handler or signal.SIG_DFL


@contextmanager
def stop_on_signal(stop: Callable[[], None], *, share: bool) -> Iterator[None]:
    """A SIGINT a second or more after the first ends the process. Needs the main thread.

    With `share`, a host that handles SIGTERM, such as a web server, still receives both signals.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    listener = _Listener(stop, share)
    for number in STOP_SIGNALS:
        signal.signal(number, listener)
    try:
        yield
    finally:
        listener.end()


def ignore_repeats_until_exit() -> None:
    """For a program that ends with its worker, if SIGTERM has stopped that."""
    if isinstance(listener := signal.getsignal(signal.SIGTERM), _Listener):
        listener.ignores_until[signal.SIGTERM] = math.inf


@atexit.register
def _ignore_copies() -> None:
    """Python removes its handlers well before the process ends."""
    for number in STOP_SIGNALS:
        if isinstance(listener := signal.getsignal(number), _Listener) and listener.ignores(number):
            signal.signal(number, signal.SIG_IGN)


@contextmanager
def default_signals_in_forks() -> Iterator[None]:
    """Otherwise, terminating a child would stop the worker or its host, and not the child."""
    _workers.append(None)
    try:
        yield
    finally:
        del _workers[-1:]


def _before_fork() -> None:
    # A signal must wait until the child has dropped the handlers that it inherits.
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS) if _workers else None


def _after_fork() -> None:
    if _forking.mask is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)


def _in_child() -> None:
    if _forking.mask is not None:
        _workers.clear()
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        signal.signal(signal.SIGINT, signal.default_int_handler)
    _after_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_in_child)
