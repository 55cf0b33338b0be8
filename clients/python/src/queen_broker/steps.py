"""The steps of one attempt. `Job` has the public methods, and `Replay` orders them.

Each operation is one coroutine for plain and async handlers. Outside an event loop it blocks
instead of suspending, so `blocking` can run it to its end.
"""
import asyncio
import inspect
import logging
import math
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from copy import deepcopy
from datetime import datetime
from time import monotonic, time
from typing import Any
from urllib.parse import urlencode

from . import children
from .arguments import MAX_STORED, as_annotated, to_json, to_stored
from .background import running_loop
from .durations import MAX_WAIT, Backoff, Duration, milliseconds, retry_delay
from .errors import (
    PermanentError,
    Postpone,
    QueenError,
    StepError,
    StepTimeoutError,
    Unwind,
    causes,
    decisive,
    describe,
    drop_tracebacks,
    wrapped,
)
from .failures import rebuild, to_failure
from .journal import FAILURES, MAX_NAMES, Journal
from .message import check_name
from .replay import Attempt, Operation, Replay

log = logging.getLogger(__name__)

_MAX_VALUE = 2**20  # bytes; the broker's limit
_MAX_SIGNALS = 100  # of a wait; the broker's limit
_MARGIN = 2  # seconds by which a replay may be late in cancelling an abandoned step; a guess
_KINDS = {"step": ("step",), "wait": ("signal", "timeout"), "fan-out": ("children", "timeout")}
_ENCLOSING: ContextVar[Operation | None] = ContextVar("queen_broker.step", default=None)
# Handlers catch it as either class. Its name is the job's error type, which hooks and metrics show.
_InvalidWait = type("StepError", (StepError, ValueError), {})


