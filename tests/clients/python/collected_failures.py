"""A task that goes on after failed steps, and whose retry repeats only those."""
import unittest

from harness.modules import ModuleScenario
from histories.beginnings import begin_unsaved_failures
from histories.frozen import queue_of, thawed
from support.waiting import eventually

from queen_broker import App, current_job
from queen_broker.testing import capture

SEND = """
    def send(to):
        emit("sent", to=to)
        if not os.path.exists(os.path.join({folder!r}, to)):
            raise ConnectionError(to)
"""
WRAPPING = """
    @app.task(queue=queue, track=True, backoff=(3600, 3600))
    def notify(recipients: list[str]) -> None:
        failed = {}
        for to in recipients:
            try:
                current_job().step(to, lambda: send(to))
            except ConnectionError as error:
                failed[to] = error
        if failed:
            raise RuntimeError("could not reach", failed)
"""


class WithBroker(ModuleScenario):
    language = "python"

    def setUp(self) -> None:
        super().setUp()
        self.send = SEND.format(folder=str(self.folder))
        self.open("bob")

    def wait_for_failure(self, number: int) -> None:
        eventually(lambda: len(self.broker.job(self.queue, "j")["errors"]) == number)

    def retry_with(self, *reachable: str) -> None:
        for each in reachable:
            self.open(each)
        self.broker.call(f"{self.job_path('j')}/retry", {})

    def finish_in_two_retries(self, *before: str) -> None:
        self.retry_with("cy")
        self.wait_for_failure(2)
        self.retry_with("ada", "dan")
        self.assertEqual(self.finished("j")["state"], "completed")
        sent = [*before, "ada", "cy", "dan", "ada", "dan"]
        self.assertEqual([each["to"] for each in self.events.wait("sent", len(sent))], sent)

    def test_each_retry_repeats_the_steps_whose_errors_the_task_has_wrapped(self) -> None:
        self.create_queue()
        self.enqueue("notify", "j", recipients=["ada", "bob", "cy", "dan"])
        self.work(python=self.send + WRAPPING)
        self.wait_for_failure(1)
        self.finish_in_two_retries("ada", "bob", "cy", "dan")

    def test_a_job_that_was_begun_without_saving_its_failures_finishes(self) -> None:
        self.broker = self.enterContext(thawed("schema_14.sql.xz"))
        self.queue = queue_of(begin_unsaved_failures, "0.7.0", "python")
        self.work(python=self.send + WRAPPING)
        self.finish_in_two_retries()


class TestMode(unittest.TestCase):
    """Needs neither a broker nor exception groups, so it also runs with the oldest Python."""

    def test_a_retry_repeats_the_steps_whose_errors_the_task_has_wrapped(self) -> None:
        app = App()
        sent: list[str] = []

        def send(to: str) -> None:
            sent.append(to)
            if to != "bob" and sent.count(to) == 1:
                raise ConnectionError(to)

        @app.task(track=True)
        def notify(recipients: list[str]) -> None:
            failed = {}
            for to in recipients:
                try:
                    current_job().step(to, lambda: send(to))
                except ConnectionError as error:
                    failed[to] = error
            if failed:
                raise RuntimeError("could not reach", failed)

        with capture(app) as jobs, self.assertLogs("queen_broker"):
            job = notify.enqueue(["ada", "bob", "cy"])
            jobs.run(raise_errors=False)
            self.assertEqual(job.status().state, "completed")
        self.assertEqual(sent, ["ada", "bob", "cy", "ada", "cy"])
