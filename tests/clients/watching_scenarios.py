"""The log of jobs, and their progress."""
import itertools
import os
import re
from subprocess import DEVNULL

from harness.flows import FlowScenario, also
from harness.programs import hold, progress
from harness.proxy import Proxy
from harness.scenario import Driver, Scenario
from support.runner import slow


class JobLog(Scenario):
    def lines(self, pid: int) -> list[str]:
        pattern = re.compile(r"job (\w+) .*?((?:started|completed|failed) a\w+) [\d.]+( s)?")
        matches = [pattern.fullmatch(each["text"]) for each in self.events.find("log", pid=pid)]
        return [f"{match[1]} {match[2]}" for match in matches if match]

    def test_a_worker_logs_each_job_on_request_or_on_a_terminal(self) -> None:
        for descriptor in (terminal := os.openpty()):
            self.addCleanup(os.close, descriptor)
        self.create_queue(retryDelay=0)
        for name, stderr, work, is_logged in [
            ("asked", DEVNULL, {"logJobs": True}, True), ("service", DEVNULL, {}, False),
            ("terminal", terminal[1], {}, True), ("quiet", terminal[1], {"logJobs": False}, False),
        ]:
            worker = self.worker(work=work, stderr=stderr)
            worker.send([{"id": name, "args": {"n": name, "failures": 1}}])
            self.wait_until_finished()
            worker.stop()
            self.events.until(lambda pid=worker.pid: "stopping" in str(
                self.events.find("log", pid=pid)))
            lines = [f"{name} {each}" for each in (
                "started attempt", "failed after", "started attempt", "completed after")]
            self.assertEqual(self.lines(worker.pid), lines if is_logged else [])


class Progress(Scenario):
    def submit(self, faults: object) -> tuple[Driver, Proxy]:
        (proxy := self.proxy()).inject("steps", faults)
        worker = self.worker(via=proxy, tasks=[], declare={
            "flow": {"queue": self.queue, "kind": "workflow", "handler": "program"}})
        worker.send([{"task": "flow", "jobId": "a", "args": {"program": [progress(50)]}}])
        return worker, proxy

    def test_a_handler_does_not_wait_for_the_broker_and_its_last_value_is_stored(self) -> None:
        def hold_until_the_end(_: bytes) -> None:
            self.events.wait("returned")

        worker, proxy = self.submit([hold_until_the_end])
        worker.job("result", "a", queue=self.queue)
        self.assertEqual(self.broker.job(self.queue, "a")["progress"], 50)
        self.assertEqual([body["items"][0]["value"] for body in proxy.bodies("steps")], [1, 50])

    def test_progress_that_cannot_be_written_does_not_fail_its_job(self) -> None:
        worker, _ = self.submit(itertools.repeat((500, {}, {"error": "no", "code": "internal"})))
        self.assertIn("value", worker.job("result", "a", queue=self.queue))
        self.events.wait_for_log("cannot write the progress of job a")


@also(plain=True)
class AwaitedProgress(FlowScenario):
    def check_crash(self, **work: int) -> None:
        self.own_app().start()
        worker = self.app.work(proxy := self.app.proxy(), **work)
        proxy.inject("steps", [(503, {}, {"error": "starting"})] * 2)
        flow = self.submit(progress(50, last={"wait": True}), hold("never"))
        flow.wait("held")
        worker.kill()
        self.assertEqual(flow.status()["progress"], 50)

    def test_the_value_survives_a_crash_and_no_earlier_one_overwrites_it(self) -> None:
        self.check_crash()

    @slow
    def test_a_child_process_waits_too(self) -> None:
        self.check_crash(processes=1, concurrency=1)

    def test_the_handler_receives_the_error_of_the_write(self) -> None:
        self.own_app().work(proxy := self.app.proxy())
        proxy.inject("steps", itertools.repeat((500, {}, {"error": "broken", "code": "internal"})))
        self.assertIn("broken", self.submit(progress(2, last={"wait": True})).error())


class CapturedProgress(FlowScenario):
    captured = True

    def test_the_test_mode_stores_progress_with_and_without_waiting(self) -> None:
        for wait in (False, True):
            flow = self.submit(progress(2, last={"wait": wait}))
            self.assertEqual(flow.finished("completed")["progress"], 2)
