"""How a cancellation, a shutdown, an outage or a timeout stops a workflow's steps."""
import itertools
import time
from collections.abc import Iterator

from harness.flows import Flow, FlowScenario, also
from harness.programs import (
    HOUR, attempt, children, hold, mark, nap, nest, race, step, together, wait,
)
from harness.scenario import LANGUAGE, only
from support.runner import slow

OVERRUN = "StepOverrunError step {} timed out after 0.02 s"
BROKEN = 500, {}, {"error": "broken", "code": "internal"}


@also(plain=True)
class Stopping(FlowScenario):
    def own_saga(self, **queue_options: object) -> None:
        self.own_app(**queue_options).settings["sagas"] = {"workflow": {"compensates": False}}

    def test_a_shutdown_finishes_a_step_with_its_inner_steps_and_starts_no_other(self) -> None:
        flow = self.own_app().submit(nest("pay", step("a", gate="go"), step("b")), step("ship"))
        task = self.submit(step("a", gate="go"), step("b"), task="task")
        worker = self.app.work()
        self.app.events.wait("ran", 2)
        worker.process.terminate()
        self.app.events.wait_for_log("stopping;")
        flow.open("go")
        task.open("go")
        self.assertEqual(worker.exit_status(), 0)
        self.assertEqual(task.result(), ["a#1", "b#1"])
        self.assertEqual((flow.status()["state"], flow.effects()), ("waiting", ["a", "b"]))
        self.assertEqual([each["name"] for each in self.app.broker.steps(flow.queue, flow.id)[
            "steps"]], ["a", "b", "pay"])

    def test_a_step_that_sees_a_shutdown_runs_again_and_its_neighbour_does_not(self) -> None:
        rows, card = step("rows", "quit"), step("card", gate="go")
        programs = [[rows], [nest("export", rows)],
                    [attempt([step("rows", "give up")], [step("refund")])]]
        if not self.plain:
            programs += [[together([rows], [card])], [together([nest("export", rows)], [card])],
                         [together([rows], [wait("approval")])]]
        flows = self.own_app().submit_all(programs)
        flows.append(self.submit(attempt([rows], [step("refund")]), task="task"))
        worker = self.app.work(graceMs=HOUR)
        self.app.events.wait("ran", len(flows) + 2 * (not self.plain))
        worker.process.terminate()
        for flow in flows:
            flow.wait("left", name="rows")
            flow.open("go")
        self.assertEqual(worker.exit_status(), 0)
        self.assertEqual({flow.status()["state"] for flow in flows}, {"waiting"})
        self.app.work()
        for flow in flows:
            if flow.find("reached", name="approval"):
                flow.signal("approval")
            self.assertIn("rows#2", str(flow.result()))
            self.assertIn(sorted(flow.effects()), [["rows"] * 2, ["card", "rows", "rows"]])
            self.assertEqual([each["failures"] for each in flow.find("began")][:2], [0, 0])

    @slow
    def test_a_cancellation_lets_a_step_finish_in_a_child_process(self) -> None:
        self.own_saga()
        flow = self.submit(nest("pay", step("a", "withdraw"), step("b")), step("ship"))
        self.app.work(processes=1, concurrency=1)
        [hook] = flow.wait("compensated")
        self.assertEqual((hook["steps"], hook["uncertain"]), (["a", "b", "pay"], []))

    def test_a_step_that_outlasts_the_grace_period_or_cannot_be_stored_is_uncertain(self) -> None:
        self.own_saga()
        cancelled, unstorable = self.app.submit_all(
            [[step("a"), nest("pay", step("card", each))] for each in ("halt", "unstorable")])
        self.app.work(graceMs=0)
        cancelled.wait("ran", name="card")
        cancelled.call("cancel")
        for flow in (cancelled, unstorable):
            hook = flow.wait("compensated")[0]
            self.assertEqual((hook["steps"], sorted(hook["uncertain"])), (["a"], ["card", "pay"]))

    def test_a_step_that_sees_its_cancellation_is_still_saved(self) -> None:
        self.own_saga()
        flow = self.submit(step("rows", "quit"), step("ship"))
        self.app.work(graceMs=HOUR)
        flow.wait("ran")
        flow.call("cancel")
        [hook] = flow.wait("compensated")
        self.assertEqual((hook["steps"], hook["uncertain"]), (["rows"], []))

    def test_a_cancellation_interrupts_a_workflow_at_once_outside_its_steps(self) -> None:
        flow = self.submit(step("a"), hold("never"))
        flow.wait("held")
        flow.call("cancel")
        self.assertEqual(flow.wait("ended")[0]["interruption"], "cancelled")
        self.assertFalse([each for each in self.app.events.find("log")
                          if flow.id in each["text"] and "grace period" in each["text"]])

    @slow
    def test_a_worker_pops_nothing_until_it_has_resent_its_saves(self) -> None:
        self.own_app(leaseTime=1).start()
        self.app.work(proxy := self.app.proxy())
        flow = self.submit(step("a", gate="go"), step("b"))
        flow.wait("ran")
        proxy.is_down = True
        flow.open("go")
        self.app.events.wait_for_log("lost its lease")
        proxy.inject("steps", itertools.repeat((503, {}, {"error": "starting"}), 4))
        proxy.is_down = False
        self.assertEqual(flow.result(), ["a#1", "b#1"])


