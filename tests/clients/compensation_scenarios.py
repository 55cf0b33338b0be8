"""What holds between a workflow, its children and its hooks."""
from harness.flows import FlowScenario, also
from harness.programs import HOUR, attempt, bug, children, first, invoke, nap, step, wait

DIES = bug("dies", fatal=True)


def child(name: str, *program: object, **options: object) -> dict[str, object]:
    return invoke(name, task="child", program=program, shares=True, options=options)


class Saga(FlowScenario):
    def setUp(self) -> None:
        self.own_app().add_saga()
        self.worker = self.app.start() if self.captured else self.app.work()


@also(captured=True)
class Children(Saga):
    def test_a_hook_sees_its_children_and_none_goes_on(self) -> None:
        flow = self.submit(invoke("row"), child("pay", child("inner", wait("never")), timeoutMs=50))
        flow.error()
        self.assertEqual(flow.wait("compensated")[0]["children"],
                         {"row": ["completed", 2], "pay": ["cancelled", None]})

    def test_a_timeout_cancels_the_children_only_on_request(self) -> None:
        for cancels in (True, False):
            job_id = f"cancels {cancels}"
            rows = children("rows", 1, task="child", program=[wait("never", HOUR)],
                            childOptions={"0": {"jobId": job_id}},
                            options={"timeoutMs": 50, "cancelOnTimeout": cancels})
            self.assertEqual(self.submit(attempt([rows])).result(),
                             [["caught", "StepTimeoutError", []]])
            state = self.app.client.job("status", job_id, queue=self.app.queue)["value"]["state"]
            self.assertEqual(state == "cancelled", cancels)

    def test_a_job_id_without_reuse_runs_once(self) -> None:
        flow = self.submit(step("pay"), reuse=False)
        flow.result()
        again = {"task": "workflow", "jobId": flow.id, "args": {"program": [step("pay")]}}
        self.assertTrue(self.app.client.send([{**again, "reuse": False}])[0]["duplicate"])
        self.assertEqual((flow.status()["state"], flow.effects()), ("completed", ["pay"]))
        self.assertFalse(self.app.client.send([again])[0]["duplicate"])


class Compensation(Saga):
    def test_a_hook_waits_for_a_grandchild_that_is_charging(self) -> None:
        flow = self.submit(child("pay", child("inner", step("charge", "deaf"))))
        flow.wait("ran", name="charge")
        flow.call("cancel")
        self.submit(DIES).wait("compensated")  # its notice is the later one
        self.assertEqual(flow.find("compensated"), [])
        flow.open("charge#1")
        flow.wait("compensated")
        events = [each["event"] for each in self.app.events.of(flow.id)]
        self.assertLess(events.index("left"), events.index("compensated"))

    def test_no_replay_or_seek_revives_what_was_undone(self) -> None:
        flow = self.submit(child("pay", step("charge", "permanent")), step("ship"))
        flow.reaches(compensation="compensated")
        self.app.replay_dead_letters()
        self.app.seek_to_start()
        self.submit().result()
        self.app.until(lambda: self.app.broker.depth(self.app.queue) == (0, 0))
        self.assertEqual(flow.effects(), ["charge"])
        flow.call("retry", restart=True)
        flow.result()
        self.assertEqual(flow.effects(), ["charge", "charge", "ship"])

    def test_a_dead_hook_has_not_compensated(self) -> None:
        flow = self.submit(step("charge"), nap(), DIES)
        flow.open("hook breaks")
        flow.wake().reaches(hookState="dead", compensation="compensating")
        self.assertIn("replay or delete its notice", flow.try_call("retry", restart=True)["text"])
        flow.open("hook mended")
        self.app.replay_dead_letters("$failures")
        flow.reaches(hookState="completed", compensation="compensated")
        flow.call("retry", restart=True)
        flow.wake().result()

    def test_a_worker_that_lacks_the_task_leaves_its_notice(self) -> None:
        flow = self.submit(nap())
        flow.suspended()
        self.worker.stop()
        stranger = self.app.work_without_tasks()
        stranger.job("cancel", flow.id, queue=self.app.queue)
        self.app.events.wait_for_log("unknown task workflow")
        stranger.stop()
        self.assertEqual(self.app.events.find("hook"), [])
        self.app.work()
        flow.wait("compensated")


@also(plain=True)
class StepsThatIgnoreAStop(FlowScenario):
    def test_a_step_in_a_branch_keeps_the_lease_after_the_grace_period(self) -> None:
        self.own_app().work(graceMs=0)
        flow = self.submit(first("race", card=[step("charge", "deaf")], other=[wait("never")]))
        flow.wait("ran")
        flow.call("cancel")
        self.app.events.wait_for_log("been cancelled")
        for _ in range(2):  # their acks follow any that the worker has sent for the first job
            self.submit(step("other"), nap()).wake().result()
        self.assertTrue(flow.status()["held"])
        flow.open("charge#1")
        flow.finished("cancelled")


@also(captured=True)
class CancelledWhileDead(FlowScenario):
    def test_a_bulk_retry_skips_the_job_and_its_child_and_its_own_retry_runs_both(self) -> None:
        self.own_app().start() if self.captured else self.own_app().work()
        flow = self.submit(children("rows", 1, dead=[0], strict=True), step("ship"))
        flow.error()
        self.assertFalse(flow.status().get("staysDead"))
        self.assertTrue(flow.call("cancel")["staysDead"])
        flow.open("fixed")
        retried = self.app.client.call(queueObject=flow.queue, method="retryFailed")
        self.assertEqual(retried["value"], 0)
        if not self.captured:
            self.app.events.wait_for_log("was cancelled, alone or with its parent")
        flow.call("retry", children=True)
        flow.result()
        self.assertEqual(flow.effects(), ["ship"])


class Resuming(FlowScenario):
    def test_workflows_that_have_begun_can_go_first(self) -> None:
        self.own_app().tasks["workflow"]["resumePriority"] = 1
        flows = self.app.submit_all([[step("one", delayMs=20), invoke("row"), step("two")]] * 400)
        self.app.work(concurrency=1)
        self.app.events.wait("ran", name="two")
        self.assertLess(len(self.app.events.find("ran", name="one")), len(flows))
