"""The scenarios' application in Python. README.md describes its settings, commands and events."""
import asyncio
import dataclasses
import json
import logging
import os
import ssl
import sys
import threading
from contextlib import suppress
from datetime import date, datetime, timezone
from typing import Any

import programs
from programs import SETTINGS as settings, TASKS, emit, to_python

import queen_broker  # the released library lacks some names
from queen_broker import (
    App, Debounce, Job, JobHandle, PermanentError, Postpone, Receipt, current_job,
)

opened: set[str] = set()
handles: dict[str, JobHandle[Any]] = {}
workers: list[Any] = []


class Flaky(Exception):
    pass


class SubFlaky(Flaky):
    pass


class Fatal(Exception):
    pass


ERRORS = {each.__name__: each for each in (Flaky, SubFlaky, Fatal)}


class LogEvents(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        emit("log", text=record.getMessage()[:1000], warning=record.levelno > logging.INFO)


def begin(job: Job, step: dict[str, Any]) -> None:
    emit("start", n=step["n"], id=job.id, attempt=job.attempt, queue=job.queue,
         partition=job.partition, headers=job.headers, jobId=job.job_id, failures=job.failures,
         offset=getattr(job, "offset", None),
         key=job.idempotency_key(step["keyOf"]) if "keyOf" in step else None,
         enqueuedAt=hasattr(job, "enqueued_at") and round(job.enqueued_at.timestamp() * 1000))


def to_time(ms: float) -> datetime:
    return datetime.fromtimestamp(ms / 1000, timezone.utc)


def throttle(step: dict[str, Any]) -> None:
    if "throttle" in step and step.get("throttleUntil") not in opened:
        raise queen_broker.Throttled(**to_python(step["throttle"]))


async def hold_start() -> None:
    emit("starting")
    while settings["startGate"] not in opened:
        await asyncio.sleep(0.02)


def is_held(job: Job, step: dict[str, Any]) -> bool:
    if not step.get("gate") or step["gate"] in opened:
        return False
    if not step.get("deaf") and job.interruption:
        emit("interrupted", n=step["n"], reason=job.interruption)
        raise RuntimeError("interrupted")
    return True


def finish(job: Job, step: dict[str, Any]) -> object:
    if "takesMs" in step:
        threading.Event().wait(step["takesMs"] / 1000)
    for message in step.get("emits", ()):
        job.emit(**message)
    if "failUntil" in step and step["failUntil"] not in opened:
        raise ConnectionError("the service is down")
    if job.failures < step.get("failsTimes", 0):
        raise RuntimeError("step failed")
    throttle(step)
    if "raise" in step:
        raise ERRORS[step["raise"]]("step failed")
    if job.attempt <= step.get("failures", 0):
        if "retryInMs" in step:
            raise queen_broker.Retry(step["retryInMs"] / 1000)
        raise RuntimeError(step.get("error", "step failed"))
    if step.get("permanent"):
        raise PermanentError("step is hopeless")
    if "postponeUntil" in step and step["postponeUntil"] not in opened:
        raise Postpone(step.get("delayMs", 50) / 1000)
    if step.get("crash"):
        os._exit(70)
    emit("end", n=step["n"], partition=job.partition, by=step.get("by"))
    if "resultJson" in step:
        return json.loads(step["resultJson"])
    if "repeat" in step:
        return step["result"] * step["repeat"]
    return object() if step.get("badResult") else step.get("result")


def await_result(job: Any, step: dict[str, Any]) -> object:
    """With `explicit`, an interruption ends the wait, in the way that the guide shows."""
    handle = app.job(job.queue, step["awaits"])
    if not step.get("explicit"):
        return handle.result()
    while not job.interrupted.is_set():
        with suppress(queen_broker.WaitTimeoutError):
            return handle.result(timeout=0.2)
    raise queen_broker.Interrupted


def run_plain(**step: Any) -> object:
    job = current_job()
    begin(job, step)
    while is_held(job, step):
        threading.Event().wait(0.02)
    if "awaits" in step:
        await_result(job, step)
    if in_step(step):
        job.step("call", lambda: throttle(step))
    return finish(job, step)


async def run_async(**step: Any) -> object:
    job = current_job()
    begin(job, step)
    while step.get("gate") and step["gate"] not in opened:
        try:
            await asyncio.sleep(0.02)
        except asyncio.CancelledError:
            if not step.get("deaf"):
                emit("interrupted", n=step["n"], reason=job.interruption)
                raise
    if "awaits" in step:
        await app.job(job.queue, step["awaits"]).result_async()
    if in_step(step):
        await job.step_async("call", lambda: throttle(step))
    return finish(job, step)


def run_batch(jobs: list[Job]) -> list[object]:
    """A job with `marks` fails alone, and any other fails the whole call."""
    steps = [job.args or job.payload for job in jobs]
    emit("batch", ns=[step["n"] for step in steps], failures=[job.failures for job in jobs],
         attempts=[job.attempt for job in jobs], changed=any("seen" in step for step in steps))
    results: list[object] = []
    for job, step in zip(jobs, steps):
        step["seen"] = True
        while is_held(job, step):
            threading.Event().wait(0.02)
        if in_step(step):
            job.step("call", list)
        try:
            results.append(finish(job, step))
        except Exception as error:
            if not step.get("marks"):
                raise
            job.fail(error)
            results.append(None)
    return results


async def run_batch_async(jobs: list[Job]) -> list[object]:
    return run_batch(jobs)


def to_options(declared: dict[str, Any]) -> dict[str, Any]:
    options = to_python(declared)
    if "batch" in options:
        options["batch"] = queen_broker.Batch(**to_python(options["batch"]))
    return options


def around_batch(job: Job) -> Any:
    emit("around", size=len(job.batch))
    yield


def in_step(step: dict[str, Any]) -> bool:
    return bool(step.get("inStep") or step.get("throttle", {}).get("inStep"))


def run_typed(n: Any, due: date) -> None:
    emit("start", n=n, attempt=current_job().attempt)
    emit("end", n=n)


def failure_hook(owner: str) -> Any:
    def hook(failed: Any) -> None:
        job, fields = current_job(), to_json(failed)
        args = fields.pop("args")
        fields["key"] = failed.idempotency_key(args["keyOf"]) if "keyOf" in args else None
        emit("hook", owner=owner, n=args.get("n"), **fields)
        if "hookGate" in args and args["hookGate"] not in opened:
            raise Postpone(0.05)
        if job.attempt <= args.get("hookFailures", 0):
            raise RuntimeError("hook failed")

    async def async_hook(failed: Any) -> None:
        hook(failed)

    return async_hook if settings.get("async") else hook


if not settings.get("defaultLog"):
    logging.basicConfig(level=logging.INFO, handlers=[LogEvents()])
tokens = iter(settings.get("tokens", []))
app = App(
    settings["urls"],
    name=settings.get("name"),
    token=tokens.__next__ if "tokens" in settings else None,
    tenant=settings.get("tenant"),
    tls=ssl.create_default_context(cafile=settings["ca"]) if "ca" in settings else None,
    push_timeout=settings.get("pushTimeoutMs", 60_000) / 1000,
    max_buffer_bytes=settings.get("maxBufferBytes", 2**26),
    **({"track": True} if settings.get("trackAll") else {}),
    **to_python(settings.get("appOptions", {})),
)
run = run_async if settings.get("async") else run_plain
track = settings.get("track", settings.get("trackAll", False))
timeout = settings.get("timeoutMs", 600_000) / 1000
tasks = [app.task(queue=queue, name="step", timeout=timeout, track=track)(run)
         for queue in settings["tasks"]]
batch = run_batch_async if settings.get("async") else run_batch
for consumer in map(to_options, settings.get("consumers", [])):
    own = consumer.pop("own", {})
    app.consumer(**consumer)(
        batch if "batch" in consumer else lambda job, own=own: run(**job.payload | own))
if settings.get("aroundBatch"):
    app.around_run(around_batch)
HANDLERS = {"program": programs.run_async if settings.get("async") else programs.run_plain,
            "row": programs.row, "step": run, "typed": run_typed, "batch": batch}
TASKS["app"] = app
for name, declared in settings.get("declare", {}).items():
    options = to_options(declared)
    declare, handler = getattr(app, options.pop("kind", "task")), options.pop("handler", None)
    hook = options.pop("on_failure", False)
    if "key" in options:
        options["key"] = lambda _name=options["key"], **args: args.get(_name)
    for option in options.keys() & {"retry_on", "no_retry_on"}:
        options[option] = [ERRORS[each] for each in options[option]]
    TASKS[name] = declare(name=name, remote=not handler, **options)(HANDLERS[handler or "step"])
    if hook:
        TASKS[name].on_failure(failure_hook("task"), **({} if hook is True else hook))
if settings.get("onFailure"):
    app.on_failure(failure_hook("app"))
for name, options in settings.get("sagas", {}).items():
    TASKS[name].on_failure(programs.compensate, **options)
if settings.get("startGate"):
    app.on_start(hold_start)
if settings.get("middleware"):
    app.around_run(programs.around_run)
    app.around_enqueue(programs.around_enqueue)
for queue, declared in settings.get("queues", {}).items():
    app.queue(queue, **{name: queen_broker.Limit(**value) if name.startswith("limit") else value
                        for name, value in to_python(declared).items()})
for schedule in map(to_python, settings.get("schedules", [])):
    task = TASKS[schedule.pop("task")] if "task" in schedule else tasks[0]
    options = {name: schedule.pop(name) for name in ("partition", "headers") if name in schedule}
    if "expires_in" in schedule:
        options["expires"] = schedule.pop("expires_in")
    task.options(**options).schedule(**schedule)


async def send(call: dict[str, Any], connection: Any = None) -> Receipt | JobHandle[Any]:
    options = {key: call[key] for key in ("id", "partition", "priority", "headers", "reuse")
               if key in call}
    options.update(connection=connection, job_id=call.get("jobId"))
    if "delayMs" in call:
        options["delay"] = call["delayMs"] / 1000
    if "debounce" in call:
        options["debounce"] = Debounce(**to_python(call["debounce"]))
    if "queue" in call:
        return await app.push_async(call["queue"], call["payload"], **options)
    for key, name, convert in [("atMs", "at", to_time), ("expiresAtMs", "expires", to_time),
                               ("expiresInMs", "expires", lambda ms: ms / 1000),
                               ("toQueue", "queue", str)]:
        if key in call:
            options[name] = convert(call[key])
    task = TASKS.get(call.get("task")) or tasks[0]
    return await task.options(**options).enqueue_async(**call["args"])


async def send_all(command: dict[str, Any]) -> list[Any]:
    if "database" not in command:
        return list(await asyncio.gather(*map(send, command["send"]), return_exceptions=True))
    import psycopg  # only here, because it takes long
    async with await psycopg.AsyncConnection.connect(**command["database"]) as connection:
        results = [(await asyncio.gather(send(call, connection), return_exceptions=True))[0]
                   for call in command["send"]]
        await (connection.commit() if command["commit"] else connection.rollback())
    return results


def call_handle(job: str, method: str, queue: str = "", args: Any = (), close: bool = False,
                **options: Any) -> Any:
    handle = handles.get(job) or app.job(queue or settings["tasks"][0], job)
    if close:
        return asyncio.run(close_during(handle))
    if settings.get("async"):
        return asyncio.run(getattr(handle, f"{method}_async")(*args, **to_python(options)))
    return getattr(handle, method)(*args, **to_python(options))


def call_capture(capture: str, ms: float = 0, throwOnFailure: bool = False) -> Any:
    if capture == "run":
        return recorder.run(raise_errors=throwOnFailure)
    if capture == "skip":
        return recorder.skip(ms / 1000)
    if capture == "clear":
        return recorder.clear()
    return [{"task": job.task, "args": job.args if job.task else job.payload, "state": job.state}
            for job in recorder.enqueued]


def call_queue(queueObject: str, method: str, group: str = "", **options: Any) -> Any:
    queue, [method] = app.queues[queueObject], to_python({method: None})
    queue, options = queue.group(group) if group else queue, to_python(options)
    if settings.get("async"):
        return asyncio.run(getattr(queue, f"{method}_async")(**options))
    return getattr(queue, method)(**options)


def call_schedules(schedules: str, method: str, args: Any = (), **options: Any) -> Any:
    own = TASKS[schedules].options(priority=options.pop("priority", 0),
                                   job_id=options.pop("jobId", None)).schedules
    if settings.get("async"):
        return asyncio.run(getattr(own, f"{method}_async")(*args, **to_python(options)))
    return getattr(own, method)(*args, **to_python(options))


def call_worker(concurrency: int) -> None:
    workers[0].concurrency = concurrency


def to_json(value: Any) -> Any:
    """Gives a status the form that it has in TypeScript."""
    if isinstance(value, list):
        return list(map(to_json, value))
    if dataclasses.is_dataclass(value) or hasattr(value, "_asdict"):
        fields = getattr(value, "_asdict", dict)() | getattr(value, "__dict__", {})
        if fields.get("states") == {}:  # a removal without `unfinished`
            fields = {key: fields[key] for key in ("removed", "started", "scheduled")}
        return {key[0] + key.title().replace("_", "")[1:]: to_json(each)
                for key, each in fields.items()}
    return value.isoformat(timespec="milliseconds") if isinstance(value, datetime) else value


async def close_during(handle: JobHandle[Any]) -> Any:
    waiting = asyncio.create_task(handle.result_async())
    await handle.status_async()
    await asyncio.to_thread(app.close)
    return await waiting


def report_call(command: dict[str, Any]) -> None:
    try:
        value = (call_handle if "job" in command else call_capture if "capture" in command
                 else call_queue if "queueObject" in command
                 else call_schedules if "schedules" in command else call_worker)(**command)
    except Exception as error:
        return emit("called", error=type(error).__name__, text=str(error),
                    state=getattr(error, "state", None), status=getattr(error, "status", None))
    emit("called", value=to_json(value))


def obey() -> None:
    with open(0, closefd=False) as commands:  # a daemon thread must not hold sys.stdin at exit
        for command in map(json.loads, commands):
            if "open" in command:
                opened.add(command["open"])
                continue
            if "shut" in command:
                opened.discard(command["shut"])
                continue
            if "send" not in command:
                report_call(command)
                continue
            for index, result in enumerate(asyncio.run(send_all(command))):
                if isinstance(result, Receipt):
                    emit("sent", index=index, id=result.id, duplicate=result.duplicate)
                elif isinstance(result, JobHandle):
                    handles[result.job_id] = result
                    emit("sent", index=index, jobId=result.job_id, duplicate=result.duplicate)
                else:
                    emit("sent", index=index, error=type(result).__name__, text=str(result))


if __name__ != "__main__":
    pass  # the worker command, or one of its child processes, has imported the App
elif settings.get("capture"):
    from queen_broker.testing import capture
    with capture(app, **({"eager": True} if settings["capture"] == "eager" else {})) as recorder:
        obey()
elif "processes" in settings.get("work", {}):
    os.chdir(os.path.dirname(__file__))
    order = ",".join(settings["work"].get("queueOrder", ()))
    os.execv(sys.executable, [sys.executable, "-m", "queen_broker", "worker", "driver.py",
                              *(["--queue-order", order] if order else []),
                              "--grace", str(settings["work"].get("graceMs", 20_000) / 1000),
                              "--processes", str(settings["work"]["processes"])])
elif "work" in settings:
    create_worker = app._worker  # `work` does not return its worker
    app._worker = lambda options: workers.append(create_worker(options)) or workers[0]
    threading.Thread(target=obey, daemon=True).start()
    app.work(**to_python({"graceMs": 60_000, **settings["work"]}))
else:
    obey()
