"""Limits of queues and keys, overrides, holds and fair turns."""
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from harness import HOUR, Broker, Case, Queue, column, fence
from support.waiting import eventually


def setUpModule():
    global broker
    broker = Broker("candidates: {routes: [{queue: 'even-*', source: even}]}\n"
                    "extra_plugins: [{name: even, path: ranked.so, options: {order: running}}]")


def fill(queue, fields=None, **counts):
    broker.post("/push", items=[queue.item(None, partition=key, **fields or {})
                                for key, count in counts.items() for _ in range(count)])
    return queue


def pop(queue, batch=100, **query):
    return broker.pop(queue.name, batch=batch, partitions=batch, **query)


def keys(messages):
    return Counter(column(messages, "partition"))


def limits(queue):
    return broker.get(queue.path + "/limits")


def pass_time(queue, seconds):
    """Refills the queue's buckets and shortens its holds, as that much time would."""
    def earlier(*names):
        return ", ".join(f"{name} = {name} - interval '{seconds} s'" for name in names)

    broker.sql(f"update queen.group_limits set {earlier('rate_at', 'throttled_until')} where queue_id = {queue.id}; "
               f"update queen.log_consumers set {earlier('rate_at', 'throttled_until', 'limited_until')} "
               f"where partition_id in {queue.partitions}")


class Running(Case):
    def test_both_levels_hold_and_each_way_of_ending_makes_room(self):
        queue = fill(Queue(broker, maxRunning=3, maxInFlight=2, retryDelay=HOUR), a=9, b=9)
        held = queue.pop("a") + queue.pop("b")
        self.assertEqual(keys(held), {"a": 2, "b": 1})
        for end in (broker.ack, lambda message: broker.ack(message, "failed"), broker.end_lease,
                    lambda message: broker.ack(message, "dlq")):
            self.assertEqual(pop(queue) + queue.pop("b"), [])
            end(held.pop(0))
            held += pop(queue, wait="true")
            self.assertEqual(len(held), 3)
            self.assertLessEqual(max(keys(held).values()), 2)

    def test_each_group_has_its_own_limit(self):
        queue = fill(Queue(broker, maxRunning=2), a=5)
        self.assertEqual([len(pop(queue, consumerGroup=group, subscriptionMode="all")) for group in "xyx"], [2, 2, 0])

    def test_a_new_limit_counts_the_jobs_that_are_running(self):
        queue = fill(Queue(broker), a=2, b=9)
        queue.pop("a")
        queue.configure(maxRunning=3)
        self.assertEqual(len(pop(queue)), 1)
        queue.configure(maxRunning=4)
        self.assertEqual(len(pop(queue)), 1)

    def test_an_ack_wakes_a_parked_pop_and_may_pop_itself(self):
        queue = fill(Queue(broker, maxRunning=1), a=1, b=1, c=1)
        first = queue.take()
        with ThreadPoolExecutor() as pool:
            parked = pool.submit(queue.take)
            broker.ack(first)
            second = parked.result()
        reply = broker.post("/ack", **fence(second), next={"queue": queue.name, "wait": True})
        self.assert_has(reply["next"], limited=True, partitionsClaimed=1)

    def test_an_expired_lease_whose_cursor_is_locked_still_counts(self):
        queue = fill(Queue(broker, maxRunning=1), a=1, b=1)
        [message] = queue.pop("a")
        broker.end_lease(message)
        with broker.session(f"begin; select 1 from queen.log_consumers where partition_id = '{message['partitionId']}' "
                            "for update;"):
            self.assertEqual(queue.pop("b"), [])
        self.assertEqual(len(queue.pop("b")), 1)
        self.assertFalse(broker.end_lease(message, HOUR)["success"])

    def test_an_ordered_queue_has_limits_too(self):
        queue = fill(Queue(broker, ordering="partition", ackMode="individual", maxRunning=2, partitionRate="1/h"),
                     a=2, b=2, c=2)
        held = pop(queue)
        self.assertEqual(sorted(keys(held).values()), [1, 1])
        for message in held:
            broker.ack(message)
        self.assertEqual(len(pop(queue, wait="true")), 1)
        self.assertEqual([queue.pop(key) for key in "abc"], [[]] * 3)


