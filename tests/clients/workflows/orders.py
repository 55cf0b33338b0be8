"""Random orders pay through children, at a provider that may answer late.

An order has paid once if it has completed, and otherwise not at all, unless its hook is dead. That
still holds after repairs, a seek and bulk retries. A loop of instalments ends at its stop signal.
"""
from collections.abc import Sequence
from random import Random
from urllib.parse import quote

from harness.flows import FINISHED, Flow, FlowScenario
from harness.programs import (
    DAY, attempt, bug, children, first, hold, invoke, nap, receive, sleep, step, together, wait,
)
from support.seeds import seeded

FATES = ("completes", "cancelled", "dies", "falls back", "times out", "is declined", "loses a race",
         "is forgotten", "stops a loop", "is cancelled when dead")
UNPAID = ("cancelled", "dies", "times out", "is cancelled when dead")
Program = list[dict[str, object]]


def any_of(name: str, one: Program, other: Program) -> Program:
    return [first(name, one=one, other=other)]


def owned(name: str, program: Program, task: str = "child") -> dict[str, object]:
    return invoke(name, task=task, program=program, shares=True)


class Order:
    flow: Flow

    def __init__(self, seed: int) -> None:
        self.seed, self._random = seed, Random(seed)
        self.fate = FATES[seed % len(FATES)]
        self.hook = self._random.choice(["works", "works", "dies", "is mended"])
        self.is_late = self.fate != "completes" or self._random.random() < 0.5
        self.is_declined = self.fate in ("is declined", "is forgotten")
        if self.fate == "is forgotten":
            self.hook = "works"
        # A hook that compensates would also keep a bulk retry from running the job.
        self.task = "child" if self.fate == "is cancelled when dead" else "workflow"
        self.instalments = self._random.randint(1, 3) if self.fate == "stops a loop" else 0
        """How many have been paid when the signal arrives."""
        ending = bug("dies", fatal=True) if self.fate == "dies" else step("ship")
        self.program = [*self._lost_receive(), nap(), attempt([receive("vote", "vote", 0)]),
                        *self._payment(), ending]

    def _lost_receive(self) -> Program:
        loser = [receive("early", "vote")]
        for depth in range(self._random.randrange(3)):
            loser = any_of(f"loser {depth}", loser, [sleep(f"day {depth}", DAY)])
        return any_of("start", loser, [step("reserve")])

    def _loop(self) -> Program:
        """The last child that may pay completes while it is being stopped."""
        rounds: Program = []
        for n in range(1, self.instalments + 3):
            answer = [hold("answer", deaf=True)] if n == self.instalments else []
            paying = [owned(f"pay {n}", [step("instalment"), *answer], "task"), step(f"log {n}")]
            if answer and self.seed // len(FATES) % 2:
                paying = [together([owned("remind", [wait("never")])], paying)]
            rounds += [*paying, *[sleep(f"gap {n}", 1)] * self._random.randrange(2)]
        stop = self._random.choice([wait("stop"), receive("stop", "stop")])
        return [*any_of("instalments", rounds, [stop]), step("undo"), step("wallet")]

    def _payment(self) -> Program:
        if self.fate == "stops a loop":
            return self._loop()
        if self.fate == "is cancelled when dead":
            declined = step("charge", "permanent")
            return [self._random.choice([declined, owned("pay", [declined])])]
        outcome = "permanent" if self.is_declined else "deaf" if self.is_late else "value"
        program = [step("charge", outcome)]
        for depth in range(self._random.randrange(3)):
            name, call = f"level {depth}", {"task": "child", "program": program, "shares": True}
            outlasting = invoke(name, options={"cancelOnTimeout": False}, **call)
            program = self._random.choice([[outlasting],
                                           [children(name, 1, strict=self.is_declined, **call)],
                                           any_of(name, program, [sleep(f"{name} ends", DAY)])])
        if self.fate in ("completes", "cancelled", "dies"):
            return program
        options = {"timeoutMs": 1500 if self.fate in ("falls back", "times out") else DAY}
        options["cancelOnTimeout"] = self.fate != "times out"
        pay = invoke("pay", task="child", program=program, shares=True, options=options)
        fallback = [step("undo"), step("wallet")]
        if self.fate == "loses a race":  # a workflow that is cancelled in a step never completes
            return [*any_of("method", [pay], [wait("use wallet")]), *fallback]
        return [attempt([pay], fallback) if self.fate in ("falls back", "is declined") else pay]

    def balance(self) -> int:
        """The provider applies a charge when it answers, and ignores an undo that comes earlier."""
        charges = 0
        for each in self.flow.app.events.of(self.flow.id):
            ended = each["event"] == "left" and each["outcome"] != "permanent" and each["name"]
            if ended in ("charge", "instalment", "wallet"):
                charges += 1
            elif ended == "undo" or each["event"] == "compensated":
                charges = 0
        return charges

    def has_settled(self) -> bool:
        job = self.flow.app.broker.job(self.flow.queue, self.flow.id)
        if self.task == "child":
            return job["state"] in FINISHED
        return job["state"] == "completed" or job.get("hookState") in FINISHED


