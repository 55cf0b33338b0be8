"""The staged claim and completion against the functions of 0.2.0, call by call from the same state."""
import os
import random
import re
import tarfile
from collections import Counter
from pathlib import Path

import psycopg
from harness import Broker, Case, Queue, unique

TENANT = "00000000-0000-0000-0000-000000000001"
KEYS = "abcd"
RUN_COLUMNS = "offsets, state, lease, visible_at, first_at, attempts, failures, expiries, priority, error_type"
# A shared cursor's deadline is any lower bound, which `assert_deadlines_hold` checks.
CURSOR_COLUMNS = ("committed, delivered_to, unfinished, shared, total_consumed, full_until, "
                  "greatest(rate_at, queen._clock()), greatest(limited_until, queen._clock()), "
                  "case when not shared then lease_expires_at end")


def released_functions():
    """Moves the functions of schema 8 to the schema `oracle`. They work on today's tables."""
    with tarfile.open(Path(__file__).parents[1] / "sql/upgrade/release_8.tar.xz") as archive:
        dump = archive.extractfile("release_8.sql").read().decode()
    types = re.findall(r"^CREATE TYPE queen\.(?:piece|key_limits) AS .*?;$", dump, re.M | re.S)
    functions = {match[1]: match[0]
                 for match in re.finditer(r"^CREATE FUNCTION queen\.(\w+)\(.*?AS (\$_?\$).*?\2;$", dump, re.M | re.S)
                 if match[1] not in ("_clock", "_new_run") and not re.search(r"queen\.step_write\b", match[0])}
    text = re.sub(r"queen\.(piece|key_limits)\b", r"oracle.\1", "\n".join([*types, *functions.values()]))
    # This shortcut lets a later pop choose its key before an earlier one. The general path serves them in order.
    text = text.replace("IF v_first_runs IS NOT NULL THEN", "IF v_first_runs IS NOT NULL AND p_pops[2] IS NULL THEN")
    return re.sub(r"queen\.(\w+)\(", lambda call: f"oracle.{call[1]}(" if call[1] in functions else call[0], text)


def setUpModule():
    global broker, database
    broker = Broker("maintenance: {retention_interval: 1h}\npop: {starvation_limit: 0s}")
    database = psycopg.connect(broker.database, autocommit=True, cursor_factory=psycopg.ClientCursor)
    database.execute("""
        set jit = off; set check_function_bodies = off; create schema oracle;
        create sequence public.seconds; select setval('public.seconds', extract(epoch from now())::bigint);
        create or replace function queen._clock() returns timestamptz language sql volatile
            return to_timestamp(pg_sequence_last_value('public.seconds'))""")
    database.execute(released_functions())


def tearDownModule():
    database.close()


def rows(query, *arguments):
    return database.execute(query, arguments or None).fetchall()


def array(type_name, items):
    row = database.cursor().mogrify
    return f"array[{', '.join(row('row(' + ', '.join(['%s'] * len(item)) + ')', item) for item in items)}]" \
           f"::queen.{type_name}[]"


