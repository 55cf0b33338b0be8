"""Random workers on two brokers. A trigger sees every lease in the order of the commits, and checks both limits."""
import random
from concurrent.futures import ThreadPoolExecutor

from harness import Case, fence, unique
from support.broker import MESH
from support.checked_broker import CheckedBroker
from support.seeds import SEED
from support.waiting import eventually

QUEUE_LIMIT, KEY_LIMIT, KEYS, JOBS = 5, 2, 6, 120
LONG_JOBS = 40  # more leases than every claim would count
ROUTES = ("candidates: {routes: [{queue: 'sqlscan-*', source: sqlscan}, {queue: 'ranked-*', source: ranked}]}\n"
          "extra_plugins: [{name: ranked, path: ranked.so, options: {order: running}}")
WITNESS = """
    create table public.peaks (queue text, key text, running bigint);
    create function witness() returns trigger language plpgsql as $$ begin
        perform pg_advisory_xact_lock(1);
        insert into public.peaks
        select q.name, k.name, sum(queen._size(r.offsets))
        from queen.log_runs r join queen.log_partition_keys k on k.id = r.partition_id
        join queen.queues q on q.id = k.queue_id
        where queen._run_is_leased(r, clock_timestamp()) group by q.name, rollup (k.name);
        return null;
    end $$;
    create constraint trigger witness after insert or update on queen.log_runs initially deferred
    for each row when (new.lease is not null) execute function witness()"""


def work(broker, queue, done, seed):
    """Completes, fails, abandons, or renews just as the lease expires."""
    choose = random.Random(seed)
    while len(done) < JOBS:
        for message in broker.pop(queue, batch=choose.randint(1, 4), partitions=4, wait="true", timeout=200):
            action = choose.choice(["complete"] * 4 + ["fail", "abandon", "race"])
            for lease_ms in {"abandon": [5], "race": [choose.randint(0, 4), 60_000]}.get(action, []):
                broker.native("POST", f"/lease/{message['leaseId']}/messages", {"messages": [
                    {"partitionId": message["partitionId"], "offset": message["offset"], "leaseMs": lease_ms}]})
            if action != "abandon":
                status = "retry" if action == "fail" else "completed"
                [result] = broker.native("POST", "/ack", {**fence(message), "status": status})
                if result["success"] and action != "fail":
                    done.add(message["data"])


class TwoBrokers(Case):
    config = ROUTES + "]\npop: {peer_poll_interval: 50ms}"

    @classmethod
    def setUpClass(cls):
        cls.first = CheckedBroker(cls.config)
        cls.second = CheckedBroker(cls.config, beside=cls.first)
        cls.first.sql(WITNESS)

    def limit(self, queue, **options):
        self.first.native("POST", "/configure", {"queue": queue, "mode": "merge", "options": {
            "ordering": "none", "maxRunning": QUEUE_LIMIT, "maxInFlight": KEY_LIMIT, "keyed": True, "retryLimit": 999,
            **options}})

    def run_jobs(self, queue, seed):
        done = set()
        self.first.native("POST", "/push", {"items": [
            {"queue": queue, "partition": f"k{n % KEYS}", "payload": n} for n in range(JOBS)]})
        with ThreadPoolExecutor(6) as pool:
            list(pool.map(lambda n: work((self.first, self.second)[n % 2], queue, done, seed + n), range(6)))

    def peaks(self, queue):
        return [int(self.first.sql(f"select max(running) from peaks where queue = '{queue}' and key is {level}"))
                for level in ("null", "not null")]

    def test_no_limit_is_exceeded_and_none_stays_taken(self):
        for source in "hotlist", "sqlscan", "ranked":
            with self.subTest(source):
                queue = f"{source}-{unique()}"
                self.limit(queue)
                self.run_jobs(queue, SEED)
                running, per_key = self.peaks(queue)
                self.assertLessEqual(running, QUEUE_LIMIT)
                self.assertLessEqual(per_key, KEY_LIMIT)
                self.assertEqual(self.first.native("GET", f"/resources/queues/{queue}/limits")["running"], 0)

    def test_a_large_limit_is_not_exceeded_and_does_not_stay_taken(self):
        queue = unique()
        self.limit(queue, maxRunning=LONG_JOBS + QUEUE_LIMIT, maxInFlight=0, leaseTime=3600)
        self.first.push(queue, LONG_JOBS)
        for _ in range(LONG_JOBS):
            self.first.take(queue)
        self.run_jobs(queue, SEED)
        self.first.push(queue, 2 * QUEUE_LIMIT)
        for _ in range(QUEUE_LIMIT):
            self.first.take(queue)
        self.assertEqual(self.first.pop(queue), [])
        self.assertEqual(self.peaks(queue)[0], LONG_JOBS + QUEUE_LIMIT)

    def test_an_ack_on_one_broker_frees_a_key_on_the_other(self):
        queue = self.first.queue(ordering="none", maxInFlight=1, leaseTime=3600)
        self.first.push(queue, 2)
        message = self.second.take(queue)
        self.first.ack(message)
        self.assertEqual(self.second.take(queue, timeout=20_000)["offset"], 1)

    def test_sqs_receives_within_the_limit(self):
        queue = unique()
        url = self.first.act("CreateQueue", QueueName=queue)["QueueUrl"]
        self.limit(queue)
        for _ in range(5):
            self.first.act("SendMessage", QueueUrl=url, MessageBody="x")
        held = self.second.act("ReceiveMessage", QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=20)["Messages"]
        held += self.first.act("ReceiveMessage", QueueUrl=url, MaxNumberOfMessages=10).get("Messages", [])
        self.assertEqual(len(held), KEY_LIMIT)
        self.first.act("DeleteMessage", QueueUrl=url, ReceiptHandle=held[0]["ReceiptHandle"])
        self.assertEqual(len(eventually(lambda: self.second.act(
            "ReceiveMessage", QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=1).get("Messages"))), 1)


class WithMesh(TwoBrokers):
    config = ROUTES + ", " + MESH.partition("[")[2]