class Orders(FlowScenario):
    def check(self, seeds: Sequence[int]) -> None:
        app, orders = self.own_app(), list(map(Order, seeds))
        app.add_saga()
        app.work(concurrency=2 * len(orders))
        for order in orders:
            order.flow = app.submit(*order.program, task=order.task)
        for order in orders:
            flow = order.flow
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
            if order.fate == "is forgotten":
                order.flow.call("retry", force=True, forget=["pay"])
        app.replay_dead_letters("$failures")
        app.replay_dead_letters()
        self.settle(orders)
        app.seek_to_start()
        self.settle(orders)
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
        stranger = self.app.work_without_tasks()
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
            elif order.fate == "loses a race":
                self.lose_race(order.flow)
            elif order.fate == "stops a loop":
                self.stop_loop(order)
            elif order.fate == "is cancelled when dead":
                order.flow.error()
                order.flow.call("cancel")

    def lose_race(self, flow: Flow) -> None:
        """The provider answers once the child has been asked to stop, or the wallet has paid."""
        flow.wait("ran", name="charge")
        flow.signal("use wallet")
        self.wait_until_stopping(flow, "pay")

    def stop_loop(self, order: Order) -> None:
        flow = order.flow
        flow.wait("held", name="answer")
        flow.call("send", "stop", 1)
        flow.signal("stop")
        self.wait_until_stopping(flow, f"pay {order.instalments}")
        flow.open("answer")

    def wait_until_stopping(self, flow: Flow, name: str) -> None:
        job = f"jobs/{quote(flow.queue, safe='')}/{flow.id}/children?name={quote(name)}"
        self.app.until(lambda: flow.find("left", name="wallet")
                       or self.app.broker.call(job)["children"][0]["state"] == "cancelled")

    def settle(self, orders: list[Order]) -> None:
        for order in orders:
            self.app.until(order.has_settled)
        self.app.until(lambda: self.app.broker.depth(self.app.queue) == (0, 0))

    def verify(self, order: Order) -> None:
        status = order.flow.status()
        self.assertEqual(status["state"] == "completed", order.fate not in UNPAID)
        effects = [each.split()[0] for each in order.flow.effects()]
        self.assertEqual([each for each in effects if each in ("instalment", "log")],
                         ["instalment", "log"] * order.instalments)
        self.assertLessEqual(order.flow.effects().count("charge"),
                             2 if order.fate == "is forgotten" else 1)
        if status["state"] == "completed" or order.hook != "dies" or order.task == "child":
            self.assertEqual(order.balance(), int(status["state"] == "completed"))
        else:
            self.assertEqual(status.get("hookState"), "dead")
            self.assertNotEqual(status.get("compensation"), "compensated")
        self.assertEqual(order.flow.find("saw", name="vote", error="StepTimeoutError"), [])

    @seeded(range(len(FATES)), many=[*range(30), *range(100, 260)])
    def test_an_order_pays_once_or_is_refunded(self, seeds: Sequence[int]) -> None:
        self.check(seeds)
