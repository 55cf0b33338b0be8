"""Today's library finishes the jobs that each release has begun, and repeats no saved step."""
from urllib.parse import quote

from harness.flows import Flow, FlowScenario
from harness.programs import attempt, step, wait
from harness.scenario import LANGUAGE, PREVIOUS
from histories.beginnings import (
    BESIDE_A_RECEIVE, RACES, RECEIVES, WAITING_JOBS, begin_failures, begin_fan_out,
    begin_late_winner, begin_races, begin_receives, begin_saga, begin_waits,
)
from histories.frozen import DUMPS, FROZEN, Beginning, queue_of, thawed

RACE_ENDINGS = {
    "paid": ([["card", [["charge#1"], "receipt#1"]], None], []),
    "paying": ([["card", [["charge#1"], None, "receipt#1"]]], ["receipt"]),
    "given up": ([["go", [1, None]], None, "wallet#1"], ["wallet"]),
    "undecided": ([["go", [None, 1, None]], "wallet#1"], ["wallet"]),
    "failed": ([["caught", "Declined voucher#1 402", []], None], []),
    "applying": ([["go", [1, None, None, "apply#1"]]], ["apply"])}
"""The results and the remaining steps with which each release finishes its own jobs."""


class Receives(FlowScenario):
    def finish_receives(self, released: str | None = None) -> None:
        """Deploys the changed code, and sends the messages for which the jobs wait."""
        flows = [Flow(self.app, job) for job in RECEIVES]
        for flow, topics in zip(flows, (["remove", "add"], ["t", "t"], ["old"])):
            flow.open("deployed")
            for n, topic in enumerate(topics):
                flow.call("send", topic, n)
        self.app.work(released=released)
        self.assertEqual([flow.result() for flow in flows], [
            [["go", 0], "s#1", [["remove", 0]], ["add", 1]],
            [["go", 0], "s#1", [["t", 0]], ["t", 1]],
            [["go", 0], "s#1", [["old", 0]]]])


class Schema13(Receives):
    dump = "schema_13.sql.xz"

    @classmethod
    def setUpClass(cls) -> None:
        cls.broker = cls.enterClassContext(thawed(cls.dump))

    def releases_with(self, begin: Beginning) -> list[str]:
        return [each for each in DUMPS[self.dump] if begin in FROZEN[each]]

    def take_over(self, begin: Beginning, release: str) -> None:
        """Makes `app` one with the release's half-done jobs, and with no process or event yet."""
        self.own_app(broker=self.broker, queue=queue_of(begin, release, LANGUAGE))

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
                if release not in BESIDE_A_RECEIVE:
                    flow.open("rewritten")
                flow.call("send", "vote", 1)
                flow.signal("nap")
                worker = self.app.work()
                if release in BESIDE_A_RECEIVE:
                    self.assertIn("quick runs beside the receive early", flow.code_error())
                    flow.deploy("rewritten")
                self.assertEqual(flow.result()[1:], [[1, ["quick#1"]], None, ["vote", 1]])
                self.assertEqual((flow.effects(), flow.find("compensated")), ([], []))
                worker.stop()


class Schema14(Schema13):
    dump = "schema_14.sql.xz"

    def test_races_end_as_they_do_with_the_release_that_began_them(self) -> None:
        for release in self.releases_with(begin_races):
            with self.subTest(release):
                self.take_over(begin_races, release)
                worker, flows = self.app.work(), [Flow(self.app, job) for job in RACES]
                for flow in flows:
                    flow.signal("nap")
                self.assertEqual({flow.id: (flow.result(), flow.effects()) for flow in flows},
                                 RACE_ENDINGS)
                worker.stop()

    def test_a_late_branch_that_was_saved_as_the_winner_goes_on(self) -> None:
        self.take_over(begin_late_winner, "0.5.0")
        self.app.work()
        flow = Flow(self.app, "late")
        result = flow.wake().result()
        self.assertEqual((result[0][0], result[1]), ("work", ["stop", 1]))
        self.assertEqual(flow.effects(), ["charge"])

    def test_a_receive_that_a_deploy_changes_loses_no_message(self) -> None:
        for release in self.releases_with(begin_receives):
            with self.subTest(release):
                self.take_over(begin_receives, release)
                self.finish_receives()


class RollingDeploy(Receives):
    def test_the_previous_release_finishes_the_receives_that_this_one_has_begun(self) -> None:
        self.own_app().start()  # the first driver is the client, and the worker stops
        begin_receives(self.app, None)
        self.finish_receives(PREVIOUS)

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