class InterruptibleScenario(FlowScenario):
    def setUp(self) -> None:
        self.own_app().settings["sagas"] = {"workflow": {"compensates": False}}
        self.app.tasks["workflow"]["interruptible"] = True

    def assert_hook_sees(self, flow: Flow, steps: list[str], uncertain: list[str]) -> None:
        hook = flow.wait("compensated")[0]
        self.assertEqual((hook["steps"], sorted(hook["uncertain"])), (steps, uncertain))


@also(plain=True, captured=True)
class Interruptible(InterruptibleScenario):
    def test_a_cancellation_interrupts_the_running_steps(self) -> None:
        if not self.captured:
            self.app.work(graceMs=HOUR)
        flow = self.submit(step("a"), nest("mail", step("b", "withdraw")), step("c"))
        self.assert_hook_sees(flow, ["a"], ["b", "mail"])
        self.assertEqual(flow.effects(), ["a", "b"])

        flow = self.submit(nest("mail", step("a", "cancel"), hold("never")))
        self.assertIn("mail", flow.wait("compensated")[0]["uncertain"])

        if not self.plain:
            flow = self.submit(together([step("a", "halt")], [step("b", "withdraw", gate="a")]))
            self.assert_hook_sees(flow, [], ["a", "b"])


@also(plain=True)
class InterruptibleInWorkers(InterruptibleScenario):
    def test_a_shutdown_still_lets_the_running_step_finish(self) -> None:
        flow = self.submit(nest("mail", step("a", gate="go"), step("b")), step("c"))
        worker = self.app.work(graceMs=HOUR)
        flow.wait("ran")
        worker.process.terminate()
        self.app.events.wait_for_log("stopping;")
        flow.open("go")
        self.assertEqual(worker.exit_status(), 0)
        saved = self.app.broker.steps(flow.queue, flow.id)["steps"]
        self.assertEqual([each["name"] for each in saved], ["a", "b", "mail"])

    @slow
    def test_a_cancellation_interrupts_a_step_in_a_child_process(self) -> None:
        flow = self.submit(step("a"), step("b", "withdraw"))
        self.app.work(processes=1, concurrency=1, graceMs=HOUR)
        self.assert_hook_sees(flow, ["a"], ["b"])

    @slow
    def test_a_lost_lease_interrupts_the_running_step(self) -> None:
        self.app.broker.configure(self.app.queue, ordering="none", leaseTime=1)
        flow = self.submit(step("a", "halt"))
        self.app.work(proxy := self.app.proxy(), graceMs=HOUR)
        flow.wait("ran")
        proxy.is_down = True
        self.app.events.wait_for_log("lost its lease")
        proxy.is_down = False
        self.assertEqual(flow.wait("ended")[0]["interruption"], "lease_lost")


