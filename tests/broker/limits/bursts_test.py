"""Counts work beside few and many held keys, failure notices and debounced calls."""
import json
from collections import Counter

from harness import HOUR, Broker, Case, Queue
from support.checked_broker import CheckedBroker
from support.waiting import eventually

SIZES = 500, 5_000
TENANT = "'00000000-0000-0000-0000-000000000001'"


def setUpModule() -> None:
    global broker
    broker = Broker()
    broker.disable_autovacuum()


def push_all(items: list[dict]) -> None:
    for first in range(0, len(items), 250):
        broker.post("/push", items=items[first:first + 250])


def buffers(setup: str, statement: str) -> int:
    """The buffers that a statement uses once its plans are cached. Its changes are rolled back."""
    plan = json.loads(broker.sql(f"begin; {setup}; savepoint s; create temp table warm as {statement}; rollback to s; "
                                 f"explain (analyze, buffers, format json) {statement}; rollback"))[0]["Plan"]
    return plan["Shared Hit Blocks"] + plan["Shared Read Blocks"]


def metric(source: CheckedBroker, prefix: str) -> float:
    return sum(float(line.split()[-1]) for line in source.http("GET", "/metrics/prometheus")[1].splitlines()
               if line.startswith(prefix))


class Bursts(Case):
    def test_the_notices_of_different_queues_take_turns(self) -> None:
        take = "select queue from queen.take_notices_v1(200)"
        costs = []
        for size in SIZES:
            flooded, quiet = Queue(broker), Queue(broker)
            record = ";".join(
                "insert into queen.notices (due_at, queue_id, ending, facts, payload) "
                f"select now(), {queue.id}, n, '{{}}', '1' from generate_series(1, {count}) n"
                for queue, count in ((flooded, size), (quiet, 1)))
            self.assertEqual(Counter(broker.sql(f"begin; {record}; {take}; rollback").split()),
                             {flooded.name + "$failures": 100, quiet.name + "$failures": 1})
            costs.append(buffers(record, take))
            broker.sql("vacuum queen.notices")  # as between two bursts: the planner now expects no rows
            costs.append(buffers(record, take))
        self.assertLess(max(costs), 1.5 * min(costs), costs)

    def test_the_first_claim_finds_a_timer_behind_debounced_calls(self) -> None:
        claim = "select queue from queen.log_timers_claim_v1(-1, 30000, 200, 200)"
        costs = []
        for size in SIZES:
            *flooded, quiet = queues = [Queue(broker) for _ in range(3)]
            jobs = [queue.item(f"j{n}") for queue in flooded for n in range(size // 2)]
            push_all(jobs)
            push_all([{**job, "debounceKey": job["jobId"], "delayMs": HOUR} for job in jobs])
            quiet.push(delayMs=HOUR)
            due = ("update queen.log_timers set deliver_at = deliver_at - interval '1 hour' "
                   f"where queue in {tuple(queue.name for queue in queues)}")
            parked = "select count(*) from queen.log_timers where parked"
            self.assertEqual(broker.sql(f"begin; {due}; {claim}; {parked}; rollback").split(), [quiet.name, "199"])
            costs.append(buffers(due, claim))
        # The claim reads past each call once for each flooded queue. Parking it would take about 70 buffers.
        self.assertLess((costs[1] - costs[0]) / (SIZES[1] - SIZES[0]), 3)


class HeldKeys(Case):
    def override_keys(self, size: int, other: CheckedBroker) -> int:
        """Checks that no broker scans the queue again, and returns the buffers of an override with its report."""
        queue = Queue(broker, keyed=True, maxInFlight=1, leaseTime=3600)
        push_all([queue.item(None, partition=f"k{n}") for n in range(size) for _ in range(2)])
        running = 0
        while running < size:
            running += len(broker.pop(queue.name, batch=100, partitions=100, wait="true"))
        scans = 'queen_reseed_walks_total{end="full"}'
        earlier = metric(other, scans)
        eventually(lambda: other.pop(queue.name) == [] and metric(other, scans) > earlier)
        before = metric(broker, scans), metric(other, scans)
        for key, consumer in ("k1", other), ("k2", other), ("k3", broker):
            report = broker.native("PUT", f"{queue.path}/limits/{key}", {"running": 2})
            self.assertEqual(consumer.take(queue.name)["partition"], key)
        eventually(lambda: metric(broker, "queen_reseed_walks{") + metric(other, "queen_reseed_walks{") == 0)
        self.assertEqual((metric(broker, scans), metric(other, scans)), before)
        self.assertTrue(report["partial"])
        self.assert_has(broker.get(queue.path + "/limits"), partial=False, heldKeyCount=size - 3)
        named = f"{TENANT}, '{queue.name}'"
        return buffers("", f"select queen.queue_limits_v1({named}, '__QUEUE_MODE__', 100, 250) "
                           f"from queen.change_limits_v1({named}, 'set', 'k4', '{{\"running\": 2}}')")

    def test_an_override_costs_the_same_beside_many_held_keys(self) -> None:
        other = CheckedBroker(beside=broker)
        self.addCleanup(other.stop)
        few, many = (self.override_keys(size, other) for size in SIZES)
        self.assertLess(many, 1.5 * few)