class Rates(Case):
    def test_every_delivery_spends_a_token_and_no_ack_returns_it(self):
        for options in {"rate": "1/h", "rateBurst": 3}, {"partitionRate": "1/h", "partitionRateBurst": 3}:
            queue = fill(Queue(broker, retryDelay=0, **options), a=9)
            first, second = queue.pop("a", batch=2)
            broker.ack(first)
            broker.ack(second, "failed")
            self.assertEqual(column(queue.pop("a"), "deliveryAttempt"), [2])
            self.assertEqual(queue.pop("a"), [])
            pass_time(queue, 7_300)
            self.assertEqual(len(queue.pop("a", autoAck="true")), 2)
            pass_time(queue, 99_000)
            self.assertEqual(len(queue.pop("a")), 3)

    def test_a_waiting_pop_wakes_for_the_next_token(self):
        for option in "rate", "partitionRate":
            queue = fill(Queue(broker, **{option: "5/s"}), a=3)
            self.assertEqual([queue.take()["offset"] for _ in range(3)], [0, 1, 2])

    def test_a_changed_limit_frees_the_keys_that_it_held(self):
        queue = fill(Queue(broker, maxInFlight=1, partitionRate="1/d"), a=3)
        queue.take()
        queue.configure(maxInFlight=0, partitionRate="100/s")
        self.assertEqual(queue.take()["offset"], 1)

    def test_bad_limits_are_rejected(self):
        queue = Queue(broker)
        for rate in "100", "0/s", "1/0s", "1/31d", "1/w", "1000001/s", " 1/s", 5:
            self.assertEqual(broker.status("POST", "/configure", queue=queue.name, options={"rate": rate}), 400, rate)
            self.assertEqual(broker.status("PUT", queue.path + "/limits/a", rate=rate), 400, rate)
        for body in {"running": -1}, {"running": 1.5}, {"burst": "1"}, {"runing": 1}:
            self.assertEqual(broker.status("PUT", queue.path + "/limits/a", **body), 400, body)
        status, reply = broker.call("POST", "/configure", {"queue": "cumulative", "options": {"maxRunning": 1}})
        self.assertEqual((status, "individual" in reply["error"]), (400, True))


