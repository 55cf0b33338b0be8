"""Running limits that are too large to be counted by every claim. Only the tests move the database's clock."""
import json
import statistics
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from itertools import product
from typing import Any

from clock import Clock, Session
from harness import HOUR, Broker, Case, Queue, column
from support.runner import slow
from support.waiting import eventually

Message = dict[str, Any]
LIMIT = 70
GROUP = "'__QUEUE_MODE__'"
# Job n is in key n % keys, and gets a lease of its own. With that many `running`, a turn first completes the oldest.
TURN = f"""
    create function turn(queue text, keys integer, running integer, n integer) returns json language plpgsql as $$
    declare
        q    queen.queues := (select q from queen.queues q where name = queue);
        done queen.completion[] := array(
            select (q.tenant_id, queen._partition_id(q.id, ((n - running) % keys)::text), {GROUP},
                    md5(queue || n - running), queen._span((n - running) / keys, (n - running) / keys),
                    true)::queen.completion where n >= running);
        pop  queen.pop_v2 := (q.tenant_id, {GROUP}, md5(queue || n), 1, 1, 1000, 0, false, 'all', '', null, false,
                              1, 1, 0);
        plan json;
    begin
        execute 'explain (analyze, buffers, wal, format json) select from '
                'queen.consume($1, $2, $3, null, true, null, '''', true, false) '
                'where cardinality((result).claims) > 0 or cardinality(taken) > 0'
        into plan using done, array[pop], array[(queue, n % keys)::queen.candidate];
        plan := plan -> 0 -> 'Plan';
        assert (plan ->> 'Actual Rows')::numeric = 1, 'the pop got no job';
        return json_build_object('wal', plan -> 'WAL Bytes', 'buffers',
                                 (plan ->> 'Shared Hit Blocks')::int + (plan ->> 'Shared Read Blocks')::int);
    end $$"""


def setUpModule() -> None:
    global broker, clock, session
    broker = Broker()
    clock, session = Clock(broker), Session(broker)
    session.run(f"set synchronous_commit = off; set jit = off; {TURN}")


def fill(queue: Queue, key: str = "Default") -> list[Message]:
    """Takes all the room, with one lease for each job."""
    messages: list[Message] = []
    while more := queue.pop(key, batch=1):
        messages += more
    return messages


def completion(queue: Queue, message: Message) -> str:
    return (f"select queen.log_ack_v3(array[queen._new_ack(tenant_id, '{message['partitionId']}', {GROUP}, "
            f"'{message['leaseId']}', 'completed', p_offset => {message['offset']})], true, '{{}}', false) "
            f"from queen.queues where id = {queue.id}")


