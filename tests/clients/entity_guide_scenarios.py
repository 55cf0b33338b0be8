"""Runs the workflows of docs/workers/entities.md and of the README, as they are printed."""
import json
import re
import uuid
from textwrap import dedent

from entity_scenarios import EntityScenario
from harness.manual import printed
from harness.scenario import only
from support.waiting import eventually

GUIDE = "docs/workers/entities.md"
# A file's name selects a failure.
SHOP = {"python": """
    class CardDeclined(Exception):
        pass

    def place_order(user, items, key):
        if os.path.exists("declines"):
            raise CardDeclined
        emit("order", items=len(items), key=key)
        if os.path.exists("hangs"):
            block("never")
        if os.path.exists("fails once"):
            os.remove("fails once")
            raise ConnectionError("no response")
        return "receipt"

    def charge(customer, key):
        return place_order(customer, [], key)

    def ask_for_another_card(user):
        emit("declined")
""", "typescript": """
    import { rmSync } from 'node:fs';
    class CardDeclined extends Error {}
    async function placeOrder(user, items, key) {
      if (existsSync('declines')) throw new CardDeclined();
      emit('order', { items: items.length, key });
      if (existsSync('hangs')) await wait('never');
      if (!existsSync('fails once')) return 'receipt';
      rmSync('fails once');
      throw new Error('no response');
    }
    const askForAnotherCard = () => emit('declined');
"""}
MODEL = {"python": """
    async def ask_model(messages):
        emit("asked", messages=messages)
        yield "Forty"
        if os.path.exists("hangs"):
            await asyncio.Event().wait()
        if messages[-1] == "fail":
            raise ConnectionError("overloaded")
        yield "-two."
""", "typescript": """
    async function* askModel(messages, signal) {
      emit('asked', { messages });
      yield 'Forty';
      if (existsSync('hangs')) await sleep(2 ** 30, null, { signal });
      if (messages.at(-1) === 'fail') throw new Error('overloaded');
      yield '-two.';
    }
"""}
SORRY = "\n[No complete answer. Please ask again.]"


class Printed(EntityScenario):
    """The job's id is "ann"."""

    def start_worker(self):
        return self.work(**{self.language: self.code()})

    def call(self, python, typescript, calls):
        """Calls the example's function of that name with each list of arguments."""
        calls = json.dumps(calls)
        self.run_program(
            python=f"{self.code()}\nfor each in {calls}: {python}(*each)",
            typescript=f"{self.code()}\nfor (const each of {calls}) await {typescript}(...each);")

    def await_status(self, **fields):
        eventually(lambda: fields.items() <= self.broker.job(self.queue, "ann").items())

    def let_time_out(self, wait, **fields):
        self.await_status(waitsFor=wait, **fields)
        self.broker.time_out(self.queue, "ann", f"name = '{wait}'")

    def shut(self, gate):
        (self.folder / gate).unlink()

    def start_doomed_worker(self):
        self.create_queue(leaseTime=2)
        self.open("hangs")
        return self.start_worker()

    def replace(self, worker):
        worker.kill()
        worker.wait()
        self.create_queue()
        self.shut("hangs")
        self.start_worker()

    def assert_repeated_with_one_key(self):
        self.await_status(state="completed")
        self.assertEqual(len({each["key"] for each in self.events.wait("order", 2)}), 1)


class Cart(Printed):
    def code(self):
        return dedent(SHOP[self.language]) + printed(GUIDE, "carts", queue="carts")

    def tell(self, *topics):
        self.call("tell_cart", "tellCart",
                  [["ann", topic, "tea", str(uuid.uuid4())] for topic in topics])

    def orders(self, count):
        return [each["items"] for each in self.events.wait("order", count)]

    def shop(self, python="{}", typescript="{}"):
        """Fills a cart past its continuation, repeats each request, and then fills another."""
        return self.run_program(python=self.code() + dedent("""
            def shop():
                for n, topic in enumerate(["add"] * 130 + ["checkout", "add", "checkout"]):
                    tell_cart("ann", topic, "tea", str(n))
                    tell_cart("ann", topic, "tea", str(n))
        """) + python.format("shop()"), typescript=self.code() + dedent("""
            async function shop() {
              const topics = [...Array(130).fill('add'), 'checkout', 'add', 'checkout'];
              for (const [n, topic] of topics.entries())
                for (const id of [n, n]) await tellCart('ann', topic, 'tea', `${id}`);
            }
        """) + typescript.format("await shop();"))

    def test_with_a_broker(self):
        self.start_worker()
        self.shop()
        self.assertEqual(self.orders(2), [130, 1])

    def test_in_the_test_mode(self):
        for eager in False, True:
            *orders, run = self.shop(
                "from queen_broker.testing import capture\n"
                f"with capture(app, eager={eager}) as jobs:\n"
                "    {}\n    jobs.run()\n    print(app.job(queue, 'ann').status().run)",
                "const jobs = (await import('queen-broker/testing'))"
                f".capture(app, {{{{ eager: {str(eager).lower()} }}}});"
                "{} await jobs.run();"
                "console.log(`${{(await app.job(queue, 'ann').status()).run}}`);")
            self.assertEqual(([re.search(r'items": ?(\d+)', each)[1] for each in orders], run),
                             (["130", "1"], "2"))

    def test_an_abandoned_cart_ends_and_the_next_is_empty(self):
        self.start_worker()
        self.tell("add", "add")
        self.let_time_out("event 2")
        self.await_status(state="completed")
        self.tell("add", "checkout")
        self.assertEqual(self.orders(1), [1])

    def test_a_double_click_orders_once(self):
        self.start_worker()
        self.tell("add", "checkout", "checkout", "add", "add", "checkout")
        self.assertEqual(self.orders(2), [1, 2])

    def test_a_declined_card_keeps_the_items(self):
        self.open("declines")
        self.start_worker()
        self.tell("add", "checkout")
        self.await_status(waitsFor="event 2")
        self.shut("declines")
        self.tell("add", "checkout")
        self.await_status(result="receipt")
        self.assertEqual((self.orders(1), len(self.events.find("declined"))), ([2], 1))

    def test_an_order_without_a_response_is_repeated_with_its_key(self):
        self.open("fails once")
        self.start_worker()
        self.tell("add", "checkout")
        self.assert_repeated_with_one_key()

    def test_the_order_of_a_killed_worker_is_repeated_with_its_key(self):
        worker = self.start_doomed_worker()
        self.tell("add", "checkout")
        self.events.wait("order")
        self.replace(worker)
        self.assert_repeated_with_one_key()


