"""An invoked child does not run after its parent has gone on."""
import unittest
import uuid

from harness.flows import Flow, FlowScenario, also
from harness.programs import (
    DAY, attempt, bug, children, first, hold, invoke, mark, nap, race, receive, sleep, step,
    together, version, wait,
)
from harness.scenario import LANGUAGE, PREVIOUS
from support.runner import slow

DECLINED = step("charge", "permanent")
"""It succeeds if it runs again."""
WALLET = step("wallet")
UNOWNED = {"cancelOnTimeout": False}
STOP = [receive("stop", "stop"), mark("stopped")]


class Parent(FlowScenario):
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
        plain = invoke("card", **call, options=UNOWNED,
                       childOptions={"1": {"jobId": self.prefix + "plain"}})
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

    def test_a_child_does_not_start_if_a_message_has_arrived_during_the_step_before(self) -> None:
        if self.captured:
            self.skipTest("the test mode takes no call while a step runs")
        card = [step("check", "pause"), self.pay("card")]
        flow = self.submit(first("race", card=card, stop=STOP))
        flow.wait("ran", name="check")
        flow.call("send", "stop", 1)
        flow.open("check#1")
        self.assertEqual(flow.result()[0][0], "stop")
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
        self.app.until(lambda: "$late race" in [
            each["name"] for each in self.app.broker.steps(flow.queue, flow.id)["steps"]])
        flow.open("receipt#1")
        self.assertEqual([each[0] for each in flow.result()[:2]], ["card", "go"])
        self.assertEqual(flow.effects(), ["charge", "receipt", "ship"])


class LateParent(Parent):
    def late(self, name: str = "card") -> dict[str, object]:
        """An invoke whose child `complete_late` ends."""
        if not self.captured:
            return {**self.pay(name, hold(f"{name} pays", deaf=True)), "task": "task"}
        call = self.pay(name, wait(f"{name} pays"))
        call["childOptions"]["1"]["priority"] = 1  # so it runs before its parent
        return call

    def complete_late(self, flow: Flow, *names: str) -> Flow:
        """Sends the message `stop`, and lets the children complete before they have stopped."""
        names = names or ("card",)
        for name in names:
            flow.wait("reached" if self.captured else "held", name=f"{name} pays")
        flow.call("send", "stop", 1)
        for name in names:
            if self.captured:
                self.child(name).signal(f"{name} pays")
            else:
                self.child(name).reaches(state="cancelled", held=True)
        for name in names:
            if self.captured:
                self.child(name).call("result")
            else:
                flow.open(f"{name} pays")
        return flow

    def replayed_result(self, flow: Flow) -> list[object]:
        """Ends the program's `nap`. The attempts before and after that must see the same."""
        result = flow.wake().result()
        before, after = ([(each["event"], each["name"], each.get("error"))
                          for each in self.app.events.of(flow.id) if each.get("at") == nap["at"]
                          and each["event"] in ("saw", "marked") and each["name"] != "nap"]
                         for nap in flow.find("reached", name="nap")[-2:])
        self.assertEqual(before, after[:len(before)])
        return result


