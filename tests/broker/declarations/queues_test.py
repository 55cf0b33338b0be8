"""What an application declares in its code: retry policies, queue options, schedules and debounced jobs."""
import json
import uuid

from harness import DAY, HOUR, Case, Queue, column, shared_broker, unique
from support.waiting import eventually

DEFAULTS = {"ordering": "none", "retryLimit": 9, "leaseTime": 30}


def setUpModule():
    global broker
    broker = shared_broker()


class Retries(Case):
    def fail_until_dead(self, queue, **fields):
        """Returns the `failures` of each delivery."""
        queue.push()
        seen = []
        while queue.state() != "dead":
            message = queue.take()
            seen.append(message.get("failures"))
            self.assertEqual(message["deliveryAttempt"], len(seen))
            broker.ack(message, "failed", **fields)
        return seen

    def test_the_limit_of_an_ack_replaces_those_of_the_queue(self):
        for options, fields, deliveries in [
                ({"retryLimit": 1}, {}, 2), ({"retryLimit": 5}, {"retryLimit": 0}, 1),
                ({"retryLimit": 1, "maxDeliveries": 2}, {"retryLimit": 3}, 4),
                ({"retryLimit": 5, "maxDeliveries": 2}, {}, 2),
                ({"retryLimit": 0, "ordering": "partition", "ackMode": "individual"}, {"retryLimit": 2}, 3)]:
            with self.subTest(options=options, fields=fields):
                self.assertEqual(self.fail_until_dead(Queue(broker, **options), **fields),
                                 [None, *range(1, deliveries)])

    def test_max_deliveries_still_stops_a_job_that_crashes_its_worker(self):
        queue = Queue(broker, maxDeliveries=2)
        broker.ack(queue.start(), "failed", retryLimit=9)
        for status in "postponed", "retry":
            broker.ack(queue.take(), status)
        message = queue.take()
        self.assert_has(message, failures=1, deliveryAttempt=3)
        broker.end_lease(message)
        self.assertEqual((queue.pop(), queue.state()), ([], "dead"))

    def test_an_invalid_limit_is_rejected(self):
        message = Queue(broker).start()
        for limit in -1, 1_000_001, 1.5, "3":
            self.assertEqual(broker.status("POST", "/ack", **message, status="failed", retryLimit=limit), 400, limit)

    def test_configure_warns_if_max_deliveries_cuts_the_retries_short(self):
        queue = Queue(broker, maxDeliveries=10)
        for limit, warned in (9, False), (10, True):
            result = broker.ctl("queues", "configure", queue.name, f"retryLimit={limit}", "--merge")
            self.assertEqual("maxDeliveries" in result.stderr, warned, result.stderr)


class DeclaredOptions(Case):
    def setUp(self):
        self.queue = Queue(broker, unique())

    def declare(self, options=None, caller=None, **fields):
        given = {} if options is None else {"options": options}
        return (caller or broker).call("POST", "/configure", {
            "queue": self.queue.name, "mode": "declare", "defaults": DEFAULTS, **given, **fields})

    def options(self):
        return broker.get(self.queue.path + "/options")["options"]

    def test_only_a_changed_declaration_overrides_the_operator(self):
        self.assertEqual(broker.call("GET", self.queue.path + "/options")[1]["error"], "Queue not found")
        declared = {"retryLimit": 1, "maxInFlight": 4, "retryDelay": 50}
        self.declare(declared)
        self.assert_has(self.options(), ordering="none", leaseTime=30, **declared)
        self.queue.configure(retryLimit=2, leaseTime=99)
        for options, applied, expected in [
                (declared, [], {"retryLimit": 2}), (None, [], {"retryLimit": 2, "maxInFlight": 4}),
                ({**declared, "maxInFlight": 5}, ["maxInFlight"], {"retryLimit": 2, "maxInFlight": 5}),
                ({}, sorted(declared), {"retryLimit": 9, "maxInFlight": 0})]:
            self.assertEqual(self.declare(options)[1]["applied"], applied)
            self.assert_has(self.options(), leaseTime=99, **expected)
        self.assertIn("retryDelay", broker.get(self.queue.path + "/options")["unsetOptions"])

    def test_a_deleted_queue_comes_back_as_declared(self):
        queue = self.queue
        self.declare({"retryLimit": 1})
        enqueue = f"select queen.enqueue_batch('{json.dumps([queue.item()])}')"
        for name, use in [("push", queue.push), ("timer", lambda: queue.push(delayMs=1)), ("declare", self.declare),
                          ("enqueue", lambda: broker.sql(enqueue)), ("pop", lambda: broker.pop(queue.name))]:
            with self.subTest(name):
                broker.native("DELETE", queue.path)
                use()
                eventually(lambda: broker.status("GET", queue.path) == 200)
                self.assert_has(self.options(), ordering="none", retryLimit=1, leaseTime=30)
                if name not in ("pop", "declare"):
                    self.assertEqual(queue.take().get("jobId"), "j")

    def test_a_declaration_belongs_to_its_tenant(self):
        self.declare({})
        other = broker.using(tenant=str(uuid.uuid4()))
        other.push(self.queue.name)
        self.assertEqual(other.get(self.queue.path + "/options")["options"]["ordering"], "partition")

    def test_a_rejected_declaration_changes_nothing(self):
        self.declare({"retryLimit": 1})
        self.queue.push()
        for caller in (broker.using("produce-consume"), broker.using("write-only"), broker.using("read-only"),
                       broker.using(queues=["other"])):
            self.assertEqual(self.declare({"retryLimit": 2}, caller)[0], 403)
        for fields in ({"options": {"retryLimit": "x"}}, {"options": {"unknown": 1}}, {"defaults": []},
                       {"options": {}, "defaults": {"unknown": 1}},
                       {"options": {"ordering": "partition", "ackMode": "cumulative"}}):
            self.assertEqual(self.declare(**fields)[0], 400, fields)
        self.assertEqual(self.declare({"retryLimit": 1}, broker.using("read-write"))[1]["applied"], [])
        self.assert_has(self.options(), retryLimit=1, ordering="none")

    def test_a_limited_token_cannot_reach_another_queue_through_the_defaults(self):
        limited = broker.using(queues=[self.queue.name])
        for fields in {"redriveQueue": "other"}, {"namespace": "other"}:
            self.assertEqual(self.declare(fields, limited)[0], 403, fields)
            self.assertIn(self.declare(None, limited, defaults=fields)[0], (400, 403), fields)


