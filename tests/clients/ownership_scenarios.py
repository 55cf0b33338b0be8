"""A child that was invoked with `cancel_on_timeout` does not run after its parent has gone on."""
import unittest
import uuid

from harness.flows import Flow, FlowScenario, also
from harness.programs import (
    DAY, attempt, bug, children, first, hold, invoke, nap, race, receive, sleep, step, together,
    wait,
)
from harness.scenario import LANGUAGE

DECLINED = step("charge", "permanent")
"""It succeeds if it runs again."""
WALLET = step("wallet")


class Parent(FlowScenario):
    guesses = False

    def setUp(self) -> None:
        self.prefix = uuid.uuid4().hex

    def pay(self, name: str, *program: object, **options: object) -> dict[str, object]:
        return invoke(name, task="workflow", program=program, shares=True,
                      options={"cancelOnTimeout": True, **options},
                      childOptions={"1": {"jobId": self.prefix + name}})

    def child(self, name: str) -> Flow:
        return Flow(self.app, self.prefix + name)

    def assert_given_up(self, name: str, parent: Flow) -> None:
        child = self.child(name)
        self.assertIn(parent.id, child.try_call("retry")["text"])
        self.assertIn(parent.id, str(child.status()["givenUpBy"]))


@also(plain=True, captured=True)
class Errors(Parent):
    def test_only_force_retries_a_child_whose_error_was_caught(self) -> None:
        dies_twice = step("charge", "permanent", "permanent")
        flow = self.submit(attempt([self.pay("card", dies_twice)], [WALLET]))
        flow.result()
        self.assert_given_up("card", flow)
        self.assertIsNone(self.child("card").status().get("compensation"))
        self.child("card").call("retry", force=True)
        flow.wait("left", name="charge", n=2)
        self.child("card").finished("dead")
        self.assert_given_up("card", flow)
        self.assertEqual(flow.effects(), ["charge", "wallet", "charge"])

    def test_the_descendants_of_such_a_child_are_given_up_too(self) -> None:
        flow = self.submit(attempt([self.pay("card", self.pay("bank", DECLINED))], [WALLET]))
        flow.result()
        self.assert_given_up("bank", self.child("card"))

    def test_a_parent_that_dies_in_its_fallback_has_gone_on(self) -> None:
        for name, fallback in (("step", step("wallet", "permanent")),
                               ("child", self.pay("other", step("wallet", "permanent")))):
            flow = self.submit(attempt([self.pay(name, DECLINED)], [fallback]))
            flow.error()
            self.assert_given_up(name, flow)
            flow.call("retry", children=True)
            flow.result()
            self.assertEqual(flow.effects(), ["charge", "wallet", "wallet"])

    def test_a_parent_that_raises_the_error_again_after_a_failed_fallback_has_gone_on(self) -> None:
        fallback = attempt([step("wallet", "permanent")])
        flow = self.submit(attempt([self.pay("card", DECLINED)], [fallback], rethrow=True))
        self.assertIn("charge#1", flow.error())
        self.assertEqual(flow.status()["failedStep"], "wallet")
        self.assert_given_up("card", flow)

    def test_a_parent_that_dies_of_the_error_is_retried_with_its_children(self) -> None:
        flow = self.submit(self.pay("card", DECLINED), step("ship"))
        flow.error()
        self.assertIsNone(self.child("card").status().get("givenUpBy"))
        flow.call("retry", children=True)
        flow.result()
        self.assertEqual(flow.effects(), ["charge", "charge", "ship"])

    def test_such_a_family_can_be_retried_one_by_one(self) -> None:
        flow = self.submit(self.pay("card", self.pay("bank", DECLINED)))
        flow.error()
        for each in (self.child("bank"), self.child("card"), flow):
            each.call("retry")
            each.result()

    def test_forget_gives_the_old_child_up(self) -> None:
        call = invoke("card", task="workflow", program=[DECLINED], shares=True,
                      options={"cancelOnTimeout": True})
        flow = self.submit(call, step("ship"))
        flow.error()
        flow.call("retry", forget=["card"], children=True)
        flow.result()
        self.assertEqual(flow.effects(), ["charge", "charge", "ship"])

    def test_other_children_can_be_retried(self) -> None:
        call = {"task": "workflow", "program": [DECLINED], "shares": True}
        plain = invoke("card", **call, childOptions={"1": {"jobId": self.prefix + "plain"}})
        listed = children("card", 1, **call, options={"cancelOnTimeout": True},
                          childOptions={"0": {"jobId": self.prefix + "list"}})
        for name, node in (("plain", plain), ("list", listed)):
            self.submit(attempt([node]), WALLET).result()
            self.child(name).call("retry")
            self.child(name).result()


