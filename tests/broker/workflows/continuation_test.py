"""A job that continues: what it keeps, what it forgets, and what becomes of its children and output."""
import itertools
import uuid

from harness import HOUR, Case, Queue, column, fence, shared_broker
from support.waiting import eventually

numbers = itertools.count(1)


def setUpModule():
    global broker
    broker = shared_broker(encrypts=True)


class ContinuationCase(Case):
    def setUp(self):
        self.queue = Queue(broker, retryDelay=0)
        self.held = self.queue.start(headers={"trace": "t"}, taskName="cart", priority=2)

    def leave(self, payload=None):
        self.assertEqual(broker.step(self.held, "continue", value=payload)["status"], "suspended")

    def go_on(self, payload=None):
        self.leave(payload)
        self.held = self.queue.take()

    def listing(self):
        return self.queue.listing()

    def send(self, message_id, topic="t"):
        return broker.call("POST", f"{self.queue.job_path()}/messages/{topic}", {"id": message_id, "value": message_id})

    def receive(self, name):
        return broker.step(self.held, "await", waits=[{"name": name, "topics": ["t"]}])["steps"][0]["value"]


class Records(ContinuationCase):
    def test_it_stays_the_same_job_with_a_new_payload_and_no_steps(self):
        first = self.held
        broker.save(first, "a")
        broker.step(first, "progress", value=7)
        self.go_on({"n": 2})
        same = {name: first[name] for name in ("id", "transactionId", "jobId", "headers", "partition")}
        self.assert_has(self.held, data={"n": 2}, hasSteps=True, **same)
        self.assert_has(self.listing(), steps=[], pending=[], restarts=1)
        self.assert_has(self.queue.job(), run=1, taskName="cart", priority=2, progress=7, entity=False)
        self.assertEqual(broker.step(first, "continue")["status"], "lost")
        self.assertEqual(broker.save(first, "late")["status"], "lost")

    def test_unread_messages_untaken_signals_and_message_ids_stay(self):
        for each in "ab":
            self.send(each)
            self.queue.signal(each)
        self.assertEqual(self.receive("first"), "a")
        broker.step(self.held, "await", waits=[{"name": "a", "signals": ["a"]}])
        self.go_on()
        self.assertEqual(column(self.listing()["messages"], "id"), ["b"])
        self.assertEqual(column(self.listing()["signals"], "name"), ["b"])
        self.assertEqual([self.send(each)[1]["stored"] for each in "abc"], [False, False, True])
        self.assertEqual([self.receive("first"), self.receive("second")], ["b", "c"])

    def test_only_the_last_1000_ids_stay_and_only_unread_messages_count(self):
        self.go_on()
        for run in range(3):
            for n in range(400):
                self.send(f"{run}.{n}")
            broker.post("/steps", items=[
                {**fence(self.held), "op": "await", "waits": [{"name": str(n), "topics": ["t"]}]} for n in range(400)])
            self.go_on()
        self.assertEqual([self.send(each)[1]["stored"] for each in ("0.199", "0.200")], [True, False])
        self.receive("one")
        self.assertEqual([self.send(str(n))[0] for n in range(1001)], [200] * 1000 + [409])

    def test_ids_are_folded_only_when_several_have_gathered(self):
        def folded():
            return broker.sql("select coalesce(sum(cardinality(read_ids)), 0) from queen.mailboxes "
                              f"where queue_id = {self.queue.id}")

        for n in range(33):
            self.assertEqual(folded(), "0" if n < 32 else "32")
            self.send(str(n))
            self.assertEqual(self.receive("next"), str(n))
            self.go_on()
        self.assertEqual([self.send(each)[1]["stored"] for each in ("0", "32")], [False, False])

    def test_a_release_gives_back_only_the_message_of_the_current_run(self):
        for each in "ab":
            self.go_on()
            self.send(each)
            self.receive("next")
        broker.step(self.held, "release", name="next")
        self.assertEqual(column(self.listing()["messages"], "id"), ["b"])

    def test_it_renews_the_retries_and_drops_a_priority_that_a_wait_has_raised(self):
        broker.ack(self.held, "failed")
        broker.step(self.queue.take(), "await", waits=[{"name": "nap", "timeoutMs": 200}], suspend=True, priority=4)
        self.held = self.queue.take()
        self.assertEqual((self.held["failures"], self.queue.job()["priority"]), (1, 4))
        self.go_on()
        self.assertEqual((self.held.get("failures", 0), self.queue.job()["priority"]), (0, 2))

    def test_it_goes_behind_the_waiting_jobs(self):
        self.queue.push("other", priority=2)
        self.leave()
        self.queue.await_state("waiting")
        self.assertEqual([self.queue.take()["jobId"] for _ in range(2)], ["other", "j"])

    def test_a_cancelled_job_does_not_continue(self):
        self.queue.cancel()
        self.assertEqual(broker.step(self.held, "continue")["status"], "cancelled")

    def test_a_retry_of_its_dead_letter_has_the_new_payload(self):
        self.go_on("new")
        broker.ack(self.held, "dlq")
        broker.post(self.queue.job_path() + "/retry")
        self.assertEqual(self.queue.take()["data"], "new")

    def test_an_ordered_queue_rejects_it(self):
        held = Queue(broker, ordering="partition", ackMode="individual").start()
        self.assert_has(broker.step(held, "continue"), status="rejected",
                        error="continuing needs a queue with ordering none")

    def test_the_payload_is_encrypted_as_the_queue_is_now(self):
        self.queue.configure(encryptionEnabled=True)
        broker.post(self.queue.path + "/pause")
        self.leave("sesame")
        self.queue.await_state("waiting")
        broker.post(self.queue.path + "/resume")
        self.held = self.queue.take()
        self.assert_has(self.held, data="sesame", headers={"trace": "t"})
        broker.step(self.held, "await", waits=[{"name": "nap", "timeoutMs": HOUR}], suspend=True)
        self.assertEqual(broker.sql(f"select encrypted from queen.log_timers where queue = '{self.queue.name}'"), "t")


