"""Each flat path against the general one, call by call from the same state."""
import random
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from claim_history import KEYS, TENANT, History, Site
from harness import Case, Queue, unique
from support.seeds import seeded
from support.waiting import eventually

with_seeds = seeded(range(6), many=range(40))
# For each flat function: what it returns when it is switched off, and whether its result `r` shows that it applied.
FLAT = {
    "_deliverable_segments": ("null", "r is not null"),
    "_complete_flat_runs": ("'{}'", "r <> '{}'"),
    "_append_one": ("queen._append_many(array[$1], array[$2], $3)", "true"),
    "_insert_timers": ("null", "r is not null"),
}


def add_switch(name, general, applied):
    """Wraps a function, so that the setting test.flat switches it off, and test.applied lists its uses."""
    parameters, result, count = site.rows("select pg_get_function_arguments(oid), pg_get_function_result(oid), "
                                          "pronargs from pg_proc where proname = %s", name)[0]
    site.database.execute(f"""
        alter function queen.{name} set schema tests;
        create function queen.{name}({parameters}) returns {result} language plpgsql as $$
        declare
            r {result};
        begin
            if current_setting('test.flat', true) = 'off' then
                return {general};
            end if;
            r := tests.{name}({", ".join(f"${n + 1}" for n in range(count))});
            if {applied} then
                perform set_config('test.applied', concat(current_setting('test.applied', true), ' {name}'), true);
            end if;
            return r;
        end $$""")


def setUpModule():
    global site
    site = Site()
    for name, switch in FLAT.items():
        add_switch(name, *switch)
    site.database.execute("create temporary table result (acks queen.ack_result[], pops queen.pop_result, "
                          "segment queen.claimed_segment) on commit delete rows")


def tearDownModule():
    site.database.close()


def new_pop(messages, size=1 << 20, auto_ack=False, candidate=1):
    return (TENANT, "__QUEUE_MODE__", unique(), messages, 0, size, 0, auto_ack, "all", "", None, False, candidate,
            candidate, 0)


def delivery_state(queue, ignored="nothing"):
    of_queue = f"where partition_id in {queue.partitions}"
    return {
        "runs": f"select * from queen.log_runs {of_queue}",
        # `claims` counts statements or rounds, and only alternates the order of redeliveries.
        "cursors": f"select to_jsonb(c) - '{{claims,created_at,{ignored}}}'::text[] "
                   f"from queen.log_consumers c {of_queue}",
        "jobs": f"select * from queen.jobs where queue_id = {queue.id}",
    }


