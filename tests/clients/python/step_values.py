"""What a workflow gets of Python's own values, errors, threads and task groups."""
import asyncio
import logging
import threading
import unittest
import uuid
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import date, datetime
from typing import Any
from zoneinfo import ZoneInfo

import botocore.exceptions
import requests

from queen_broker import App, CodeError, JobFailedError, JobHandle, StepOverrunError, current_job
from queen_broker.testing import capture

files: set[str] = set()


@dataclass
class Upload:
    file: str

    def __post_init__(self) -> None:
        if self.file not in files:
            raise FileNotFoundError(self.file)


@dataclass
class Order:
    id: uuid.UUID = field(default_factory=uuid.uuid4)


@dataclass
class Draw:
    number: int

    def __post_init__(self) -> None:
        self.number = uuid.uuid4().int


@dataclass
class Prefixed:
    id: str = field(default_factory=lambda: uuid.uuid4().hex)

    def __post_init__(self) -> None:
        self.id = f"ord_{self.id}"


@dataclass
class Local:
    at: datetime = field(default_factory=lambda: datetime.now(ZoneInfo("Europe/Rome")))


class StepValues(unittest.TestCase):
    def setUp(self) -> None:
        self.app = App()
        self.jobs = self.enterContext(capture(self.app))
        self.effects: list[str] = []
        logger, quiet = logging.getLogger("queen_broker"), logging.NullHandler()
        logger.addHandler(quiet)
        self.addCleanup(logger.removeHandler, quiet)

    def result(self, function: Callable[..., Any], *args: object, **options: Any) -> Any:
        handle = self.app.workflow(**options)(function).enqueue(*args)
        self.jobs.run(raise_errors=False)
        self.jobs.skip(1)
        return handle.result()

    def failing(self, error: Exception) -> Callable[[], None]:
        def fail() -> None:
            self.effects.append("failed")
            raise error
        return fail

    def caught(self, error: Exception, read: Callable[[Any], object]) -> Any:
        def flow() -> object:
            try:
                current_job().step("call", self.failing(error))
            except type(error) as saved:
                current_job().sleep("pause", 1)
                return read(saved)
        return self.result(flow, name=str(uuid.uuid4()), retries=0)

    def test_an_error_of_requests_keeps_its_status_and_nothing_secret(self) -> None:
        response = requests.Response()
        response.status_code, response.headers["Set-Cookie"] = 402, "secret"
        response.request = requests.Request(headers={"Authorization": "secret"})
        error = requests.HTTPError("402 for https://me:secret@pay/?key=secret", response=response)
        self.assertEqual(self.caught(error, lambda it: it.response.status_code), 402)
        self.assertNotIn("secret", str(self.jobs.enqueued[0].steps))
        for name, read in {"response.headers": lambda it: it.response.headers,
                           "request": lambda it: it.request}.items():
            with self.assertRaisesRegex(JobFailedError, f"has no {name}; catch the error inside"):
                self.caught(error, read)

    def test_any_error_loses_the_credentials_of_its_urls(self) -> None:
        error = OSError(2, "cannot open amqp://me:secret@mq/", "https://pay/a?key=secret")
        self.assertEqual(self.caught(error, lambda it: it.filename), "https://pay/a")
        self.assertNotIn("secret", str(self.jobs.enqueued[0].steps))

    def test_an_error_of_botocore_keeps_its_status_and_its_code(self) -> None:
        error = botocore.exceptions.ClientError({"Error": {"Code": "Gone"}, "ResponseMetadata": {
            "HTTPStatusCode": 404, "HTTPHeaders": {"cookie": "secret"}}}, "GetObject")
        self.assertEqual(self.caught(error, lambda it: it.response),
                         {"Error": {"Code": "Gone"}, "ResponseMetadata": {"HTTPStatusCode": 404}})
        with self.assertRaisesRegex(JobFailedError, "HTTPHeaders.*catch the error inside"):
            self.caught(error, lambda it: it.response["ResponseMetadata"]["HTTPHeaders"])

    def test_a_step_does_not_retry_an_error_in_no_retry_on(self) -> None:
        def flow() -> None:
            current_job().step("card", self.failing(KeyError()), retries=3)

        self.assertRaises(JobFailedError, self.result, flow, no_retry_on=LookupError)
        self.assertEqual(self.effects, ["failed"])

    def test_a_handle_can_be_saved_and_invoke_converts_its_result(self) -> None:
        @self.app.task(track=True)
        def due() -> date:
            return date(2030, 1, 2)

        def flow() -> list[int]:
            job = current_job()
            handle = job.step("start", due.enqueue, returns=JobHandle[date])
            return [job.invoke("child", due.call()).year, handle.result().day]

        self.assertEqual((self.result(flow), len(self.jobs.enqueued)), ([2030, 2], 3))

    def test_a_test_does_not_fail_for_a_child_whose_error_its_parent_catches(self) -> None:
        @self.app.task(retries=0)
        def find() -> None:
            raise FileNotFoundError(2, "missing", "a.csv")

        @self.app.workflow()
        def flow() -> str:
            with self.assertRaises(FileNotFoundError) as raised:
                current_job().invoke("child", find.call())
            return raised.exception.filename

        handle = flow.enqueue()
        self.jobs.run()
        self.assertEqual(handle.result(), "a.csv")

    def test_a_task_group_does_not_repeat_the_sibling_of_a_failed_step(self) -> None:
        has_failed = threading.Event()

        def charge() -> None:
            self.effects.append("charge")
            has_failed.wait()

        async def flow() -> None:
            job = current_job()
            try:
                async with asyncio.TaskGroup() as group:
                    group.create_task(job.step_async("charge", lambda: asyncio.to_thread(charge)))
                    group.create_task(job.step_async("check", lambda: 1 / has_failed.is_set()))
            finally:
                has_failed.set()

        self.result(flow)
        self.assertEqual((self.effects, self.jobs.enqueued[0].attempts), (["charge"], 2))

    def test_a_timeout_waits_for_the_thread_of_an_async_step(self) -> None:
        def charge() -> bool:
            return threading.Event.wait(current_job().interrupted)  # which does not tell the step

        async def hang() -> None:
            await asyncio.gather(asyncio.to_thread(charge))
            await asyncio.Event().wait()

        async def flow() -> bool:
            job = current_job()
            with self.assertRaises(StepOverrunError):
                await job.step_async("hang", hang, timeout=0.01)
            return await job.step_async("charge", lambda: asyncio.to_thread(charge), timeout=0.01)

        self.assertTrue(self.result(flow, retries=0))

    def test_arguments_that_have_become_invalid_name_the_cause_and_the_remedy(self) -> None:
        def flow(upload: Upload) -> None:
            current_job().step("consume", files.clear)
            current_job().sleep("pause", 1)

        files.add("private.csv")
        with self.assertRaisesRegex(CodeError, "FileNotFoundError.*into a step") as raised:
            self.result(flow, Upload("private.csv"))
        self.assertNotIn("private.csv", str(raised.exception))

    def test_arguments_that_convert_differently_each_time_log_a_warning(self) -> None:
        def flow(generated: Order, random: Draw) -> None:
            current_job().sleep("pause", 1)

        with self.assertLogs("queen_broker", "WARNING") as logs:
            self.result(flow, {}, {"number": 1})
        self.assertIn("convert differently each time (random)", logs.output[-1])

    def test_a_generated_default_that_a_step_cannot_keep_is_left_alone(self) -> None:
        def prefixed(order: Prefixed) -> int:
            return order.id.count("ord_")

        def local(event: Local) -> str:
            return str(event.at.tzinfo)

        def many(orders: list[Order]) -> int:
            return len(orders)

        results = [self.result(prefixed, {}), self.result(local, {}),
                   self.result(many, [{}] * 20_000)]
        self.assertEqual(results, [1, "Europe/Rome", 20_000])
