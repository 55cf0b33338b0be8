"""No ack of a cumulative queue loses a message, whatever its order and with or without a lease."""
from harness import Case, Queue, column, fence, shared_broker


def setUpModule():
    global broker
    broker = shared_broker()


def filled(count, **options):
    queue = Queue(broker, ordering="partition", **options)
    broker.post("/push", items=[queue.item(None, payload=n, transactionId=f"t{n}") for n in range(count)])
    return queue


def without_lease(first, *offsets, status="completed"):
    items = [{"partitionId": first["partitionId"], "offset": offset, "status": status} for offset in offsets]
    return column(broker.post("/ack/batch", acknowledgments=items), "success")


def commits(message, status="completed"):
    return broker.post("/transaction", operations=[{"type": "ack", **fence(message), "status": status}])["success"]


def dead(queue):
    return sorted(column(queue.dead_letters(), "data"))


class LateNacks(Case):
    def test_each_kind_of_nack_makes_one_dead_letter(self):
        for status in ("failed", "dlq", "retry", "postponed"):
            for last, error in ((2, "already committed"), (3, "invalid or expired lease")):
                with self.subTest(status=status, last=last):
                    queue = filled(4)
                    batch = queue.pop(batch=4)
                    broker.ack(batch[last])
                    for _ in range(2):
                        result = broker.ack(batch[1], status, error="no stock")
                        self.assert_has(result, success=False, dlq=False)
                        self.assertIn(error, result["error"])
                    self.assertEqual([(each["data"], each["errorMessage"]) for each in queue.dead_letters()],
                                     [(1, "no stock")])

    def test_a_resend_after_a_replay_makes_no_second_dead_letter(self):
        queue = filled(2)
        first, second = queue.pop(batch=2)
        broker.ack(second)
        broker.ack(first, "failed")
        self.assertEqual(queue.replay()["replayed"], 1)
        broker.ack(first, "failed")
        self.assertEqual((dead(queue), column(queue.pop(), "data")), ([], [0]))

    def test_it_counts_after_later_batches(self):
        queue = filled(40)
        batches = []
        for _ in range(20):
            batches.append(queue.pop(batch=2))
            broker.ack(batches[-1][1])
        broker.ack(batches[0][0], "failed")
        broker.post("/ack", partitionId=batches[1][0]["partitionId"], transactionId="t2", status="failed")
        self.assertEqual(dead(queue), [0, 2])

    def test_one_request_can_have_late_and_timely_nacks(self):
        queue = filled(3)
        batch = queue.pop(batch=3)
        broker.ack(batch[1])
        results = broker.post("/ack/batch", acknowledgments=[{**fence(batch[n]), "status": "dlq"} for n in (0, 2)])
        self.assertEqual((column(results, "dlq"), dead(queue)), ([False, True], [0, 2]))

    def test_a_message_that_had_its_own_ack_or_another_lease_makes_none(self):
        queue = filled(3)
        stale = queue.pop(batch=3)
        broker.ack(stale[0], "retry")
        batch = queue.pop(batch=3)
        broker.ack(batch[2])
        broker.ack(batch[0])
        for message in (batch[0], batch[2], stale[1]):
            broker.ack(message, "failed")
        self.assertEqual(dead(queue), [])

    def test_a_transaction_commits_once_with_either_outcome(self):
        queue = filled(3)
        batch = queue.pop(batch=3)
        broker.ack(batch[2])
        self.assertEqual([commits(batch[0]), commits(batch[0]), commits(batch[0], "failed")], [True, False, False])
        self.assertEqual([commits(batch[1], "failed"), commits(batch[1], "failed")], [True, False])
        self.assertEqual(dead(queue), [1])

    def test_a_seek_forgets_the_messages_that_it_repeats(self):
        queue = filled(2)
        broker.ack(queue.pop(batch=2)[1])
        self.assertEqual(queue.seek(timestamp="2020-01-01T00:00:00Z")[0], 200)
        first = queue.pop(batch=2)[0]
        self.assertTrue(commits(first))
        self.assertFalse(commits({**first, "leaseId": ""}))

    def test_retention_of_completed_messages_waits_for_it(self):
        for step in ("log_retention_step_v1('{}', null, 'infinity', 1000)",
                     "log_shared_retention_step_v1('{{{}}}', 'infinity', 1000)"):
            with self.subTest(step=step):
                queue = filled(2)
                first, second = queue.pop(batch=2)
                broker.ack(second)
                removal = "select messages from queen." + step.format(first["partitionId"])
                self.assertEqual(broker.sql(removal), "0")
                broker.ack(first, "failed")
                self.assertEqual((dead(queue), broker.sql(removal)), ([0], "2"))

    def test_they_are_remembered_for_a_lease_and_then_purged(self):
        queue = filled(2, leaseTime=600)
        first, second = queue.pop(batch=2)
        broker.ack(second)
        rows = f"queen.log_implied where partition_id = '{first['partitionId']}'"
        broker.sql("select queen.forget_step_v1()")
        self.assertEqual(broker.sql(f"select expires_at > now() + interval '600 s' from {rows}"), "t")
        broker.sql("update queen.log_implied set expires_at = now() - interval '1 s'; select queen.forget_step_v1()")
        self.assertEqual(broker.sql(f"select count(*) from {rows}"), "0")


class WithoutLease(Case):
    def test_it_passes_no_message_that_was_neither_delivered_nor_named(self):
        for status in ("completed", "dlq"):
            with self.subTest(status=status):
                queue = filled(6)
                first = queue.take()
                broker.ack(first)
                self.assertEqual(without_lease(first, 4, status=status), [False])
                self.assertEqual(without_lease(first, 2, 1, 4, status=status), [True, True, False])
                self.assertEqual(column(queue.pop(batch=6), "data"), [3, 4, 5])

    def test_it_does_not_pass_a_message_that_waits_for_its_retry(self):
        queue = filled(3)
        first = queue.pop(batch=3)[0]
        self.assertEqual(without_lease(first, 0, status="failed") + without_lease(first, 2), [True, False])
        self.assertEqual(column(queue.pop(batch=3), "data"), [0, 1, 2])

    def test_it_completes_an_expired_batch(self):
        queue = filled(4)
        first = queue.pop(batch=3)[0]
        broker.sql("update queen.log_consumers set lease_expires_at = now() "
                   f"where partition_id = '{first['partitionId']}'")
        self.assertEqual(without_lease(first, 2), [True])
        self.assertEqual(column(queue.pop(batch=4), "data"), [3])