@also(plain=True, captured=True)
class Races(Parent):
    def test_the_losers_have_stopped_when_the_race_ends(self) -> None:
        for task in ("workflow", "task"):
            self.setUp()
            inner = first("inner", b=[self.pay("b", wait("never"))], day=[sleep("day", DAY)])
            flow = self.submit(
                first("race", a=[self.pay("a", wait("never"))], b=[inner], go=[wait("go")]),
                nap(), task=task)
            flow.suspended()
            flow.signal("go", 1)
            flow.suspended("nap")
            self.assertEqual([self.child(name).status()["state"] for name in "ab"],
                             ["cancelled"] * 2)
            self.assertEqual(flow.wake().result(), [["go", [1]], None])

    def test_a_race_that_ends_with_an_error_stops_its_losers(self) -> None:
        other = [wait("go"), step("voucher", then="declined")]
        flow = self.submit(
            attempt([first("race", card=[self.pay("card", wait("never"))], other=other)]), nap())
        flow.suspended()
        flow.signal("go")
        flow.suspended("nap")
        self.assertEqual(self.child("card").status()["state"], "cancelled")
        self.assertEqual(flow.wake().result()[0], ["caught", "Declined voucher#1 402", []])

    def test_a_branch_that_has_gone_on_to_another_wait_can_lose(self) -> None:
        flow = self.submit(first("race", card=[self.pay("card", step("charge")), wait("never")],
                                 go=[wait("go")]))
        flow.wait("reached", name="never")
        flow.signal("go", 1)
        self.assertEqual(flow.result(), [["go", [1]]])

    def test_a_child_does_not_start_if_a_message_or_a_signal_is_waiting(self) -> None:
        for other in (receive("other", "stop"), wait("stop")):
            self.setUp()
            flow = self.submit(nap(), first("race", card=[self.pay("card")], other=[other]))
            flow.call("send", "stop", 1)
            flow.signal("stop", 1)
            self.assertEqual(flow.wake().result()[1][0], "other")
            self.assertIsNone(flow.status().get("children"))

    def test_a_loser_that_has_not_started_never_does(self) -> None:
        flow = self.submit(first("race", card=[self.pay("card", step("charge"))], now=[]))
        self.assertEqual((flow.result(), flow.effects()), ([["now", []]], []))


@also(plain=True)
class Completing(Parent):
    def test_a_child_that_completes_while_it_is_stopped_wins(self) -> None:
        for task, depth in (("workflow", 0), ("task", 0), ("workflow", 1)):
            self.setUp()
            card = [{**self.pay("card", hold("paid", deaf=True)), "task": "task"}, step("receipt")]
            card = [first("inner", card=card, day=[sleep("day", DAY)])] if depth else card
            flow = self.submit(first("race", card=card, go=[wait("go")]), nap(), task=task)
            flow.wait("held", name="paid")
            flow.signal("go")
            self.child("card").reaches(state="cancelled", held=True)
            self.assertEqual(flow.find("reached", name="nap"), [])
            flow.open("paid")
            self.assertEqual(flow.wake().result()[0][0], "card")
            self.assertEqual(flow.effects(), ["receipt"])

    def test_the_branch_that_loses_after_all_releases_its_message(self) -> None:
        card = {**self.pay("card", hold("paid", deaf=True)), "task": "task"}
        flow = self.submit(first("race", card=[card], stop=[receive("early", "stop")]),
                           receive("late", "stop", 0))
        flow.wait("held", name="paid")
        flow.call("send", "stop", 1)
        flow.call("send", "stop", 2)
        self.child("card").reaches(state="cancelled", held=True)
        flow.open("paid")
        self.assertEqual(flow.result(), [["card", [[None]]], ["stop", 1]])


class Finishing(Parent):
    def test_a_branch_whose_child_has_completed_wins_while_it_runs_a_step(self) -> None:
        card = [self.pay("card", step("charge")), step("receipt", "pause")]
        flow = self.submit(first("race", card=card, go=[wait("early", signals=["go"])]),
                           wait("late", 0, ["go"]), step("ship"))
        flow.wait("ran", name="receipt")
        flow.signal("go")
        self.app.until(lambda: "race" in [
            each["name"] for each in self.app.broker.steps(flow.queue, flow.id)["steps"]])
        flow.open("receipt#1")
        self.assertEqual([each[0] for each in flow.result()[:2]], ["card", "go"])
        self.assertEqual(flow.effects(), ["charge", "receipt", "ship"])


class InTheTestMode(Parent):
    captured = True

    def test_a_branch_that_loses_after_all_releases_its_message(self) -> None:
        """The message is older than the child's end, and the parent sees both at once."""
        card = self.pay("card", wait("paid"))
        card["childOptions"]["1"]["priority"] = 1
        flow = self.submit(
            first("race", card=[card], stop=[receive("early", "stop")]),
            receive("late", "stop", 0))
        flow.wait("reached", name="paid")
        flow.call("send", "stop", 1)
        self.child("card").signal("paid")
        self.child("card").call("result")
        self.assertEqual(flow.result(), [["card", [[None]]], ["stop", 1]])


@also(captured=True)
class OtherEndings(Parent):
    def test_a_parent_that_completes_first_stops_its_child(self) -> None:
        flow = self.submit(race([self.pay("card", wait("never"))], [wait("go")]))
        flow.suspended()
        flow.signal("go")
        flow.result()
        self.child("card").reaches(state="cancelled")

    def test_parallel_children_of_a_dead_parent_are_retried_together(self) -> None:
        flow = self.submit(together(*([self.pay(name, step(name, "permanent"))] for name in "ab")))
        flow.error()
        for name in "ab":
            child = self.child(name)
            self.app.until(lambda: child.status()["state"] == "dead"
                           and not child.status().get("givenUpBy"))
        flow.call("retry", children=True)
        flow.result()

    @unittest.skipUnless(LANGUAGE == "python", "only Python has waits that can be cancelled")
    def test_a_cancelled_invoke_has_stopped_before_the_next_step(self) -> None:
        flow = self.submit(race([self.pay("card", wait("never"))], [wait("go")], cancel=True),
                           WALLET, nap(), bug("once"))
        flow.suspended()
        flow.signal("go", 1)
        flow.suspended("nap")
        self.assertEqual(self.child("card").status()["state"], "cancelled")
        self.assertEqual(flow.wake().result()[0], [1, [1]])