class Room(Case):
    def setUp(self) -> None:
        self.queue = Queue(broker, maxRunning=LIMIT, leaseTime=3600, retryDelay=HOUR)
        self.queue.push()
        broker.push(self.queue.name, 500)
        broker.push(self.queue.name, 9, partition="other")
        self.held = fill(self.queue)
        self.assertEqual(len(self.held), LIMIT)

    def test_each_way_of_ending_makes_room_for_one_at_once(self) -> None:
        for name, end in {
                "suspended": lambda message: broker.wait(message, "nap", timeoutMs=HOUR),
                "completed": broker.ack, "with a result": lambda message: broker.ack(message, result=1),
                "failed": lambda message: broker.ack(message, "failed"),
                "dead": lambda message: broker.ack(message, "dlq"), "lease ended": broker.end_lease,
                "released": lambda message: session.run(
                    f"select queen._release('{message['partitionId']}', {GROUP}, '{message['leaseId']}')")}.items():
            message = self.held.pop(0)
            end(message)
            end(message)
            self.assertEqual(len(fill(self.queue)), 1, name)

    def test_an_expired_lease_makes_room_once(self) -> None:
        for message in self.held[:3]:
            broker.end_lease(message, after_ms=10)
        self.assertEqual(fill(self.queue), [])
        clock.advance(1000)
        self.assertEqual(len(fill(self.queue, "other")), 3)
        self.assertTrue(broker.ack(self.held[0])["success"] and broker.ack(self.held[1], "failed")["success"])
        self.assertEqual(fill(self.queue), [])

    def test_an_expired_job_makes_room_while_the_rest_of_its_lease_is_renewed(self) -> None:
        for message in self.held[:3]:
            broker.ack(message)
        expiring, _, _ = self.queue.pop(batch=3)
        broker.end_lease(expiring, after_ms=10)
        clock.advance(1000)
        self.assertEqual(len(fill(self.queue, "other")), 1)
        broker.post(f"/lease/{expiring['leaseId']}/extend", seconds=3600)
        running = broker.sql(f"select o_running from queen.queues q, queen._live_leases(queen._group_limit(q, {GROUP}),"
                             f" false, queen._clock()) where q.id = {self.queue.id}")
        self.assertEqual(int(running), LIMIT)

    def test_an_ack_that_commits_after_a_later_one_is_not_missed(self) -> None:
        broker.ack(self.held[0])
        [other] = fill(self.queue, "other")
        session.run("begin; " + completion(self.queue, other))
        broker.ack(self.held[1])
        before = fill(self.queue)
        session.run("commit")
        self.assertEqual((len(before), len(fill(self.queue))), (1, 1))

    def test_an_ack_that_commits_during_a_count_makes_room_once(self) -> None:
        broker.end_lease(self.held[0], after_ms=10)
        lock_now = session.run("select pg_get_functiondef('queen._lock_cursor_now'::regproc)")
        self.addCleanup(session.run, lock_now)
        session.run(lock_now.replace("BEGIN", "BEGIN PERFORM pg_advisory_xact_lock(1);", 1))
        session.run("begin; select pg_advisory_xact_lock(1); " + completion(self.queue, self.held[0]))
        clock.advance(1000)
        with ThreadPoolExecutor() as pool:
            taken = pool.submit(fill, self.queue, "other")
            eventually(lambda: broker.sql("select 1 from pg_locks where objid = 1 and not granted"))
            session.run("commit")
        self.assertEqual(len(taken.result() + fill(self.queue)), 1)

    def test_a_changed_limit_counts_what_is_running(self) -> None:
        for limit, room in (LIMIT + 5, 6), (10, 0), (LIMIT + 5, 2):
            self.queue.configure(maxRunning=limit)
            broker.ack(self.held.pop())
            self.assertEqual(len(fill(self.queue)), room)

    def test_nothing_stays_taken_or_stored_after_a_purge(self) -> None:
        broker.ack(self.held[0])
        self.queue.purge()
        broker.push(self.queue.name, 2 * LIMIT)
        clock.advance(1000)
        self.assertEqual(len(self.queue.pop(batch=2 * LIMIT)), LIMIT)
        for table in "lease_pages", "limit_credits":
            self.assertEqual(broker.sql(f"select count(*) from queen.{table} where queue_id = {self.queue.id}"), "0")


@slow
class Cost(Case):
    def setUp(self) -> None:
        # Lookups read the last row version first. If a vacuum frees earlier pages under an old snapshot, new versions
        # go there, and lookups cost more until those pages are full. Autovacuum would do that at a random turn.
        broker.disable_autovacuum()

    def costs(self, running: int, keys: int, turns: int, old_snapshot: bool = False) -> list[dict[str, int]]:
        """The costs of acks with pops at the limit."""
        queue = Queue(broker, maxRunning=running, leaseTime=3600)
        broker.post("/push", items=[queue.item(None, partition=str(n % keys)) for n in range(running + turns)])
        if old_snapshot:
            clock.session.run("begin isolation level repeatable read; select pg_current_xact_id()")
        costs = [json.loads(session.run(f"select turn('{queue.name}', {keys}, {running}, {n})"))
                 for n in range(running + turns)]
        if old_snapshot:
            clock.session.run("commit")
        return costs[running:]

    def assert_flat(self, few: list[dict[str, int]], many: list[dict[str, int]],
                    average: Callable[[list[int]], float]) -> None:
        for name in "buffers", "wal":
            self.assertLess(average(column(many, name)), 1.3 * average(column(few, name)), name)

    def test_an_ack_and_a_pop_cost_the_same_with_ten_times_as_many_running(self) -> None:
        for keyed, old_snapshot in product((False, True), repeat=2):
            with self.subTest(keyed=keyed, old_snapshot=old_snapshot):
                few, many = (self.costs(size, size if keyed else 1, 132, old_snapshot) for size in (200, 2000))
                self.assert_flat(few, many, statistics.median)

    def test_the_counts_cost_the_same_for_each_job(self) -> None:
        few, many = (self.costs(size, 1, 2100) for size in (200, 2000))
        self.assert_flat(few, many, statistics.mean)
