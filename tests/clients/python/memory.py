"""A worker frees a job's local variables without the garbage collector."""
import asyncio
import gc
import weakref
from collections.abc import Iterator
from contextlib import suppress

from queen_broker import Job, current_job

from .case import WorkerCase


class Image:
    alive: "weakref.WeakSet[Image]" = weakref.WeakSet()

    def __init__(self) -> None:
        self.task = current_job().task


def fail() -> None:
    image = Image()
    Image.alive.add(image)
    raise ConnectionError("the upload failed")


async def fail_async() -> None:
    fail()


def fail_behind_a_plain_decorator() -> object:
    return fail_async()


def fail_in_a_step() -> None:
    current_job().step("upload", fail, retries=1, backoff=(0, 0))


def survive_a_step_and_wait() -> None:
    image = Image()
    Image.alive.add(image)
    with suppress(ConnectionError):
        fail_in_a_step()
    current_job().wait_for("never")


async def fail_in_branches() -> None:
    await asyncio.gather(*(current_job().step_async(name, fail_async) for name in "ab"))


def middleware(_: Job) -> Iterator[None]:
    yield


class Memory(WorkerCase):
    def test_a_failed_job_keeps_no_local_variable(self) -> None:
        self.addCleanup(gc.enable)
        gc.disable()
        app = self.app()
        app.around_run(middleware)
        app.task(queue=self.queue, retries=0)(fail).enqueue()
        for function in (fail, fail_async, fail_behind_a_plain_decorator, fail_in_a_step,
                         survive_a_step_and_wait, fail_in_branches):
            for declare in (app.task, app.workflow):
                name = f"{declare.__name__} {function.__name__}"
                task = declare(queue=self.queue, name=name, retries=0)(function)
                task.options(job_id=name).enqueue()
        with self.assertLogs("queen_broker") as logs:
            app.work(drain=True)
        logs.records.clear()  # they have the tracebacks
        self.assertEqual([", in fail\n" in each for each in self.errors()], [True] * 11)
        self.assertEqual([each.task for each in Image.alive], [])
