"""One tenant's burst is under way. Another tenant's single message must pass it, on every shared path."""
import unittest

from support.checked_broker import CheckedBroker
from support.waiting import eventually

NOISY, QUIET = "0199f0aa-0000-7000-8000-000000000001", "0199f0aa-0000-7000-8000-000000000002"
BURST = 100_000


def setUpModule():
    global broker
    broker = CheckedBroker("tenancy: {header: true, trusted_proxy: true}")


class Sharing(unittest.TestCase):
    def stored_before_the_single(self, queue):
        """How much of the burst was stored before the other tenant's message."""
        segments = ("from queen.log_segments s join queen.log_partitions p on p.id = s.partition_id "
                    f"join queen.queues q on q.id = p.queue_id where q.name = '{queue}' and q.tenant_id = ")
        time = eventually(lambda: broker.sql(f"select min(s.created_at) {segments} '{QUIET}'"))
        return int(broker.sql(f"select coalesce(sum(s.end_offset - s.base_offset + 1), 0) {segments} '{NOISY}' "
                              f"and s.created_at < '{time}'"))

    def enqueue(self, queue, fields=""):
        item = f"""'{{"queue":"{queue}","payload":1{fields}}}'::jsonb"""
        broker.sql(f"select queen.enqueue_for_tenant('{NOISY}', jsonb_agg({item})) from generate_series(1, {BURST}); "
                   f"select queen.enqueue_for_tenant('{QUIET}', jsonb_build_array({item}))")

    def test_enqueued_messages(self):
        self.enqueue("staged")
        self.assertLess(self.stored_before_the_single("staged"), BURST / 10)

    def test_timers(self):
        broker.sql(f"""
            insert into queen.log_timers (tenant_id, queue, timer_key, partition, deliver_at, txn, message_id,
                                          payload, payload_zstd, encrypted, created_at, updated_at)
            select case n when {BURST} then '{QUIET}' else '{NOISY}' end::uuid, 'timed', n, 'p',
                   now() - interval '1 hour' + n * interval '1 ms', n, gen_random_uuid(), '1', false, false,
                   now(), now()
            from generate_series(1, {BURST}) n""")
        self.assertLess(self.stored_before_the_single("timed"), BURST / 10)