class SlowReads(FlowScenario):
    @only("python")  # TypeScript ends the attempt instead, once its steps have finished
    def test_a_read_of_children_that_outlasts_a_lease_interrupts_no_step(self) -> None:
        self.own_app(leaseTime=2).work(proxy := self.app.proxy(), graceMs=HOUR)

        def outage() -> Iterator[object]:
            end = time.monotonic() + 4  # it begins with the first read
            while time.monotonic() < end:
                yield 503, {}, {"error": "starting"}

        proxy.inject("jobs", outage())
        flow = self.submit(together([children("rows", 1, dead=[], outcomes=True), step("read")],
                                    [step("mail", gate="go")]))
        flow.wait("ran", name="read")
        flow.open("go")
        self.assertEqual(flow.result(), [[[[0], "read#1"], ["mail#1"]]])


class FailingSaves(FlowScenario):
    def test_a_save_is_resent_after_an_error_of_the_broker(self) -> None:
        self.own_app().work(proxy := self.app.proxy())
        proxy.inject("steps", [BROKEN, (403, {}, {"error": "denied", "code": "forbidden"})])
        flow = self.submit(step("a"), step("b"))
        self.assertEqual((flow.result(), len(flow.find("began"))), (["a#1", "b#1"], 1))

    @slow
    def test_a_save_that_keeps_failing_is_recorded_as_unstorable(self) -> None:
        self.own_app(leaseTime=2).work(proxy := self.app.proxy())
        proxy.inject("steps", itertools.repeat(lambda body: BROKEN if b"card#" in body else None))
        flow = self.submit(step("card"))
        self.assertRegex(flow.error(), "card cannot be stored.*broken")
        flow.call("retry")
        self.assertIn("`forget`", flow.error())
        self.assertEqual(flow.effects(), ["card"])


@also(plain=True, captured=True)
class Unstorable(FlowScenario):
    def test_a_step_whose_value_cannot_be_stored_runs_again_only_after_forget(self) -> None:
        for task in ("workflow", "task"):
            flow = self.submit(step("card", "unstorable"), task=task)
            flow.error()
            flow.call("retry")
            self.assertRegex(flow.error(), "card cannot be stored.*forget")
            self.assertEqual((flow.effects(), flow.status()["failedStep"]), (["card"], "card"))
            flow.call("retry", forget=["card"])
            self.assertEqual(flow.result(), ["card#2"])


@also(plain=True, captured=True)
class StepTimeouts(FlowScenario):
    def test_a_fallback_starts_when_the_step_has_stopped_and_a_replay_keeps_it(self) -> None:
        flow = self.submit(attempt([step("card", "overrun", timeoutMs=20)], [step("wallet")]),
                           nap()).wake()
        self.assertEqual(flow.result()[0], ["caught", OVERRUN.format("card"), ["wallet#1"]])
        self.assertEqual([each["name"] for each in flow.find("left")], ["card", "wallet"])

    def test_a_late_value_is_saved_and_a_timeout_is_retried(self) -> None:
        flow = self.submit(step("a", "late", timeoutMs=20),
                           step("b", "overrun", timeoutMs=20, retries=1),
                           step("c", "overrun", timeoutMs=20))
        self.assertEqual((flow.result(), len(flow.find("began"))), (["a#1", "b#2", "c#2"], 2))

    def test_a_step_that_sees_its_timeout_does_not_complete_by_returning(self) -> None:
        rows = step("rows", "quit")
        for first in step("pay", "quit", timeoutMs=20), nest("pay", rows, timeoutMs=20), nest(
                "pay", attempt([rows], [mark("caught")]), timeoutMs=20):
            flow = self.submit(attempt([first], [step("wallet")]))
            self.assertEqual(flow.result(), [["caught", OVERRUN.format("pay"), ["wallet#1"]]])

    def test_a_timeout_ends_the_steps_inside_its_step(self) -> None:
        resting = step("a", then="declined", retries=10**6, backoffMs=[HOUR] * 2, delayMs=1)
        bodies = [[step("a", "late"), step("b")], [attempt([step("a", "overrun")], [step("b")])],
                  [resting]]
        if not self.plain:
            bodies.append([together([step("a", "overrun")], [hold("never")])])
        for body in bodies:
            flow = self.submit(attempt([nest("pay", *body, timeoutMs=20)], [step("wallet")]))
            self.assertEqual(flow.result(), [["caught", OVERRUN.format("pay"), ["wallet#1"]]])
            self.assertNotIn("b", flow.effects())
            self.assertEqual(flow.find("left")[-1]["name"], "wallet")