@also(plain=True, captured=True)
class LateBranches(LateParent):
    def test_it_runs_its_steps_and_loses_at_its_next_wait_or_child(self) -> None:
        for following, task in ((self.pay("next", step("charge")), "workflow"),
                                (children("next", 2), "workflow"), (sleep("next", 0), "task"),
                                (receive("next", "other", 0), "workflow")):
            self.setUp()
            work = [self.late(), step("receipt"), step("log"), following, step("never")]
            flow = self.submit(first("race", work=work, stop=STOP), nap(),
                               receive("unread", "other", 0), task=task)
            flow.call("send", "other", 2)
            self.assertEqual(self.replayed_result(self.complete_late(flow)),
                             [["stop", [["stop", 1], None]], None, ["other", 2]])
            self.assertEqual(flow.effects(), ["receipt", "log"])
            self.assertEqual(flow.status()["children"]["total"], 1)

    def test_it_wins_if_it_returns_and_its_rival_releases_its_message(self) -> None:
        flow = self.submit(first("race", card=[self.late(), step("receipt")], stop=STOP), nap(),
                           receive("unread", "stop", 0))
        self.assertEqual(self.replayed_result(self.complete_late(flow)),
                         [["card", [[None], "receipt#1"]], None, ["stop", 1]])

    def test_it_wins_if_it_raises(self) -> None:
        racing = first("race", card=[self.late(), step("receipt", then="declined")], stop=STOP)
        flow = self.submit(attempt([racing]), nap(), receive("unread", "stop", 0))
        self.assertEqual(self.replayed_result(self.complete_late(flow)),
                         [["caught", "Declined receipt#1 402", []], None, ["stop", 1]])

    def test_its_steps_are_retried_and_it_can_still_lose(self) -> None:
        work = [self.late(), step("receipt", "declined"), step("log", "declined", retries=1),
                attempt([step("mail", "declined")]), wait("next")]
        flow = self.submit(first("race", work=work, stop=STOP), nap(), step("undo"))
        self.assertEqual(self.replayed_result(self.complete_late(flow))[0][0], "stop")
        self.assertEqual(flow.effects(), ["receipt", "receipt", "log", "log", "mail", "undo"])

    def test_the_error_of_its_rival_stays_if_it_loses(self) -> None:
        racing = first("race", work=[self.late(), step("receipt"), wait("next")],
                       stop=[*STOP, step("confirm", "declined")])
        flow = self.submit(attempt([racing], [step("undo")]), nap())
        self.assertEqual(self.replayed_result(self.complete_late(flow))[0],
                         ["caught", "Declined confirm#1 402", ["undo#1"]])
        self.assertCountEqual(flow.effects(), ["confirm", "receipt", "undo"])

    def test_a_child_that_the_race_has_stopped_does_not_time_out(self) -> None:
        for nested in (True, False)[:1 if self.plain else 2]:
            self.setUp()
            slow_one, card = [self.pay("slow", wait("never"))], [self.late(), step("receipt")]
            both = first("inner", slow=slow_one, card=card) if nested else together(slow_one, card)
            flow = self.submit(first("race", work=[both], stop=STOP), nap())
            flow.wait("reached", name="never")
            self.assertEqual(self.replayed_result(self.complete_late(flow))[0][0],
                             "work" if nested else "stop")
            self.assertEqual(flow.effects(), ["receipt"])
            self.assertEqual(flow.find("saw", name="slow"), [])

    def test_several_take_turns_until_one_wins(self) -> None:
        flow = self.submit(first("race", a=[self.late("a"), step("log a"), wait("next")],
                                 b=[self.late("b"), step("ship b")],
                                 c=[self.late("c"), step("ship c")], stop=STOP), nap())
        self.assertEqual(self.replayed_result(self.complete_late(flow, *"cba"))[0][0], "b")
        self.assertEqual(flow.effects(), ["log a", "ship b"])

    def test_a_race_that_is_forgotten_starts_again(self) -> None:
        card = version([self.late()], [self.pay("card", step("charge"))])
        flow = self.submit(first("race", card=[card], stop=STOP), receive("unread", "stop", 0),
                           bug("dies", fatal=True))
        self.complete_late(flow).error()
        flow.open("deployed")
        flow.call("retry", forget=["race", "card"])
        self.assertEqual(flow.result()[0], ["card", [[["charge#1"]]]])


@also(plain=True)
class LateMessages(LateParent):
    def test_a_completed_child_wins_over_a_branch_that_handles_its_message(self) -> None:
        work = [wait("go"), receive("event", "event"), step("apply")]
        stop = [wait("go too", signals=["go"]), wait("stop")]  # so both next waits share a poll
        flow = self.submit(first("race", work=work, card=[self.late()], stop=stop), nap())
        flow.wait("held", name="card pays")
        flow.suspended()
        flow.call("send", "event", 1)
        flow.signal("stop")
        flow.signal("go")
        self.child("card").reaches(state="cancelled", held=True)
        flow.open("card pays")
        self.assertEqual(self.replayed_result(flow)[0][0], "card")
        self.assertEqual(flow.effects(), ["apply"])

    def test_the_message_that_has_won_an_inner_race_is_handled(self) -> None:
        inner = first("inner", card=[self.pay("card", step("charge", "deaf"), wait("never"))],
                      event=[receive("event", "event")])
        flow = self.submit(first("race", work=[inner, step("apply"), wait("never")], stop=STOP))
        flow.wait("ran", name="charge")
        flow.call("send", "event", 1)
        self.child("card").reaches(state="cancelled", held=True)
        flow.call("send", "stop", 1)
        flow.wait("marked", name="stopped")
        flow.open("charge#1")
        self.assertEqual(flow.result()[0][0], "stop")
        self.assertEqual(flow.effects(), ["charge", "apply"])


class LateBranchesAndHooks(LateParent):
    captured = True

    def test_a_hook_sees_only_the_steps_of_the_handler(self) -> None:
        self.own_app().add_saga()
        flow = self.submit(first("race", card=[self.late(), wait("next")], stop=STOP),
                           bug("dies", fatal=True))
        self.complete_late(flow).error()
        self.assertCountEqual(flow.wait("compensated")[0]["steps"], ["stop", "card", "race"])


