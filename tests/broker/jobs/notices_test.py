"""Failure notices for every ending."""
import uuid
from concurrent.futures import ThreadPoolExecutor

from harness import DAY, HOUR, Broker, Case, Queue, column
from support.waiting import eventually


def setUpModule():
    global broker
    broker = Broker(f"encryption: {{key: {'a' * 64}}}")


def subscribed(**options):
    queue = Queue(broker, **options)
    worker = broker.using("produce-consume", [queue.name])
    return queue, Queue(worker, worker.post(queue.path + "/notices")["queue"])


def recorded(queue):
    return int(broker.sql(f"select count(*) from queen.notices where queue_id = {queue.id}"))


def all_notices(queue, notices):
    eventually(lambda: recorded(queue) == 0 and not notices.timers())
    return column(notices.pop(batch=1000, autoAck="true"), "data")


def crash(queue):
    broker.end_lease(queue.take())
    broker.end_lease(queue.take())
    eventually(lambda: queue.pop() == [] and queue.pending() == 0)


def expire_while_retrying(queue):
    broker.ack(queue.take(), "retry", delayMs=HOUR)
    queue.expire("max_wait_time_eviction")


class Endings(Case):
    def test_a_lease_that_ends_during_an_expiry_loses_no_notice(self):
        queue, _ = subscribed(leaseTime=600)
        queue.start()
        outcomes = {broker.sql(f"""
            begin;
            create temporary sequence readings;
            create or replace function queen._clock() returns timestamptz language sql
                as $$ select now() + interval '11 minutes' * (nextval('readings') > {reading})::integer $$;
            select from {queue.partitions} p,
                queen.log_retention_step_v1(id, now() + interval '1 s', null, 1000, 'max_wait_time_eviction');
            select (select count(*) from queen.log_runs where partition_id in {queue.partitions}) || ' left, '
                   || count(*) || ' notices' from queen.notices where queue_id = {queue.id};
            rollback""") for reading in range(8)}
        self.assertEqual(outcomes, {"1 left, 0 notices", "0 left, 1 notices"})

    def test_each_ending_has_one_notice_with_the_arguments(self):
        endings = [
            ({}, lambda queue: broker.ack(queue.take(), "dlq", error="boom", errorType="E"),
             {"cause": "failed", "error": "boom", "errorType": "E", "attempts": 1}),
            ({"retryLimit": 0, "deadLetterQueue": False, "dlqAfterMaxRetries": False},
             lambda queue: broker.ack(queue.take(), "failed"), {"cause": "failed"}),
            ({"maxDeliveries": 2}, crash, {"cause": "failed", "errorType": "MaxDeliveriesReached", "attempts": 2}),
            ({"maxDeliveries": 2, "redriveQueue": "redriven"}, crash, {"cause": "failed"}),
            ({}, lambda queue: queue.expire("max_wait_time_eviction"), {"cause": "expired", "attempts": 0}),
            ({}, expire_while_retrying, {"cause": "expired", "attempts": 1})]
        for job in "j", None:
            for options, end, expected in endings:
                with self.subTest(job=job, options=options, expected=expected):
                    queue, notices = subscribed(**options)
                    queue.push(job, payload={"id": 7}, taskName="t", transactionId="x", headers={"h": "1"})
                    end(queue)
                    queue.expire()
                    [notice] = all_notices(queue, notices)
                    self.assert_has(notice, queue=queue.name, state="dead", jobId=job, taskName="t", data={"id": 7},
                                    transactionId="x", headers={"h": "1"}, **expected)

    def test_a_job_is_cancelled_while_it_waits_or_sleeps(self):
        queue, notices = subscribed()
        message = queue.start("sleeps", payload="s")
        broker.save(message, "reserved", 5)
        broker.wait(message, "nap")
        queue.push("waits", payload="w")
        queue.push("later", payload="l", delayMs=DAY)
        broker.post(f"/jobs/{queue.name}", action="cancel")
        found = {notice["jobId"]: notice for notice in all_notices(queue, notices)}
        self.assertEqual({job: (notice["state"], notice["data"]) for job, notice in found.items()},
                         {"sleeps": ("cancelled", "s"), "waits": ("cancelled", "w"), "later": ("cancelled", "l")})
        queue.push("sleeps")
        steps = notices.broker.native("GET", queue.steps_path("sleeps", uid=found["sleeps"]["uid"]))["steps"]
        self.assertEqual(column(steps, "value"), [5])
        self.assertEqual(broker.sql("select count(*) from queen.notice_segments"), "0")

    def test_a_notice_waits_for_a_held_job_and_is_dropped_if_that_completes(self):
        for status, count in ("completed", 0), ("failed", 1):
            queue, notices = subscribed()
            message = queue.start()
            queue.cancel()
            broker.sql("select count(*) from queen.take_notices_v1(100)")
            self.assertEqual((recorded(queue), notices.pop()), (1, []))
            broker.ack(message, status)
            self.assertEqual(len(all_notices(queue, notices)), count)

    def test_a_broker_that_has_not_sent_a_notice_lets_another_go_first(self):
        queue, notices = subscribed()
        message = queue.start()
        queue.cancel()  # the notice stays, because the job is held
        first, second = uuid.uuid4(), uuid.uuid4()
        takes = "".join(f"""
            update queen.notices set due_at = queen._clock() - interval '{overdue} s' where queue_id = {queue.id};
            select count(*) from queen.take_notices_v1(100, '{taker}') where queue = '{queue.name}$failures';"""
                        for taker, overdue in ((first, 0), (first, 4), (second, 0), (first, 6)))
        counts = broker.sql(f"""begin; update queen.notices set facts = facts - 'state' where queue_id = {queue.id};
            create or replace function queen._clock() returns timestamptz language sql as 'select now()';
            {takes} rollback""")
        self.assertEqual(counts.split(), ["1", "0", "1", "1"])
        broker.ack(message, "failed")
        self.assertEqual(len(all_notices(queue, notices)), 1)

    def test_purges_retention_named_groups_and_unsubscribed_queues_have_none(self):
        queue, notices = subscribed()
        for remove in queue.purge, queue.expire:
            queue.push(None)
            remove()
        queue.push(None)
        broker.ack(queue.take(consumerGroup="g", subscriptionMode="all"), "dlq", consumerGroup="g")
        self.assertEqual(all_notices(queue, notices), [])
        other = Queue(broker)
        broker.ack(other.start(), "dlq")
        self.assertEqual((recorded(other), broker.status("GET", other.path + "$failures")), (0, 404))

    def test_many_jobs_of_one_segment(self):
        queue, notices = subscribed()
        broker.post("/push", items=[queue.item(f"j{n}", payload=n) for n in range(500)])
        self.assertEqual(broker.ctl("jobs", "list", queue.name, "--cancel").returncode, 0)
        self.assertEqual(sorted(column(all_notices(queue, notices), "data")), list(range(500)))


