"""Runs a handler that is written as data, and reports what it does. programs.mjs is its twin.

harness/programs.py describes the operations. One interpreter serves both kinds of handler: for a
plain one its coroutines block instead of suspending.
"""
import asyncio
import hashlib
import itertools
import json
import os
import threading
import time
import weakref
from contextlib import suppress
from datetime import datetime, timezone
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from queen_broker import PermanentError, Postpone, StepTimeoutError, current_job

SETTINGS = json.loads(os.environ["SETTINGS"])
TASKS = {}  # the driver declares them
_numbers = itertools.count()
_attempts = weakref.WeakKeyDictionary()


class Declined(Exception):
    def __init__(self, message, code):
        super().__init__(message)
        self.code = code


class Point(NamedTuple):
    x: int
    y: int


class Bug(Exception):
    """An error outside the steps, which no `attempt` catches."""


class FatalBug(Bug, PermanentError):
    pass


def emit(event, **fields):
    os.write(1, json.dumps({"event": event, "pid": os.getpid(), **fields}).encode() + b"\n")


def to_python(options):
    """Converts options from TypeScript's spelling: `backoffMs` becomes `backoff`, in seconds."""
    def seconds(value):
        return tuple(map(seconds, value)) if isinstance(value, list) else value / 1000

    return {"".join(f"_{c.lower()}" if c.isupper() else c for c in key.removesuffix("Ms")):
            seconds(value) if key.endswith("Ms") else value for key, value in options.items()}


def label(error):
    if isinstance(error, Declined):
        return f"Declined {error} {error.code}"
    if type(error).__name__ == "ChildFailedError":
        return f"ChildFailedError {error.state}"
    if type(error) is StepTimeoutError:
        return "StepTimeoutError"
    return f"{type(error).__name__} {error}"[:300]


def counter(job_id, name):
    """A file whose size is a count, so that it outlasts a process."""
    return Path(SETTINGS["folder"], hashlib.md5(f"{job_id} {name}".encode()).hexdigest())


def count(job_id, name):
    with counter(job_id, name).open("ab", buffering=0) as file:
        file.write(b".")
        return file.tell()


def complete(coroutine):
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise AssertionError("a plain handler cannot have branches")


def report(job, event, **fields):
    attempt = _attempts.setdefault(job, f"{os.getpid()}.{next(_numbers)}")
    emit(event, job=job.payload["args"].get("key") or job.job_id, at=attempt, **fields)


def key_of(job: Any, name: str) -> str:
    """The manual of 0.2.0 offers the job's id."""
    return job.idempotency_key(name) if hasattr(job, "idempotency_key") else f"{job.id} {name}"


def compensate(failed: Any) -> None:
    key = failed.args["key"]
    if counter(key, "hook breaks").exists() and not counter(key, "hook mended").exists():
        raise PermanentError("the hook is broken")
    uncertain = list(getattr(failed, "uncertain", ()))
    emit("compensated", job=key, state=failed.state, uncertain=uncertain,
         children={name: [child.state, child.result]
                   for name, child in getattr(failed, "children", {}).items()},
         steps=list(failed.steps), superseded=getattr(failed, "superseded", False),
         keys={name: key_of(failed, name) for name in [*failed.steps, *uncertain]})


def around_run(job):
    if "program" not in job.payload.get("args", ()):
        yield
        return
    report(job, "began", attempt=job.attempt, failures=job.failures)
    try:
        yield
    except BaseException as error:
        report(job, "ended", error=label(error), interruption=job.interruption)
        raise
    report(job, "ended", interruption=job.interruption, waitsFor=job.waits_for)


def around_enqueue(job):
    job.headers["noted"] = str(job.id)
    job.job_id = job.headers.get("jobId", job.job_id)
    yield


def row(parent, name, n=0, fails=False):
    """A child. If it `fails`, it dies until its parent's gate `fixed` opens."""
    job = current_job()
    emit("row", job=parent, name=name, n=n, jobId=job.job_id,
         noted=job.headers.get("noted") == job.id)
    count(parent, f"{name}/{n}")
    if fails and not counter(parent, "fixed").exists():
        raise PermanentError("a bad row")
    return 2 * n


