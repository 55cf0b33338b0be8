"""Ends an attempt whose handler uses its steps wrongly, so that no `except` can hide the mistake.

A loop that catches the error of each item would otherwise complete without its steps. A *misuse*,
such as a repeated name or an exceeded limit, makes a workflow's job a dead letter. An *error in the
code* only postpones the job, because jobs that are healthy can meet one after a deploy.
"""
from collections.abc import Iterable
from typing import NoReturn

from ...errors import CodeError, Unwind
from ..interruption import IN_MIDDLEWARE
from .branches import Branches
from .job_protocol import StepJob
from .journal import Journal
from .replay import Replay
from .states import Attempt, Branch, Halt, Operation


def await_correction(attempt: Attempt, text: str) -> NoReturn:
    """Halts the attempt for an error in its code, and unwinds the caller."""
    attempt.halt(Halt("miscoded", CodeError(text)))
    raise Unwind(text)


def require_awaited(job: StepJob) -> None:
    """Ends the attempt if its handler has dropped the call of an async method; see `unawaited`."""
    attempt = job._attempt
    if job._unawaited and not (job._interruption or attempt and attempt.halted):
        text = f"{job._unawaited}() was called and never awaited, so it has had no effect"
        if attempt and attempt.handler.is_workflow:
            await_correction(attempt, text)
        raise RuntimeError(text)


class Misuses:
    """Handles the mistakes of one attempt."""

    def __init__(
        self, attempt: Attempt, journal: Journal, replay: Replay, branches: Branches
    ) -> None:
        self._attempt = attempt
        self._journal = journal
        self._replay = replay
        self._branches = branches

    @property
    def are_catchable(self) -> bool:
        """Whether the caller gets an ordinary error, as it does in a task and inside a step."""
        attempt = self._attempt
        return bool(attempt.handler.rules.catches_halts or self._replay.enclosing()
                    or attempt.ended or IN_MIDDLEWARE.get())

    def reject(self, error: Exception, name: str | None = None) -> NoReturn:
        """Ends the attempt for a misuse. `name` is the step to report as failed.

        If an earlier attempt has got past this place, the job is healthy, and is only postponed.
        """
        if self._journal.ahead and not (self.are_catchable or self._attempt.halted):
            await_correction(self._attempt, str(error))
        self.fail(error, name)

    def fail(self, error: Exception, name: str | None = None) -> NoReturn:
        """Like `reject`, for an error that fails the job wherever it happens."""
        if self.are_catchable:
            raise error
        if not self._attempt.halted:  # a `finally` block must not replace a suspension
            self._branches.ended_at = name
            self._attempt.halt(Halt("failed", error))
        raise Unwind(str(error))

    def check_receives(self, new: Operation) -> None:
        """Postpones the job if `new` and a receive would be open together, outside `Job.race` and
        `Job.all`.

        After `asyncio.wait`, a receive that has lost would take the next message, which nobody
        reads. The library cannot tell it from one that is still wanted, so it accepts neither.
        """
        if self._attempt.ended or self._attempt.halted or new.has_lost:
            return
        for other in list(self._replay.operations):
            if other.sort == "receive":
                receive, work = other, new
            elif new.sort == "receive" and other.sort != "request" and other.turn == new.turn:
                receive, work = new, other
            else:
                continue
            if _is_beside(other, new):
                await_correction(self._attempt, (
                    f"{work.name} runs beside the receive {receive.name}, which could take a "
                    "message that nobody reads; put them into two branches of job.race or job.all"))


def _is_beside(other: Operation, new: Operation) -> bool:
    """Whether `other` is still wanted, and no call of `race` or `all` separates it from `new`."""
    # An operation inside a step counts as that step.
    peer = next((each for each in (other, *other.ancestors()) if each.parent is new.parent), None)
    return not (peer is None or peer is new or _is_over(other) or peer.has_lost
                or _have_siblings(peer.branches, new.branches))


def _is_over(operation: Operation) -> bool:
    """A cancelled operation stays open until its task runs again."""
    is_cancelled = operation.resume is not None and operation.resume.cancelled()
    return is_cancelled or operation.has_lost or operation.state in ("delivered", "stopped")


def _have_siblings(some: Iterable[Branch], others: Iterable[Branch]) -> bool:
    listed = list(others)
    return any(one.is_sibling_of(other) for one in some for other in listed)