@also(plain=True, captured=True)
class Deploys(Parent):
    def deploy(self, old: list[object], new: list[object], **options: object) -> Flow:
        """Changes a branch while its child `card` waits. The signal `replay` ends no branch."""
        flow = self.submit(
            first("race", card=[version(old, new)], other=[wait("replay"), wait("go")]), WALLET,
            nap(), **options)
        flow.wait("reached", name="paid")
        flow.suspended()
        flow.open("deployed")
        return flow

    def card(self) -> dict[str, object]:
        return self.pay("card", wait("paid"), step("charge"))

    def end_other_branch(self, flow: Flow) -> None:
        flow.signal("replay")
        flow.signal("go")

    def test_a_removed_child_has_stopped_when_its_race_ends(self) -> None:
        long_name = "é > " * 40
        for task, depth in (("workflow", 0), ("task", 0), ("workflow", 1)):
            self.setUp()
            old = [first(long_name, card=[self.card()])] if depth else [self.card()]
            flow = self.deploy(old, [wait("never")], task=task)
            self.end_other_branch(flow)
            flow.suspended("nap")
            self.assertEqual(self.child("card").status()["state"], "cancelled")
            flow.wake().result()
            self.assertEqual(flow.effects(), ["wallet"])

    def test_it_has_stopped_when_an_inner_race_ends_with_an_error(self) -> None:
        broken = [wait("break"), step("voucher", then="declined")]
        flow = self.deploy([first("inner", card=[self.card()], broken=broken)],
                           [attempt([first("inner", broken=broken)]), wait("then"), step("cash")])
        flow.signal("break")
        self.child("card").reaches(state="cancelled")
        flow.signal("then")
        flow.wake().result()
        self.assertEqual(flow.effects(), ["voucher", "cash", "wallet"])

    def test_it_has_stopped_before_the_child_that_replaces_it_starts(self) -> None:
        flow = self.deploy([self.card()], [self.pay("renamed", wait("paid too"))])
        flow.signal("replay")
        flow.wait("reached", name="paid too")
        self.assertEqual(self.child("card").status()["state"], "cancelled")
        self.child("renamed").signal("paid too")
        self.assertEqual(flow.wake().result()[0][0], "card")

    def test_the_job_dies_if_it_has_completed(self) -> None:
        for repair in ("forget", "restore"):
            self.setUp()
            racing = first("race", card=[version([self.card()], [
                version([wait("never")], [self.card()], "restored")])], other=[wait("go")])
            flow = self.submit(attempt([racing], [step("fallback")]))
            flow.wait("reached", name="paid")
            flow.suspended()
            flow.open("deployed")
            self.child("card").signal("paid")
            self.child("card").result()
            flow.wait("reached", name="never")
            flow.signal("go")
            self.assertIn("the invoke card, whose child has completed", flow.error())
            if repair == "restore":
                flow.open("restored")
            flow.call("retry", **({"forget": ["card"]} if repair == "forget" else {}))
            self.assertEqual(flow.result()[0][1][0][0], "other" if repair == "forget" else "card")
            self.assertEqual(flow.effects(), ["charge"])

    def test_a_child_goes_on_if_other_work_is_inserted_before_it(self) -> None:
        check = invoke("check", options=UNOWNED)
        flow = self.deploy([self.card()], [step("log"), check, self.card()])
        flow.signal("replay")
        flow.wait("saw", name="check")
        self.child("card").signal("paid")
        self.assertEqual(flow.wake().result()[0][0], "card")
        self.assertEqual(flow.effects(), ["log", "charge", "wallet"])

    def test_a_child_goes_on_if_its_branch_fails_before_it_and_is_retried(self) -> None:
        for failure in (bug("once"), step("log", "declined")):
            self.setUp()
            flow = self.deploy([self.card()], [failure, self.card()])
            flow.signal("replay")
            flow.wait("failed")
            self.child("card").signal("paid")
            self.assertEqual(flow.wake().result()[0][0], "card")

    def test_a_child_goes_on_if_another_race_is_inserted_before_its_own(self) -> None:
        inserted = first("inserted", check=[self.pay("check")], day=[sleep("day", DAY)])
        own = first("own", card=[self.card()], other=[wait("replay"), wait("never")])
        flow = self.submit(version([own], [inserted, own]))
        flow.wait("reached", name="paid")
        flow.suspended()
        flow.open("deployed")
        flow.signal("replay")
        flow.wait("saw", name="inserted")
        self.child("card").signal("paid")
        flow.result()
        self.assertEqual(flow.effects(), ["charge"])


@slow
class RollingDeploy(LateParent):
    def setUp(self) -> None:
        super().setUp()
        self.own_app().start()

    def test_the_previous_release_keeps_the_winner_of_a_late_race(self) -> None:
        for ending in ("value", "declined"):
            self.prefix, new = uuid.uuid4().hex, self.app.work()
            work = [self.late(), step("receipt"), self.pay("next", step("charge"))]
            racing = first("race", work=work, stop=[*STOP, step("confirm", ending)])
            flow = self.submit(attempt([racing]), nap(), WALLET)
            self.complete_late(flow).suspended("nap")
            new.stop()
            old = self.app.work(released=PREVIOUS)
            flow.wake().result()
            old.stop()
            self.assertEqual(flow.effects(), ["confirm", "receipt", "wallet"])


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