class DeclaredTimers(Case):
    def schedule(self, queue, key):
        broker.post("/timers", operations=[{"op": "schedule", "queue": queue.name, "timerKey": key, "everyMs": DAY,
                                            "delayMs": DAY, "txn": "t", "payload": "MQ=="}])
        return {"queue": queue.name, "timerKey": key}

    def test_an_owner_removes_only_its_own_stale_timers(self):
        queue, second, owner = Queue(broker), Queue(broker), unique()
        kept, stale, fresh, foreign, unowned = (self.schedule(queue, f"schedule:{n}") for n in range(5))
        elsewhere, missing = self.schedule(second, "schedule:0"), {"queue": queue.name, "timerKey": "missing"}
        broker.post("/timers/declare", owner="another", timers=[foreign])
        self.assertEqual(
            broker.post("/timers/declare", owner=owner, timers=[kept, stale, elsewhere, missing], queues=[queue.name]),
            {"missing": [missing], "removed": [], "unowned": [fresh, unowned]})
        broker.sql("update queen.log_timers set declared_at = declared_at - interval '2 hours'")
        self.assertEqual(broker.post("/timers/declare", owner=owner, timers=[fresh])["removed"], [])
        self.schedule(queue, stale["timerKey"])
        for caller, removed in [(broker.using(tenant=str(uuid.uuid4())), []),
                                (broker.using("produce-consume", [queue.name]), [stale]), (broker, [elsewhere])]:
            self.assertEqual(caller.post("/timers/declare", owner=owner, timers=[kept], removeAfterMs=HOUR)["removed"],
                             removed)
        self.assertEqual(column(queue.timers(), "timerKey"), column([kept, fresh, foreign, unowned], "timerKey"))
        self.assertEqual(broker.post("/timers/declare", queues=[queue.name])["unowned"], [unowned])

    def test_invalid_and_forbidden_requests(self):
        timer = {"queue": "q", "timerKey": "k"}
        for caller, body, status in [
                (broker, {"timers": [timer]}, 400), (broker, {"owner": "o", "timers": [timer] * 1001}, 413),
                (broker, {"owner": "o", "removeAfterMs": -1}, 400), (broker, {"owner": "o\0", "timers": []}, 400),
                (broker, {"owner": "o", "removeAfterMs": 2**62}, 400), (broker, {"retentionMs": HOUR}, 400),
                (broker.using("read-only"), {"owner": "o"}, 403), (broker.using(queues=["x"]), {"queues": ["q"]}, 403),
                (broker.using(queues=["x"]), {"owner": "o", "timers": [timer]}, 403)]:
            with self.subTest(str(body)[:80]):
                self.assertEqual(caller.status("POST", "/timers/declare", **body), status)


