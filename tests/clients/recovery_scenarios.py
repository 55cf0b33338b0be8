"""Steps when workers end or requests fail."""
import re

from harness.flows import Flow, FlowScenario, also
from harness.programs import attempt, bug, children, hold, progress, sleep, step, together, wait
from harness.scenario import only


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
        app.settings["name"] = app.queue
        app.settings["schedules"] = [
            {"task": task, "name": task, "everyMs": 1000, "args": {"program": [progress(n)]}}
            for n, task in enumerate(("task", "workflow"), 1)]
        app.work()
        flows = [Flow(app, each["job"]) for each in app.events.wait("returned", 4)[:4]]
        self.assertEqual(len({flow.id for flow in flows}), 4)
        self.assertEqual({flow.finished("completed")["progress"] for flow in flows}, {1, 2})