class Holds(Case):
    def test_a_throttled_key_or_queue_needs_no_limit_and_outlasts_acks(self):
        for level, free in ("partition", {"b": 1}), ("queue", {}):
            queue = fill(Queue(broker), a=3, b=1)
            first, second = queue.pop("a", batch=2)
            broker.ack(first, "postponed", delayMs=HOUR, hold=level)
            broker.ack(second)
            queue.configure(maxInFlight=9)
            self.assertEqual(keys(queue.pop("a") + pop(queue)), free)
            self.assertIn("limited", queue.reasons())
            broker.post(queue.path + "/unthrottle")
            self.assertEqual(queue.pop("a")[0]["offset"], 2)

    def test_only_the_holder_of_a_lease_can_throttle(self):
        queue = fill(Queue(broker), a=2)
        [message] = queue.pop("a", batch=1)
        broker.ack({**message, "leaseId": "0" * 36}, "postponed", delayMs=HOUR, hold="queue")
        self.assertEqual(broker.status("POST", "/ack", **fence(message), delayMs=1, hold="queue"), 400)
        self.assertEqual(len(pop(queue)), 1)

    def test_the_longest_override_wins_and_survives_a_deploy(self):
        queue = Queue(broker, maxInFlight=1)
        fill(queue, **dict.fromkeys(("x", "gold-a", "gold-b", "gold-b2"), 9))
        self.assertEqual(len(pop(queue)), 4)
        for key, running in ("gold-*", 2), ("gold-b*", 3), ("gold-b", 0):
            self.assertEqual(broker.ctl("limits", "set", queue.name, key, "--running", str(running)).returncode, 0)
        broker.post("/configure", queue=queue.name, mode="declare", defaults={}, options={"maxInFlight": 1})
        self.assertEqual(keys(pop(queue)), {"gold-a": 1, "gold-b": 8, "gold-b2": 2})
        self.assert_has(limits(queue), running=15, heldKeyCount=3)
        self.assert_has(limits(queue)["heldKeys"][0], reason="running")
        self.assertIn("gold-b*", broker.ctl("limits", "show", queue.name).stdout)
        self.assertEqual([broker.status("DELETE", queue.path + "/limits/gold-b") for _ in range(2)], [200, 404])
        self.assertEqual(broker.using("produce-consume").status("PUT", queue.path + "/limits/x", running=0), 403)

    def test_limited_jobs_are_neither_ready_nor_lag(self):
        for options in {"maxInFlight": 4}, {"maxRunning": 4}, {"rate": "1/h", "rateBurst": 4}:
            queue = fill(Queue(broker, **options), a=30)
            self.assert_has(queue.depth(), ready=4, limited=26)
            pop(queue)
            self.assert_has(queue.depth(), ready=0, limited=26, processing=4)
            self.assertEqual([row["reason"] for row in queue.conditions().values() if row["needsAction"]], [])
            self.assertTrue(queue.reasons() & {"limited", "in_flight_limit"})
            self.assertFalse(queue.lags())

    def test_a_drained_key_is_removed_once_its_bucket_is_full(self):
        queue = fill(Queue(broker, keyed=True, partitionRate="1/h", dedupWindowSeconds=0), a=1)
        broker.ack(queue.take())
        queue.expire()
        for seconds, left in (0, "1"), (3_601, "0"):
            pass_time(queue, seconds)
            broker.sql(f"update queen.log_consumers set created_at = 'epoch' where partition_id in {queue.partitions}; "
                       "update queen.log_partitions set created_at = 'epoch', last_write_at = 'epoch' "
                       f"where queue_id = {queue.id}; select queen.log_key_cleanup_step_v1(10, {queue.id}, "
                       "'00000000-0000-0000-0000-000000000000')")
            self.assertEqual(broker.sql(f"select count(*) from {queue.partitions} p"), left)


class Turns(Case):
    def test_a_pop_is_spread_over_the_keys(self):
        queue = fill(Queue(broker, keyed=True), a=50, b=1, c=50)
        self.assertEqual(keys(pop(queue, 9)), {"a": 4, "b": 1, "c": 4})

    def test_higher_priorities_are_served_first(self):
        queue = fill(fill(fill(Queue(broker, keyed=True), {"priority": 5}, a=1, b=6), {"priority": 2}, c=9), a=9, d=9)
        self.assertEqual(keys(pop(queue, 6)), {"a": 1, "b": 5})
        self.assertEqual(keys(pop(queue, 6)), {"b": 1, "c": 5})

    def test_the_key_with_the_fewest_running_jobs_goes_first(self):
        queue = Queue(broker, "even-1")
        queue.configure(ordering="none", keyed=True)
        fill(queue, slow=99, fast=99)
        held = pop(queue, 80)
        self.assertEqual(keys(held), {"slow": 40, "fast": 40})
        for message in held:
            if message["partition"] == "fast":
                broker.ack(message)
        # The estimate for "slow" falls by one whenever its age doubles, so time cannot close this gap.
        self.assertEqual(keys([queue.take() for _ in range(20)]), {"fast": 20})

    def test_a_job_that_is_released_again_is_offered_again(self):
        queue = Queue(broker, ordering="none", leaseTime=3600)
        queue.start(None)
        queue.push(None)
        for _ in range(3):
            [message] = pop(queue, 3)
            broker.ack(message, "postponed")

    def test_a_held_key_is_not_claimed_again(self):
        queue = fill(Queue(broker, keyed=True, maxInFlight=1, leaseTime=3600), **{f"k{n}": 2 for n in range(50)})
        held = []
        eventually(lambda: held.extend(pop(queue)) or len(held) == 50)
        versions = ("select sum(xmin::text::bigint + xmax::text::bigint) from queen.log_consumers "
                    f"where partition_id in {queue.partitions}")
        before = broker.sql(versions)
        self.assertEqual((pop(queue), broker.sql(versions)), ([], before))
        broker.ack(held[7])
        self.assertEqual(queue.take()["partition"], held[7]["partition"])
