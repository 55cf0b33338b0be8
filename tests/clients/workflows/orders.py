"""Random orders pay through children, at a provider that may answer late.

An order has paid once if it has completed, and otherwise not at all, unless its hook is dead. With
QUEEN_WORKFLOW_API=0.3.0, the libraries of that release run what they can express, and fail.
"""
import os
from random import Random

from support.flows import FINISHED, Flow, FlowScenario
from support.programs import (
    DAY, attempt, bug, children, first, invoke, nap, race, receive, sleep, step,
)
from support.scenario import slow

RELEASED = os.environ.get("QUEEN_WORKFLOW_API")
Program = list[dict[str, object]]


def any_of(name: str, one: Program, other: Program) -> Program:
    return [race(one, other) if RELEASED else first(name, one=one, other=other)]


class Order:
    flow: Flow

    def __init__(self, seed: int) -> None:
        self.seed, self._random = seed, Random(seed)
        self.fate = ("completes", "cancelled", "dies", "falls back", "times out")[seed % 5]
        self.hook = self._random.choice(["works", "works", "dies", "is mended"])
        self.is_late = self.fate != "completes" or self._random.random() < 0.5
        ending = bug("dies", fatal=True) if self.fate == "dies" else step("ship")
        self.program = [*self._lost_receive(), nap(), attempt([receive("vote", "vote", 0)]),
                        *self._payment(), ending]

    def _lost_receive(self) -> Program:
        loser = [receive("early", "vote")]
        for depth in range(self._random.randrange(3)):
            loser = any_of(f"loser {depth}", loser, [sleep(f"day {depth}", DAY)])
        return any_of("start", loser, [step("reserve")])

    def _payment(self) -> Program:
        program = [step("charge", "deaf" if self.is_late else "value")]
        for depth in range(self._random.randrange(3)):
            name, call = f"level {depth}", {"task": "child", "program": program, "shares": True}
            program = self._random.choice([[invoke(name, **call)], [children(name, 1, **call)],
                                           any_of(name, program, [sleep(f"{name} ends", DAY)])])
        if self.fate not in ("falls back", "times out"):
            return program
        cancels = {"cancelOnTimeout": True} if self.fate == "falls back" and not RELEASED else {}
        pay = invoke("pay", task="child", program=program, shares=True,
                     options={"timeoutMs": 1500, **cancels})
        fallback = [step("undo"), step("wallet")]
        return [attempt([pay], fallback) if self.fate == "falls back" else pay]

    def balance(self) -> int:
        """The provider applies a charge when it answers, and ignores an undo that comes earlier."""
        charged = set()
        for each in self.flow.app.events.of(self.flow.id):
            ended = each["name"] if each["event"] == "left" else None
            if ended in ("charge", "wallet"):
                charged.add(each["name"])
            elif ended == "undo" or each["event"] == "compensated":
                charged.clear()
        return len(charged)

    def has_settled(self) -> bool:
        job = self.flow.app.broker.job(self.flow.queue, self.flow.id)
        return job["state"] == "completed" or job.get("hookState") in FINISHED


class Orders(FlowScenario):
    def check(self, seeds: range) -> None:
        app, orders = self.own_app(), list(map(Order, seeds))
        app.add_saga()
        app.settings["appOptions"] = {} if RELEASED else {"guessRaces": False}
        app.work(released=RELEASED, concurrency=2 * len(orders))
        for order, flow in zip(orders, app.submit_all([each.program for each in orders])):
            order.flow = flow
            if order.hook != "works":
                flow.open("hook breaks")
            flow.wait("reached", name="nap")
            flow.call("send", "vote", 1)
            flow.signal("nap")
        self.disturb(orders)
        for order in orders:
            order.flow.open("charge#1")
        self.settle(orders)
        for order in orders:
            if order.hook == "is mended":
                order.flow.open("hook mended")
        app.replay_dead_letters("$failures")
        app.replay_dead_letters()
        self.settle(orders)
        for order in orders:
            with self.subTest(seed=order.seed, fate=order.fate, hook=order.hook):
                self.verify(order)

    def disturb(self, orders: list[Order]) -> None:
        """Cancels orders and lets others time out, while the provider has not answered."""
        cancelled = [each.flow for each in orders if each.fate == "cancelled"]
        self.app.events.until(lambda: all(
            flow.find("ran", name="charge") or flow.find("failed") for flow in cancelled))
        stranger = self.app.work_without_tasks(RELEASED)
        stranger.call(queueObject=self.app.queue, method="counts")
        for flow in cancelled:
            flow.call("cancel")
        # Either the stranger has had a notice by then, or the hook has run.
        last = self.submit(delayMs=DAY)
        last.call("cancel")
        self.app.events.until(lambda: last.find("compensated") or self.app.events.find("hook")
                              or self.app.events.find("log", pid=stranger.pid, warning=True))
        stranger.stop()
        for order in orders:
            if order.fate == "times out":
                order.flow.error()

    def settle(self, orders: list[Order]) -> None:
        for order in orders:
            self.app.until(order.has_settled)
        self.app.until(lambda: self.app.broker.depth(self.app.queue) == (0, 0))

    def verify(self, order: Order) -> None:
        status = order.flow.status()
        self.assertEqual(status["state"] == "completed", order.fate in ("completes", "falls back"))
        self.assertLessEqual(order.flow.effects().count("charge"), 1)
        if status["state"] == "completed" or order.hook != "dies":
            self.assertEqual(order.balance(), int(status["state"] == "completed"))
        else:
            self.assertEqual(status.get("hookState"), "dead")
            self.assertNotEqual(status.get("compensation"), "compensated")
        self.assertEqual(order.flow.find("saw", name="vote", error="StepTimeoutError"), [])

    def test_an_order_pays_once_or_is_refunded(self) -> None:
        self.check(range(15))

    @slow
    def test_many_more(self) -> None:
        self.check(range(100, 200))
