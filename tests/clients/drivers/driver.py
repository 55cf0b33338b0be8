"""The scenarios' application in Python. README.md describes its settings, commands and events."""
import asyncio
import json
import logging
import os
import ssl
import sys
import threading
from typing import Any

from queen_broker import App, Job, PermanentError, Postpone, Receipt, current_job

settings = json.loads(sys.argv[1])
opened: set[str] = set()


def emit(event: str, **fields: object) -> None:
    os.write(1, json.dumps({"event": event, "pid": os.getpid(), **fields}).encode() + b"\n")


class LogEvents(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        emit("log", text=record.getMessage()[:1000])


def begin(job: Job, step: dict[str, Any]) -> None:
    emit("start", n=step["n"], id=job.id, attempt=job.attempt, queue=job.queue,
         partition=job.partition, headers=job.headers)


def is_held(job: Job, step: dict[str, Any]) -> bool:
    if "gate" not in step or step["gate"] in opened:
        return False
    if job.interruption and not step.get("deaf"):
        emit("interrupted", n=step["n"], reason=job.interruption)
        raise RuntimeError("interrupted")
    return True


def finish(job: Job, step: dict[str, Any]) -> None:
    if job.attempt <= step.get("failures", 0):
        raise RuntimeError(step.get("error", "step failed"))
    if step.get("permanent"):
        raise PermanentError("step is hopeless")
    if "postponeUntil" in step and step["postponeUntil"] not in opened:
        raise Postpone(step.get("delayMs", 50) / 1000)
    if step.get("crash"):
        os._exit(70)
    emit("end", n=step["n"], partition=job.partition)


def run_plain(**step: Any) -> None:
    job = current_job()
    begin(job, step)
    while is_held(job, step):
        threading.Event().wait(0.02)
    finish(job, step)


async def run_async(**step: Any) -> None:
    job = current_job()
    begin(job, step)
    while "gate" in step and step["gate"] not in opened:
        try:
            await asyncio.sleep(0.02)
        except asyncio.CancelledError:
            emit("interrupted", n=step["n"], reason=job.interruption)
            raise
    finish(job, step)


logging.basicConfig(level=logging.INFO, handlers=[LogEvents()])
tokens = iter(settings.get("tokens", []))
app = App(
    settings["urls"],
    token=tokens.__next__ if "tokens" in settings else None,
    tenant=settings.get("tenant"),
    tls=ssl.create_default_context(cafile=settings["ca"]) if "ca" in settings else None,
    push_timeout=settings.get("pushTimeoutMs", 60_000) / 1000,
    max_buffer_bytes=settings.get("maxBufferBytes", 2**26),
)
run = run_async if settings.get("async") else run_plain
timeout = settings.get("timeoutMs", 600_000) / 1000
tasks = [app.task(queue=queue, name="step", timeout=timeout)(run) for queue in settings["tasks"]]
for consumer in settings.get("consumers", []):
    app.consumer(consumer["queue"], group=consumer.get("group"))(lambda job: run(**job.payload))
for schedule in settings.get("schedules", []):
    every = schedule["everyMs"] / 1000 if "everyMs" in schedule else None
    tasks[0].schedule(schedule["args"], name=schedule["name"], every=every,
                      cron=schedule.get("cron"), timezone=schedule.get("timezone"))


async def send(call: dict[str, Any], connection: Any = None) -> Receipt:
    options = {key: call[key] for key in ("id", "partition", "headers") if key in call}
    options.update(delay=call.get("delayMs", 0) / 1000, connection=connection)
    if "queue" in call:
        return await app.push_async(call["queue"], call["payload"], **options)
    return await tasks[0].options(**options).enqueue_async(**call["args"])


async def send_all(command: dict[str, Any]) -> list[Any]:
    if "database" not in command:
        return list(await asyncio.gather(*map(send, command["send"]), return_exceptions=True))
    import psycopg  # only here, because it takes long
    async with await psycopg.AsyncConnection.connect(**command["database"]) as connection:
        results = [await send(call, connection) for call in command["send"]]
        await (connection.commit() if command["commit"] else connection.rollback())
    return results


def obey() -> None:
    with open(0, closefd=False) as commands:  # a daemon thread must not hold sys.stdin at exit
        for command in map(json.loads, commands):
            if "open" in command:
                opened.add(command["open"])
                continue
            for index, result in enumerate(asyncio.run(send_all(command))):
                if isinstance(result, Receipt):
                    emit("sent", index=index, id=result.id, duplicate=result.duplicate)
                else:
                    emit("sent", index=index, error=type(result).__name__, text=str(result))


if "work" in settings:
    threading.Thread(target=obey, daemon=True).start()
    work = settings["work"]
    app.work(concurrency=work.get("concurrency", 10), grace=work.get("graceMs", 60_000) / 1000,
             drain=work.get("drain", False), queues=work.get("queues"))
else:
    obey()
