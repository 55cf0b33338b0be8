"""`job.all`."""
import uuid

from harness.flows import Flow, FlowScenario, also
from harness.programs import attempt, bug, every, invoke, loop, nap, receive, step, wait


@also(plain=True, captured=True)
class Branches(FlowScenario):
    def test_it_returns_the_values_by_name_in_a_workflow_and_in_a_task(self) -> None:
        for task in ("workflow", "task"):
            flow = self.submit(every("all", vote=[receive("vote", "vote"), step("count")],
                                     go=[step("ask"), wait("go")], child=[invoke("row")]),
                               every("none"), nap(), task=task)
            flow.suspended()
            flow.signal("go", 1)
            flow.call("send", "vote", 2)
            self.assertEqual(flow.wake().result()[:2], [
                {"vote": [["vote", 2], "count#1"], "go": ["ask#1", 1], "child": [2]}, {}])
            self.assertEqual(flow.effects(), ["ask", "count"])

    def test_two_loops_each_get_their_messages_in_order(self) -> None:
        flow = self.submit(every("all", **{topic: [loop(2, receive(topic, topic))]
                                           for topic in "ab"}))
        for n, topic in enumerate("abba"):
            flow.call("send", topic, n)
        self.assertEqual(flow.result(), [{"a": [[[["a", 0]], [["a", 3]]]],
                                          "b": [[[["b", 1]], [["b", 2]]]]}])

    def test_an_error_withdraws_the_other_branches_in_every_attempt(self) -> None:
        both = every("all", vote=[receive("early", "vote"), step("never")],
                     pay=[step("card", "declined")])
        flow = self.submit(attempt([both], [step("wallet")]), nap(), bug("once"),
                           receive("late", "vote", 0))
        flow.suspended("nap")
        flow.call("send", "vote", 1)
        self.assertEqual(flow.wake().result(),
                         [["caught", "Declined card#1 402", ["wallet#1"]], None, None, ["vote", 1]])
        self.assertEqual(flow.effects(), ["card", "wallet"])

    def with_child(self) -> tuple[dict[str, object], Flow]:
        """One branch invokes a child that waits. The other fails once, after the signal `go`."""
        child = Flow(self.app, uuid.uuid4().hex)
        card = invoke("card", task="workflow", program=[wait("paid")],
                      childOptions={1: {"jobId": child.id}})
        return every("all", card=[card], check=[wait("go"), step("check", "declined")]), child

    def test_a_child_has_stopped_before_the_handler_goes_on_after_an_error(self) -> None:
        both, child = self.with_child()
        flow = self.submit(attempt([both], [nap()]))
        child.wait("reached")
        flow.signal("go")
        flow.suspended("nap")
        self.assertEqual(child.status()["state"], "cancelled")

    def test_a_child_goes_on_if_the_error_only_causes_a_retry(self) -> None:
        both, child = self.with_child()
        flow = self.submit(both)
        child.wait("reached")
        flow.signal("go")
        flow.wait("left", name="check", n=2)
        child.signal("paid", 1)
        self.assertEqual(flow.result(), [{"card": [[1]], "check": [None, "check#2"]}])