class Chat(Printed):
    edits = {}

    def code(self):
        code = printed(GUIDE, "chats", queue="chats")
        for old, new in self.edits.items():
            self.assertIn(old, code)
            code = code.replace(old, new)
        return dedent(MODEL[self.language]) + code

    def ask(self, *questions):
        """A question is its own request id."""
        self.call("ask", "ask", [["ann", each, each] for each in questions])

    def answers(self):
        """What a reader shows for each run."""
        values = []
        for entry in self.broker.call(self.job_path("ann") + "/output")["entries"]:
            place = entry["run"], entry["step"]
            if entry["kind"] == "start":
                values = [each for each in values if each[0] != place]
            else:
                values.append((place, entry["value"]))
        runs = {}
        for (run, _), value in values:
            runs[run] = runs.get(run, "") + value
        return list(runs.values())

    def last_prompt(self, question):
        self.events.until(lambda: any(
            each["messages"][-1] == question for each in self.events.find("asked")))
        return self.events.find("asked")[-1]["messages"]

    def test_each_question_is_answered_once_with_the_latest_history(self):
        self.start_worker()
        self.ask(*"aabcdefg")
        self.await_status(run=7, waitsFor="next")
        self.assertEqual(self.answers(), ["Forty-two."] * 7)
        self.assertEqual(self.last_prompt("g")[::2], list("bcdefg"))

    def test_an_idle_chat_ends_and_the_next_question_starts_another(self):
        self.start_worker()
        self.ask("a")
        self.let_time_out("next", run=1)
        self.await_status(state="completed")
        self.ask("b")
        self.assertEqual(self.last_prompt("b"), ["b"])

    def test_the_chat_outlives_a_failing_model(self):
        self.start_worker()
        self.ask("a", "fail", "b")
        self.await_status(run=3, waitsFor="next")
        self.assertEqual(self.answers(), ["Forty-two.", "Forty" + SORRY, "Forty-two."])
        self.assertEqual(self.last_prompt("b"), ["a", "Forty-two.", "b"])

    def test_the_chat_outlives_a_model_that_hangs(self):
        self.edits = {"2m": "1s"}
        self.open("hangs")
        self.start_worker()
        self.ask("a")
        self.await_status(run=1, waitsFor="next")
        self.assertEqual(self.answers(), ["Forty" + SORRY])

    def test_half_an_answer_of_a_killed_worker_is_replaced(self):
        worker = self.start_doomed_worker()
        self.ask("a")
        eventually(lambda: self.answers() == ["Forty"])
        self.replace(worker)
        self.await_status(run=1, waitsFor="next")
        self.assertEqual(self.answers(), ["Forty-two."])


@only("python")
class Readme(Printed):
    def code(self):
        return dedent(SHOP["python"]) + printed("README.md", "app.workflow", queue="trials")

    def end_trial(self):
        self.enqueue("trial", "ann", customer="ann")
        self.let_time_out("free trial")

    def test_a_declined_card_is_reported(self):
        self.open("declines")
        self.start_worker()
        self.end_trial()
        self.await_status(state="completed")
        self.events.wait("declined")

    def test_the_charge_of_a_killed_worker_is_repeated_with_its_key(self):
        worker = self.start_doomed_worker()
        self.end_trial()
        self.events.wait("order")
        self.replace(worker)
        self.assert_repeated_with_one_key()
