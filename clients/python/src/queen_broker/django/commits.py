"""Sends jobs after a commit, and raises their errors once its other callbacks have run."""
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass
from typing import Any

from ..errors import BufferFullError, UnavailableError


def on_commit(
    connection: Any, raises_outages: bool, send: Callable[[], object]
) -> Callable[[], bool]:
    """Serves as `NewJob.after_commit`."""
    if not isinstance(connection.run_and_clear_commit_hooks, _CallbackRunner):
        connection.run_and_clear_commit_hooks = _CallbackRunner(connection)
    connection.on_commit(callback := _Send(send, raises_outages))
    return lambda: any(entry[1] is callback for entry in connection.run_on_commit)


@dataclass(eq=False)
class _Send:
    send: Callable[[], object]
    raises_outages: bool
    receipt: object = None

    def __call__(self) -> None:
        self.receipt = self.send()

    def raise_error(self) -> None:
        if not isinstance(receipt := self.receipt, Future):  # the test mode sends nothing
            return
        is_outage = not receipt.done() or isinstance(
            receipt.exception(), (UnavailableError, BufferFullError))
        if self.raises_outages or not is_outage:
            receipt.result()


class _CallbackRunner:
    """Wraps the connection's own method, because Django cannot make a callback the last one."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self._run_callbacks = connection.run_and_clear_commit_hooks

    def __call__(self) -> None:
        callbacks = [entry[1] for entry in self._connection.run_on_commit]
        self._run_callbacks()
        for callback in callbacks:
            if isinstance(callback, _Send):
                callback.raise_error()
