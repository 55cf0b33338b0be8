"""A delayed push that is sent again with its transaction id."""
from harness import Case, Queue, column, shared_broker
from support.waiting import eventually


def setUpModule():
    global broker
    broker = shared_broker()


def push(queue, *ids, **fields):
    items = [queue.item(None, transactionId=each, delayMs=3_600_000, **fields) for each in ids]
    return column(broker.post("/push", items=items), "status")


def append(queue):
    queue.make_timers_due()
    eventually(lambda: not queue.timers())


class DelayedResends(Case):
    def test_it_replaces_a_waiting_message_and_is_a_duplicate_of_an_appended_one(self):
        for ids in (["a"], ["a", "b"]):
            with self.subTest(ids=ids):
                queue = Queue(broker)
                self.assertEqual(push(queue, *ids) + push(queue, *ids, payload=2), ["queued"] * 2 * len(ids))
                append(queue)
                self.assertEqual(push(queue, *ids), ["duplicate"] * len(ids))
                self.assertEqual(push(queue, "a", "new"), ["duplicate", "queued"])
                self.assertEqual(column(queue.pop(batch=10), "data"), [2] * len(ids))

    def test_a_transaction_reports_the_duplicate(self):
        queue = Queue(broker)
        push(queue, "a")
        append(queue)
        item = queue.item(None, transactionId="a", delayMs=1000)
        self.assert_has(broker.post("/transaction", operations=[{"type": "push", "items": [item]}])["results"][0],
                        duplicate=True)

    def test_a_purge_frees_the_id(self):
        for fields in ({}, {"deduplicate": True}):
            with self.subTest(fields=fields):
                queue = Queue(broker)
                push(queue, "a", **fields)
                queue.purge()
                self.assertEqual(push(queue, "a", **fields), ["queued"])

    def test_nothing_is_remembered_without_an_id_or_a_dedup_window(self):
        without_id, without_window = Queue(broker), Queue(broker, dedupWindowSeconds=0)
        without_id.push(None, delayMs=3_600_000)
        push(without_window, "a")
        for queue in (without_id, without_window):
            append(queue)
            self.assertEqual(broker.sql(f"select count(*) from queen.log_timer_keys where queue = '{queue.name}'"), "0")
        self.assertEqual(push(without_window, "a"), ["queued"])
