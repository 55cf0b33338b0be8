"""Tracks the path that a handler takes through its steps, and above all after a step has failed.

A handler may catch a step's error and go on to a fallback. The failure is then saved with the name
of the operation that followed, and a replay must take the same branch. This file checks that. When
the attempt fails, it reports the responsible step to the broker. `Steps` has one `Branches` for
each attempt. The branches of `Job.race` are another matter; see `states.Branch`.
"""
import asyncio
import logging
from contextlib import suppress

from ...errors import CodeError, Postpone, QueenError, Unwind, causes, decisive, wrapped
from ...protocol.message import START_RECORD
from .failures import advice_on_dropped
from .job_protocol import StepJob
from .journal import FAILURES, Journal
from .rules import Rules
from .states import Operation

log = logging.getLogger(__name__)


class Branches:
    """The operations that the handler has reached in this attempt, and the errors that it got."""

    def __init__(self, job: StepJob, journal: Journal, rules: Rules) -> None:
        self.reached: dict[str, Operation] = {}
        """The operations that the handler has called, by name."""
        self.failed: list[Operation] = []
        """The operations whose error the handler has received, in that order."""
        self.child_errors: dict[str, BaseException] = {}
        """The errors that `invoke` has raised, by step name. A retry would get the same errors."""
        self.given_up: dict[str, list[Operation]] = {}
        """For each failed `invoke` that owns its child, the last item of `failed` at that time, as
        a list of at most one. It shows whether another step has failed since.
        """
        self.ended_at: str | None = None
        """The operation to report if the attempt fails without a step's error: a wait that has
        timed out or an `invoke` that has failed, unless a step has followed, or an interrupted
        step.
        """
        self.is_final = False
        """Whether a retry would fail in the same way, because the cause of the failure is saved."""
        self.advice = ""
        """A hint that the worker appends to the job's error message."""
        self._job = job
        self._journal = journal
        self._keeps = rules.keeps_failures
        """True for a workflow, whose saved failures are final. A task can forget a failure."""

    def reset_inner(self, outer: Operation) -> None:
        """Forgets the operations that a step's function has reached, so that a retry of that step
        can reach them again.
        """
        for operation in outer.inner or ():
            self.reset_inner(operation)
            self.reached.pop(operation.name, None)
            if operation.is_saved:
                self._journal.unreached[operation.name] = operation.entry
        self.failed = [each for each in self.failed if each.parent is not outer]

    def saved_causes(self, error: BaseException, implicit: bool = False) -> list[Operation]:
        """Returns the operations whose saved failure is `error` or one of its causes.

        With `implicit`, an error that was being handled when another was raised is a cause too.
        """
        chain = set(map(id, causes(error, implicit)))
        return [each for each in self.failed if id(each.error) in chain and each.is_saved]

    def deviation(self, failures: int | None = None) -> BaseException | None:
        """Returns an error if a saved failure has not led to the same operation as it did before.

        A workflow gets a CodeError. A task gets a `Postpone` caused by the failure, so that it
        forgets the failure and runs that step again.

        failures: How many items of `failed` to check. The default is all.
        """
        for operation in self.failed[:failures]:
            following = operation.is_saved and operation.entry["value"].get("next")
            # Only failures outside all steps are checked. `parent` is the enclosing step.
            has_deviated = following and following not in self.reached and not operation.parent
            if has_deviated:
                text = (f"the failure of step {operation.name} led to {following} in an earlier "
                        "attempt, but not in this one")
                if self._keeps:
                    return CodeError(f"{text}; put any new step behind {following}")
                log.warning("%s runs the step again: %s", self._job, text)
                error = Postpone(0)
                error.__cause__ = operation.error
                return error
        return None

    async def record_failure(self, error: BaseException) -> None:
        """Reports to the broker at which step the attempt has failed, and sets `is_final`.

        For a task, it also deletes the saved failures that have caused `error`, so that a retry
        runs those steps again.
        """
        # These are the errors behind `error`. `wrapped` also searches its arguments and attributes.
        direct = set(map(id, causes(error, implicit=False) if self._keeps else wrapped(error)))
        failed = [each for each in self.failed if id(each.error) in direct]
        invoked = [name for name, each in self.child_errors.items() if id(each) in direct]
        # A retry would get the same error from a dead child, or from a workflow's saved failure.
        self.is_final = bool(invoked) or self._keeps and any(each.is_saved for each in failed)
        # `forgets` has the names to report, in order, each with whether to delete its failure.
        forgets = {} if self._keeps else dict.fromkeys(self._to_repeat(error, failed), True)
        kept = [name for name, each in self.reached.items()
                if each.is_saved and each.entry["kind"] in FAILURES and name not in forgets]
        if kept and not self._keeps:
            self.advice = (f" (the failure of step {kept[0]} is saved; to run the step again, "
                           "raise an error that wraps its error)")
        # The job's status shows the name that is reported last.
        last: list[str | None] = [*(each.name for each in failed), *invoked] or [self.ended_at]
        # Suppose that an owned child fails to charge a card, and the fallback step "wallet" fails
        # too, perhaps after it has paid. "wallet" must be reported last. If the child were, the
        # broker would allow its retry, and the customer could pay twice.
        latest = self.failed[-1:]
        if invoked and self.given_up.get(invoked[-1], latest) != latest:
            last += [each.name for each in latest if not each.is_saved]
        # A `Postpone` is not a failure, so it names no failed step.
        for name in () if isinstance(decisive(error), Postpone) else filter(None, last):
            forgets[name] = forgets.pop(name, False)  # adds the name, or moves it to the end
        for name, forget in forgets.items():
            await self.report(name, forget)

    def explain(self, error: BaseException) -> None:
        """Rewrites an AttributeError that comes from reading an attribute that a saved error has
        lost, so that its message says what to do.
        """
        for each in causes(error, implicit=True):
            for step in self.failed if isinstance(each, AttributeError) else ():
                name = getattr(each, "name", "")
                # An AttributeError has the object in `obj`, and the missing attribute in `name`.
                if getattr(each, "obj", None) is step.error and step.entry and (
                        name in step.entry["value"].get("dropped", ())):
                    each.args = (advice_on_dropped(name),)

    async def report(self, name: str, forget: bool = False) -> None:
        """Names a failed step to the broker, and ignores errors. `forget` deletes its failure."""
        with suppress(QueenError, Unwind):  # this must not replace the job's own error
            await self._journal.report_failure(name, forget)

    def warn_of_unreached(self) -> None:
        """Warns of saved top-level operations that the job has ended without reaching."""
        records = {**self._journal.pending, **self._journal.unreached}
        # No handler reaches `START_RECORD`, which the worker saves for a job with `at_most_once`.
        if names := [name for name, each in records.items() if name != START_RECORD
                     and name not in self.reached and not each.get("parent")]:
            log.warning("%s has ended without reaching its saved steps %s; has the code changed?",
                        self._job, ", ".join(names))

    def _to_repeat(self, error: BaseException, failed: list[Operation]) -> list[str]:
        """Returns the names of the steps that a task's retry must run again.

        `failed` has the steps whose error `error` is or wraps.
        """
        # Without such a step, the handler may have raised a new error in a step's `except` block.
        saved = ([each for each in failed if each.is_saved] if failed
                 else self.saved_causes(error, implicit=True))
        has_timed_out = not failed and any(
            isinstance(each, asyncio.TimeoutError) for each in causes(error, implicit=True))
        # A step is "abandoned" if the handler has cancelled it, as a TaskGroup does after a failure
        # and `asyncio.wait_for` after its timeout. Unless it is forgotten too, it never runs again.
        abandoned = [each for each in self.reached.values() if (saved or has_timed_out)
                     and each.entry and each.entry["kind"] == "abandoned"]
        return [each.name for each in (*saved, *abandoned)]