class CompletionAfterCancellation(Case):
    def setUp(self) -> None:
        self.queue, self.notices = subscribed()
        self.message = self.queue.start()
        self.queue.cancel()

    def set_due(self, time: str) -> str:
        return f"update queen.notices set due_at = '{time}' where queue_id = {self.queue.id};"

    def test_the_job_completes_while_its_notice_is_taken(self) -> None:
        def waiting() -> int:
            return int(broker.sql("select count(*) from pg_locks where not granted"))

        # Only this transaction sees the lookup that pauses after it has read the job.
        take = f"""begin; {self.set_due('epoch')}
            create or replace function queen._job_at(p_pid uuid, p_offset bigint) returns setof queen.jobs
            language plpgsql stable as $$ begin
                return query select * from queen.jobs where partition_id = p_pid and "offset" = p_offset;
                perform pg_advisory_xact_lock(1);
            end $$;
            select count(*) from queen.take_notices_v1(1); rollback"""
        with ThreadPoolExecutor(2) as pool, broker.session("select pg_advisory_lock(1);"):
            taken = pool.submit(broker.sql, take)
            eventually(waiting)
            acked = pool.submit(broker.ack, self.message)
            eventually(lambda: acked.done() or waiting() > 1)
        self.assertEqual((taken.result(), acked.result()["success"], self.queue.state()), ("0", True, "completed"))
        self.assertEqual(all_notices(self.queue, self.notices), [])

    def test_the_id_is_used_again_before_the_notice_is_taken(self) -> None:
        broker.sql(self.set_due("infinity"))
        broker.ack(self.message)
        self.queue.push()
        broker.sql(self.set_due("epoch"))
        self.assertEqual(all_notices(self.queue, self.notices), [])

    def test_an_expired_lease_cannot_complete_the_job_after_its_notice(self) -> None:
        broker.end_lease(self.message)
        self.assertEqual(len(all_notices(self.queue, self.notices)), 1)
        self.assertEqual((broker.ack(self.message)["success"], self.queue.state()), (False, "cancelled"))


class Retries(Case):
    def test_a_retry_drops_a_notice_that_has_not_started(self):
        queue, notices = subscribed()
        broker.ack(queue.start(), "dlq", error="first")
        eventually(lambda: broker.get(f"/jobs/{notices.name}", state="waiting")["jobs"])
        self.assertFalse(queue.job()["hookRan"])
        broker.post(queue.job_path() + "/retry")
        broker.ack(queue.take(), "dlq", error="second")
        self.assertEqual(column(all_notices(queue, notices), "error"), ["second"])
        self.assertTrue(queue.job()["hookRan"])
        self.assertIn("hook has already run", broker.ctl("jobs", "retry", queue.name, "j").stderr)


class Access(Case):
    def test_a_notice_is_encrypted_like_its_job(self):
        queue, notices = subscribed(encryptionEnabled=True)
        broker.ack(queue.start(payload="secret"), "dlq")
        self.assertEqual(notices.take()["data"]["data"], "secret")
        self.assertTrue(broker.get(notices.path + "/options")["options"]["encryptionEnabled"])

    def test_it_has_the_rights_of_its_queue_and_goes_with_it(self):
        queue, notices = subscribed()
        for stranger, status in (broker.using(queues=["other"]), 403), (broker.using(tenant=str(uuid.uuid4())), 404):
            self.assertEqual(stranger.status("GET", notices.path), status)
            self.assertEqual(stranger.status("POST", queue.path + "/notices"), status)
        self.assertEqual(broker.status("POST", notices.path + "/notices"), 400)
        broker.native("DELETE", queue.path)
        self.assertEqual(broker.status("GET", notices.path), 404)
