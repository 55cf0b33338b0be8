"""The staged claim and completion against the functions of 0.2.0, call by call from the same state."""
import re
import tarfile
from collections import Counter
from pathlib import Path

from claim_history import History, Site
from harness import Case
from support.seeds import seeded

RUN_COLUMNS = "offsets, state, lease, visible_at, first_at, attempts, failures, expiries, priority, error_type"
# A shared cursor's deadline is any lower bound, which `assert_deadlines_hold` checks.
CURSOR_COLUMNS = ("committed, delivered_to, unfinished, shared, total_consumed, full_until, "
                  "greatest(rate_at, queen._clock()), greatest(limited_until, queen._clock()), "
                  "case when not shared then lease_expires_at end")


def released_functions():
    """Moves the functions of schema 8 to the schema `oracle`. They work on today's tables."""
    with tarfile.open(Path(__file__).parents[2] / "sql/upgrade/release_8.tar.xz") as archive:
        dump = archive.extractfile("release_8.sql").read().decode()
    types = re.findall(r"^CREATE TYPE queen\.(?:piece|pop|key_limits|selection) AS .*?;$", dump, re.M | re.S)
    functions = {match[1]: match[0]
                 for match in re.finditer(r"^CREATE FUNCTION queen\.(\w+)\(.*?AS (\$_?\$).*?\2;$", dump, re.M | re.S)
                 if match[1] not in ("_clock", "_new_run")
                 and not re.search(r"queen\.step_(write|request|record)\b", match[0])}
    text = re.sub(r"queen\.(piece|pop|key_limits|selection)\b", r"oracle.\1", "\n".join([*types, *functions.values()]))
    text = text.replace("queen.claimed_v2", "tests.claim_row")
    # This shortcut lets a later pop choose its key before an earlier one. The general path serves them in order.
    text = text.replace("IF v_first_runs IS NOT NULL THEN", "IF v_first_runs IS NOT NULL AND p_pops[2] IS NULL THEN")
    return re.sub(r"queen\.(\w+)\(", lambda call: f"oracle.{call[1]}(" if call[1] in functions else call[0], text)


def setUpModule():
    global site, database
    site = Site()
    database = site.database
    database.execute("create schema oracle; " + released_functions())


def tearDownModule():
    database.close()


def effects(queue, function, arguments):
    database.execute(f"insert into result select * from {function}({arguments})")
    of_queue = f"where partition_id in {queue.partitions}"
    return site.texts({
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
        "limit": f"select rate_at from queen.group_limits where queue_id = {queue.id} "
                 "and rate_at > queen._clock()",
    })


class Oracle(Case):
    def assert_deadlines_hold(self, queue):
        self.assertEqual([], site.rows(f"""
            select c::text from queen.log_consumers c, lateral (
                select sum(queen._size(offsets)) as size, min(visible_at) as due, min(lower(offsets)) as first
                from queen.log_runs r where r.partition_id = c.partition_id) r
            where c.partition_id in {queue.partitions}
              and (c.unfinished is distinct from r.size or c.committed <> r.first - 1
                   or c.shared and c.lease_expires_at > r.due)"""))

    def compare_call(self, history, seen):
        completions, pops, candidates, shared, chooses = history.call()
        arguments = f"{site.requests(completions, pops, candidates)}, false, null, {shared}"
        earlier = site.requests(completions, [pop[:-1] for pop in pops], candidates, pop_type="oracle.pop")
        with database.transaction(force_rollback=True):
            expected = effects(history.queue, "oracle.log_consume_v3", f"{earlier}, false, null, {shared}")
        with database.transaction():
            actual = effects(history.queue, "tests.consume", arguments)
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

    @seeded([*range(10, 24), 29], many=range(40))  # the few include each kind of claim
    def test_each_call_has_the_effects_that_it_had(self, seeds):
        database.execute("create temporary table result (ack queen.ack_result, claim tests.claim_row, "
                         "segment queen.claimed_segment) on commit delete rows")
        seen = Counter()
        for seed in seeds:
            history = History(site, seed)
            with self.subTest(seed=seed, options=history.options):
                for _ in range(30):
                    history.advance()
                    history.advance()
                    self.compare_call(history, seen)
        for kind in "acks", "shared", "individual", "last_shared", "exhausted":
            self.assertGreater(seen[kind], 0, kind)
