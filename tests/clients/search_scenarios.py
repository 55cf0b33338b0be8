"""Finds and removes jobs by their arguments, with a broker and in the test mode."""
from typing import Any

from harness.flows import FlowScenario, also
from harness.programs import HOUR, step, wait
from harness.scenario import Scenario, steps
from support.waiting import eventually


class Search(Scenario):
    def setUp(self) -> None:
        super().setUp()
        task = {"queue": self.queue, "handler": "step"}
        self.declared = {"mail": task, "bill": {**task, "track": True}}
        self.client = self.driver(tasks=[], declare=self.declared)
        self.client.send([{"task": task, "args": {"n": n, "order": {"id": n % 3}}}
                          for task in self.declared for n in range(6)])

    def call(self, method: str, **options: object) -> Any:
        outcome = self.client.call(queueObject=self.queue, method=method, **options)
        return outcome.get("value", outcome)

    def find(self, **options: object) -> list[tuple[str, int, str]]:
        return sorted((job["task"], job["args"]["n"], job["state"])
                      for job in self.call("find", **options))

    def run_jobs(self) -> None:
        self.worker(tasks=[], declare=self.declared)
        self.wait_until_finished()

    def test_it_finds_tracked_and_untracked_jobs_after_they_have_run(self) -> None:
        self.run_jobs()
        self.assertEqual(self.find(args={"order.id": "1", "n": 4}),
                         [("bill", 4, "completed"), ("mail", 4, "finished")])
        self.assertEqual(self.find(args={"id": 2}, state="finished"),
                         [("mail", 2, "finished"), ("mail", 5, "finished")])
        self.assertEqual(len(self.find(task="bill", limit=5)), 5)

    def test_it_removes_only_the_waiting_matches(self) -> None:
        self.client.send([{"task": "mail", "args": {"n": 9, "id": 0}, "delayMs": 3_600_000}])
        self.assertIn("needs a task or args", self.call("removeMatching", args={})["text"])
        for dry_run in (True, False):
            self.assertEqual(self.call("removeMatching", args={"id": 0}, dryRun=dry_run),
                             {"removed": 4, "started": 0, "scheduled": 1})
        self.assertEqual(self.call("removeMatching", task="bill")["removed"], 4)
        self.assertEqual([n for _, n, _ in self.find(state="waiting")], [1, 2, 4, 5])

    def test_it_removes_unfinished_matches_and_names_their_schedules(self) -> None:
        self.client.send([{"task": task, "args": {"n": 9, "id": 0}, "delayMs": HOUR}
                          for task in self.declared])
        for number, name in enumerate(("hourly", "other")):
            self.client.call(schedules="mail", method="set", args=[name, {"n": 8, "id": number}],
                             everyMs=HOUR)
        for dry_run in (True, False):
            removal = self.call("removeMatching", args={"id": 0}, unfinished=True, dryRun=dry_run)
            [schedule] = removal.pop("schedules")
            self.assertRegex(schedule, "mail.hourly$")
            self.assertEqual(removal, {
                "removed": 6, "started": 0, "scheduled": 0, "cancelled": 0,
                "states": {"waiting": 4, "scheduled": 2, "retrying": 0, "suspended": 0},
                "paths": ["args.id", "args.order.id"]})
        self.assertEqual(self.find(args={"n": 9}, state="scheduled"), [])
        self.assertEqual(len(self.find(state="waiting")), 8)
        kept = self.client.call(schedules="mail", method="list", args=[])["value"]
        self.assertEqual([each["name"] for each in kept], ["hourly", "other"])

    def test_a_full_path_selects_only_the_top_level_argument(self) -> None:
        self.client.send([{"task": "mail", "args": {"n": 9, "id": 0}}])
        self.assertEqual(self.find(args={"args.id": 0}), [("mail", 9, "waiting")])


class CapturedSearch(Search):
    settings = {"capture": True}

    def run_jobs(self) -> None:
        self.client.capture("run")


@also(captured=True)
class WorkflowSearch(FlowScenario):
    def test_a_removal_cancels_a_workflow_and_its_hook_runs(self) -> None:
        self.own_app().add_saga()
        if not self.captured:
            self.app.work()
        flow = self.submit(step("charge"), wait("never", HOUR))
        flow.suspended()
        removal = self.app.client.call(queueObject=self.app.queue, method="removeMatching",
                                       task="workflow", unfinished=True)["value"]
        self.assertEqual((removal["removed"], removal["states"]["suspended"], removal["cancelled"]),
                         (1, 1, 1))
        flow.wait("compensated")
        self.assertEqual(flow.status()["state"], "cancelled")


class Replicas(Scenario):
    def test_a_worker_reports_its_failures_in_a_row(self) -> None:
        self.create_queue()
        self.broker.enqueue(self.queue, [*steps([0], permanent=True), *steps([1]),
                                         *steps([2, 3], permanent=True)])
        self.worker(1)
        eventually(lambda: [each["queues"][0]["failedInARow"] for each in self.broker.call(
            f"workers?queue={self.escaped_queue}")["workers"]] == [2])
