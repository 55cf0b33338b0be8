"""Steps when workers end, requests fail, or two versions of a library share a queue."""
import itertools
import re
import subprocess

from harness.flows import Flow, FlowScenario, also
from harness.programs import (
    attempt, bug, children, collect, hold, nest, progress, race, receive, sleep, step, together,
    version, wait,
)
from harness.scenario import only, released_libraries
from support.runner import slow


@also(plain=True)
class Interruptions(FlowScenario):
    def test_a_killed_worker_repeats_no_saved_step_also_in_a_child_process(self):
        self.own_app(leaseTime=2)
        flow = self.submit(step("first"), hold("between"), children("rows", 2, dead=[1]),
                           progress(1), step("second"), wait("go"), sleep("nap", 1))
        killed = self.app.work(processes=1, concurrency=1)
        flow.wait("held")
        killed.kill()
        flow.open("between")
        self.app.broker.configure(flow.queue, ordering="none", leaseTime=600)
        self.app.work(processes=1, concurrency=1)
        self.assertEqual(flow.suspended("go")["progress"], 1)
        flow.signal("go", 7)
        self.assertEqual(flow.result(), ["first#1", None, [2, 1, 1], None, "second#1", 7, None])

    def test_a_task_that_no_longer_saves_failures_repeats_those_that_it_has_saved(self) -> None:
        task = {**self.own_app().tasks["task"], "retries": 0}
        flow = self.submit(collect(step("a", "declined"), step("b", "declined"), step("c")),
                           task="task")
        worker = self.app.work(declare={"task": task})
        flow.error()
        worker.stop()
        self.app.work(declare={"task": {**task, "saveFailures": False}})
        flow.call("retry")
        flow.result()
        self.assertEqual(flow.effects(), [*"abcab"])

    def test_a_shutdown_is_not_saved_as_a_failure(self):
        flow = self.own_app().submit(attempt([step("card", "halt")], [step("wallet")]))
        worker = self.app.work(graceMs=0)
        flow.wait("ran")
        worker.stop()
        self.app.work()
        self.assertEqual(flow.result(), [["ok", ["card#2"]]])
        self.assertEqual(flow.effects(), ["card", "card"])

    def test_a_lost_lease_or_a_cancellation_stops_the_handler_at_its_next_step(self):
        self.own_app().work(proxy := self.app.proxy())
        proxy.inject("steps", [(200, {}, {"results": [{"status": "lost"}]})])
        flow = self.submit(step("first"), hold("between"), step("second"), task="task")
        flow.wait("held")
        self.assertEqual(flow.find("ended")[0]["interruption"], "lease_lost")
        flow.call("cancel")
        self.app.events.wait_for_log("been cancelled")
        flow.open("between")
        flow.finished("cancelled")
        self.assertEqual(flow.effects(), ["first", "first"])


class Timeouts(FlowScenario):
    def test_a_failed_handler_waits_for_its_running_steps_only_until_the_timeout(self):
        self.own_app().tasks["workflow"] |= {"timeoutMs": 1000, "retries": 100}
        self.app.work(graceMs=0)
        flow = self.submit(together([step("hangs", "halt")],
                                    [step("flaky", "declined", gate="hangs")]))
        flow.result()
        self.assertEqual(flow.find("ended")[0]["interruption"], "timeout")


class Requests(FlowScenario):
    def test_writes_share_requests_and_only_a_later_attempt_reads_the_steps(self):
        self.own_app().work(proxy := self.app.proxy())
        many = together(*([step(f"{n}")] for n in range(20)))
        for flow in self.app.submit_all([[many]] * 5):
            flow.result()
        self.assertLess(len(proxy.bodies("steps")), 50)
        self.submit(many, bug("once")).result()
        self.assertEqual(sum(bool(re.search(r"/jobs/.*/steps", each)) for each in proxy.paths), 1)

    @only("typescript")
    def test_progress_is_written_although_the_handler_does_not_await_it(self):
        flow = self.submit(progress(1100, awaited=False))  # more than one request holds
        self.assertEqual(flow.finished("completed")["progress"], 1100)

    def test_each_occurrence_of_a_tracked_schedule_has_an_id(self):
        app = self.own_app()
        app.settings["schedules"] = [
            {"task": task, "name": task, "everyMs": 1000, "args": {"program": [progress(n)]}}
            for n, task in enumerate(("task", "workflow"), 1)]
        app.work()
        flows = [Flow(app, each["job"]) for each in app.events.wait("returned", 4)[:4]]
        self.assertEqual(len({flow.id for flow in flows}), 4)
        self.assertEqual({flow.finished("completed")["progress"] for flow in flows}, {1, 2})

    def test_a_workflow_refuses_a_broker_without_the_feature(self):
        proxy = self.own_app().proxy()
        proxy.inject("capabilities", itertools.repeat((200, {}, {"features": []})))
        flow = self.submit(step("a"))
        worker = self.app.start(proxy, stderr=subprocess.PIPE, work={})
        self.assertEqual(worker.exit_status(), 1)
        self.assertIn("workflows", worker.process.stderr.read())
        self.assertEqual(flow.effects(), [])