class Children(ContinuationCase):
    def create(self, rows, name, ids, **options):
        broker.post("/steps/children", **fence(self.held), name=name, list=str(uuid.uuid4()),
                    last=True, items=[rows.item(each) for each in ids], **options)

    def test_an_owned_child_stops_before_the_next_run(self):
        rows = Queue(broker)
        self.create(rows, "pay", ["c"], cancelOnTimeout=True, owned=True)
        child = rows.take()
        self.leave()
        rows.await_state("cancelled", "c")
        self.assert_has(self.queue.job(), suspended=True, waitsFor="$continue")
        broker.ack(child, "postponed")
        self.assertEqual(self.queue.take()["jobId"], "j")

    def test_an_owned_child_that_has_completed_is_not_given_up(self):
        rows = Queue(broker)
        self.create(rows, "pay", ["c"], cancelOnTimeout=True, owned=True)
        broker.ack(rows.take())
        self.go_on()
        eventually(lambda: rows.job("c")["parent"] is None)
        self.assertEqual(broker.sql(f"select count(undone) from queen.jobs where queue_id = {rows.id}"), "0")

    def test_the_others_go_on_alone_even_if_they_have_not_started(self):
        rows, ids = Queue(broker, maxPending=1), [f"c{n}" for n in range(5)]
        self.create(rows, "rows", ids)
        self.go_on()
        self.create(Queue(broker), "rows", ["next"])
        self.queue.cancel()
        for each in ids:
            rows.await_state("waiting", each)
            self.assertIsNone(rows.job(each)["parent"])


class Output(ContinuationCase):
    def write(self, *values):
        items = [{**fence(self.held), "seq": next(numbers), "step": "s", "values": list(values)}]
        return broker.post("/output", items=items)["unstored"]

    def read(self, after=0):
        page = broker.get(self.queue.job_path() + "/output", after=after)
        return page["entries"] + (self.read(page["entries"][-1]["offset"]) if page["more"] else [])

    def test_a_start_discards_nothing_of_an_earlier_run(self):
        self.write(1)
        broker.save(self.held, "s")
        self.go_on()
        self.write(2)
        self.assertEqual([(each["run"], each["value"]) for each in self.read()], [(0, None), (0, 1), (1, None), (1, 2)])

    def test_earlier_runs_keep_their_newest_16_mib_and_a_reader_is_told(self):
        for _ in range(2):
            for _ in range(20):
                self.assertEqual(self.write(*["x" * (2**16 - 2)] * 8), [])
            broker.save(self.held, "s")
            self.assertEqual(self.listing()["outputBytes"], 10 * 2**20)
            self.go_on()
        gap, *rest = self.read()
        self.assertEqual((gap["kind"], column(rest, "kind").count("value")), ("gap", 256))
        self.assertEqual(self.read(gap["offset"] - 1)[0], gap)
        self.assertEqual(self.read(gap["offset"])[0], rest[0])


class OtherTopics(ContinuationCase):
    """A message of a topic that the job does not receive changes nothing that its handler sees."""

    def suspend(self, *waits):
        self.assertEqual(broker.step(self.held, "await", waits=list(waits), suspend=True)["status"], "suspended")

    def events_after_the_wake(self, *waits):
        steps = broker.step(self.queue.take(), "await", waits=list(waits))["steps"]
        return [(step["name"], step["kind"]) for step in steps]

    def test_a_message_that_is_sent_after_the_deadline_is_too_late(self):
        receive = {"name": "r", "topics": ["t"], "timeoutMs": HOUR}
        self.suspend(receive)
        self.send("stray", "other")
        self.queue.await_state("waiting")
        self.queue.make_timers_due()
        self.send("late")
        self.assertEqual(self.events_after_the_wake(receive), [("r", "timeout")])

    def test_the_broker_still_finishes_the_other_waits_of_a_job(self):
        children = Queue(broker)
        broker.post("/steps/children", **fence(self.held), name="c", first=0, items=[children.item()])
        self.suspend({"name": "r", "topics": ["t"]}, {"name": "c", "join": True})
        due = self.queue.job()["runAt"]
        self.send("stray", "other")
        self.assert_has(self.queue.job(), state="scheduled", runAt=due)
        broker.ack(children.take())
        self.queue.await_state("waiting")
        self.send("abort")
        self.assertEqual([(step["name"], step["kind"]) for step in self.listing()["steps"]], [("c", "children")])

    def test_it_does_not_wake_a_job_that_could_then_expire(self):
        self.queue.configure(ttl=3600)
        self.suspend({"name": "r", "topics": ["t"], "timeoutMs": HOUR})
        due = self.queue.job()["runAt"]
        self.send("stray", "other")
        self.assert_has(self.queue.job(), state="scheduled", runAt=due)
        self.send("own")
        self.queue.await_state("waiting")

    def test_a_released_message_is_not_one_of_an_earlier_run(self):
        self.send("item", "item")
        self.send("address", "address")
        broker.step(self.held, "await", waits=[{"name": "next", "topics": ["address"]}])
        self.go_on()
        broker.step(self.held, "await", waits=[{"name": "next", "topics": ["item"]}])
        broker.step(self.held, "release", name="next")
        self.assertEqual([(each["id"], each["topic"]) for each in self.listing()["messages"]], [("item", "item")])
