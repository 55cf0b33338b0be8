"""Workflows with Python's own control flow, in the test mode and with a broker."""
import asyncio
import logging
import threading
import time
import unittest
import urllib.error
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timezone

from harness.scenario import Scenario
from queen_broker import App, JobFailedError, PermanentError, Postpone, StepError, current_job
from queen_broker.testing import capture

PAUSE = 0.02
NEVER = 3600


class Declined(Exception):
    def __init__(self, card, code):
        super().__init__(f"card {card} is declined")
        self.code, self.details = code, {"card": card}


class Cases:
    """A subclass has `client`, `queue` and `finish`, which runs the jobs and returns a result."""

    def setUp(self):
        super().setUp()
        self.effects = []
        logger, quiet = logging.getLogger("queen_broker"), logging.NullHandler()
        logger.addHandler(quiet)
        self.addCleanup(logger.removeHandler, quiet)

    def declare(self, function, is_workflow=True, **options):
        options = {"queue": self.queue, "backoff": (0, 0), "retries": 2, **options}
        return (self.client.workflow(**options) if is_workflow
                else self.client.task(track=True, **options))(function)

    def result(self, function, **options):
        return self.finish(self.declare(function, **options).enqueue())

    def effect(self, name, fails=0):
        """Returns a step's function, which fails in its first calls."""
        def run():
            self.effects.append(name)
            if self.effects.count(name) <= fails:
                raise Declined(name, 51)
            return name
        return run

    def step(self, name, fails=0, **options):
        return current_job().step(name, self.effect(name, fails), **options)

    async def step_async(self, name, fails=0, takes=0, **options):
        async def run():
            if takes:
                await asyncio.sleep(takes)
            return self.effect(name, fails)()
        return await current_job().step_async(name, run, **options)

    def test_a_caught_failure_takes_the_same_branch_in_each_attempt(self):
        seen = []

        def pay():
            try:
                self.step("card", fails=1)
            except Declined as error:
                seen.append((type(error), str(error), error.code, hasattr(error, "details")))
                self.step("wallet")
            current_job().sleep("pause", PAUSE)

        self.result(pay)
        self.assertEqual(self.effects, ["card", "wallet"])
        self.assertEqual(set(seen), {(Declined, "card card is declined", 51, False)})

    def test_errors_of_every_shape_are_rebuilt(self):
        errors = [FileNotFoundError(2, "No such file", "a"), KeyError("k"), TimeoutError(),
                  urllib.error.HTTPError("u", 404, "Not Found", {}, None), ValueError({"a": 1}),
                  ExceptionGroup("two", [Declined(1, 2), OSError()]),
                  UnicodeDecodeError("utf-8", b"\xff", 0, 1, "bad")]

        def fail(error):
            raise error

        def flow():
            class Local(Exception):
                pass

            caught = []
            for n, error in enumerate([*errors, Local("here")]):
                try:
                    current_job().step(f"{n}", lambda: fail(error))
                except type(error) as rebuilt:
                    caught.append(str(rebuilt))
            current_job().sleep("pause", PAUSE)
            return caught

        self.assertEqual(self.result(flow), [*map(str, errors), "here"])

    def test_a_task_runs_an_abandoned_step_again_when_the_timeout_ends_its_attempt(self):
        async def flow():
            try:
                takes, limit = (NEVER, PAUSE) if current_job().attempt == 1 else (0, NEVER)
                await asyncio.wait_for(self.step_async("card", takes=takes), limit)
            except asyncio.TimeoutError:
                await self.step_async("log")
                raise

        self.result(flow, is_workflow=False)
        self.assertEqual(self.effects, ["log", "card"])

    def test_a_negative_sleep_is_a_step_error_that_a_task_can_catch(self) -> None:
        def flow() -> bool:
            with self.assertRaisesRegex(StepError, "a wait must be from 0") as raised:
                current_job().sleep("until due", -1)
            return type(raised.exception) is StepError

        self.assertTrue(self.result(flow, is_workflow=False))

    def test_an_abandoned_step_does_not_run_again(self):
        async def card():
            self.effects.append("card")
            await asyncio.sleep(NEVER)

        async def pay():
            try:
                await asyncio.wait_for(current_job().step_async("card", card), PAUSE)
            except asyncio.TimeoutError:
                await self.step_async("wallet")
            await current_job().sleep_async("pause", PAUSE)

        self.result(pay)
        self.assertEqual(self.effects, ["card", "wallet"])

    def test_a_timer_cannot_cancel_a_step_that_has_run(self):
        async def pay():
            def card():
                asyncio.get_running_loop().call_soon(step.cancel)
                return self.effect("card")()

            step = asyncio.create_task(current_job().step_async("card", card))
            return await step

        self.assertEqual(self.result(pay), "card")

    def test_a_running_step_is_saved_after_its_sibling_has_failed(self):
        async def branch():
            await self.step_async("charge", takes=PAUSE)
            await self.step_async("ship")

        async def flow():
            await asyncio.gather(branch(), self.step_async("check", fails=1, takes=PAUSE / 10),
                                 current_job().sleep_async("pause", PAUSE))

        self.result(flow)
        self.assertEqual(Counter(self.effects), {"check": 2, "charge": 1, "ship": 1})

    def test_a_task_group_that_fails_keeps_its_branch(self):
        async def flow():
            try:
                async with asyncio.TaskGroup() as group:
                    group.create_task(self.step_async("slow", takes=NEVER))
                    group.create_task(self.step_async("card", fails=1))
            except Exception as errors:
                await self.step_async(f"after {errors.exceptions[0].code}")
            async with asyncio.TaskGroup() as group:
                group.create_task(current_job().sleep_async("pause", PAUSE))
                group.create_task(self.step_async("beside", takes=PAUSE / 2))

        self.result(flow)
        self.assertEqual(self.effects, ["card", "after 51", "beside"])

    def test_a_race_keeps_its_winner(self):
        winners = set()

        async def two():
            await asyncio.gather(asyncio.wait_for(self.step_async("a1"), NEVER))
            return await self.step_async("a2")

        async def flow():
            job, won = current_job(), asyncio.Event()

            async def slow():
                await won.wait()
                return "b"

            racers = [asyncio.create_task(each) for each in (job.step_async("b", slow), two())]
            done, _ = await asyncio.wait(racers, return_when=asyncio.FIRST_COMPLETED)
            winners.add(tuple(each.result() for each in done))
            won.set()
            await job.sleep_async("pause", PAUSE)

        self.result(flow)
        self.assertEqual(winners, {("a2",)})

    def test_the_first_of_several_waits_wakes_the_job(self):
        async def flow():
            job = current_job()
            waits = [asyncio.create_task(each) for each in (
                job.wait_for_async("ok"), job.wait_for_async("error"), job.sleep_async("z", PAUSE))]
            done, others = await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
            await self.step_async(f"won {waits.index(done.pop())}")
            for each in others:
                each.cancel()
            await job.sleep_until_async("past", datetime(2001, 1, 1, tzinfo=timezone.utc))

        self.result(flow)
        self.assertEqual(self.effects, ["won 2"])

    def test_a_signal_ends_a_wait_beside_a_running_step(self):
        async def flow():
            job = current_job()

            async def work():
                await self.client.job(job.queue, job.job_id).signal_async("stop", 7)
                await asyncio.sleep(NEVER)

            racers = [asyncio.create_task(each)
                      for each in (job.wait_for_async("stop"), job.step_async("work", work))]
            done, others = await asyncio.wait(racers, return_when=asyncio.FIRST_COMPLETED)
            others.pop().cancel()
            await job.sleep_async("pause", PAUSE)
            return done.pop().result()

        self.assertEqual(self.result(flow), 7)

    def test_a_forgotten_wait_takes_a_new_signal(self):
        def flow():
            if current_job().wait_for("decision") != "yes":
                raise PermanentError("rejected")

        handle = self.declare(flow).enqueue()
        handle.signal("decision", "no")
        self.assertRaisesRegex(JobFailedError, "rejected", self.finish, handle)
        handle.retry(forget=["decision"])
        self.assertTrue(handle.signal("decision", "yes"))
        self.finish(handle)

    def test_a_step_has_its_own_retries_and_renews_those_of_its_workflow(self):
        def flow():
            self.step("short", fails=3, retries=3, backoff=(0, 0))
            self.step("long", fails=1, retries=1, backoff=(1.5, 1.5))
            for n in range(4):
                self.step(f"{n}", fails=1)
            self.step("broken", fails=99, retries=1, backoff=(0, 0))

        self.assertRaisesRegex(JobFailedError, "broken", self.result, flow, retries=1)
        self.assertEqual(Counter(self.effects),
                         {"short": 4, "long": 2, **dict.fromkeys("0123", 2), "broken": 4})

    def test_a_retried_step_keeps_the_steps_in_its_function(self):
        def flow():
            current_job().step("outer", lambda: [self.step("a"), self.step("b", fails=1)],
                               retries=1, backoff=(0, 0))
            current_job().sleep("pause", PAUSE)

        with self.assertLogs("queen_broker", "WARNING") as logs:
            self.result(flow, retries=0)
        self.assertEqual((self.effects, len(logs.output)), (["a", "b", "b"], 1))

    def test_no_handler_catches_a_postponed_step(self):
        def busy():
            self.effects.append("busy")
            if self.effects.count("busy") < 3:
                raise Postpone(0)

        async def flow():
            try:
                await asyncio.gather(current_job().step_async("busy", busy),
                                     self.step_async("beside", takes=PAUSE))
            except Exception:
                self.effects.append("caught")

        self.result(flow, retries=0)
        self.assertEqual(Counter(self.effects), {"busy": 3, "beside": 1})

    def test_steps_in_threads_finish_before_the_job_suspends(self):
        def flow():
            job, started = current_job(), threading.Event()
            pool = ThreadPoolExecutor()
            future = pool.submit(job.step, "a", lambda: started.set() or self.effect("a")())
            future.add_done_callback(lambda _: started.set())  # a replay does not run it
            started.wait()
            job.sleep("pause", PAUSE)
            return future.result()

        self.assertEqual((self.result(flow), self.effects), ("a", ["a"]))

    def test_a_wait_does_not_interrupt_the_steps_in_the_step_of_another_thread(self):
        def flow():
            job, started = current_job(), threading.Event()

            def outer():
                self.effects.append("outer")
                started.set()
                time.sleep(PAUSE)
                return job.step("inner", self.effect("inner"))

            future = ThreadPoolExecutor().submit(job.step, "outer", outer)
            future.add_done_callback(lambda _: started.set())  # a replay does not run it
            started.wait()
            job.sleep("pause", PAUSE)
            return future.result()

        self.assertEqual((self.result(flow), self.effects), ("inner", ["outer", "inner"]))

    def test_a_wait_in_a_thread_that_lacks_the_context_of_its_step_keeps_the_worker(self):
        def flow():
            job = current_job()

            def ask():
                self.effects.append("ask")
                reply = ThreadPoolExecutor().submit(job.wait_for, "reply")
                time.sleep(PAUSE)
                self.client.job(job.queue, job.job_id).signal("reply", "yes")
                return reply.result()

            return job.step("ask", ask)

        self.assertEqual((self.result(flow), self.effects), ("yes", ["ask"]))

    def test_a_step_cannot_wait_in_a_task_or_a_thread_of_its_own(self):
        async def in_gather(job):
            await asyncio.gather(job.wait_for_async("w"), asyncio.sleep(NEVER))

        async def in_wait(job):
            await asyncio.wait([asyncio.create_task(job.wait_for_async("w"))], timeout=NEVER)

        async def in_thread(job):
            await asyncio.to_thread(job.wait_for, "w")

        for function in (in_gather, in_wait, in_thread):
            async def flow():
                await current_job().step_async("outer", lambda: function(current_job()))

            self.assertRaisesRegex(JobFailedError, "step outer cannot wait for w", self.result,
                                   flow, name=function.__name__)

    def test_a_value_has_its_declared_type_and_may_be_large(self):
        @dataclass
        class Page:
            text: str

        def flow():
            pages = current_job().step("a", lambda: [Page("x" * 500_000)], returns=list[Page])
            return len(pages[0].text)

        self.assertEqual(self.result(flow), 500_000)

    def test_middleware_can_use_steps(self):
        @self.client.around_run
        def audit(job):
            self.step("before")
            yield
            if not job.waits_for:
                self.step("after")

        self.result(lambda: current_job().sleep("pause", PAUSE), is_workflow=False)
        self.assertEqual(self.effects, ["before", "after"])