class History:
    """A queue with random options, and the events between its calls."""

    def __init__(self, seed):
        self.random = chance = random.Random(seed)
        optional = {"keyed": True, "maxRunning": 5, "rate": "2/s", "rateBurst": 4, "partitionRate": "1/s",
                    "partitionRateBurst": 3, "maxDeliveries": 3, "delayedProcessing": 2, "dedupWindowSeconds": 0}
        self.options = {"ackMode": "individual", "ordering": chance.choice(["none", "none", "partition"]),
                        "retryLimit": 100, "leaseTime": 5,
                        **{name: value for name, value in optional.items() if chance.random() < 0.25}}
        self.is_unordered = self.options["ordering"] == "none"
        if self.is_unordered and chance.random() < 0.4:
            self.options["maxInFlight"] = 3
        self.queue = Queue(broker, **self.options)
        rows("select queen.log_subscribe_v1(%s, %s, '', '', '', '__QUEUE_MODE__', 'all', null)",
             TENANT, self.queue.name)
        if "maxInFlight" in self.options and chance.random() < 0.3:
            broker.native("PUT", self.queue.path + "/limits/a", {"running": 1})
        self.jobs = []

    def leased_runs(self):
        return rows("select partition_id::text, lease, array(select pos from queen._each(offsets)) "
                    f"from queen.log_runs r where partition_id in {self.queue.partitions} and lease is not null "
                    "order by (select name from queen.log_partitions where id = r.partition_id), last_offset")

    def push(self):
        fields = {"partition": self.random.choice(KEYS), "payload": "x" * 100}
        if self.is_unordered and self.random.random() < 0.25:
            fields["priority"] = self.random.randint(1, 2)
        items = [self.queue.item(None, **fields) for _ in range(self.random.randint(1, 5))]
        if self.random.random() < 0.3:
            self.jobs.append(unique())
            items[-1]["jobId"] = self.jobs[-1]
        elif self.random.random() < 0.3:
            items[-1]["transactionId"] = "repeated"
        broker.post("/push", items=items)

    def advance(self):
        event, runs = self.random.random(), self.leased_runs()
        if event < 0.5:
            self.push()
        elif event < 0.7:
            rows("select setval('public.seconds', last_value + %s) from public.seconds", self.random.choice([1, 2, 6]))
        elif event < 0.9 and runs:
            partition, lease, offsets = self.random.choice(runs)
            broker.ack({"partitionId": partition, "leaseId": lease, "offset": self.random.choice(offsets)},
                       self.random.choice(["retry", "postponed"]), delayMs=self.random.choice([0, 2000]))
        elif self.jobs:
            self.queue.cancel(self.jobs.pop())

    def completions(self):
        runs = self.leased_runs()
        for partition, lease, offsets in self.random.choices(runs, k=self.random.randint(0, 3) if runs else 0):
            if self.random.random() < 0.3:
                offsets = [offset for run in runs if run[:2] == (partition, lease) for offset in run[2]]
            elif self.random.random() < 0.4:
                offsets = self.random.sample(offsets, 1)
            ranges = "{" + ",".join(f"[{offset},{offset}]" for offset in offsets) + "}"
            yield TENANT, partition, "__QUEUE_MODE__", lease, ranges, True

    def call(self):
        """Returns the arguments of a call, and whether it may choose among keys."""
        has_limit = self.options.keys() & {"maxRunning", "rate", "partitionRate"}
        chooses = "keyed" in self.options and self.random.random() < 0.4
        pops, candidates = [], []
        for _ in range(1 if chooses else self.random.choice([0, 1, 1, 2, 3])):
            names = self.random.sample(KEYS, self.random.randint(1, 4) if chooses or "keyed" not in self.options else 1)
            # Under a limit, an ordered key now delivers one message at a time.
            messages = 1 if has_limit and not self.is_unordered else self.random.choice([1, 2, 4, 20])
            size, partitions = (1 << 20, 0) if chooses else (
                self.random.choice([300, 1 << 20, 1 << 20]), self.random.choice([0, 1, 2]))
            pops.append((TENANT, "__QUEUE_MODE__", unique(), messages, partitions, size, self.random.choice([0, 3]),
                         self.random.random() < 0.1, "all", "", None, False, len(candidates) + 1,
                         len(candidates) + len(names)))
            candidates += [(self.queue.name, name) for name in names]
        shared = self.is_unordered and self.random.random() < 0.8
        return (f"{array('completion', self.completions())}, {array('pop', pops)}, {array('candidate', candidates)}, "
                f"false, null, {shared}"), chooses

    def effects(self, schema, arguments):
        database.execute(f"insert into result select * from {schema}.log_consume_v3({arguments})")
        of_queue = f"where partition_id in {self.queue.partitions}"
        return {name: sorted(row for row, in rows(f"select r::text from ({query}) r")) for name, query in {
            "acks": "select (ack).* from result where (ack).n > 0",
            "deliveries": "select pop, partition, pos, verdict, attempt, priority, coalesce(failures, 0), lease_ms, "
                          "array(select j from unnest(jobs) j where j.offset = pos) "
                          "from (select (claim).* from result) c, queen._each(offsets)",
            "segments": "select distinct segment from result where (segment).base_offset >= 0",
            "runs": f"select partition_id, {RUN_COLUMNS} from queen.log_runs {of_queue} and state <> 'waiting'",
            "cursors": f"select partition_id, {CURSOR_COLUMNS} from queen.log_consumers {of_queue} and "
                       "partition_id in (select (claim).partition_id from result where (claim).messages > 0)",
            "consumed": f"select partition_id, total_consumed from queen.log_consumers {of_queue} "
                        "and total_consumed > 0",
            "jobs": f"select job_id, outcome, attempts, started_at from queen.jobs {of_queue}",
            "limit": f"select rate_at from queen.group_limits where queue_id = {self.queue.id} "
                     "and rate_at > queen._clock()",
        }.items()}


class Oracle(Case):
    def assert_deadlines_hold(self, queue):
        self.assertEqual([], rows(f"""
            select c::text from queen.log_consumers c, lateral (
                select sum(queen._size(offsets)) as size, min(visible_at) as due, min(lower(offsets)) as first
                from queen.log_runs r where r.partition_id = c.partition_id) r
            where c.partition_id in {queue.partitions}
              and (c.unfinished is distinct from r.size or c.committed <> r.first - 1
                   or c.shared and c.lease_expires_at > r.due)"""))

    def compare_call(self, history, seen):
        arguments, chooses = history.call()
        with database.transaction(force_rollback=True):
            expected = history.effects("oracle", arguments)
        with database.transaction():
            actual = history.effects("queen", arguments)
        seen.update(delivery.split(",")[3] for delivery in actual["deliveries"])
        seen["acks"] += len(actual["acks"])
        self.assert_deadlines_hold(history.queue)
        if not chooses:
            self.assertEqual(actual, expected, arguments)
            return
        self.assertEqual(actual["acks"], expected["acks"])
        self.assertEqual(bool(actual["deliveries"]), bool(expected["deliveries"]))
        # With these options, the choice of keys also decides where a pop ends.
        if not history.options.keys() & {"maxDeliveries", "dedupWindowSeconds", "delayedProcessing"}:
            self.assertGreaterEqual(len(actual["deliveries"]), len(expected["deliveries"]), arguments)

    def test_each_call_has_the_effects_that_it_had(self):
        database.execute("create temporary table result (ack queen.ack_result, claim queen.claimed_v2, "
                         "segment queen.claimed_segment) on commit delete rows")
        seen = Counter()
        for seed in range(int(os.environ.get("QUEEN_TEST_SEEDS", 40))):
            history = History(seed)
            with self.subTest(seed=seed, options=history.options):
                for _ in range(30):
                    history.advance()
                    history.advance()
                    self.compare_call(history, seen)
        for kind in "acks", "shared", "individual", "last_shared", "exhausted":
            self.assertGreater(seen[kind], 0, kind)
