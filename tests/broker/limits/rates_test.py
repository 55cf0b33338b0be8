"""Refunds and sliding windows, for a queue's rate and for a key's. Only the tests move the database's clock."""
import random
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

from clock import Clock, Session
from harness import HOUR, Broker, Case, Queue, fence
from support.checked_broker import CheckedBroker
from support.runner import slow
from support.seeds import SEED
from support.waiting import eventually

Message = dict[str, Any]
SECOND, MINUTE = 1000, 60_000


def setUpModule() -> None:
    global broker, clock
    broker = Broker()
    clock = Clock(broker)


def pop(queue: Queue, batch: int = 100) -> list[Message]:
    return queue.pop(batch=batch)


def refund(*messages: Message, status: str = "completed", **fields: object) -> None:
    broker.post("/ack/batch", acknowledgments=[
        {**fence(message), "status": status, "started": False, **fields} for message in messages])


def has_parked_pop(server: CheckedBroker) -> bool:
    return "\nqueen_parked_pops 1\n" in server.http("GET", "/metrics/prometheus")[1]


@dataclass
class Rate:
    count: int
    seconds: int
    burst: int = 0  # 0: a sliding window

    def allows(self, milliseconds: int) -> float:
        """The most starts from one time to another, both included."""
        period = self.seconds * SECOND
        if self.burst:
            return self.burst + milliseconds * self.count / period
        return self.count * (milliseconds // period + 1)


class QueueRate(Case):
    option = "rate"

    def limit(self, queue: Queue, rate: Rate) -> None:
        queue.configure(**{self.option: f"{rate.count}/{rate.seconds}s", self.option + "Burst": rate.burst,
                           self.option + "Window": "bucket" if rate.burst else "sliding"})
        clock.advance(1)

    def queue(self, rate: Rate, jobs: int = 50, **options: object) -> Queue:
        queue = Queue(broker, leaseTime=86_400, retryLimit=999, **options)
        self.limit(queue, rate)
        broker.push(queue.name, jobs)
        return queue

    def test_each_ending_refunds_once_also_if_it_is_resent(self) -> None:
        for rate in Rate(3, 3600, burst=3), Rate(3, 3600):
            queue = self.queue(rate)
            message = pop(queue)[0]
            for status in "postponed", "postponed", "failed", "dlq", "completed":
                with self.subTest(rate=rate, status=status):
                    refund(message, message, status=status)
                    refund(message, status=status)
                    [message] = pop(queue)

    def test_an_ordered_queue_refunds_an_ack_by_transaction_id(self) -> None:
        queue = self.queue(Rate(1, 3600, burst=1), ordering="partition", ackMode="individual")
        [message] = pop(queue)
        CheckedBroker.ack(broker, message, started=False)
        self.assertEqual(len(pop(queue)), 1)

    def test_a_redelivery_is_refunded_long_after_the_first(self) -> None:
        queue = self.queue(Rate(1, 60, burst=1))
        refund(*pop(queue), status="postponed", delayMs=HOUR)
        clock.advance(HOUR)
        [again] = pop(queue)
        refund(again)
        self.assertEqual((again["offset"], len(pop(queue))), (0, 1))

    def test_only_an_unstarted_job_under_its_live_lease_is_refunded(self) -> None:
        queue = self.queue(Rate(4, 3600))
        started, expired, foreign, bare = (pop(queue, 1)[0] for _ in range(4))
        broker.ack(started, started=True)
        broker.end_lease(expired)
        refund(expired, {**foreign, "leaseId": bare["leaseId"]}, {**bare, "leaseId": ""})
        self.assertEqual(pop(queue), [])

    def test_a_refund_lapses_once_time_has_replaced_its_token(self) -> None:
        for rate in Rate(1, 60, burst=5), Rate(5, 60):
            queue = self.queue(rate)
            early = pop(queue, 1)
            clock.advance(MINUTE)
            self.assertEqual(len(pop(queue)), 5)
            refund(*early)
            self.assertEqual(pop(queue), [], rate)

    def test_a_job_from_before_the_rate_refunds_nothing(self) -> None:
        queue = Queue(broker)
        broker.push(queue.name, 9)
        early = pop(queue, 2)
        self.limit(queue, Rate(2, 60))
        self.assertEqual(len(pop(queue)), 2)
        refund(*early)
        self.assertEqual(pop(queue), [])

    def test_a_refund_does_not_end_a_hold(self) -> None:
        for level in "partition", "queue":
            queue = self.queue(Rate(1, 3600))
            refund(*pop(queue), status="postponed", hold=level, delayMs=MINUTE)
            self.assertEqual(pop(queue), [])
            clock.advance(MINUTE)
            self.assertEqual(len(pop(queue)), 1)

    def test_a_refund_does_not_wait_for_the_limits_lock(self) -> None:
        queue, claim = self.queue(Rate(1, 3600)), Session(broker)
        messages = pop(queue)
        claim.run(f"begin; select pg_advisory_xact_lock(queen._limit_lock({queue.id}, '__QUEUE_MODE__'))")
        refund(*messages)
        claim.run("commit")
        self.assertEqual(len(pop(queue)), 1)

    def test_a_refund_wakes_a_pop_on_either_broker(self) -> None:
        # Other tests have moved the clock, so a new broker would take the first one for dead.
        broker.sql("update queen.brokers set seen_at = queen._clock()")
        other = CheckedBroker("pop: {peer_poll_interval: 50ms}", beside=broker)
        self.addCleanup(other.stop)
        for server in broker, other:
            queue = self.queue(Rate(1, 3600, burst=1))
            message = queue.take()
            with ThreadPoolExecutor() as pool:
                self.assertEqual(server.pop(queue.name, wait="true", timeout=100), [])
                parked = pool.submit(server.take, queue.name, timeout=15_000)
                eventually(lambda: has_parked_pop(server))
                refund(message)
            self.assertEqual(parked.result()["offset"], 1)

    def test_a_window_lets_jobs_start_together_and_frees_each_after_its_period(self) -> None:
        queue = self.queue(Rate(5, 60))
        counts = [len(pop(queue, 2))]
        for step in 20 * SECOND, 40 * SECOND - 1, 1, 20 * SECOND - 1, 1:
            clock.advance(step)
            counts.append(len(pop(queue)))
        self.assertEqual(counts, [2, 3, 0, 2, 0, 3])

    def test_a_window_survives_unthrottle_configure_and_clean_up(self) -> None:
        queue = self.queue(Rate(3, 3600), jobs=2, dedupWindowSeconds=0)
        for message in pop(queue):
            broker.ack(message)
        clock.advance(59 * MINUTE)
        broker.post(queue.path + "/unthrottle", key=None)
        queue.configure(maxRunning=9)
        broker.sql(f"select queen.log_retention_step_v1(id, 'infinity', null, 9, 'retention') "
                   f"from {queue.partitions} p")
        clean_up = f"select queen._delete_unused(array{queue.partitions}, 'infinity')"
        self.assertEqual(broker.sql(clean_up), "1" if self.option == "rate" else "0")
        broker.push(queue.name, 9)
        self.assertEqual(len(pop(queue)), 1)

    @slow
    def test_real_starts_stay_within_the_rate_in_every_window(self) -> None:
        choose = random.Random(SEED)
        clock.advance(-clock.now % HOUR)  # the time decides which charges merge, so a seed needs the same one
        queue = self.queue(Rate(1, 1), jobs=3000)
        held: list[tuple[int, Message]] = []
        started = 0
        for count, burst in (40, 0), (5, 1), (20, 30), (4, 0), (10, 4), (60, 0):
            rate = Rate(count, choose.choice([10, 60]), burst)
            with self.subTest(seed=SEED, rate=rate):
                self.limit(queue, rate)
                starts = self.work(queue, rate, held, choose)
                started += len(starts)
                for i, first in enumerate(starts):
                    for number, last in enumerate(starts[i:], 1):
                        self.assertLessEqual(number, rate.allows(last - first), f"from {first} to {last}")
        self.assertGreater(started, 200, "too few starts to test the rates")

    def work(self, queue: Queue, rate: Rate, held: list[tuple[int, Message]], choose: random.Random) -> list[int]:
        """Pops and acks at random, also jobs that were leased under earlier rates. Returns the times of real starts."""
        since, period = clock.now, rate.seconds * SECOND
        starts: list[int] = []
        deliveries: list[int] = []
        for _ in range(200):
            clock.advance(choose.randrange(choose.choices([1, period // 30, period], [15, 30, 1])[0]))
            batch = choose.choice([1, 1, 1, 2, 8])
            messages = pop(queue, batch)
            starts += [clock.now] * len(messages)
            deliveries += [clock.now] * len(messages)
            held += [(clock.now, message) for message in messages]
            if not rate.burst and len(messages) < batch and clock.now > since + 1.1 * period:
                recent = sum(clock.now - at < period for at in starts)
                late = sum(period <= clock.now - at < 1.1 * period for at in deliveries)  # their refunds may lapse
                self.assertGreaterEqual(recent + late, rate.count, "room is more than a tenth of the period late")
            while held and choose.random() < 0.4:
                at, message = held.pop(choose.choice([-1, choose.randrange(len(held))]))
                if choose.random() < 0.3:
                    broker.ack(message, choose.choice(["completed", "retry"]))
                    continue
                for _ in range(choose.randint(1, 2)):
                    refund(message, status=choose.choice(["completed", "postponed"]))
                if at >= since:
                    starts.remove(at)
        kept = broker.sql("select max(cardinality(charges)) from (select charges from queen.group_limits "
                          "union all select charges from queen.log_consumers) c")
        self.assertLessEqual(int(kept), 16)
        return starts

    def test_a_window_counts_earlier_starts_against_a_new_count(self) -> None:
        queue = self.queue(Rate(4, 60))
        counts = [len(pop(queue))]
        for rate in Rate(6, 60), Rate(2, 60), Rate(7, 3600):
            self.limit(queue, rate)
            counts.append(len(pop(queue)))
        self.assertEqual(counts, [4, 2, 0, 1])


class KeyRate(QueueRate):
    option = "partitionRate"

    def test_an_override_is_a_window_too(self) -> None:
        queue = self.queue(Rate(1, 3600))
        broker.native("PUT", queue.path + "/limits/Def*", {"rate": "7/m", "burst": 2})
        counts = []
        for step in 1, MINUTE - 1, 1:
            clock.advance(step)
            counts.append(len(pop(queue)))
        self.assertEqual(counts, [7, 0, 7])

    def test_a_job_from_before_an_override_refunds_nothing(self) -> None:
        queue = Queue(broker, partitionRateWindow="sliding")
        broker.push(queue.name, 9)
        early = pop(queue, 1)
        broker.native("PUT", queue.path + "/limits/Default", {"rate": "2/m"})
        clock.advance(1)
        self.assertEqual(len(pop(queue)), 2)
        refund(*early)
        self.assertEqual(pop(queue), [])

    def test_one_ack_refunds_the_key_and_the_queue(self) -> None:
        queue = self.queue(Rate(1, 3600))
        queue.configure(rate="1/h")
        clock.advance(1)
        refund(*pop(queue))
        self.assertEqual(len(pop(queue)), 1)