class RollingDeploy(FlowScenario):
    """The library of 0.1.0 declares `workflow` as a tracked task."""

    def setUp(self):
        released_libraries("0.1.0")
        self.own_app().start()

    def work_released(self):
        tasks = {**self.app.tasks, "workflow": self.app.tasks["task"]}
        return self.app.work(released="0.1.0", declare=tasks, graceMs=0)

    def test_the_released_library_runs_no_step_of_a_job_with_a_saved_failure(self):
        flow = self.submit(attempt([step("card", "declined")], [step("wallet")]), wait("go"),
                           step("ship"))
        new = self.app.work()
        flow.suspended("go")
        new.stop()
        flow.signal("go")
        old = self.work_released()
        flow.wait("ended", pid=old.pid)
        old.stop()
        self.assertEqual(flow.effects(), ["card", "wallet"])
        self.app.work()
        flow.result()
        self.assertEqual(flow.effects(), ["card", "wallet", "ship"])

    def test_a_job_that_the_released_library_suspended_resumes(self):
        programs = {
            "signal": [step("a"), wait("go"), step("b")],
            "sleep": [step("a"), sleep("go", 3_600_000), step("b")],
            "empty fan-out": [step("a"), children("none", 0), wait("go"), step("b")],
            "finished fan-out": [step("a"), children("rows", 2), wait("go"), step("b")],
            "timeout": [step("a"), attempt([wait("never", 1)]), wait("go"), step("b")],
        }
        flows = [*self.app.submit_all(list(programs.values())),
                 *self.app.submit_all(list(programs.values()), "task")]
        parent = self.submit(children("rows", 1, task="task", program=[wait("go")],
                                      childOptions={0: {"jobId": "child"}}))
        old = self.work_released()
        child = Flow(self.app, "child")
        child.wait("began")
        for flow in [*flows, child]:
            flow.suspended("go")
        parent.suspended("rows")
        old.stop()
        self.app.work()
        for flow in [*flows, child]:
            flow.signal("go", 1)
        self.assertEqual([flow.result()[1:-1] for flow in flows], 2 * [
            [1], [None], [[0, 0, 0], 1], [[2, 2, 0], 1], [["caught", "StepTimeoutError", []], 1]])
        self.assertEqual([flow.effects() for flow in flows], [["a", "b"]] * 10)
        self.assertEqual(parent.result(), [[1, 1, 0]])
        self.assertEqual([len(flow.find("row")) for flow in flows], [0, 0, 0, 2, 0] * 2)


@slow
class RollingDeployOfWorkflows(FlowScenario):
    def test_0_2_0_skips_jobs_with_new_records_and_the_jobs_that_it_suspends_resume(self) -> None:
        released_libraries("0.2.0")
        unstorable, received = self.own_app().submit_all([
            [step("card", "unstorable")],
            [version([receive("r", "topic"), wait("go")], []), step("ship")]])
        new = self.app.work()
        received.call("send", "topic", 1)
        received.suspended("go")
        unstorable.error()
        new.stop()
        received.open("deployed")  # the older worker has code without the receive
        received.signal("go")
        unstorable.call("retry")
        older = self.submit(attempt([step("card", "declined")], [nest("pay", step("wallet"))]),
                            race([wait("never")], [children("rows", 1)]), wait("go"), step("ship"))
        old = self.app.work(proxy := self.app.proxy(), released="0.2.0", graceMs=0)
        older.wait("reached", name="go")
        older.suspended()
        for flow in (unstorable, received):  # a second read shows that an attempt has ended
            self.app.until(lambda: sum(f"{flow.id}/steps" in each for each in proxy.paths) > 1)
        old.stop()
        self.assertEqual((unstorable.effects(), received.effects()), (["card"], []))
        self.app.work()
        older.signal("go")
        older.result()
        self.assertEqual(older.effects(), ["card", "wallet", "ship"])
