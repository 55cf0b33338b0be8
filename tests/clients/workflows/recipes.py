"""Runs the payment recipes of docs/workers/sagas.md, as they are printed, through random faults.

Charges minus refunds is 1 for a completed order, and otherwise 0. That still holds after repairs, a
seek and bulk retries.
"""
import itertools
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from random import Random

from harness.broker import shared_broker
from harness.scenario import LANGUAGE, WORK
from support.runner import slow
from support.waiting import eventually

from .provider import Provider

ROOT = Path(os.environ["QUEEN_CLIENTS_ROOT"])
QUEUE = "workflows"
PAYMENTS = {"order": "charge", "checkout": "card", "purchase": "card"}
"""The recipes, and the step in which each pays by card."""
FAULTS = ("none", "declined", "offline", "late")
EVENTS = ("none", "cancel", "timeout", "use wallet")
CASES = [(recipe, fault, event)
         for recipe, fault, event in itertools.product(PAYMENTS, FAULTS, EVENTS)
         if (event != "use wallet" or recipe == "purchase")
         and (event != "timeout" or recipe != "checkout")]


def printed_recipes() -> str:
    text = (ROOT / "docs/workers/sagas.md").read_text()
    blocks = re.findall(rf"```{'python' if LANGUAGE == 'python' else 'js'}\n(.*?)```", text, re.S)
    recipes = [block for block in blocks if "app.workflow" in block]
    assert len(recipes) == len(PAYMENTS), "the manual has a recipe that this test does not know"
    return "\n".join(recipes if LANGUAGE == "python" else
                     ["{" + each.replace("export const", "const") + "}" for each in recipes])


class Order:
    def __init__(self, seed: int) -> None:
        random = Random(seed)
        self.id = f"customer-{seed}"
        self.recipe, self.fault, self.event = CASES[seed % len(CASES)]
        self.fails_later = random.random() < 0.25
        """Its wallet is broken, or its address is missing."""
        self.repair = random.choice([{}, {"restart": True},
                                     {"force": True, "forget": [PAYMENTS[self.recipe]]}])

    def item(self) -> dict[str, object]:
        args = ({"item": self.id, "address": "" if self.fails_later else "here"}
                if self.recipe == "order" else {"customer": self.id})
        return {"queue": QUEUE, "jobId": self.id, "payload": {"task": self.recipe, "args": args}}


class Recipes(unittest.TestCase):
    def setUp(self) -> None:
        self.broker, self.provider = shared_broker(), Provider()
        self.addCleanup(self.provider.close)
        self.broker.configure(QUEUE, ordering="none")

    def start_worker(self, concurrency: int) -> None:
        library = (ROOT / "clients" if LANGUAGE == "python" else WORK) / LANGUAGE
        if LANGUAGE == "python":
            folder, name, command = WORK, "recipes.py", sys.executable
            text = (f"from workflows.services import *\n{printed_recipes()}\n"
                    f"app.work(concurrency={concurrency})")
        else:
            folder, name, command = library / "tests", "recipes.mjs", "node"
            services = (Path(__file__).parent / "services.mjs").read_text()
            text = (f"import {{ StepOverrunError, StepTimeoutError }} from 'queen-broker';\n"
                    f"{services}\n{printed_recipes()}\n"
                    f"await app.work({{ concurrency: {concurrency} }});")
        program = self.enterContext(tempfile.NamedTemporaryFile("w", suffix=name, dir=folder))
        print(text, file=program, flush=True)
        worker = self.enterContext(subprocess.Popen(
            [command, program.name], stderr=subprocess.DEVNULL, env={
                **os.environ, "QUEEN_URL": self.broker.url,
                "PROVIDER": str(self.provider.server_port),
                "PYTHONPATH": f"{library / 'src'}:{Path(__file__).parents[1]}"}))
        self.addCleanup(worker.kill)

    def post(self, order: Order, route: str, body: dict[str, object]) -> None:
        """The order may have finished, or may lack the step that a repair names."""
        try:
            self.broker.call(f"jobs/{QUEUE}/{order.id}/{route}", body)
        except AssertionError as error:
            self.assertRegex(str(error), "cannot get a signal|has no step")

    def disturb(self, order: Order) -> None:
        eventually(lambda: any(self.provider.requests[order.id, each]
                               for each in ("card", "wallet")))
        if order.event == "cancel":
            self.broker.call(f"jobs/{QUEUE}/{order.id}", method="DELETE")
        elif order.event == "use wallet":
            self.post(order, "signals/use%20wallet", {"value": None})
        elif order.event == "timeout":
            self.broker.time_out(QUEUE, order.id, "kind = 'join'")

    def settle(self, orders: list[Order]) -> None:
        for order in orders:
            def has_settled() -> bool:
                job = self.broker.job(QUEUE, order.id)
                if job["waitsFor"] == "packed":
                    self.post(order, "signals/packed", {"value": None})
                return job["state"] == "completed" or job["hookState"] == "completed"

            eventually(has_settled)
        eventually(lambda: self.broker.depth(QUEUE) == (0, 0) and not self.provider.unanswered)

    def check(self, seeds: range) -> None:
        orders, provider = list(map(Order, seeds)), self.provider
        for order in orders:
            if order.fault != "none":
                provider.break_(order.id, "card", order.fault)
            if order.fails_later:
                provider.break_(order.id, "wallet", "broken")
        self.start_worker(len(orders))
        eventually(lambda: self.broker.call(f"resources/queues/{QUEUE}/options")["failureHooks"])
        self.broker.call("push", {"items": [each.item() for each in orders]})
        for order in orders:
            self.disturb(order)
        # The step of a checkout has its own short timeout.
        eventually(lambda: all(
            provider.requests[each.id, "wallet"] for each in orders
            if (each.recipe, each.fault, each.event) == ("checkout", "late", "none")))
        provider.mend("late", "offline")
        self.settle(orders)
        self.verify(orders, "the first run")

        provider.mend()
        provider.forget_undone_keys()
        for order in orders:
            if order.repair and self.broker.job(QUEUE, order.id)["state"] == "dead":
                self.post(order, "retry", order.repair)
        self.settle(orders)
        provider.forget_undone_keys()
        for path, body in [
                ("dlq/replay", {"queue": QUEUE}),
                (f"consumer-groups/__QUEUE_MODE__/queues/{QUEUE}/seek",
                 {"timestamp": "2000-01-01T00:00:00Z"}),
                (f"jobs/{QUEUE}", {"action": "retry", "state": "dead"})]:
            self.broker.call(path, body)
            self.settle(orders)
        self.verify(orders, "the repairs")

    def verify(self, orders: list[Order], after: str) -> None:
        states = {order.id: self.broker.job(QUEUE, order.id)["state"] for order in orders}
        self.assertEqual(set(states.values()), {"completed", "dead", "cancelled"})
        for order in orders:
            with self.subTest(after=after, **vars(order)):
                self.assertEqual(self.provider.balance(order.id),
                                 int(states[order.id] == "completed"), states[order.id])

    def test_an_order_pays_once_or_is_refunded(self) -> None:
        self.check(range(len(CASES)))

    @slow
    def test_many_more(self) -> None:
        self.check(range(100, 100 + 5 * len(CASES)))
