"""Today's library finishes the jobs that each release has begun, and repeats no saved step."""
from urllib.parse import quote

from harness.flows import Flow, FlowScenario
from harness.programs import attempt, step, wait
from harness.scenario import LANGUAGE, PREVIOUS, RELEASES
from histories.beginnings import (
    WAITING_JOBS, begin_failures, begin_fan_out, begin_saga, begin_waits,
)
from histories.frozen import FROZEN, Beginning, queue_of, thaw


class Histories(FlowScenario):
    @classmethod
    def setUpClass(cls) -> None:
        cls.thawed = thaw()
        cls.addClassCleanup(cls.thawed.close)

    def releases_with(self, begin: Beginning) -> list[str]:
        return [each for each in RELEASES if each not in FROZEN or begin in FROZEN[each]]

    def take_over(self, begin: Beginning, release: str) -> None:
        """Makes `app` one with the release's half-done jobs, and with no process or event yet."""
        if release in FROZEN:
            self.own_app(broker=self.thawed, queue=queue_of(begin, release, LANGUAGE))
        else:
            begin(self.own_app(), release)
            self.own_app(queue=self.app.queue)

    def test_each_kind_of_wait_ends(self) -> None:
        for release in self.releases_with(begin_waits):
            with self.subTest(release):
                self.take_over(begin_waits, release)
                worker = self.app.work()
                flows = [Flow(self.app, job) for job in WAITING_JOBS]
                for flow in [*flows, Flow(self.app, "child")]:
                    flow.signal("go", 1)
                self.assertEqual([flow.result() for flow in flows], 2 * [
                    ["a#1", *values, "b#1"] for values in (
                        [1], [None], [[0, 0, 0], 1], [[2, 2, 0], 1],
                        [["caught", "StepTimeoutError", []], 1])])
                self.assertEqual(Flow(self.app, "parent").result(), [[1, 1, 0]])
                self.assertEqual([flow.effects() for flow in flows], [["b"]] * 10)
                self.assertEqual(self.app.events.find("row"), [])
                worker.stop()

    def test_a_fan_out_that_was_cut_off_before_its_wait_creates_no_child_again(self) -> None:
        for release in self.releases_with(begin_fan_out):
            with self.subTest(release):
                self.take_over(begin_fan_out, release)
                path = f"jobs/{quote(self.app.queue, safe='')}/fan-out/children?name=rows"
                created = [each["jobId"] for each in self.app.broker.call(path)["children"]]
                unfinished = [job for job in created
                              if self.app.broker.job(self.app.queue, job)["state"] != "completed"]
                worker, flow = self.app.work(), Flow(self.app, "fan-out")
                self.assertEqual(flow.result(), [[2, 2, 0], "b#1"])
                self.assertCountEqual([each["jobId"] for each in flow.find("row")], unfinished)
                worker.stop()

    def test_a_saved_failure_and_a_race_take_the_same_branches(self) -> None:
        for release in self.releases_with(begin_failures):
            with self.subTest(release):
                self.take_over(begin_failures, release)
                worker, flow = self.app.work(), Flow(self.app, "failures")
                flow.signal("go", 1)
                self.assertEqual(flow.result(), [["caught", "Declined card#1 402", [["wallet#1"]]],
                                                 [1, [[1, 1, 0]]], 1, "ship#1"])
                self.assertEqual((flow.effects(), flow.find("row")), (["ship"], []))
                worker.stop()

    def test_a_saga_with_a_lost_receive_runs_no_hook_and_finishes_after_its_rewrite(self) -> None:
        for release in self.releases_with(begin_saga):
            with self.subTest(release):
                self.take_over(begin_saga, release)
                self.app.add_saga()
                flow = Flow(self.app, "saga")
                flow.call("send", "vote", 1)
                flow.signal("nap")
                worker = self.app.work()
                self.assertIn("quick runs beside the receive early", flow.code_error())
                self.assertEqual(flow.deploy("rewritten").result()[1:],
                                 [[1, ["quick#1"]], None, ["vote", 1]])
                self.assertEqual((flow.effects(), flow.find("compensated")), ([], []))
                worker.stop()


class RollingDeploy(FlowScenario):
    def test_the_previous_release_finishes_a_job_with_a_saved_failure(self) -> None:
        flow = self.own_app().submit(attempt([step("card", "declined")], [step("wallet")]),
                                     wait("go"), step("ship"))
        new = self.app.work()
        flow.suspended("go")
        new.stop()
        flow.signal("go")
        self.app.work(released=PREVIOUS)
        flow.result()
        self.assertEqual(flow.effects(), ["card", "wallet", "ship"])
