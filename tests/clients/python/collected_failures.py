"""A task that goes on after failed steps, and whose retry repeats only those."""
import unittest

from harness.modules import ModuleScenario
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
SAVING_NO_FAILURES = """
    @app.task(queue=queue, track=True, backoff=(3600, 3600), save_failures=False)
    def notify(recipients: list[str]) -> None:
        failed = []
        for to in recipients:
            try:
                current_job().step(to, lambda: send(to))
            except ConnectionError:
                failed.append(to)
        if failed:
            raise RuntimeError(f"could not reach {failed}")
"""


class WithBroker(ModuleScenario):
    language = "python"

    def setUp(self) -> None:
        super().setUp()
        self.send = SEND.format(folder=str(self.folder))
        self.create_queue()
        self.open("bob")
        self.enqueue("notify", "j", recipients=["ada", "bob", "cy", "dan"])

    def wait_for_failure(self, number: int) -> None:
        eventually(lambda: len(self.broker.job(self.queue, "j")["errors"]) == number)

    def retry_with(self, *reachable: str) -> None:
        for each in reachable:
            self.open(each)
        self.broker.call(f"{self.job_path('j')}/retry", {})

    def finish_in_two_retries(self) -> None:
        self.retry_with("cy")
        self.wait_for_failure(2)
        self.retry_with("ada", "dan")
        self.assertEqual(self.finished("j")["state"], "completed")
        self.assertEqual([each["to"] for each in self.events.wait("sent", 9)],
                         ["ada", "bob", "cy", "dan", "ada", "cy", "dan", "ada", "dan"])

    def test_each_retry_repeats_the_steps_whose_errors_the_task_has_wrapped(self) -> None:
        self.work(python=self.send + WRAPPING)
        self.wait_for_failure(1)
        self.finish_in_two_retries()

    def test_a_job_that_was_begun_without_saving_its_failures_finishes(self) -> None:
        worker = self.work_with_release("0.7.0", python=self.send + SAVING_NO_FAILURES)
        self.wait_for_failure(1)
        worker.terminate()
        self.assertEqual(worker.wait(60), 0)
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
