"""The payload in a job's status, and the move of a job to another time."""
from datetime import UTC, datetime, timedelta

from harness import DAY, HOUR, Case, Queue, column, shared_broker

ORDERED = {"ordering": "partition", "ackMode": "individual"}


def setUpModule():
    global broker
    broker = shared_broker(encrypts=True)


def reschedule(queue, job="j", **time):
    return broker.post(queue.job_path(job) + "/reschedule", **time)


class Payloads(Case):
    def test_the_status_has_the_payload_wherever_that_is_stored(self):
        for is_encrypted in False, True:
            queue, payload = Queue(broker, encryptionEnabled=is_encrypted), {"text": "é" * 5000}

            def check(state):
                self.assert_has(queue.job(withData="true"), state=state, data=payload)
                self.assertNotIn("data", queue.job())

            queue.push(payload=payload, delayMs=HOUR, headers={"a": 1})
            check("scheduled")
            reschedule(queue, delayMs=0)
            message = queue.take()
            check("running")
            broker.wait(message, "go")
            check("scheduled")
            queue.signal("go")
            broker.ack(queue.take(), "dlq")
            queue.expire()
            check("dead")

    def test_a_job_gets_its_own_message_of_a_segment_until_that_is_gone(self):
        queue = Queue(broker)
        broker.post("/push", items=[queue.item(job, payload=job) for job in "ijk"])
        self.assertEqual(queue.job(withData="true", wait="true", timeout=10)["data"], "j")
        queue.expire()
        self.assertNotIn("data", queue.job(withData="true"))

    def test_only_readers_and_workers_see_the_payload_and_the_depth(self):
        queue = Queue(broker)
        queue.push()
        for path in queue.job_path() + "?withData=true", queue.path + "/depth":
            for role, status in ("read-only", 200), ("produce-consume", 200), ("write-only", 403):
                self.assertEqual(broker.using(role).call("GET", path)[0], status)
                self.assertEqual(broker.using(role, ["other"]).call("GET", path)[0], 403)


class Moves(Case):
    def test_a_job_moves_both_ways_and_keeps_its_attempts(self):
        endings = {"back-off": (2, lambda message: broker.ack(message, "failed", delayMs=HOUR)),
                   "due retry": (2, lambda message: broker.ack(message, "failed", delayMs=0)),
                   "postponed": (1, lambda message: broker.ack(message, "postponed", delayMs=HOUR)),
                   "lost lease": (2, broker.end_lease)}
        for options in {}, ORDERED:
            for name, (attempt, end) in endings.items():
                with self.subTest(name, **options):
                    queue = Queue(broker, **options)
                    end(queue.start())
                    for minutes in 120, 30:
                        at = datetime.now(UTC).replace(microsecond=0) + timedelta(minutes=minutes)
                        moved = reschedule(queue, deliverAt=at.isoformat())
                        self.assertEqual((datetime.fromisoformat(moved["runAt"]), queue.pop()), (at, []))
                    reschedule(queue, delayMs=50)
                    self.assertEqual(queue.take()["deliveryAttempt"], attempt)

    def test_the_jobs_that_were_delivered_with_it_stay_due(self):
        for options, due in ({}, ["i", "k"]), (ORDERED, ["i"]):
            queue = Queue(broker, **options)
            broker.post("/push", items=[queue.item(job) for job in "ijk"])
            for message in reversed(queue.pop()):
                broker.end_lease(message)
            reschedule(queue, delayMs=HOUR)
            self.assertEqual(column(queue.pop(), "jobId"), due)

    def test_a_bad_time_changes_nothing(self):
        queue = Queue(broker)
        broker.ack(queue.start(), "failed", delayMs=HOUR)
        before = queue.job()
        for body in ({}, {"delayMs": -1}, {"delayMs": "5"}, {"delayMs": 91 * DAY}, {"delayMs": 1e300}, {"delay": 5},
                     {"deliverAt": "2020-01-01T00:00"}, {"deliverAt": "2020-01-01T00:00Z", "delayMs": 1}):
            self.assertEqual(broker.status("POST", queue.job_path() + "/reschedule", **body), 400, body)
        self.assertEqual(queue.job(), before)
