"""The background jobs of an idle broker share one statement, and wake when it finds work."""

from harness import Broker, Case, Queue
from support.waiting import eventually


def statements_during(broker, probes):
    before = broker.statements()
    eventually(lambda: (broker.statements() - before)["work_probe"] >= probes)
    return broker.statements() - before


class Idle(Case):
    def test_each_job_sleeps_until_the_probe_finds_its_work(self):
        broker = Broker()
        queue = Queue(broker)
        broker.ack(queue.start())
        broker.sql("delete from queen.brokers; update queen.maintenance_leases set enabled = false")
        work = {
            "limited_queues": f"update queen.queues set max_pending = 5 where id = {queue.id}",
            "recent_writes": "insert into queen.brokers select gen_random_uuid(), now() from generate_series(1, 2)",
            "check_children": f"select queen._ask_for_check({queue.id}, gen_random_uuid(), false)",
            "staged_probe": f"select queen.enqueue('{queue.name}', '1')",
            "task_claim": "update queen.maintenance_leases set enabled = true, next_due_at = now()"}
        eventually(lambda: not statements_during(broker, 6).keys() & work)
        for statement, cause in work.items():
            with self.subTest(statement):
                self.assertNotIn(statement, statements_during(broker, 1))
                before = broker.statements()[statement]
                broker.sql(cause)
                eventually(lambda: broker.statements()[statement] > before)