class Steps:
    def __init__(self, job: Any, attempt: Attempt) -> None:
        self.journal = Journal(job, attempt.link, attempt.handler)
        self.replay = Replay(self.journal, attempt)
        self.is_final = False
        """Whether a retry would fail in the same way, because its cause is saved."""
        self.advice = ""
        """Follows the job's error."""
        self._job = job
        self._is_workflow = attempt.handler.is_workflow
        self._began_at = attempt.began_at
        self._reached: dict[str, Operation] = {}
        self._failed: list[Operation] = []
        """Those whose error the handler has received."""
        self._raised: BaseException | None = None
        self._ended_at: str | None = None
        """The wait that has timed out, unless a step has followed; or the interrupted step."""
        self._too_late: set[object] = set()
        """The tasks whose cancellation came after their step had run."""

    def free_frames(self) -> None:
        """Follows the attempt. An asyncio task has its own reference to its error's traceback."""
        drop_tracebacks(self._raised)
        for operation in list(self._reached.values()):
            drop_tracebacks(operation.error)
            if operation not in self.replay.operations:
                operation.task = None

    async def end(self, error: BaseException | None) -> BaseException | None:
        """Follows the handler. Returns the error with which the attempt ends."""
        self._raised = error
        replay, journal = self.replay, self.journal
        if error:  # a step that still runs may have survived a failure in its function
            running = {each.name for each in list(replay.operations)}
            journal.unsaved = [each for each in journal.unsaved if each.get("parent") in running]
        for operation in () if error else list(replay.operations):
            operation.is_owed = operation.state == "starting"
        halt = replay.halt if error or self._is_workflow or replay.has_unwound else None
        replay.changed()
        try:
            if not self._job.interruption and (error or self._is_workflow or replay.suspension):
                await replay.drain()
        finally:
            if self._job.interruption:
                await replay.abort()
        if self._is_workflow and isinstance(replay.halt, StepError):  # of a step that was running
            halt = replay.halt
        if journal.is_undecryptable or (replay.suspension and not halt):
            return None
        if self._job.interruption:
            if self._job.interruption == "timeout" and self._ended_at and journal.is_current:
                await self._send_failure(self._ended_at, False)
            return error or (Unwind() if replay.has_unwound else None)
        if not (error := halt or error or self._left_branch(len(self._failed))):
            self._warn_of_unreached()
        elif journal.is_current:
            await self._record_failure(error)
        return error

    async def step(
        self, name: str, function: Callable[[], Any], retries: int, backoff: Backoff, returns: Any
    ) -> Any:
        with self._operation(name, "step") as operation:
            if not operation.entry:
                await self._run(operation, function, retries, backoff)
            return as_annotated(function, returns, (await self._result(operation))["value"])

    async def wait(self, name: str, signals: list[str], until: Any, is_sleep: bool) -> Any:
        """Returns the entry. `until` is a datetime or a duration."""
        with self._operation(name, "wait") as operation:
            if not operation.entry:
                wait = self._to_wait(name, signals, until)
                await self._start_wait(operation)
                await self._await(operation, {**wait, "sleep": True} if is_sleep else wait)
            return await self._result(operation, None if is_sleep else (
                f"the signal {' or '.join(signals)} has not arrived in time"))

    async def children(self, name: str, calls: Any) -> children.Children:
        journal = self.journal

        async def create(operation: Operation) -> None:
            given = calls() if callable(calls) else calls
            if running_loop() and inspect.isawaitable(given):
                given = await given
            count = await children.create(journal, name, given, self._job._settings.encrypted)
            if not count and not journal.is_current:
                await self._save(operation, dict.fromkeys(children.COUNTS, 0), 0)
            operation.may_finish = not count

        with self._operation(name, "fan-out") as operation:
            if not operation.entry:
                await self._start_wait(operation)
                if name not in journal.pending:
                    started_at = monotonic()
                    await self._call(operation, lambda: create(operation), True)
                    error = operation.error
                    if type(error) is QueenError:  # the list may have won
                        await self._halt(operation, error)
                    self._fail(operation, started_at)
            if not operation.entry:
                await self._await(operation, {"name": name, "join": True})
            entry = await self._result(
                operation, f"the children of step {name} have not finished in time")
        total, completed, dead, cancelled, removed = map(entry["value"].get, children.COUNTS)
        path = f"children?{urlencode({'name': name, 'limit': 100})}&after="
        return children.Children(total, completed, dead, cancelled, removed,
                                 lambda after: self._request("read", f"{path}{after}"))

    async def progress(self, value: object) -> None:
        if self.replay.suspension or self._job.interruption:
            raise Unwind(f"{self._job} must stop")
        await self._request("write", f'{{"op":"progress","value":{_encode("progress", value)}}}')

    async def _request(self, kind: str, text: str) -> Any:
        response = await self.journal.request(kind, text)
        self.replay.reacting = bool(self.replay.operations and self.replay.line())
        return response

    @contextmanager
    def _operation(self, name: str, sort: str) -> Iterator[Operation]:
        operation, replay = self._reach(name, sort), self.replay
        replay.operations.add(operation)
        try:
            if (task := operation.task) in self._too_late:
                self._too_late.remove(task)
                if getattr(task, "cancelling", bool)():
                    raise asyncio.CancelledError
            yield operation
        except (asyncio.CancelledError, Unwind):
            if self._job.interruption:
                replay.has_unwound, self._ended_at = True, name
            if replay.stopped(operation):
                if operation.parent:  # its function may catch this, and return a wrong value
                    operation.parent.is_spoiled = True
            elif not operation.is_stored and not (
                    replay.reacting and (sort == "wait" or operation.wait)):  # it has lost a race
                elapsed = math.ceil((monotonic() - self._began_at) * 1000)
                operation.entry = {
                    **operation.names, "kind": "abandoned", "value": {"elapsedMs": elapsed}}
                self.journal.note_seen(operation.entry)
            raise
        finally:
            replay.operations.remove(operation)
            replay.changed()

    def _reach(self, name: str, sort: str) -> Operation:
        journal = self.journal
        if self._is_workflow and not journal.is_current:
            raise QueenError("the broker is too old for workflows")
        if self._job.interruption:
            self.replay.has_unwound = True
            raise Unwind(f"{self._job} must stop: {self._job.interruption}")
        try:
            check_name("the name of a step", name)
        except ValueError as error:
            raise StepError(str(error)) from None
        if name in self._reached:
            raise StepError(f"the step name {name} is used twice in one attempt")
        if name not in journal.names and len(journal.names) >= MAX_NAMES:
            raise StepError(f"a job can have at most {MAX_NAMES} steps, so {name} cannot run")
        journal.names.add(name)
        parent, entry = _ENCLOSING.get(), journal.unreached.pop(name, None)
        operation = self._reached[name] = Operation(
            name, parent if parent in self.replay.operations else None,
            asyncio.current_task() if running_loop() else None, entry, bool(entry))
        if entry and entry["kind"] == "abandoned":
            operation.due = monotonic() + entry["value"]["elapsedMs"] / 1000 + _MARGIN
        elif entry and entry["kind"] not in ("failure", *_KINDS[sort]) and (
                journal.is_current or sort == "fan-out"):
            # An older library saves an empty fan-out as a step.
            if sort != "fan-out" or entry["value"] != dict.fromkeys(children.COUNTS, 0):
                raise StepError(f"{name} is a {sort} now, but is saved as a {entry['kind']}")
        if sort != "wait":
            self._ended_at = None
        return operation

    async def _start(self, operation: Operation) -> None:
        failures = len(self._failed)
        await self.replay.start(operation)
        if failures and (error := self._left_branch(failures)):
            await self._halt(operation, error)

    async def _start_wait(self, operation: Operation) -> None:
        """No handler catches the error of a wait in a step, because it might take that for a
        timeout. A wait that the job began as a task keeps the worker instead."""
        if self._is_workflow and operation.parent and operation.name not in self.journal.pending:
            await self._halt(operation, StepError(
                f"step {operation.parent.name} cannot wait for {operation.name}, because its "
                "function would run again; move the wait out of the step"))
        await self._start(operation)

    async def _run(
        self, operation: Operation, function: Callable[[], Any], retries: int, backoff: Backoff
    ) -> None:
        """Gives the operation its entry."""
        record = self.journal.pending.get(operation.name, {})
        attempts = record.get("attempts") or 0
        pause = record.get("remainingMs") if attempts else None
        await self._start(operation)
        while True:
            if pause is not None:
                operation.due = monotonic() + pause / 1000
                await self.replay.park(operation, "pausing")
            started_at = monotonic()
            value = await self._call(operation, function, bool(operation.task))
            if not (error := operation.error):
                return await self._save(operation, value, started_at)
            if isinstance(postponed := decisive(error), Postpone):  # in a step of a workflow
                self._reset_inner(operation)
                pause = postponed.delay * 1000
                continue
            attempts += 1
            if (attempts > retries or isinstance(decisive(error), PermanentError)
                    or self._saved_causes(error)):
                return self._fail(operation, started_at)
            log.warning("step %s of %s failed in attempt %d: %s", operation.name, self._job,
                        attempts, describe(error), exc_info=error)
            self._reset_inner(operation)
            pause = retry_delay(backoff, attempts - 1)
            if self.journal.is_current:
                request = self.journal.send_save(
                    to_json(to_failure(error)), **_fields(operation, "attempt", started_at),
                    attempts=attempts, timeoutMs=pause)
                try:
                    pause = (await self.journal.response(request)).get("remainingMs", pause)
                except QueenError as failure:
                    await self._halt(operation, failure)

    async def _call(self, operation: Operation, function: Callable[[], Any], awaits: bool) -> Any:
        """Returns the function's value, or leaves its failure in the operation."""
        value = operation.error = None
        token = _ENCLOSING.set(operation)
        try:
            value = function()
            if awaits and inspect.isawaitable(value):
                value = await value
        except Exception as error:
            operation.error = error
        finally:
            _ENCLOSING.reset(token)
        if self.journal.unsaved:  # the step's own outcome stands for those in its function
            self.journal.unsaved = [
                each for each in self.journal.unsaved if each.get("parent") != operation.name]
        if operation.is_spoiled:
            raise Unwind(f"the attempt ends in step {operation.name}")
        if operation.error:
            if self._job.interruption:
                raise Unwind() if self._is_workflow else operation.error
            if isinstance(decisive(operation.error), Postpone):
                if not self._is_workflow:
                    raise operation.error
                if operation.parent not in self.replay.operations:  # or that would run again
                    await self.replay.park(operation, "postponing")
        return value

    def _reset_inner(self, outer: Operation) -> None:
        """Lets the next try of a step reach the operations in its function again."""
        for operation in [each for each in self._reached.values() if each.parent is outer]:
            self._reset_inner(operation)
            del self._reached[operation.name]
            if operation.entry and "seq" in operation.entry:
                self.journal.unreached[operation.name] = operation.entry
        self._failed = [each for each in self._failed if each.parent is not outer]

    async def _save(self, operation: Operation, value: object, started_at: float) -> None:
        journal, name, parent = self.journal, operation.name, operation.parent
        try:
            text = _encode(f"step {name}", value, _MAX_VALUE if journal.is_current else MAX_STORED)
            request = journal.send_save(text, name, "step", parent.name if parent else None,
                                        durationMs=_since(started_at))
            operation.is_stored = True
            operation.entry = await self._despite_timers(
                operation, journal.saved, request, "step", text)
        except QueenError as error:
            await self._halt(operation, error)

    def _fail(self, operation: Operation, started_at: float) -> None:
        if error := operation.error:
            value = to_failure(error)
            operation.entry = {**_fields(operation, "failure", started_at), "value": value}
            if self._is_workflow and all(error is not each.error for each in self._failed):
                operation.error = rebuild(value).with_traceback(error.__traceback__)
                operation.error.__cause__ = error.__cause__

    async def _halt(self, operation: Operation, error: BaseException) -> None:
        """Raises. An `app.task` may catch the error, but can start no further step."""
        self.replay.halt = self.replay.halt or error
        operation.error = error
        self._failed.append(operation)
        if self._is_workflow or isinstance(error, Postpone):
            await self.replay.park(operation, "starting")
        raise error

    def _to_wait(self, name: str, signals: list[str], until: Duration | datetime) -> Any:
        if not 0 < len(signals) <= _MAX_SIGNALS:
            raise StepError(f"the wait {name} needs 1 to {_MAX_SIGNALS} signals")
        if not self.journal.is_current and signals != [name]:
            raise StepError("the broker is too old for wait_for_any")
        wait: dict[str, Any] = {"name": name, "signals": signals}
        try:
            for each in signals:
                check_name("the name of a signal", each)
            if isinstance(until, datetime):
                if until.utcoffset() is None:
                    raise ValueError("the time of a sleep needs a time zone")
                if self.journal.is_current:
                    return {**wait, "until": until.isoformat(timespec="milliseconds")}
                until = max(until.timestamp() - time(), 0)
            if name not in self.journal.pending:  # or else its deadline is fixed
                wait["timeoutMs"] = milliseconds("a wait", until, MAX_WAIT)
        except ValueError as error:
            if not self._is_workflow:  # it may try again with another duration
                del self._reached[name]
            raise _InvalidWait(str(error)) from None
        return wait

    async def _await(self, operation: Operation, wait: dict[str, Any]) -> None:
        operation.wait = {**wait, **operation.names}
        operation.may_finish |= bool(
            operation.name in self.journal.pending or wait.get("timeoutMs") == 0 or "until" in wait
            or self.journal.signals.intersection(wait.get("signals", ())))
        await self.replay.park(operation, "waiting")
        if operation.entry["kind"] == "rejected":
            operation.error, operation.is_seen = StepError(operation.entry["value"]), False
            self._fail(operation, monotonic())

    async def _result(self, operation: Operation, timeout: str | None = None) -> Any:
        """Returns the entry in its turn, or raises its error. `timeout` is the text of one."""
        entry = operation.entry
        if entry["kind"] in ("failure", "abandoned") and not (
                entry["kind"] == "failure" and operation.is_stored):
            await self.replay.finish(operation)
        elif not operation.is_seen:
            await self._despite_timers(operation, self.replay.finish, operation)
        if entry["kind"] == "failure":
            operation.error = operation.error or rebuild(entry["value"])
            self._failed.append(operation)
            raise operation.error
        if entry["kind"] == "timeout" and timeout:
            self._ended_at = operation.name
            raise StepTimeoutError(timeout)
        if operation.parent:  # another try of that step needs it unchanged
            return deepcopy(entry)
        operation.entry = None
        return entry

    async def _despite_timers(
        self, operation: Operation, run: Callable[..., Awaitable[Any]], *arguments: object
    ) -> Any:
        """A step that has run must not seem to have timed out, because a replay would differ."""
        while True:
            try:
                return await run(*arguments)
            except asyncio.CancelledError:
                if self.replay.reacting or self.replay.stopped(operation):
                    raise
                self._too_late.add(operation.task)

    def _saved_causes(self, error: BaseException, implicit: bool = False) -> list[Operation]:
        chain = set(map(id, causes(error, implicit)))
        return [each for each in self._failed if id(each.error) in chain and _is_saved(each)]

    def _left_branch(self, failures: int) -> BaseException | None:
        """Checks that the first so many failures have led to the same step as before."""
        for operation in filter(_is_saved, self._failed[:failures]):
            following = operation.entry["value"].get("next")
            if following and following not in self._reached and not operation.parent:
                text = (f"the failure of step {operation.name} led to {following} in an earlier "
                        "attempt, but not in this one")
                if self._is_workflow:
                    return StepError(text)
                log.warning("%s runs the step again: %s", self._job, text)
                error = Postpone(0)
                error.__cause__ = operation.error
                return error
        return None

    async def _record_failure(self, error: BaseException) -> None:
        """Names the step at which the attempt has failed, and forgets what a task must repeat."""
        direct = set(map(id, causes(error, False) if self._is_workflow else wrapped(error)))
        failed = [each for each in self._failed if id(each.error) in direct]
        saved = (list(filter(_is_saved, failed)) if failed or self._is_workflow
                 else self._saved_causes(error, implicit=True))
        self.is_final = self._is_workflow and bool(saved)
        names = {} if self._is_workflow else {each.name: True for each in saved}
        if not self._is_workflow and (saved or not failed and any(
                isinstance(each, asyncio.TimeoutError) for each in causes(error, True))):
            names |= {name: True for name, each in self._reached.items()
                      if each.entry and each.entry["kind"] == "abandoned"}
        kept = [name for name, each in self._reached.items()
                if _is_saved(each) and each.entry["kind"] in FAILURES and name not in names]
        if kept and not self._is_workflow:
            self.advice = (f" (the failure of step {kept[0]} is saved; with save_failures=False, "
                           "a retry runs every failed step again)")
        # The broker shows the last name.
        last: list[str | None] = [each.name for each in failed] or [self._ended_at]
        for name in () if isinstance(decisive(error), Postpone) else filter(None, last):
            names[name] = names.pop(name, False)
        for name, forget in names.items():
            await self._send_failure(name, forget)
        if self.is_final or self._job.last_attempt or isinstance(error, PermanentError):
            self._warn_of_unreached()

    async def _send_failure(self, name: str, forget: bool) -> None:
        with suppress(QueenError, Unwind):  # the job's own error says more
            await self.journal.report_failure(name, forget)

    def _warn_of_unreached(self) -> None:
        records = {**self.journal.pending, **self.journal.unreached}
        if names := [name for name, each in records.items()
                     if name not in self._reached and not each.get("parent")]:
            log.warning("%s has ended without reaching its saved steps %s; has the code changed?",
                        self._job, ", ".join(names))


def _is_saved(operation: Operation) -> bool:
    return bool(operation.entry) and "seq" in operation.entry


def _fields(operation: Operation, kind: str, started_at: float) -> dict[str, Any]:
    return {**operation.names, "kind": kind, "durationMs": _since(started_at)}


def _since(started_at: float) -> int:
    return round((monotonic() - started_at) * 1000)


def _encode(subject: str, value: object, limit: int = MAX_STORED) -> str:
    try:
        return to_stored(value, limit)
    except Exception as error:
        raise StepError(f"the value of {subject} cannot be stored: {describe(error)}") from None
