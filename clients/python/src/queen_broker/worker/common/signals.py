"""Stops a worker on SIGTERM or SIGINT, and keeps that handling out of forked processes.

One request to stop often arrives twice: a service manager or a terminal signals every process, and
a launcher such as uv or tini forwards the signal too. Such a *copy* must not end the process, so a
signal is ignored for a second after its first arrival.

A *host* is a program with its own SIGTERM handler that embeds a worker, such as a web server.
`Worker`, the command line and the child processes use this file.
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
"""Has one entry for each active `default_signals_in_forks`."""
_forking = threading.local()
"""Holds the signal mask that a thread had before its fork, or None if no worker runs."""


class _Listener:
    """The signal handler of one worker.

    An idle worker can end before a copy arrives, and the copy must not kill its program during the
    clean-up. The handler of a signal that was received therefore stays installed after the worker
    has ended, and restores the previous handler at a later signal.

    A program may also raise the signal in order to end itself. That is not a copy, so it is delayed
    instead of dropped.
    """

    def __init__(self, stop: Callable[[], None], share: bool) -> None:
        self.ended = False
        """Whether the worker has ended."""
        self.ignores_until: dict[int, float] = {}
        """For each signal that has arrived, the monotonic time until which a repeat is a copy."""
        self._stop = stop
        self._share = share
        self._pid = os.getpid()
        self._previous = {int(number): _current(signal.getsignal(number), number)
                          for number in STOP_SIGNALS}

    def __call__(self, number: int, frame: FrameType | None) -> None:
        if self.ended:
            # The time for copies is over, so this is a new signal for the previous handler.
            if not self.ignores(number) and self._handles(number):
                signal.signal(number, self.previous(number))
                signal.raise_signal(number)
            # The audit hook of `_watch_own_signals` cannot see `signal.raise_signal`. That call is
            # recognized instead by its name in the function that the signal has interrupted.
            elif frame and "raise_signal" in frame.f_code.co_names:
                self.raise_later(number)
            return
        self._stop()
        self.ignores_until.setdefault(number, monotonic() + _COPY_TIME)
        # With `share`, the host gets the signal too, so that it also stops.
        if self._share and self._has_host and callable(handler := self.previous(number)):
            handler(number, frame)
        # A second Ctrl-C ends the process at once.
        elif number == signal.SIGINT and not self.ignores(number):
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
            _exit_as_init(number, frame)

    def previous(self, number: int) -> Any:
        """Returns the handler that this one has replaced, skipping those of ended workers."""
        return _current(self._previous[number], number)

    def ignores(self, number: int) -> bool:
        """Whether this signal would now count as a copy. In a forked process, none does."""
        return self._pid == os.getpid() and monotonic() < self.ignores_until.get(number, -math.inf)

    def end(self) -> None:
        """Restores the previous handlers when the worker ends, except where a copy may still come.

        A host always gets its handlers back.
        """
        # After a SIGTERM, the time for copies begins again, which protects the program's clean-up.
        if signal.SIGTERM in self.ignores_until:
            self.ignores_until[signal.SIGTERM] = monotonic() + _COPY_TIME
        self.ended = True
        for number in STOP_SIGNALS:
            if self._handles(number) and (self._has_host or not self.ignores(number)):
                signal.signal(number, self.previous(number))
            elif self._handles(number):  # this listener stays installed
                _watch_own_signals()

    def raise_later(self, number: int) -> None:
        """If the worker has ended and a signal is being ignored, sends it again after that time."""
        def send() -> None:
            while self.ignores(number):
                sleep(_COPY_TIME / 10)
            os.kill(self._pid, number)

        if self.ended and self.ignores(number):
            # This may run in a signal handler, and the interrupted code may hold the locks of
            # `threading`. The low-level module needs none of them.
            _thread.start_new_thread(send, ())

    def _handles(self, number: int) -> bool:
        """Whether this listener is the signal's installed handler."""
        handler: object = signal.getsignal(number)
        return handler is self

    @property
    def _has_host(self) -> bool:
        previous = self.previous(signal.SIGTERM)
        return callable(previous) and previous is not _exit_as_init


def end_init_on_sigterm() -> None:
    """Gives SIGTERM its usual effect in process 1 of a container, which would otherwise drop it."""
    if os.getpid() == 1 and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
        signal.signal(signal.SIGTERM, _exit_as_init)


def _exit_as_init(number: int, _: FrameType | None) -> None:
    """Process 1 survives a signal without a handler, so it exits with a shell's status for that."""
    os._exit(128 + number)


@cache
def _watch_own_signals() -> None:
    """Installs an audit hook that delays the stop signals which this process sends to itself.

    Python does not tell a handler who sent a signal, so such a signal would be dropped as a copy.
    An audit hook cannot be removed, so it is installed only once.
    """
    def audit(event: str, arguments: tuple[Any, ...]) -> None:
        if event not in ("os.kill", "os.killpg", "signal.pthread_kill"):
            return
        target, number = arguments
        group = os.getpgrp() if hasattr(os, "getpgrp") else 0
        # The targets that include this process. 0 is its own group, and `os.kill` takes a group as
        # a negative number.
        own = (0, group) if event == "os.killpg" else (0, os.getpid(), -group)
        is_own = number in STOP_SIGNALS and (event == "signal.pthread_kill" or target in own)
        if is_own and isinstance(listener := signal.getsignal(number), _Listener):
            listener.raise_later(number)

    sys.addaudithook(audit)


def _current(handler: Any, number: int) -> Any:
    """Returns a handler or, if it belongs to a worker that has ended, the one that it replaced."""
    if isinstance(handler, _Listener) and handler.ended:
        return handler.previous(number)
    return handler or signal.SIG_DFL  # a handler that Python has not installed is None


@contextmanager
def stop_on_signal(stop: Callable[[], None], *, share: bool) -> Iterator[None]:
    """Calls `stop` on SIGTERM or SIGINT during the block. Outside the main thread it does nothing.

    A SIGINT that comes a second or more after the first ends the process. With `share`, a host
    instead still receives both signals, and decides that itself.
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
    """Ignores every further SIGTERM, if that signal has stopped the worker.

    This is for a program that exits after its worker anyway, such as the command line.
    """
    if isinstance(listener := signal.getsignal(signal.SIGTERM), _Listener):
        listener.ignores_until[signal.SIGTERM] = math.inf


@atexit.register
def _ignore_copies() -> None:
    """Tells the operating system to ignore the signals of which a copy may still come.

    Python removes its signal handlers early in its exit, and a copy would then kill the process.
    """
    for number in STOP_SIGNALS:
        if isinstance(listener := signal.getsignal(number), _Listener) and listener.ignores(number):
            signal.signal(number, signal.SIG_IGN)


@contextmanager
def default_signals_in_forks() -> Iterator[None]:
    """Gives the default signal handlers to each process that is forked during the block.

    A child would otherwise inherit the handlers and the wake-up descriptor. A signal for the child
    would then stop the worker or its host, and not the child.
    """
    _workers.append(None)
    try:
        yield
    finally:
        del _workers[-1:]  # unlike `pop`, this accepts the empty list of a forked child


def _before_fork() -> None:
    # Block the signals until the child has replaced the handlers that it inherits.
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