class FlatPaths(Case):
    maxDiff = 4000

    def setUp(self):
        self.applied = Counter()

    def compare(self, statement, queries):
        """Runs a statement with the general paths and undoes it, and then runs it with the flat ones."""
        with site.database.transaction(force_rollback=True):
            site.database.execute("set local test.flat = off")
            expected = {"result": site.rows(statement), **site.texts(queries)}
        with site.database.transaction():
            actual = {"result": site.rows(statement), **site.texts(queries)}
            applied = site.rows("select coalesce(current_setting('test.applied', true), '')")[0][0].split()
        self.assertEqual(actual, expected, statement)
        self.applied.update(applied)
        return applied

    def compare_consume(self, queue, requests, offers="null", wait=False):
        # Pops that share a round all get its last state, whereas the flat path gives each the state after itself.
        verdicts = "v.*" if len(requests[1]) == 1 else "pop, candidate, state"
        return self.compare(
            f"with rows as (insert into result select * from tests.consumed({site.requests(*requests)}, "
            f"{offers}, {wait}, '', true) returning acks) select unnest(acks)::text from rows order by 1",
            {"limits": "select unnest((pops).limits) from result",
             "verdicts": f"select {verdicts} from result, unnest((pops).verdicts) v",
             "claims": "select to_jsonb(c) - 'base_offset' from result, unnest((pops).claims) c",
             "segments": "select distinct segment from result", **delivery_state(queue)})

    def compare_pops(self, history, completions, pops, candidates):
        chance = history.random
        # A round of the stages ends at a repeated transaction id, so what a pop gets depends on its neighbours.
        if "dedupWindowSeconds" in history.options:
            pops = pops[:1]
        counts = chance.choice(["null", f"array_fill(2, '{{{len(candidates)}}}')"])
        offers = chance.choice(["null", f"row({counts}, null, '{{t,t,t}}')"])
        self.compare_consume(history.queue, (completions, pops, candidates), offers, wait=chance.random() < 0.3)

    def compare_new_messages(self, history):
        """Leaves no redelivery in front of new messages, and then pops those of one key."""
        chance = history.random
        for key in history.keys:
            drain = new_pop(messages=50, auto_ack=chance.random() < 0.5)
            self.compare_pops(history, [], [drain], [(history.queue.name, key)])
        for _ in range(3):
            history.push()
        pops = [new_pop(chance.choice([1, 2, 20]), size=chance.choice([300, 1 << 20]), candidate=n + 1)
                for n in range(chance.choice([1, 1, 3]))]
        self.compare_pops(history, [], pops, [(history.queue.name, chance.choice(history.keys))] * len(pops))

    def compare_result(self, queue, partition, lease, offset):
        ack = (3, TENANT, partition, "__QUEUE_MODE__", lease, None, offset, "completed", "", None, b"42", False, False,
               None, None, None)
        # A shared cursor's deadline is any lower bound. A completion leaves it, and the general ack may advance it.
        return self.compare(f"select r::text from queen.log_ack_v3({site.array('queen.ack_v2', [ack])}, false, '{{}}', "
                            "false) r", delivery_state(queue, ignored="lease_expires_at"))

    @with_seeds
    def test_claims_and_completions(self, seeds):
        for seed in seeds:
            # Most options, and any priority, rule out the flat claim, so only some queues have them.
            history = History(site, seed, keys="ab", option_chance=0.15 if seed % 3 == 0 else 0,
                              priority_chance=0.1 if seed % 5 == 0 else 0)
            chance = history.random
            if seed % 2 and history.is_unordered:
                history.options["keyed"] = True
                history.queue.configure(keyed=True, weights={"a": 3})
            with self.subTest(seed=seed, options=history.options):
                for _ in range(15):
                    history.advance()
                    if chance.random() < 0.7:
                        self.compare_new_messages(history)
                    self.compare_pops(history, *history.call()[:3])
                    if history.is_unordered and (runs := history.leased_runs()):
                        partition, lease, offsets = chance.choice(runs)
                        self.compare_result(history.queue, partition, lease, offsets[0] + chance.choice([0, 0, 1]))
        self.assertGreater(self.applied["_deliverable_segments"], 4 * len(seeds), self.applied)
        self.assertGreater(self.applied["_complete_flat_runs"], len(seeds), self.applied)

    def test_plain_keyed_and_tracked_jobs_take_them_even_from_several_segments(self):
        for options, tracked in ({}, False), ({"keyed": True, "maxInFlight": 2}, False), ({}, True):
            queue = Queue(site.broker, **options)
            site.broker.ack(first := queue.start(None))  # creates the cursor
            for job in "ab":
                queue.push(job if tracked else None)
            lease = unique()
            pop = (TENANT, "__QUEUE_MODE__", lease, 24, 24, 1 << 20, 30, False, "all", "", None, False, 1, 1, 0)
            self.assertEqual(self.compare_consume(queue, ([], [pop], [(queue.name, "Default")]),
                                                  "row('{24}', null, '{t}')", wait=True), ["_deliverable_segments"])
            self.assertEqual(self.compare_result(queue, first["partitionId"], lease, 1), ["_complete_flat_runs"])
            completion = (TENANT, first["partitionId"], "__QUEUE_MODE__", lease, "{[2,2]}", True)
            self.assertEqual(self.compare_consume(queue, ([completion], [], []), wait=True), ["_complete_flat_runs"])
            self.assertEqual(queue.pending(), 0)

    def test_a_cumulative_pop_does_not_lease_what_retention_has_just_deleted(self):
        queue = Queue(site.broker, ordering="partition", ttl=3600)
        site.broker.ack(queue.start(None))  # creates the cursor
        queue.push(None)
        requests = site.requests([], [new_pop(1)], [(queue.name, "Default")])
        # Only this transaction sees the lookup that pauses between the statement's start and the cursor's lock.
        pop = f"""begin;
            alter function queen._partition_by_name rename to unpaused;
            create function queen._partition_by_name(id uuid, name text)
            returns table (id uuid, last_offset bigint, log_start bigint, newest_at timestamptz, jobs_to bigint)
            language sql as 'select pg_advisory_xact_lock(1); select * from queen.unpaused($1, $2)';
            select cardinality(taken) from queen.consume({requests}, null, false, null, '', false, false); rollback"""
        with ThreadPoolExecutor(1) as pool, site.broker.session("select pg_advisory_lock(1);"):
            taken = pool.submit(site.broker.sql, pop)
            eventually(site.broker.is_any_statement_blocked)
            site.database.execute(f"delete from queen.log_segments where partition_id in {queue.partitions}")
        self.assertEqual(taken.result(), "0")

    def random_queue(self, chance):
        mode = chance.choice([{}, {}, {"ordering": "partition"}, {"ordering": "partition", "ackMode": "individual"}])
        return Queue(site.broker, dedupWindowSeconds=chance.choice([0, 5, 3600]), **mode)

    @with_seeds
    def test_appends(self, seeds):
        for seed in seeds:
            chance = random.Random(seed)
            queue = self.random_queue(chance)
            queue.push(None)
            state = {table: f"select * from queen.{table} where partition_id in {queue.partitions}"
                     for table in ("log_segments", "log_priorities", "jobs")}
            state["partitions"] = f"select * from queen.log_partitions where queue_id = {queue.id}"
            for _ in range(15):
                site.pass_seconds(chance.choice([0, 0, 3]))
                partition, last, newest = site.rows(
                    f"select id, last_offset, newest_at from ({state['partitions']}) p")[0]
                ids = chance.sample(range(40), chance.choice([1, 1, 3]))
                jobs = [f'"({n},{chance.choice([0, 0, 0, 2])},j{chance.randrange(12)},t,task)"'
                        for n in range(len(ids)) if chance.random() < 0.5]
                verified_range = (None,) * 6 if chance.random() < 0.5 else (
                    partition, chance.randint(-1, last), last - chance.choice([0, 0, 1]), newest, None, "{}")
                segment = (TENANT, queue.name, "Default", b"".join(n.to_bytes(16, "big") for n in ids), b"blob",
                           chance.random() < 0.1, chance.choice([-2, -1, -1, last]), *verified_range,
                           "{" + ",".join(jobs) + "}")
                self.compare("select to_jsonb(r) || jsonb_build_object('frames', nullif(frames, '{}')) from unnest("
                             f"queen.log_append_v3({site.array('queen.segment_v2', [segment])}, "
                             f"{chance.random() < 0.5}, "
                             "null)) r", state)
        self.assertEqual(self.applied["_append_one"], 15 * len(seeds))

    @with_seeds
    def test_batches_of_timers(self, seeds):
        for seed in seeds:
            chance = random.Random(seed)
            names = (self.random_queue(chance).name, self.random_queue(chance).name, unique())
            state = {table: f"select * from queen.{table} where queue in {names}"
                     for table in ("log_timers", "log_timer_keys")}
            state["jobs"] = f"select j from queen.jobs j join queen.queues q on q.id = queue_id and name in {names}"
            for _ in range(8):
                operations = [
                    ("cancel" if chance.random() < 0.05 else "schedule", chance.choice(names), f"k{key}", unique(),
                     chance.choice(KEYS), chance.randrange(10**12, 10**13), None, None, uuid.uuid4(), b"1", False,
                     False, chance.choice(["", "me"]), chance.choice([0, 3]),
                     chance.choice([None, f"j{chance.randrange(20)}"]), chance.random() < 0.7,
                     chance.choice([None, "task"]), None)
                    for key in chance.sample(range(40), 4)]
                self.compare(f"select queen.log_timers_apply_v3('{TENANT}', "
                             f"{site.array('queen.timer_operation_v2', operations)})::text", state)
        self.assertTrue(len(seeds) < self.applied["_insert_timers"] < 7 * len(seeds), self.applied)

    @with_seeds
    def test_removing_the_backlogs_of_many_keys(self, seeds):
        removed = 0
        for seed in seeds:
            history = History(site, seed, option_chance=0.1)
            for _ in range(6):
                history.advance()
            queue = history.queue
            queue.pop("a", autoAck=history.random.choice(["true", "false"]))
            state = {"withdrawn": f"select * from queen.log_withdrawn where partition_id in {queue.partitions}",
                     **delivery_state(queue)}
            with site.database.transaction(force_rollback=True):
                expected = site.rows(
                    "select coalesce(sum((queen._remove_waiting(q, p.id, queen._clock(), 0, 99, null, false, false))"
                    ".o_count), 0) "
                    f"from queen.queues q, {queue.partitions} p where q.id = {queue.id}"), site.texts(state)
            with site.database.transaction(force_rollback=True):
                count = site.rows("select removed from queen.remove_waiting_step_v1(%s, %s, queen._clock(), null, 0)",
                                  TENANT, queue.name)
                self.assertEqual((count, site.texts(state)), expected, seed)
            removed += count[0][0]
        self.assertGreater(removed, len(seeds))
