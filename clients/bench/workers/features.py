"""features.py URL FEATURE SIZE...: uses a feature at each size, and stops around each use.

A feature prepares its data, yields, and then does the measured work. features.mjs has the same.
"""
import asyncio
import logging
import signal
import sys
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

from queen_broker import App, JobFailedError, JobHandle, PermanentError, current_job

url, feature, *sizes = sys.argv[1:]
app = App(url)
logging.disable()  # some jobs fail on purpose
QUEUE, IDLE = f"width-{uuid.uuid4()}", f"idle-{uuid.uuid4()}"
TEN_KB = "x" * 10_000
Use = Iterator[None]


@dataclass
class Row:
    id: int
    name: str
    tags: list[str]


@app.task(queue=QUEUE, track=True)
def echo(n: int) -> int:
    return n


@app.task(queue=QUEUE, track=True)
def count_rows(rows: list[Row]) -> int:
    return len(rows)


@app.task(queue=QUEUE, track=True, retries=0)
def fail(n: int) -> None:
    raise PermanentError(f"job {n} has failed")


@app.task(queue=IDLE, remote=True)
def idle(n: int) -> None:
    """No worker takes these."""


@app.task(queue=IDLE, remote=True, track=True)
def tracked(n: int) -> None:
    """Nor these."""


def steps(job: Any, size: int) -> None:
    for n in range(size):
        job.step(f"s{n}", partial(int, n))


def parallel_steps(job: Any, size: int) -> None:
    job.all("all", {f"b{n}": partial(job.step, f"s{n}", partial(int, n)) for n in range(size)})


def typed_step(job: Any, size: int) -> None:
    def rows() -> list[Row]:
        return [Row(n, "name", ["a"]) for n in range(size)]

    job.step("rows", rows)
    job.sleep("pause", 0.001)


def sleeps(job: Any, size: int) -> None:
    for n in range(size):
        job.sleep(f"s{n}", 0.001)


def invokes(job: Any, size: int) -> None:
    for n in range(size):
        assert job.invoke(f"s{n}", echo.call(n)) == n


def parallel_invokes(job: Any, size: int) -> None:
    job.all("all", {f"b{n}": partial(job.invoke, f"s{n}", echo.call(n)) for n in range(size)})


def races(job: Any, size: int) -> None:
    for n in range(size):
        job.race(f"r{n}", {"child": partial(job.invoke, f"s{n}", echo.call(n)),
                           "late": partial(job.sleep, f"t{n}", 600)})


def children(job: Any, size: int) -> None:
    done = job.children("all", [echo.call(n) for n in range(size)])
    assert [each.result for each in done.outcomes()] == list(range(size))


def signals(job: Any, size: int) -> None:
    job.wait_for("go")
    for n in range(size):
        job.wait_for(f"s{n}")


def messages(job: Any, size: int) -> None:
    job.wait_for("go")
    job.continue_with(body="message", size=size)


def message(job: Any, size: int) -> None:
    assert job.receive("next", "topic").value == TEN_KB
    if size > 1:
        job.continue_with(body="message", size=size - 1)


def output(job: Any, size: int) -> None:
    def write() -> None:
        for n in range(size):
            job.write(n)

    job.step("write", write)


BODIES = {each.__name__: each for each in (
    steps, parallel_steps, typed_step, sleeps, invokes, parallel_invokes, races, children, signals,
    messages, message, output)}


@app.workflow(queue=QUEUE, retries=0)
def workflow(body: str, size: int) -> None:
    BODIES[body](current_job(), size)


def run_workflow(body: str, size: int) -> Use:
    yield
    workflow.enqueue(body, size).result(timeout=120)


def after_events(body: str, send: Callable[[JobHandle[None], int], object], size: int) -> Use:
    handle = workflow.enqueue(body, size)
    for n in range(size):
        send(handle, n)
    yield
    handle.signal("go", None)
    handle.result(timeout=120)


def read_output(size: int) -> Use:
    yield
    values = [each for each in workflow.enqueue("output", size).output() if each.kind == "value"]
    assert len(values) == size


def enqueue(size: int) -> Use:
    yield
    for n in range(size):
        idle.enqueue(n)


def enqueue_many(task: Any, size: int) -> Use:
    yield
    task.enqueue_many([{"n": n} for n in range(size)])


def objects(size: int) -> Use:
    rows = [Row(n, "name", ["a"]) for n in range(size)]
    yield
    assert count_rows.enqueue(rows).result(timeout=120) == size


def results(size: int) -> Use:
    yield
    for n, handle in enumerate(echo.enqueue_many([{"n": n} for n in range(size)])):
        assert handle.result(timeout=120) == n


def retry_failed(size: int) -> Use:
    app.queues[QUEUE].resume()
    for handle in fail.enqueue_many([{"n": n} for n in range(size)]):
        try:
            handle.result(timeout=120)
        except JobFailedError:
            pass
    app.queues[QUEUE].pause()
    yield
    assert app.queues[QUEUE].retry_failed() == size
    app.queues[QUEUE].remove_waiting()


def find(size: int) -> Use:
    idle.enqueue_many([{"n": n} for n in range(size)])
    yield
    assert app.queues[IDLE].find(args={"n": 0})


def schedules(size: int) -> Use:
    yield
    for n in range(size):
        idle.schedules.set(f"s{n}", args={"n": n}, every=86400)


FEATURES: dict[str, Callable[[int], Use]] = {
    **{name: partial(run_workflow, name) for name in BODIES},
    "signals": partial(after_events, "signals", lambda handle, n: handle.signal(f"s{n}", n)),
    "messages": partial(after_events, "messages", lambda handle, _: handle.send("topic", TEN_KB)),
    "output": read_output,
    "enqueue_delayed": partial(enqueue_many, idle.options(delay=86400)),
    "enqueue_tracked": partial(enqueue_many, tracked),
    "enqueue_many": partial(enqueue_many, idle),
    **{each.__name__: each for each in (
        enqueue, objects, results, retry_failed, find, schedules)},
}


def use_feature() -> None:
    for size in map(int, sizes):
        for _ in FEATURES[feature](size):
            signal.raise_signal(signal.SIGSTOP)
        signal.raise_signal(signal.SIGSTOP)


async def main() -> None:
    async with app.running(log_jobs=False, concurrency=24):
        await asyncio.to_thread(use_feature)


asyncio.run(main())
