"""An id that two tasks or keys of a queue use. A push learns the first task, and SQL leaves a dead letter."""
import json
from itertools import product

from harness import HOUR, Case, Queue, column, shared_broker, unique
from support.waiting import eventually

IDS = ({"jobId": "order-1"}, {"transactionId": "order-1"}, {"jobId": "order-1", "transactionId": "order-1"})
TIMES = ({}, {"delayMs": HOUR, "deduplicate": True})


def setUpModule():
    global broker
    broker = shared_broker(encrypts=True)


def item(queue, task, **fields):
    return queue.item(None, **{"payload": task, **({"taskName": task} if task else {}), **fields})


def push(*items):
    return [(each["status"], each.get("taskName")) for each in broker.post("/push", items=list(items))]


def staging(items):
    return f"select queen.enqueue_batch('{json.dumps(items)}');"


def enqueue(*items, then=""):
    broker.sql(f"begin; {staging(items)} {then}; commit")
    eventually(lambda: broker.sql("select count(*) from queen.log_staged") == "0")


class Pushes(Case):
    def test_a_task_name_is_not_cut(self):
        queue = Queue(broker)
        self.assertEqual([broker.status("POST", "/push", items=[item(queue, "x" * size)]) for size in (255, 256)],
                         [201, 400])

    def test_a_duplicate_names_the_first_task(self):
        for ids, time, encrypted in product(IDS, TIMES, (False, True)):
            with self.subTest(ids=ids, time=time, encrypted=encrypted):
                queue = Queue(broker, encryptionEnabled=encrypted)
                charge, ship = (item(queue, task, **ids, **time) for task in ("charge", "ship"))
                self.assertEqual(push(charge, ship), [("queued", None), ("duplicate", "charge")])
                self.assertEqual(push(ship) + push(charge), [("duplicate", "charge")] * 2)

    def test_a_delayed_push_still_names_it_after_it_was_appended(self):
        for fields in {}, {"deduplicate": True}:
            queue = Queue(broker)
            push(item(queue, "charge", transactionId="a", delayMs=HOUR, **fields))
            queue.make_timers_due()
            self.assertEqual(queue.take()["data"], "charge")
            for time in TIMES:
                self.assertEqual(push(item(queue, "ship", transactionId="a", **time)), [("duplicate", "charge")])

    def test_it_names_another_partition_if_the_job_id_is_only_the_message_id(self):
        for time, (ids, expected) in product(TIMES, ((IDS[0], None), (IDS[2], "a"))):
            queue = Queue(broker)
            first, other = (item(queue, "charge", partition=key, **ids, **time) for key in "ab")
            results = [broker.post("/push", items=[each])[0] for each in (first, first, other)]
            self.assertEqual([(each["status"], each.get("otherPartition")) for each in results],
                             [("queued", None), ("duplicate", None), ("duplicate", expected)])

    def test_without_either_task_it_is_a_plain_duplicate(self):
        for ids, (first, second) in product(IDS, (("charge", None), (None, "ship"))):
            queue = Queue(broker)
            push(item(queue, first, **ids))
            self.assertEqual(push(item(queue, second, **ids)), [("duplicate", None)])


class Enqueues(Case):
    def test_another_task_becomes_a_dead_letter(self):
        for ids, time, together in product(IDS, TIMES, (False, True)):
            with self.subTest(ids=ids, time=time, together=together):
                queue = Queue(broker)
                charge, ship = (item(queue, task, headers={"a": 1}, **ids, **time) for task in ("charge", "ship"))
                for batch in [(charge, ship)] if together else [(charge,), (ship,)]:
                    enqueue(*batch)
                [letter] = queue.dead_letters()
                self.assert_has(letter, data="ship", headers={"a": 1}, taskName="ship", errorType="IdConflict",
                                jobId=None, consumerGroup="__enqueue__", errorMessage=(
                                    "the id order-1 belongs to a job of task charge, so this job of task ship was "
                                    "not enqueued"))
                queue.make_timers_due()
                self.assertEqual(queue.take()["data"], "charge")
                self.assertEqual(queue.pop(), [])

    def test_another_partition_becomes_one_if_the_job_id_is_only_the_message_id(self):
        for time in TIMES:
            queue = Queue(broker)
            for key in "aab":
                enqueue(item(queue, "charge", partition=key, **IDS[2], **time))
            [letter] = queue.dead_letters()
            self.assert_has(letter, partition="b", errorType="IdConflict")
            self.assertIn("a job of task charge with the key a,", letter["errorMessage"])

    def test_the_same_task_an_alias_or_an_unknown_task_is_dropped(self):
        for ids, time in product(IDS, TIMES):
            queue, unnamed = Queue(broker), Queue(broker)
            enqueue(*(item(queue, task, **ids, **time, **more) for task, more in (
                ("charge", {}), ("charge", {}), ("bill", {"taskAliases": ["pay", "charge"]}), (None, {}))))
            enqueue(item(unnamed, None, **ids, **time), item(unnamed, "ship", **ids, **time))
            self.assertEqual(queue.dead_letters() + unnamed.dead_letters(), [])

    def test_a_delayed_job_of_a_missing_queue(self):
        queue = Queue(broker, unique())
        enqueue(*(item(queue, task, transactionId="a", delayMs=HOUR) for task in ("charge", "ship")))
        self.assertEqual(column(queue.dead_letters(), "data"), ["ship"])

    def test_a_queue_that_has_become_encrypted_gets_an_encrypted_dead_letter(self):
        queue = Queue(broker)
        push(item(queue, "charge", jobId="j"))
        enqueue(item(queue, "ship", jobId="j"),
                then=f"update queen.queues set encryption_enabled = true where id = {queue.id}")
        self.assertEqual(broker.sql(f"select encrypted from queen.log_dlq where queue_id = {queue.id}"), "t")
        self.assertEqual(column(queue.dead_letters(), "data"), ["ship"])

    def test_it_runs_no_hook_and_only_its_own_replay_runs_it(self):
        queue = Queue(broker)
        broker.post(queue.path + "/notices")
        enqueue(item(queue, "charge", jobId="j"), item(queue, "ship", jobId="j"))
        [letter] = queue.dead_letters()
        self.assertEqual(broker.sql(f"select (select count(*) from queen.notices where queue_id = {queue.id}) + "
                                    "(select count(*) from queen.jobs j join queen.queues q on q.id = j.queue_id "
                                    f"where q.name = '{queue.name}$failures')"), "0")
        self.assertEqual(column(queue.replay()["skipped"], "id"), [letter["id"]])
        self.assertEqual(queue.replay(ids=[letter["id"]])["skipped"], [])
        self.assertEqual([(each["taskName"], each.get("jobId")) for each in queue.pop(batch=9)],
                         [("charge", "j"), ("ship", None)])

    def test_invalid_aliases_are_rejected(self):
        for aliases in "pay", [1], {"pay": 1}:
            self.assertIn("taskAliases must be an array of strings",
                          broker.sql_error(staging([{"queue": "q", "payload": 1, "taskAliases": aliases}])))
