"""Sends jobs after a commit, and raises their errors once its other callbacks have run."""
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

from ..base.private_names import takes, warn_of_change
from ..client.held import HeldJob


def on_commit(connection: Any, send: Callable[[], object]) -> Callable[[], bool]:
    """Serves as `NewJob.after_commit`."""
    connection.on_commit(callback := _Send(send))
    run_callbacks = getattr(connection, "run_and_clear_commit_hooks", None)
    is_wrapped = isinstance(run_callbacks, _CallbackRunner)
    if callback not in _callbacks_of(connection, -1) or not (is_wrapped or takes(run_callbacks, 0)):
        warn_of_change("Django's run_on_commit or run_and_clear_commit_hooks",
                       "the error of an enqueue after a commit is only logged, and the test mode "
                       "keeps the jobs of a rollback")
        return lambda: True
    if not is_wrapped:
        connection.run_and_clear_commit_hooks = _CallbackRunner(connection)
    return lambda: callback in _callbacks_of(connection)


def _callbacks_of(connection: Any, start: int = 0) -> list[object]:
    """Returns the callbacks that wait for the commit, or none if Django stores them differently."""
    try:
        return [entry[1] for entry in connection.run_on_commit[start:]]
    except (AttributeError, LookupError, TypeError):
        return []


@dataclass(eq=False)
class _Send:
    send: Callable[[], object]
    receipt: object = None
    has_run: bool = False

    def __call__(self) -> None:
        if not self.has_run:
            self.has_run = True
            self.receipt = self.send()

    def raise_error(self) -> None:
        if isinstance(self.receipt, Future):  # the test mode sends nothing
            self.receipt.result()


class _CallbackRunner:
    """Wraps the connection's own method, because Django cannot make a callback the last one."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self._run_callbacks = connection.run_and_clear_commit_hooks

    def __call__(self) -> None:
        callbacks = _callbacks_of(self._connection)
        sends = [each.send if isinstance(each, _Send) else None for each in callbacks]
        for previous, following in pairwise(sends):
            if isinstance(previous, HeldJob) and isinstance(following, HeldJob):
                following.follow(previous)
        own = [each for each in callbacks if isinstance(each, _Send)]
        try:
            self._run_callbacks()
        finally:  # Django drops the callbacks behind one that raises, but the data is committed
            for send in own:
                send()
        for send in own:
            send.raise_error()
