"""Checks every cell of the manual's table of job states, and the cases in which several features meet."""
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

from harness import HOUR, Case, Queue, column, fence, shared_broker, unique
from support.waiting import eventually

MANUAL = Path(__file__).parents[3] / "docs/api/job-states.md"


def setUpModule():
    global broker
    broker = shared_broker()


def prepare(queue, state):
    """Brings the job into a state, and returns its latest delivery, or one that never happened."""
    queue.push(transactionId="old", **({"delayMs": HOUR} if state == "scheduled" else {}))
    if state in ("scheduled", "waiting"):
        return {"partitionId": queue.job()["partitionId"] or str(uuid.uuid4()), "offset": 0, "leaseId": unique()}
    message = queue.take()
    if state in ("cancelled", "held"):
        queue.cancel()
    if status := {"retrying": "failed", "completed": "completed", "dead": "dlq", "cancelled": "postponed"}.get(state):
        broker.ack(message, status, delayMs=HOUR)
    elif state == "suspended":
        broker.wait(message, "go")
    elif state == "removed":
        queue.purge()
    return message


def observe(queue):
    """The job's column in the table, once a timer that is due has fired."""
    def settled():
        job = queue.job()
        return job if job["state"] != "scheduled" or datetime.fromisoformat(job["runAt"]) > datetime.now(UTC) else None

    job = eventually(settled)
    return "held" if job["held"] and job["state"] == "cancelled" else "suspended" if job["waitsFor"] else job["state"]


def redrive(queue, message):
    queue.configure(maxDeliveries=1, redriveQueue=queue.name + "-redriven")
    if broker.end_lease(message)["success"]:
        queue.pop()


def change_mode(queue, mode):
    return broker.call("POST", "/configure", {"queue": queue.name, "mode": "merge",
                                              "options": {"ordering": "partition", "ackMode": mode}})


def chain(queue, message, **fields):
    return broker.post("/transaction", operations=[{"type": "ack", **fence(message), "status": "completed"},
                                                   {"type": "push", "items": [queue.item(**fields)]}])


# An operation that can be rejected returns its status and its body.
OPERATIONS = {
    **{f"Ack `{status}`": lambda q, m, status=status: broker.ack(m, status)
       for status in ("completed", "failed", "retry", "postponed", "dlq")},
    "Last `failed`": lambda q, m: broker.ack(m, "failed", retryLimit=0),
    "Extend the lease": lambda q, m: (broker.post(f"/lease/{m['leaseId']}/extend"), broker.end_lease(m, HOUR))[0],
    "The lease ends": lambda q, m: broker.end_lease(m),
    "Redrive": redrive,
    "Cancel": lambda q, m: q.cancel(),
    "Retry now": lambda q, m: broker.call("POST", q.job_path() + "/retry"),
    "Reschedule": lambda q, m: broker.call("POST", q.job_path() + "/reschedule", {"delayMs": 2 * HOUR}),
    "Replay dead letters": lambda q, m: q.replay(),
    "Signal": lambda q, m: q.signal("go"),
    "Push the id": lambda q, m: q.push(transactionId="new"),
    "Transaction": lambda q, m: chain(q, m, transactionId="new"),
    "Purge": lambda q, m: q.purge(),
    "Expiry": lambda q, m: q.expire(),
    "Seek to the end": lambda q, m: q.seek(toEnd=True)[1],
    "Seek back": lambda q, m: q.seek(timestamp="2000-01-01T00:00:00Z")[1],
    "Order the queue": lambda q, m: change_mode(q, "individual"),
    "Cumulative acks": lambda q, m: change_mode(q, "cumulative"),
}


class Table(Case):
    def check(self, operation, state, cell):
        queue = Queue(broker)
        message = prepare(queue, state)
        self.assertEqual(observe(queue), state)
        response = OPERATIONS[operation](queue, message)
        self.assertEqual(response[0] if isinstance(response, tuple) else 200, int(cell) if cell.isdigit() else 200)
        expected = {"": state, "new": "waiting"}.get(cell, state if cell.isdigit() else cell)
        self.assertEqual(observe(queue), expected)
        if cell == "new":
            self.assert_has(queue.job(), transactionId="new", attempts=0, errors=[], hasSteps=False)
        if (operation, state) == ("Push the id", "held"):
            self.assertEqual(queue.pop(), [])
            broker.ack(message, "postponed")
            broker.post(queue.job_path() + "/retry")  # ends the pause before the next check
        delivered = expected == "waiting" or cell == "retrying"
        self.assertEqual(column(queue.pop(), "jobId"), ["j"] * delivered)

    def test_every_cell(self):
        header, *rows = [[cell.strip() for cell in line.split("|")[1:-1]]
                         for line in MANUAL.read_text().splitlines() if line.startswith("| ")]
        self.assertEqual([row[0] for row in rows if row[0] not in OPERATIONS], [])
        self.assertEqual(len(rows), len(OPERATIONS))
        cells = [(row[0], state, cell) for row in rows for state, cell in zip(header[1:], row[1:], strict=True)]
        with ThreadPoolExecutor(4) as pool:
            for cell, checked in [(cell, pool.submit(self.check, *cell)) for cell in cells]:
                with self.subTest(cell):
                    checked.result()