@slow
@also(plain=True)
class StubbornSteps(FlowScenario):
    def test_a_step_that_will_not_stop_ends_the_attempt_without_a_fallback(self) -> None:
        for work in ({"graceMs": 0}, {"processes": 1, "concurrency": 1}):
            self.own_app().settings["sagas"] = {"workflow": {"compensates": False}}
            self.app.tasks["workflow"]["retries"] = 0
            card = step("card", "deaf", timeoutMs=20, retries=1)
            flow = self.submit(attempt([card], [step("wallet")]))
            self.app.work(**work)
            self.assertIn("step card timed out after 0.02 s, and has not stopped", flow.error())
            self.assertEqual(flow.wait("compensated")[0]["uncertain"], ["card"])
            self.assertEqual(flow.effects(), ["card"])

    def test_no_retry_runs_beside_it_and_its_late_value_reaches_the_hook(self) -> None:
        self.own_app().settings["sagas"] = {"workflow": {"compensates": False}}
        self.app.work(graceMs=100)
        card = step("card", "deaf", timeoutMs=20)
        branches = [] if self.plain else [[together([card], [step("b", "declined")])],
                                          [race([card], [nap()])]]
        for flow in self.app.submit_all([[card], *branches]):
            self.assertIn("a retry would run beside it", flow.error())
            self.assertEqual(flow.wait("compensated")[0]["uncertain"], ["card"])
            flow.open("card#1")
            if LANGUAGE == "python" and not self.plain:  # it has swallowed its cancellation
                flow.wait("left", name="card")
                continue
            flow.wait("compensated", steps=["card"], uncertain=[])
            flow.call("retry")
            flow.result()
            self.assertEqual(flow.effects().count("card"), 1)


@also(captured=True)
class LeftBehind(FlowScenario):
    def test_the_retry_of_a_step_waits_for_the_steps_that_it_has_started(self) -> None:
        both = together([step("charge", gate="flaky", delayMs=100)], [step("flaky", "declined")])
        flow = self.submit(nest("pay", both, retries=1))
        self.assertEqual(flow.result(), [[[["charge#1"], ["flaky#2"]]]])

    def test_a_step_that_fails_never_runs_both_an_inner_fallback_and_what_it_replaces(self) -> None:
        pay = attempt([step("card", "declined")], [step("wallet")])
        for retries in (0, 1):
            both = together([pay], [step("flaky", "declined")])
            flow = self.submit(nest("order", both, retries=retries))
            flow.result()
            self.assertIn([each for each in flow.effects() if each in ("card", "wallet")],
                          [["card", "card"], ["card", "wallet"]])

    def test_a_cancellation_waits_for_every_running_step(self) -> None:
        flow = self.submit(race([step("a", "withdraw", gate="b")],
                                [step("b", "withdraw", delayMs=50)]), mark("after"))
        flow.wait("ended")
        self.assertEqual([each["outcome"] for each in flow.find("left")], ["withdraw"] * 2)
        self.assertEqual(flow.find("marked"), [])