class Debounce(Case):
    def setUp(self):
        self.queue = Queue(broker)

    def item(self, payload, job=None, **fields):
        return self.queue.item(job, **{"payload": payload, "transactionId": f"call-{payload}", "debounceKey": "doc",
                                       "delayMs": HOUR, **fields})

    def call(self, *arguments, **fields):
        return broker.post("/push", items=[self.item(*arguments, **fields)])[0]

    def run_next(self):
        self.queue.make_timers_due()
        return self.queue.take()

    def test_the_newest_call_wins_by_every_path(self):
        def enqueue(items):
            broker.sql(f"select queen.enqueue_batch('{json.dumps(items)}')")
            eventually(lambda: broker.sql("select count(*) from queen.log_staged") == "0")

        for name, send in [("push", lambda items: broker.post("/push", items=items)), ("enqueue", enqueue),
                           ("transaction", lambda items: broker.post("/transaction", operations=[
                               {"type": "push", "items": items}]))]:
            for job in None, "j":
                with self.subTest(name, job=job):
                    self.setUp()
                    for calls in [1], [2, 3], [1], [3, 2]:  # the last two are resends
                        send([self.item(n, job, taskName="index") for n in calls])
                    self.assertEqual(len(self.queue.timers()), 1)
                    message = self.run_next()
                    self.assert_has(message, data=3, jobId=job)
                    broker.ack(message)
                    send([self.item(3, job)])
                    self.assertEqual((self.queue.timers(), self.queue.pop()), ([], []))
                    send([self.item(4, job)])
                    self.assertEqual(self.run_next()["data"], 4)

    def test_calls_postpone_the_run_up_to_the_longest_wait(self):
        def due_after(payload, **fields):
            self.call(payload, **fields)
            return self.queue.timers()[0]["deliverAt"]

        first, later = due_after(1, maxWaitMs=3 * HOUR), due_after(2, delayMs=2 * HOUR, maxWaitMs=3 * HOUR)
        capped = due_after(3, delayMs=DAY, maxWaitMs=3 * HOUR)
        self.assertTrue(first < later < capped)
        self.assertEqual(due_after(4, delayMs=2 * DAY, maxWaitMs=3 * HOUR), capped)
        self.assertEqual(self.run_next()["data"], 4)
        self.assertGreater(due_after(5, delayMs=DAY, maxWaitMs=3 * HOUR), capped)

    def test_a_call_during_a_tracked_run_waits_for_it(self):
        self.call(1, "j")
        running = self.run_next()
        self.assertEqual(self.call(2, "j")["status"], "queued")
        self.queue.make_timers_due()
        eventually(lambda: broker.sql("select deliver_at > now() from queen.log_timers "
                                      f"where queue = '{self.queue.name}'") == "t")
        self.assertEqual((self.queue.pop(), self.queue.state()), ([], "running"))
        broker.ack(running)
        self.assert_has(self.run_next(), data=2, jobId="j", deliveryAttempt=1)

    def test_a_call_during_the_firing_causes_another_run(self):
        """The broker has read the timer, and waits for an advisory lock before it checks its claim."""
        broker.sql("""
            alter function queen._lock_timers rename to _lock_timers_at_once;
            create function queen._lock_timers(uuid[], text[], text[], uuid[]) returns tid[] language plpgsql as $$
            begin
                perform pg_advisory_xact_lock_shared(1);
                return queen._lock_timers_at_once($1, $2, $3, $4);
            end $$""")
        for job in None, "j":
            with self.subTest(job):
                self.setUp()
                self.call(1, job)
                with broker.session("select 1 from pg_advisory_lock(1);"):
                    self.queue.make_timers_due()
                    eventually(lambda: self.queue.timers()[0]["claimed"])
                    self.assertEqual(self.call(2, job)["status"], "queued")
                first = self.queue.take()
                self.assert_has(first, data=1, jobId=job)
                broker.ack(first)
                self.assert_has(self.run_next(), data=2, jobId=job)
                self.assertEqual(self.queue.timers(), [])

    def test_invalid_items_are_rejected(self):
        for fields in ({"debounceKey": "k" * 201}, {"debounceKey": ""}, {"debounceKey": "a\n"}, {"debounceKey": 1},
                       {"maxWaitMs": -1}, {"maxWaitMs": "1"}, {"maxWaitMs": 2**62}):
            with self.subTest(str(fields)[:40]):
                item = self.item(1, **fields)
                self.assertEqual(broker.status("POST", "/push", items=[item]), 400)
                self.assertIn("22023", broker.sql_error(f"select queen.enqueue_batch('{json.dumps([item])}')"))

    def test_a_purge_and_a_cancellation_remove_a_waiting_call(self):
        for n, remove in enumerate([self.queue.purge, self.queue.cancel]):
            self.call(n, "j")
            remove()
            self.assertEqual(self.queue.timers(), [])