class Combinations(Case):
    def test_an_ack_frees_the_id_for_a_push_in_its_transaction(self):
        for fields, state in ({}, "waiting"), ({"delayMs": HOUR}, "scheduled"):
            queue = Queue(broker)
            response = chain(queue, queue.start(), **fields)
            self.assertEqual((response["success"], column(response["results"], "duplicate")), (True, [None, None]))
            self.assertEqual(queue.state(), state)

    def test_a_cancelled_job_that_fails_leaves_no_dead_letter(self):
        queue = Queue(broker, retryLimit=0)
        message = queue.start()
        queue.cancel()
        self.assert_has(broker.ack(message, "failed"), success=True, dlq=False)
        self.assertEqual((queue.replay()["replayed"], queue.pop(), queue.state()), (0, [], "cancelled"))

    def test_an_ordered_partition_does_not_wait_for_a_cancelled_job(self):
        for cancel_first in True, False:
            queue = Queue(broker, ordering="partition", ackMode="individual", retryDelay=HOUR)
            message = queue.start()
            queue.push("next")
            if cancel_first:
                queue.cancel()
            broker.ack(message, "failed")
            queue.cancel()
            self.assertEqual(queue.take()["jobId"], "next")

    def test_cancelled_jobs_leave_the_backlog(self):
        for options in {}, {"ordering": "partition", "ackMode": "individual"}:
            queue = Queue(broker, maxPending=3, **options)
            broker.post("/push", items=[queue.item(job) for job in "abc"])
            for left, job in (2, "b"), (1, "c"), (0, "a"):
                queue.cancel(job)
                self.assertEqual(queue.pending(), left)
            eventually(lambda queue=queue: broker.status("POST", "/push", items=[queue.item()]) == 201)

    def test_a_worker_learns_of_a_cancellation_and_still_decides_the_outcome(self):
        queue = Queue(broker)
        broker.post("/push", items=[queue.item(job) for job in "jk"])
        message, _ = queue.pop()
        leases = [message["leaseId"], "unknown"]
        self.assertEqual(broker.post("/lease/check", leaseIds=leases)["cancelled"], [])
        self.assert_has(queue.cancel(), state="cancelled", held=True, finishedAt=None)
        versions = f"select array_agg(xmin::text) from queen.log_runs where partition_id in {queue.partitions}"
        before = broker.sql(versions)
        for caller, cancelled in [(broker.using("produce-consume", [queue.name]), [fence(message)]),
                                  (broker.using(tenant=str(uuid.uuid4())), [])]:
            self.assertEqual(caller.post("/lease/check", leaseIds=leases)["cancelled"], cancelled)
        self.assertEqual(broker.sql(versions), before)
        self.assertEqual(broker.status("POST", "/lease/check", leaseIds=["x"] * 1001), 413)
        for caller in broker.using("read-only"), broker.using(queues=["other"]):
            self.assertEqual(caller.status("POST", "/lease/check", leaseIds=leases), 403)
        with ThreadPoolExecutor(1) as pool:
            result = pool.submit(queue.job, wait="true")
            self.assertTrue(queue.job(wait="true", timeout=100)["held"])
            broker.ack(message, result=7)
            self.assert_has(result.result(), state="completed", held=False, result=7)
        self.assertEqual(broker.post("/lease/check", leaseIds=leases)["cancelled"], [])

    def test_a_replay_skips_a_job_whose_id_is_in_use(self):
        queue = Queue(broker)
        broker.ack(queue.start(payload="old"), "dlq")
        queue.push(payload="new")
        [letter] = queue.dead_letters()
        [skipped] = queue.replay()["skipped"]
        self.assertEqual((letter["jobId"], skipped["id"]), ("j", letter["id"]))
        self.assertIn("job", skipped["reason"])
        self.assertEqual(broker.status("POST", f"/dlq/{letter['id']}/replay"), 409)
        [message] = queue.pop()
        broker.ack(message)
        self.assertEqual((message["data"], queue.replay()["replayed"]), ("new", 1))
        self.assert_has(queue.take(), jobId="j", data="old")

    def test_new_messages_flow_once_a_queue_in_back_off_is_unordered(self):
        for mode in "cumulative", "individual":
            queue = Queue(broker, ordering="partition", ackMode=mode)
            broker.ack(queue.start(None), "failed", delayMs=HOUR)
            queue.configure(ordering="none", ackMode="individual")
            self.assertEqual(queue.start(None, payload="new")["data"], "new")
            self.assertEqual(queue.pop(), [])

    def test_a_cumulative_partition_moves_on_when_its_delayed_message_is_gone(self):
        for expires in True, False:
            queue = Queue(broker, ordering="partition")
            message = queue.start(None)
            broker.ack(message, "failed", delayMs=HOUR)
            if expires:
                queue.expire()
            else:
                broker.post("/messages/{partitionId}/{transactionId}/dead-letter".format(**message))
            self.assertEqual(queue.start(None, payload="new")["data"], "new")

    def test_a_late_completion_of_a_dead_job_fails(self):
        queue = Queue(broker, maxDeliveries=1)
        message = queue.start()
        broker.end_lease(message)
        self.assertEqual((queue.pop(), queue.state()), ([], "dead"))
        self.assertFalse(broker.ack(message)["success"])
        self.assertEqual(queue.state(), "dead")

    def test_a_redelivery_has_the_time_of_the_first_delivery_until_it_fails(self):
        queue = Queue(broker, retryDelay=0, maxDeliveries=0)
        messages = [queue.start("a"), queue.start("b", priority=3)]
        self.assertEqual(column(messages, "firstDeliveredAt"), [None, None])
        broker.sql("update queen.log_runs set first_at = '2020-01-01 00:00Z'::timestamptz "
                   f"+ last_offset * interval '1 h' where partition_id in {queue.partitions}")
        for _ in range(2):
            for message in messages:
                broker.end_lease(message)
            messages = queue.pop()
            self.assertEqual({message["jobId"]: message["firstDeliveredAt"] for message in messages},
                             {"a": "2020-01-01T00:00:00.000000Z", "b": "2020-01-01T01:00:00.000000Z"})
        broker.ack(messages[0], "failed")
        self.assertEqual(column(queue.pop(), "firstDeliveredAt"), [None])

    def test_an_interruption_uses_no_delivery_and_later_pops_report_it(self) -> None:
        for ordering in ("none", "partition"):
            with self.subTest(ordering):
                queue = Queue(broker, ordering=ordering, ackMode="individual", maxDeliveries=1)
                queue.push("started")
                queue.push("prefetched")
                for fields in ({"interrupted": True}, {}):  # the second worker starts neither
                    started, prefetched = sorted(queue.pop(batch=2), key=lambda each: each["offset"])
                    broker.post("/ack/batch", acknowledgments=[
                        {**fence(started), "status": "postponed", **fields},
                        {**fence(prefetched), "status": "postponed"}])
                self.assertEqual({each["jobId"]: (each.get("interrupted"), each["deliveryAttempt"])
                                  for each in queue.pop(batch=2)},
                                 {"started": (True, 1), "prefetched": (None, 1)})

    def test_a_cumulative_queue_takes_an_interruption_as_a_postponement(self) -> None:
        queue = Queue(broker, ordering="partition", ackMode="cumulative")
        message = queue.start(None)
        self.assertFalse(broker.ack({**message, "leaseId": ""}, "postponed", interrupted=True)["success"])
        self.assertTrue(broker.ack(message, "postponed", interrupted=True)["success"])
        self.assertEqual([(each.get("interrupted"), each["deliveryAttempt"]) for each in queue.pop()],
                         [(None, 1)])

    def test_a_purged_job_keeps_its_attempts(self):
        queue = Queue(broker)
        queue.start()
        queue.purge()
        self.assert_has(queue.job(), state="removed", attempts=1, held=False)

    def test_a_seek_over_a_freed_payload_leaves_its_job_completed(self):
        queue = Queue(broker)
        queue.start("unfinished")
        broker.ack(queue.start())
        queue.start("last")
        broker.sql(f"select queen._free_finished(id, now(), 100) from {queue.partitions} p")
        queue.seek(timestamp="2000-01-01T00:00:00Z")
        self.assertEqual((queue.state(), column(queue.pop(), "jobId")), ("completed", ["unfinished", "last"]))
        self.assertEqual(queue.push()["status"], "queued")