class TestMode(Cases, unittest.TestCase):
    queue = "default"

    def setUp(self):
        super().setUp()
        self.client = App()
        self.jobs = self.enterContext(capture(self.client))

    def finish(self, handle):
        for _ in range(4):
            self.jobs.run(raise_errors=False)
            self.jobs.skip(1)
        return handle.result()


class WithBroker(Cases, Scenario):
    def setUp(self):
        super().setUp()
        self.client = App(self.broker.url)
        self.addCleanup(self.client.close)

    def finish(self, handle):
        async def run():
            async with self.client.running():
                return await handle.result_async(60)

        return asyncio.run(run())

    def test_a_second_cancellation_starts_no_retry_beside_a_step_that_does_not_stop(self):
        async def card():
            self.effects.append("card")
            while self.effects == ["card"]:
                with suppress(asyncio.CancelledError):
                    await asyncio.sleep(PAUSE)

        async def pay():
            step = current_job().step_async("card", card, timeout=PAUSE)
            try:
                await asyncio.wait([asyncio.create_task(step)])
            except asyncio.CancelledError:  # as if the worker's own had not arrived yet
                asyncio.get_running_loop().call_soon(asyncio.current_task().cancel)
                raise

        async def run(handle):
            async with self.client.running(grace=1):
                try:
                    await handle.result_async(60)
                finally:
                    self.effects.append("ended")

        with self.assertRaisesRegex(JobFailedError, "a retry would run beside it"):
            asyncio.run(run(self.declare(pay).enqueue()))
        self.assertEqual(self.effects, ["card", "ended"])
