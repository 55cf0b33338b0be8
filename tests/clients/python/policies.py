"""What a task declares, what the broker learns about it, and the types of its steps."""
import uuid
from datetime import date
from functools import partial

import psycopg

from queen_broker import (
    Debounce, JobFailedError, QueenError, StepError, WaitTimeoutError, current_job,
)
from queen_broker.testing import capture
from support.waiting import eventually

from .case import WorkerCase


class Policies(WorkerCase):
    def test_a_job_that_has_expired_does_not_run(self):
        self.create_queue()
        self.enqueue("plain", job_id="a")
        self.start(task={"expires": 0})
        with self.assertRaisesRegex(JobFailedError, "did not start within 0 s"):
            self.app().job(self.queue, "a").result(60)
        self.events.wait_for_log("expired")
        self.assertEqual(self.events.find("start"), [])

    def test_the_retry_policy_of_a_task_overrides_that_of_its_queue(self):
        self.create_queue(retryLimit=1, maxDeliveries=2, retryDelay=3_600_000)
        self.enqueue("fails")
        proxy = self.proxy()
        self.start(via=proxy, task={"retries": 4, "backoff": [0.01, 0.04]})
        eventually(self.errors)
        self.assertEqual([each["last"] for each in self.events.wait("start", 5)],
                         [False] * 4 + [True])
        delays = [body["acknowledgments"][0]["delayMs"] for body in proxy.bodies("ack")]
        for delay, longest in zip(delays, [10, 20, 40, 40, 40], strict=True):
            self.assertTrue(0.8 * longest <= delay <= longest, delays)

    def test_a_worker_learns_of_a_cancellation_before_it_renews_the_lease(self):
        self.create_queue(ordering="partition", ackMode="individual")  # a lease of ten minutes
        self.broker.call("push", {"items": [
            {"queue": self.queue, "jobId": n, "payload": {"task": "plain", "args": args}}
            for n, args in [("runs", {"gate": "work", "result": 7}), ("prefetched", {})]]})
        self.start(task={"track": True})
        self.events.wait("start")
        app = self.app()
        runs, prefetched = (app.job(self.queue, n) for n in ("runs", "prefetched"))
        for job in (prefetched, runs):
            status = job.cancel()
            self.assertEqual((status.state, status.held), ("cancelled", True))
        self.events.wait_for_log("has been cancelled")
        self.assertRaisesRegex(WaitTimeoutError, "held by a worker", runs.result, 0)
        self.open("work")
        self.assertEqual(runs.result(60), 7)
        self.assertRaisesRegex(JobFailedError, "cancelled", prefetched.result, 60)
        self.assertEqual(len(self.events.find("start")), 1)

    def test_a_transaction_rejects_another_tenant_without_tenancy(self):
        app = self.app(tenant=str(uuid.uuid4()))
        with psycopg.connect(**self.broker.database) as db:
            with self.assertRaisesRegex(QueenError, "tenancy.header"):
                app.push(self.queue, 0, connection=db)

    def test_jobs_and_acks_name_their_task(self):
        self.create_queue(retryLimit=1, retryDelay=0)
        proxy = self.proxy()
        app = self.app(proxy)
        fails = app.task(queue=self.queue, name="fails")(lambda: None)
        fails.enqueue()
        fails.options(delay=3600).enqueue()
        with psycopg.connect(self.broker.conninfo) as connection:
            fails.options(job_id="a", delay=3600, connection=connection).enqueue()
        self.assertEqual([body["items"][0].get("taskName") for body in proxy.bodies("push")],
                         ["fails", "fails"])
        eventually(lambda: self.broker.call(f"jobs/{self.escaped_queue}?taskName=fails")["jobs"])
        self.start(via=proxy)
        eventually(self.errors)
        acks = [body["acknowledgments"][0] for body in proxy.bodies("ack")]
        self.assertEqual(
            [(ack["taskName"], ack["errorType"], "durationMs" in ack, "waitMs" in ack)
             for ack in acks],
            [("fails", "RuntimeError", True, True), ("fails", "RuntimeError", True, False)])

    def test_durations_are_in_seconds(self):
        app = self.app()
        app.queue(self.queue, retry_delay=0.5)
        app.task(queue=self.queue)(lambda: None).enqueue()
        self.assertEqual(self.broker.options(self.queue)["retryDelay"], 500)
        self.assertRaises(ValueError, Debounce, "a", 0)

    def test_a_step_returns_its_annotated_type_in_every_attempt(self):
        app, days = self.app(), []

        def today(year: int) -> "date":
            return date(year, 1, 2)

        async def later(year: int) -> date:
            return today(year)

        @app.task(track=True)
        async def order():
            job = current_job()
            self.assertRaisesRegex(StepError, "_async", job.step, "blocking", dict)
            days.append(await job.step_async("plain", partial(today, 2030)))
            days.append(await job.step_async("async", partial(later, 2031)))
            await job.sleep_async("nap", 1)

        with capture(app) as jobs:
            order.enqueue()
            jobs.run()
            jobs.skip(1)
            jobs.run()
        self.assertEqual(days, [today(2030), today(2031)] * 2)
