"""Random histories of a queue that delivers individually, for tests that compare two implementations."""
import random
from pathlib import Path

import psycopg
from harness import Broker, Queue, unique

TENANT = "00000000-0000-0000-0000-000000000001"
KEYS = "abcd"


class Site:
    """A broker that leaves its queues alone, and a session of its database, whose clock stands still."""

    def __init__(self):
        self.broker = Broker("maintenance: {retention_interval: 1h}\npop: {starvation_limit: 0s}")
        self.database = psycopg.connect(self.broker.conninfo, autocommit=True, cursor_factory=psycopg.ClientCursor)
        self.database.execute("""
            set jit = off; set check_function_bodies = off;
            create sequence public.seconds; select setval('public.seconds', extract(epoch from now())::bigint);
            create or replace function queen._clock() returns timestamptz language sql volatile
                return to_timestamp(pg_sequence_last_value('public.seconds'))""")
        self.database.execute((Path(__file__).parents[2] / "sql/short_calls.sql").read_text())

    def rows(self, query, *arguments):
        return self.database.execute(query, arguments or None).fetchall()

    def texts(self, queries):
        """The sorted rows of each named query, as text. One statement runs them all."""
        columns = (f"array(select r::text from ({query}) r order by 1)" for query in queries.values())
        return dict(zip(queries, self.rows("select " + ", ".join(columns))[0]))

    def array(self, type_name, items):
        row = self.database.cursor().mogrify
        return f"array[{', '.join(row('row(' + ', '.join(['%s'] * len(item)) + ')', item) for item in items)}]" \
               f"::{type_name}[]"

    def requests(self, completions, pops, candidates, pop_type="queen.pop_v2"):
        """The first three arguments of queen.consume."""
        types = "queen.completion", pop_type, "queen.candidate"
        return ", ".join(map(self.array, types, (completions, pops, candidates)))

    def pass_seconds(self, seconds):
        self.rows("select setval('public.seconds', last_value + %s) from public.seconds", seconds)


class History:
    """A queue with random options, and the events between its calls."""

    def __init__(self, site, seed, option_chance=0.25, keys=KEYS, priority_chance=0.25):
        self.keys, self.priority_chance = keys, priority_chance
        self.site, self.broker, self.rows = site, site.broker, site.rows
        self.random = chance = random.Random(seed)
        optional = {"keyed": True, "maxRunning": 5, "rate": "2/s", "rateBurst": 4, "partitionRate": "1/s",
                    "partitionRateBurst": 3, "maxDeliveries": 3, "delayedProcessing": 2, "dedupWindowSeconds": 0}
        self.options = {"ackMode": "individual", "ordering": chance.choice(["none", "none", "partition"]),
                        "retryLimit": 100, "leaseTime": 5,
                        **{name: value for name, value in optional.items() if chance.random() < option_chance}}
        self.is_unordered = self.options["ordering"] == "none"
        if self.is_unordered and chance.random() < 0.4:
            self.options["maxInFlight"] = 3
        self.queue = Queue(self.broker, **self.options)
        self.rows("select queen.log_subscribe_v1(%s, %s, '', '', '', '__QUEUE_MODE__', 'all', null)",
                  TENANT, self.queue.name)
        if "maxInFlight" in self.options and chance.random() < 0.3:
            self.broker.native("PUT", self.queue.path + "/limits/a", {"running": 1})
        self.jobs = []

    def leased_runs(self):
        return self.rows("select partition_id::text, lease, array(select pos from queen._each(offsets)) "
                         f"from queen.log_runs r where partition_id in {self.queue.partitions} and lease is not null "
                         "order by (select name from queen.log_partitions where id = r.partition_id), last_offset")

    def push(self):
        fields = {"partition": self.random.choice(self.keys), "payload": "x" * 100}
        if self.is_unordered and self.random.random() < self.priority_chance:
            fields["priority"] = self.random.randint(1, 2)
        items = [self.queue.item(None, **fields) for _ in range(self.random.randint(1, 5))]
        if self.random.random() < 0.3:
            self.jobs.append(unique())
            items[-1]["jobId"] = self.jobs[-1]
        elif self.random.random() < 0.3:
            items[-1]["transactionId"] = "repeated"
        self.broker.post("/push", items=items)

    def advance(self):
        event, runs = self.random.random(), self.leased_runs()
        if event < 0.5:
            self.push()
        elif event < 0.7:
            self.site.pass_seconds(self.random.choice([1, 2, 6]))
        elif event < 0.9 and runs:
            partition, lease, offsets = self.random.choice(runs)
            self.broker.ack({"partitionId": partition, "leaseId": lease, "offset": self.random.choice(offsets)},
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
        """Returns the completions, pops, candidates and hint of a call, and whether it may choose among keys."""
        has_limit = self.options.keys() & {"maxRunning", "rate", "partitionRate"}
        chooses = "keyed" in self.options and self.random.random() < 0.4
        pops, candidates = [], []
        for _ in range(1 if chooses else self.random.choice([0, 1, 1, 2, 3])):
            count = self.random.randint(1, len(self.keys)) if chooses or "keyed" not in self.options else 1
            names = self.random.sample(self.keys, count)
            # Under a limit, an ordered key now delivers one message at a time.
            messages = 1 if has_limit and not self.is_unordered else self.random.choice([1, 2, 4, 20])
            size, partitions = (1 << 20, 0) if chooses else (
                self.random.choice([300, 1 << 20, 1 << 20]), self.random.choice([0, 1, 2]))
            pops.append((TENANT, "__QUEUE_MODE__", unique(), messages, partitions, size, self.random.choice([0, 3]),
                         self.random.random() < 0.1, "all", "", None, False, len(candidates) + 1,
                         len(candidates) + len(names), 0))
            candidates += [(self.queue.name, name) for name in names]
        shared = self.is_unordered and self.random.random() < 0.8
        return list(self.completions()), pops, candidates, shared, chooses
