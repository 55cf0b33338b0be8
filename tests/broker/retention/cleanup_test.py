"""The cleanup of partitions must not slow down as the tables of timers and keys grow."""
import unittest

from harness import Broker, Queue
from support.waiting import eventually

STEPS = ("log_partition_cleanup_step_v1(now() - interval '30 days', 100)",
         "log_key_cleanup_step_v1(100, null, null)")


def tables_used(queue: Queue, step: str) -> set[str]:
    """The tables that a step locks while it deletes a partition; a read locks its table too.

    The result is empty if the step skipped the partition, because the broker had locked its queue.
    """
    deleted, *tables = queue.broker.sql(f"""
        begin;
        insert into queen.log_partitions (queue_id, name, created_at, last_write_at)
        values ({queue.id}, 'unused', '2000-01-01', '2000-01-01');
        select deleted from queen.{step};
        select c.relname from pg_locks l join pg_class c on c.oid = l.relation
        where l.pid = pg_backend_pid();
        rollback""").split()
    return set(tables) if deleted == "1" else set()


class PartitionCleanup(unittest.TestCase):
    def test_it_reads_neither_timers_nor_keys(self) -> None:
        queue = Queue(Broker(), keyed=True)
        queue.broker.sql("select from queen.log_timers, queen.kv")  # fails if one is renamed
        for step in STEPS:
            with self.subTest(step):
                tables = eventually(lambda: tables_used(queue, step))
                self.assertIn("log_segments", tables)
                self.assertEqual(tables & {"log_timers", "kv"}, set())