def run_plain(program, key=None):
    return complete(Interpreter(False).run(program))


async def run_async(program, key=None):
    return await Interpreter(True).run(program)


class Interpreter:
    def __init__(self, is_async):
        self.job = current_job()
        self.id = self.job.payload["args"].get("key") or self.job.job_id
        self.is_async = is_async
        self.first_withdrawal = threading.Lock()
        self.branches = []  # the event loop does not keep its tasks

    def report(self, event, **fields):
        report(self.job, event, **fields)

    async def run(self, program):
        try:
            value = await self.block(program, "")
        except Exception as error:
            self.report("failed", error=label(error))
            count(self.id, "failed")
            raise
        self.report("returned")
        return value

    async def block(self, nodes, suffix):
        return [await self.node(each, suffix) for each in nodes]

    def node(self, node, suffix):
        return getattr(self, "op_" + node["op"])(node, node.get("name", "") + suffix, suffix)

    async def pause(self, seconds):
        await asyncio.sleep(seconds) if self.is_async else time.sleep(seconds)

    async def hold(self, gate):
        while not counter(self.id, gate).exists():
            if self.job.interrupted.is_set() and not self.is_async:
                raise RuntimeError("interrupted")
            await self.pause(0.01)

    async def hold_deaf(self, gate: str) -> None:
        while not counter(self.id, gate).exists():
            with suppress(BaseException):
                await self.pause(0.05)

    async def cancel(self) -> None:
        handle = TASKS["app"].job(self.job.queue, self.job.job_id)
        await handle.cancel_async() if self.is_async else handle.cancel()

    async def withdraw(self) -> None:
        # A second cancellation could hit the job that reuses the id.
        if self.first_withdrawal.acquire(blocking=False):
            await self.cancel()
            self.report("withdrawn")
        # The field does not tell the step of a deploy or an outage, which may come first.
        while not (vars(self.job).get("_stopping") or vars(self.job).get("stopping")
                   or self.job.interruption):
            await self.pause(0.01)
        self.report("stopping")
        await self.pause(0.01)
        if self.job.interruption:
            raise RuntimeError("interrupted")

    async def overrun(self) -> None:
        try:
            await self.hold("never")
        except (RuntimeError, asyncio.CancelledError):
            if self.job.interruption or not self.job.interrupted.is_set():
                raise
        await self.pause(0.01)

    async def outlast(self) -> None:
        """Returns after the step's timeout. The base class's method does not tell the step."""
        wait = partial(threading.Event.wait, self.job.interrupted)
        await asyncio.to_thread(wait) if self.is_async else wait()

    async def quit(self) -> None:
        while not (self.job.stopping or self.job.interrupted):
            with suppress(asyncio.CancelledError):
                await self.pause(0.01)

    async def call(self, method, *arguments, **options):
        if self.is_async:
            return await getattr(self.job, f"{method}_async")(*arguments, **options)
        return getattr(self.job, method)(*arguments, **options)

    async def entry(self, method, name, *arguments, **options):
        self.report("reached", name=name)
        try:
            value = await self.call(method, name, *arguments, **options)
        except Exception as error:
            if not self.job.interruption:
                self.report("saw", name=name, error=label(error))
            raise
        self.report("saw", name=name)
        return value

    async def op_step(self, node, name, suffix):
        def function():
            work = self.nest(node, name, suffix) if "body" in node else self.work(node, name)
            return work if self.is_async else complete(work)

        value = await self.entry("step", name, function, **to_python(node.get("options", {})))
        if isinstance(value, Point):
            return "not the JSON form"
        return len(value) if "size" in node else value

    def nest(self, node, name, suffix):
        self.report("entered", name=name)
        return self.block(node["body"], suffix)

    async def work(self, node, name):
        n = count(self.id, name)
        outcome = [*node.get("first", []), *[node.get("then", "value")] * n][n - 1]
        self.report("ran", name=name, n=n, outcome=outcome, key=key_of(self.job, name))
        try:
            if "gate" in node:
                await self.hold(node["gate"])
            if "delayMs" in node:
                await self.pause(node["delayMs"] / 1000)
            if outcome == "halt":
                await self.hold("never")
            if outcome == "deaf":
                await self.hold_deaf(f"{name}#{n}")
            if outcome == "pause":
                await self.hold(f"{name}#{n}")
            if outcome == "withdraw":
                await self.withdraw()
            if outcome == "overrun":
                await self.overrun()
            if outcome == "late":
                await self.outlast()
            if outcome in ("quit", "give up"):
                await self.quit()
        except asyncio.CancelledError:
            self.report("left", name=name, n=n, outcome="cancelled")
            raise
        self.report("left", name=name, n=n, outcome=outcome)
        if outcome in ("declined", "overrun", "give up"):
            raise Declined(f"{name}#{n}", 402)
        if outcome == "permanent":
            raise PermanentError(f"{name}#{n}")
        if outcome == "postpone":
            raise Postpone(node.get("postponeMs", 1) / 1000)
        if outcome == "cancel":
            await self.cancel()
        if "size" in node:
            return "x" * node["size"]
        return {"unstorable": object(), "native": Point(1, 2)}.get(outcome, f"{name}#{n}")

    async def op_sleep(self, node, name, _):
        if "until" in node:
            moment = datetime.fromtimestamp(node["until"] / 1000, timezone.utc)
            return await self.entry("sleep_until", name, moment)
        duration = node["ms"] if "ms" in node else node["at"] - time.time() * 1000
        return await self.entry("sleep", name, duration / 1000)

    async def op_wait(self, node, name, suffix):
        options = to_python(node.get("options", {}))
        if "signals" not in node:
            return await self.entry("wait_for", name, **options)
        signals = [each + suffix for each in node["signals"]]
        signal = await self.entry("wait_for_any", name, signals, **options)
        return [signal.name.removesuffix(suffix), signal.value]

    async def op_receive(self, node: dict, name: str, _: str) -> list[object]:
        return list(await self.entry("receive", name, node["topics"], **to_python(node["options"])))

    async def op_invoke(self, node: dict, name: str, _: str) -> object:
        return await self.entry("invoke", name, self.child(node, name, 1),
                                **to_python(node.get("options", {})))

    async def op_children(self, node, name, _):
        def calls():
            self.report("listed", name=name)
            if node.get("invalid"):
                return [{}]
            return [self.child(node, name, n) for n in range(node["count"])
                    if not (node.get("shrinks") and counter(self.id, f"{name}/{n}").exists())]

        options = to_python(node.get("options", {}))
        if hasattr(self.job, "all") and not node.get("raises"):  # a released library always allows
            options["allow_failures"] = True
        done = await self.entry("children", name, calls if node.get("lazy") else iter(calls()),
                                **options)
        if not node.get("outcomes"):
            if node.get("strict") and done.failed:
                raise PermanentError(f"{done.failed} failed")
            return [done.total, done.completed, done.failed]
        if self.is_async:
            outcomes = [each async for each in done.outcomes_async()]
        else:
            outcomes = list(done.outcomes())
        return [each.result if each.state == "completed"
                else each.state if each.state == "cancelled" else f"{each.state}: {each.error}"
                for each in outcomes]

    def child(self, node, name, n):
        options = to_python(node.get("childOptions", {}).get(str(n), {}))
        task = TASKS[node.get("task", "row")].options(**options)
        if node.get("unsendable"):
            return task.call(parent=self.id, name={name})
        if "program" in node:
            return task.call(program=node["program"], key=self.id if node.get("shares") else None)
        return task.call(parent=self.id, name=name, n=0 if node.get("equal") else n,
                         fails=n in node.get("dead", []))

    async def op_progress(self, node, *_):
        for value in range(1, node["count"] + 1):
            options = node.get("last", {}) if value == node["count"] else {}
            await self.call("progress", value, **options)

    async def op_attempt(self, node, _, suffix):
        kind = {"declined": Declined, "errors": Exception, "everything": BaseException}
        is_bug = False
        try:
            return ["ok", await self.block(node["body"], suffix)]
        except Bug:
            is_bug = True
            raise
        except kind[node["catches"]] as error:
            self.report("caught", error=label(error))
            try:
                handled = await self.block(node["handler"], suffix)
            except Bug:
                is_bug = True
                raise
            if node.get("rethrow"):
                raise
            return ["caught", label(error), handled]
        finally:
            if "always" in node and not is_bug:
                await self.block(node["always"], suffix)

    async def op_collect(self, node: dict, _: str, suffix: str) -> None:
        errors = {}
        for each in node["body"]:
            try:
                await self.node(each, suffix)
            except Declined as error:
                errors[each["name"]] = error
        if errors:
            raise {"group": ExceptionGroup("some failed", list(errors.values())),
                   "data": Bug("some failed", errors), None: Bug("some failed")}[node.get("wraps")]

    async def op_bug(self, node, name, _):
        if count(self.id, name) <= node["times"]:
            raise (FatalBug if node.get("fatal") else Bug)(name)

    async def op_mark(self, _, name, __):
        self.report("marked", name=name, n=count(self.id, name))

    async def op_hold(self, node, name, _):
        self.report("held", name=name)
        await (self.hold_deaf if node.get("deaf") else self.hold)(name)

    async def op_loop(self, node, _, suffix):
        return [await self.block(node["body"], f"{suffix}.{n}") for n in range(node["times"])]

    async def op_choose(self, node, _, suffix):
        value = await self.node(node["on"], suffix)
        return [value, await self.block(node["cases"].get(str(value[0]), []), suffix)]

    async def op_version(self, node, _, suffix):
        is_new = counter(self.id, node["gate"]).exists()
        return await self.block(node["new" if is_new else "old"], suffix)

    def start(self, node, suffix):
        tasks = [asyncio.ensure_future(self.block(each, suffix)) for each in node["branches"]]
        for task in tasks:
            task.add_done_callback(lambda task: task.cancelled() or task.exception())
        self.branches += tasks
        return tasks

    def rewritten(self, node: dict, suffix: str) -> dict[str, Any] | None:
        branches = {str(index): each for index, each in enumerate(node["branches"])}
        is_rewritten = counter(self.id, "rewritten").exists()
        return self.functions({"branches": branches}, suffix) if is_rewritten else None

    async def op_together(self, node, _, suffix):
        if functions := self.rewritten(node, suffix):
            return list((await self.call("all", "all" + suffix, functions)).values())
        return await asyncio.gather(*self.start(node, suffix))

    async def op_race(self, node, _, suffix):
        if functions := self.rewritten(node, suffix):
            name, value = await self.call("race", "race" + suffix, functions)
            return [int(name), value]
        tasks = self.start(node, suffix)
        done, losers = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in losers if node.get("cancel") else ():
            task.cancel()
        winner = min(map(tasks.index, done))
        return [winner, tasks[winner].result()]

    def functions(self, node: dict, suffix: str) -> dict[str, Any]:
        def branch(body: list[dict]) -> object:
            return self.block(body, suffix) if self.is_async else complete(self.block(body, suffix))

        return {key: partial(branch, body) for key, body in node["branches"].items()}

    async def op_first(self, node: dict, name: str, suffix: str) -> list[object]:
        return list(await self.entry("race", name, self.functions(node, suffix)))

    async def op_every(self, node: dict, name: str, suffix: str) -> object:
        return await self.call("all", name, self.functions(node, suffix))

    async def op_enqueue(self, _: dict, name: str, __: str) -> None:
        args = {"parent": self.id, "name": name}
        await TASKS["row"].enqueue_async(**args) if self.is_async else TASKS["row"].enqueue(**args)

    async def op_limit(self, node, _, suffix):
        try:
            return await asyncio.wait_for(self.block(node["body"], suffix), node["ms"] / 1000)
        except TimeoutError:
            return "gave up"
