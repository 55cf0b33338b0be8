"""Runs the programs of examples/workflows."""
import json
import os
import subprocess
import sys
import tempfile
import unittest
import uuid
from pathlib import Path

from harness.broker import shared_broker
from harness.scenario import LANGUAGE, WORK
from support.waiting import eventually

ROOT = Path(os.environ["QUEEN_CLIENTS_ROOT"])
EXAMPLES = ROOT / "examples/workflows"
WORKERS = {"python": [sys.executable, EXAMPLES / "worker.py"],
           "typescript": ["node", WORK / "typescript/tests/workflows/worker.mjs"]}
SENDERS = {"python": [sys.executable, "-c", """import json, sys, subscription
for each in json.loads(sys.argv[1]): subscription.tell_subscription(*each)"""],
           "typescript": ["node", "--input-type=module", "-e", """
import { tellSubscription } from './subscription.mjs';
for (const each of JSON.parse(process.argv[1])) await tellSubscription(...each);"""]}
QUEUE = "workflows"
NO_RENEWAL = "Your subscription will not renew"
PAID = ["reservation: book", "payment: book"]
UNDONE = ["payment undone: book", "reservation undone: book"]


class Examples(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.broker = shared_broker()
        cls.broker.configure(QUEUE, ordering="none")
        cls.output = cls.enterClassContext(tempfile.NamedTemporaryFile())
        with open(cls.output.name, "a") as appended:
            worker = cls.enterClassContext(subprocess.Popen(
                WORKERS[LANGUAGE], env={**os.environ, "QUEEN_URL": cls.broker.url},
                stdout=appended))
        cls.addClassCleanup(worker.kill)

    def setUp(self) -> None:
        self.job_id = self.id()
        self.output.truncate(0)

    def start(self, task: str, **args: object) -> None:
        self.broker.call("push", {"items": [
            {"queue": QUEUE, "jobId": self.job_id, "payload": {"task": task, "args": args}}]})

    def post(self, route: str, **body: object) -> None:
        self.broker.call(f"jobs/{QUEUE}/{self.job_id}/{route}", body or {"value": None})

    def await_status(self, **fields: object) -> None:
        eventually(lambda: fields.items() <= self.broker.job(QUEUE, self.job_id).items())

    def let_time_out(self, wait: str) -> None:
        self.await_status(waitsFor=wait)
        self.broker.time_out(QUEUE, self.job_id, f"name = '{wait}'")

    def assert_effects(self, *expected: str) -> None:
        def effects() -> list[str]:
            return Path(self.output.name).read_text().splitlines()

        eventually(lambda: len(effects()) >= len(expected))
        self.assertEqual(effects(), list(expected))

    def test_an_order_ships(self) -> None:
        self.start("order", item="book", address="here")
        self.post("signals/packed")
        self.await_status(state="completed")
        self.assert_effects(*PAID, "shipment: book")

    def test_an_order_is_undone_after_a_failure_and_after_its_restart_is_cancelled(self) -> None:
        self.start("order", item="book", address="")
        self.post("signals/packed")
        self.await_status(compensation="compensated")
        self.post("retry", restart=True)
        self.await_status(waitsFor="packed")
        self.broker.call(f"jobs/{QUEUE}/{self.job_id}", method="DELETE")
        self.assert_effects(*PAID, *UNDONE, *PAID, *UNDONE)

    def test_the_manual_shows_these_programs(self) -> None:
        for name in ("saga", "checkout", "purchase"):
            source = (EXAMPLES / f"{name}.{'py' if LANGUAGE == 'python' else 'mjs'}").read_text()
            self.assertIn(source[source.index("app.workflow"):],
                          (ROOT / "docs/workers/sagas.md").read_text())

    def test_the_wallet_pays_for_a_declined_card(self) -> None:
        self.start("checkout", customer="expired")
        self.assert_effects("payment: wallet")

    def test_a_provider_that_answers_late_causes_no_second_payment(self) -> None:
        self.start("checkout", customer="slow")
        self.await_status(state="completed")
        effects = eventually(lambda: "answered" in (text := Path(self.output.name).read_text())
                             and text)
        self.assertEqual(effects.count("payment:") - effects.count("payment undone:"), 1)

    def test_a_customer_whose_bank_is_offline_can_choose_the_wallet(self) -> None:
        self.start("purchase", customer="offline")
        self.await_status(suspended=True)
        self.post("signals/use%20wallet")
        self.await_status(state="completed")
        self.assert_effects("payment: wallet")

    def tell_subscription(self, customer: str, *topics: str) -> None:
        """Each message has its own request id, as a second click has."""
        self.job_id = f"subscription-{customer}"
        calls = json.dumps([[customer, topic, str(uuid.uuid4())] for topic in topics])
        subprocess.run([*SENDERS[LANGUAGE], calls], cwd=WORKERS[LANGUAGE][-1].parent, check=True,
                       env={**os.environ, "QUEEN_URL": self.broker.url})

    def await_all_received(self, **fields: object) -> None:
        eventually(lambda: fields.items() <= (job := self.broker.job(QUEUE, self.job_id)).items()
                   and not job.get("unreadMessages"))

    def test_a_subscription_renews_until_it_is_cancelled(self) -> None:
        self.tell_subscription("c", "subscribe")
        self.await_status(run=1, waitsFor="next")
        self.let_time_out("next")
        self.await_status(run=2, waitsFor="next")
        self.tell_subscription("c", "cancel")
        self.await_status(state="completed")
        self.assert_effects("payment: card", "payment: card", "mail to c: " + NO_RENEWAL)

    def test_second_clicks_neither_charge_nor_restart_a_subscription(self) -> None:
        self.tell_subscription("d", "subscribe", "subscribe", "cancel", "cancel")
        self.await_all_received(state="completed")
        self.tell_subscription("d", "cancel")
        self.await_all_received(state="completed")
        self.assert_effects("payment: card", "mail to d: " + NO_RENEWAL)
        self.tell_subscription("d", "subscribe")
        self.assert_effects("payment: card", "mail to d: " + NO_RENEWAL, "payment: card")

    def test_a_misspelt_topic_starts_no_subscription(self) -> None:
        self.tell_subscription("e", "cancle")
        self.await_status(state="completed")
        self.assert_effects()

    def test_a_declined_card_ends_a_subscription(self) -> None:
        self.tell_subscription("expired", "subscribe")
        self.await_status(state="completed")
        self.assert_effects("mail to expired: Please subscribe with another card")

    def test_an_approval_comes_after_a_reminder(self) -> None:
        self.start("approval", approver="a")
        self.let_time_out("after Please decide")
        self.await_status(waitsFor="after Reminder")
        self.post("signals/approved")
        self.await_status(result="approved")
        self.assert_effects("mail to a: Please decide", "mail to a: Reminder")

    def test_a_cart_applies_its_messages_in_order(self) -> None:
        self.start("cart", customer="c")
        for topic, item in [("add", "pen"), ("add", "book"), ("remove", "pen"), ("add", "pen"),
                            ("checkout", None)]:
            self.post(f"messages/{topic}", value=item)
        self.await_status(result=["book", "pen"])
        self.assert_effects("payment: book, pen")

    def test_a_cart_expires(self) -> None:
        self.start("cart", customer="c")
        self.let_time_out("change 0")
        self.await_status(result=[])
        self.assert_effects("mail to c: Your cart has expired")

    def test_an_agent_asks_its_user_and_calls_a_tool(self) -> None:
        self.start("agent", user="u", goal="hotels in")
        self.await_status(waitsFor="reply 0")
        self.post("messages/reply", value="Oslo")
        self.await_status(result="3 results for hotels in Oslo")
        self.assert_effects("mail to u: Which city?")
