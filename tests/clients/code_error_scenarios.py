"""Mistakes in a workflow's code, which its handler cannot catch, and the defaults of children."""
import uuid

from harness.flows import Flow, FlowScenario, also
from harness.programs import (
    DAY, attempt, children, enqueue, every, first, invoke, loop, nap, nest, race, receive, sleep,
    step, together, version, wait,
)

VOTE = receive("vote", "vote")


def caught(*body: object) -> dict[str, object]:
    return attempt(body, [step("fallback")])


@also(captured=True)
class BesideAReceive(FlowScenario):
    def test_other_work_needs_another_branch_of_the_same_call(self) -> None:
        for work in (step("work"), sleep("work", DAY), invoke("work"), receive("work", "other")):
            for beside in (race([VOTE], [work]), together([work], [VOTE]),
                           first("race", one=[race([VOTE], [work])]),
                           together([every("all", one=[VOTE])], [work])):
                flow = self.submit(caught(beside))
                self.assertRegex(flow.code_error(), "(work|vote) runs beside the receive.*job.all")
                self.assertEqual(flow.find("caught"), [])
                flow.call("cancel")

    def test_work_that_begins_later_is_an_error_too(self) -> None:
        flow = self.submit(race([wait("go"), step("work")], [step("first")]), VOTE)
        flow.suspended()
        flow.signal("go")
        self.assertIn("work runs beside the receive vote", flow.code_error())
        self.assertEqual(flow.effects(), ["first"])

    def test_an_older_wait_that_has_lost_is_no_obstacle(self) -> None:
        flow = self.submit(race([wait("never")], [step("quick")]), VOTE, step("count"))
        flow.call("send", "vote", 1)
        self.assertEqual(flow.result()[1:], [["vote", 1], "count#1"])


@also(plain=True, captured=True)
class Postponed(FlowScenario):
    def test_a_job_runs_no_hook_and_uses_no_retry_until_its_code_is_corrected(self) -> None:
        self.own_app().add_saga()
        self.app.tasks["workflow"]["retries"] = 0
        self.app.start() if self.captured else self.app.work()
        for mistake, correction, text in (
                (enqueue("mail"), nest("send", enqueue("mail")), "enqueue only inside a step"),
                (invoke("mail", unsendable=True), invoke("mail"), "argument name"),
                (children("mail", 1, unsendable=True), children("mail", 1), "argument name")):
            flow = self.submit(step("charge"), caught(version([mistake], [correction])), nap())
            self.assertIn(text, flow.code_error())
            flow.deploy("deployed").wake().result()
            self.assertEqual((flow.effects(), len(flow.wait("row")), flow.find("compensated")),
                             (["charge"], 1, []))

    def test_a_misuse_in_a_part_that_the_job_has_passed_only_postpones_it(self) -> None:
        flow = self.submit(step("a"), version([], [step("a")], "broken"), step("b"), nap())
        flow.suspended("nap")
        flow.open("broken")
        flow.signal("nap")
        self.assertIn("a is used twice", flow.code_error())
        flow.call("cancel")

    def test_a_job_that_leaves_the_branch_of_a_failure_goes_on_after_the_correction(self) -> None:
        self.own_app().add_saga()
        self.app.start() if self.captured else self.app.work()
        # The first new version runs another step first, and the second returns without one.
        for mistake, rest in ([step("mail"), step("wallet")], [nap()]), ([], []):
            fallback = version([step("wallet")],
                               [version(mistake, [step("wallet"), step("mail")], "corrected")])
            flow = self.submit(attempt([step("card", "declined")], [fallback]),
                               version([nap()], rest))
            flow.suspended("nap")
            flow.open("deployed")
            flow.signal("nap")
            self.assertIn("put any new step behind wallet", flow.code_error())
            flow.deploy("corrected").result()
            self.assertEqual((flow.effects(), flow.find("compensated")),
                             (["card", "wallet", "mail"], []))

    def test_a_task_may_enqueue_anywhere(self) -> None:
        flow = self.submit(enqueue("mail"), task="task")
        flow.result()
        flow.wait("row")


@also(plain=True, captured=True)
class Misuses(FlowScenario):
    def test_a_workflow_cannot_catch_one_and_a_task_can(self) -> None:
        for misuse in (step("a"), sleep("long", -1), wait("again", signals=["go"])):
            flows = [self.submit(step("a"), wait("go"), caught(misuse), task=task)
                     for task in ("workflow", "task")]
            for flow in flows:
                flow.signal("go")
            self.assertIn("StepError", flows[0].error())
            flows[1].result()
            self.assertEqual([flow.effects() for flow in flows], [["a"], ["a", "fallback"]])

    def test_a_loop_that_catches_each_error_does_not_complete_after_the_limit(self) -> None:
        flow = self.submit(loop(1002, attempt([sleep("item", 0)])))
        self.assertRegex(flow.error(), "1000 steps.*continu")
        self.assertEqual(flow.find("caught"), [])

    def test_the_lost_result_of_a_child_starts_no_fallback(self) -> None:
        long_result = [loop(300, step("x" * 240))]
        flow = self.submit(caught(invoke("card", task="untracked", program=long_result)))
        self.assertIn("LostResultError", flow.error())
        self.assertEqual(flow.effects(), [])


@also(plain=True, captured=True)
class Defaults(FlowScenario):
    def test_children_raises_if_one_has_failed(self) -> None:
        flow = self.submit(children("rows", 3, dead=[1], raises=True), step("delete"))
        self.assertRegex(flow.error(), "ChildFailedError: 1 of the 3 children of step rows")
        self.assertEqual(flow.effects(), [])
        flow.open("fixed")
        flow.call("retry", children=True)
        self.assertEqual((flow.result(), len(flow.find("row"))), ([[3, 3, 0], "delete#1"], 4))

    def test_that_error_can_be_caught(self) -> None:
        flow = self.submit(caught(children("rows", 1, dead=[0], raises=True)), nap())
        self.assertEqual(flow.wake().result()[0],
                         ["caught", "ChildFailedError dead", ["fallback#1"]])

    def test_a_join_that_has_returned_returns_again(self) -> None:
        flow = self.submit(version([children("rows", 1, dead=[0])],
                                   [children("rows", 1, dead=[0], raises=True)]), nap())
        flow.suspended("nap")
        flow.open("deployed")
        self.assertEqual(flow.wake().result()[0], [[1, 0, 1]])

    def test_an_invoked_child_stops_at_the_timeout_unless_it_was_begun_unowned(self) -> None:
        for options, state in ({}, "cancelled"), ({"cancelOnTimeout": False}, "scheduled"):
            child = Flow(self.app, uuid.uuid4().hex)
            old, new = (invoke("card", task="workflow", program=[wait("never")], options=each,
                               childOptions={1: {"jobId": child.id}})
                        for each in ({"timeoutMs": DAY, **options}, {"timeoutMs": DAY}))
            flow = self.submit(caught(version([old], [new])))
            child.wait("ended")
            child.suspended()
            flow.suspended()
            flow.open("deployed")
            self.app.pass_time(DAY, [flow])
            self.assertEqual(flow.result()[0][1], "StepTimeoutError")
            self.assertEqual(child.status()["state"], state)
