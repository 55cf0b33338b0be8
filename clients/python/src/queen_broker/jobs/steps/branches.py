"""Follows the failures that the handler has seen: where each has led, and which ends the job."""
import asyncio
import logging
from contextlib import suppress

from ...errors import Postpone, QueenError, StepError, Unwind, causes, decisive, wrapped
from ...protocol.message import START_RECORD
from .failures import advice_on_dropped
from .job_protocol import StepJob
from .journal import FAILURES, Journal
from .rules import Rules
from .states import Operation

log = logging.getLogger(__name__)


class Branches:
    def __init__(self, job: StepJob, journal: Journal, rules: Rules) -> None:
        self.reached: dict[str, Operation] = {}
        self.failed: list[Operation] = []
        """Those whose error the handler has received."""
        self.child_errors: dict[str, BaseException] = {}
        """Those that `invoke` has raised, by its name. Every retry would get the same."""
        self.given_up: dict[str, list[Operation]] = {}
        """For those of them whose child is owned: the last of `failed` at that time, if any."""
        self.ended_at: str | None = None
        """The wait that has failed, unless a step has followed; or the interrupted step."""
        self.is_final = False
        """Whether a retry would fail in the same way, because its cause is saved."""
        self.advice = ""
        """Follows the job's error."""
        self._job = job
        self._journal = journal
        self._keeps = rules.keeps_failures

    def reset_inner(self, outer: Operation) -> None:
        """Lets the next try of a step reach the operations in its function again."""
        for operation in outer.inner or ():
            self.reset_inner(operation)
            self.reached.pop(operation.name, None)
            if operation.is_saved:
                self._journal.unreached[operation.name] = operation.entry
        self.failed = [each for each in self.failed if each.parent is not outer]

    def saved_causes(self, error: BaseException, implicit: bool = False) -> list[Operation]:
        chain = set(map(id, causes(error, implicit)))
        return [each for each in self.failed if id(each.error) in chain and each.is_saved]

    def deviation(self, failures: int | None = None) -> BaseException | None:
        """Checks that the first so many failures have led to the same step as before."""
        for operation in self.failed[:failures]:
            following = operation.is_saved and operation.entry["value"].get("next")
            has_deviated = following and following not in self.reached and not operation.parent
            if has_deviated:
                text = (f"the failure of step {operation.name} led to {following} in an earlier "
                        "attempt, but not in this one")
                if self._keeps:
                    return StepError(text)
                log.warning("%s runs the step again: %s", self._job, text)
                error = Postpone(0)
                error.__cause__ = operation.error
                return error
        return None

    async def record_failure(self, error: BaseException) -> None:
        """Names the step at which the attempt has failed, and forgets what a task must repeat."""
        direct = set(map(id, causes(error, False) if self._keeps else wrapped(error)))
        failed = [each for each in self.failed if id(each.error) in direct]
        invoked = [name for name, each in self.child_errors.items() if id(each) in direct]
        self.is_final = bool(invoked) or self._keeps and any(each.is_saved for each in failed)
        forgets = {} if self._keeps else dict.fromkeys(self._to_repeat(error, failed), True)
        kept = [name for name, each in self.reached.items()
                if each.is_saved and each.entry["kind"] in FAILURES and name not in forgets]
        if kept and not self._keeps:
            self.advice = (f" (the failure of step {kept[0]} is saved; with save_failures=False, "
                           "a retry runs every failed step again)")
        # The broker shows the last name.
        last: list[str | None] = [*(each.name for each in failed), *invoked] or [self.ended_at]
        # A fallback that has failed may have had its effect, so the job has gone on from the child.
        latest = self.failed[-1:]
        if invoked and self.given_up.get(invoked[-1], latest) != latest:
            last += [each.name for each in latest if not each.is_saved]
        for name in () if isinstance(decisive(error), Postpone) else filter(None, last):
            forgets[name] = forgets.pop(name, False)
        for name, forget in forgets.items():
            await self.report(name, forget)

    def explain(self, error: BaseException) -> None:
        """Adds advice if the handler has read something that the copy of an error lacks."""
        for each in causes(error, implicit=True):
            for step in self.failed if isinstance(each, AttributeError) else ():
                name = getattr(each, "name", "")
                if getattr(each, "obj", None) is step.error and step.entry and (
                        name in step.entry["value"].get("dropped", ())):
                    each.args = (advice_on_dropped(name),)

    async def report(self, name: str, forget: bool = False) -> None:
        with suppress(QueenError, Unwind):  # the job's own error says more
            await self._journal.report_failure(name, forget)

    def warn_of_unreached(self) -> None:
        records = {**self._journal.pending, **self._journal.unreached}
        if names := [name for name, each in records.items() if name != START_RECORD
                     and name not in self.reached and not each.get("parent")]:
            log.warning("%s has ended without reaching its saved steps %s; has the code changed?",
                        self._job, ", ".join(names))

    def _to_repeat(self, error: BaseException, failed: list[Operation]) -> list[str]:
        saved = ([each for each in failed if each.is_saved] if failed
                 else self.saved_causes(error, implicit=True))
        has_timed_out = not failed and any(
            isinstance(each, asyncio.TimeoutError) for each in causes(error, True))
        abandoned = [each for each in self.reached.values() if (saved or has_timed_out)
                     and each.entry and each.entry["kind"] == "abandoned"]
        return [each.name for each in (*saved, *abandoned)]
