"""Workers' reports, conditions, lag and schedules."""
import uuid

from harness import DAY, HOUR, Case, Queue, column, shared_broker, unique
from support.waiting import eventually


def setUpModule():
    global broker
    broker = shared_broker()


def report(queue, caller=None, tasks=("t",), **fields):
    return (caller or broker).call("POST", "/workers", {
        "id": queue.name, "app": "shop", "host": "<h>", "pid": 7, "queues": [{"name": queue.name, "tasks": tasks}],
        **fields})


def workers(queue):
    return broker.get("/workers", queue=queue.name)["workers"]


def fall_silent(queue):
    queue.conditions()  # stores the pops so far
    broker.sql(f"update queen.workers set seen_at = seen_at - interval '30 s' where id = '{queue.name}'; "
               f"update queen.queue_events set at = at - interval '30 s' where queue_id = {queue.id}")


def alarms(queue):
    return {reason: row.get("taskName") for reason, row in queue.conditions().items() if row["needsAction"]}


class Groups(Case):
    def test_the_advice_for_a_forgotten_group_says_what_it_retains_and_how_to_delete_it(self):
        queue = Queue(broker, retentionEnabled=True, completedRetentionSeconds=60)
        queue.push()
        queue.take(consumerGroup="de bug", autoAck="true")
        broker.post("/push", items=[{"queue": queue.name, "payload": 0}])
        queue.conditions()  # stores the pop
        broker.sql(f"delete from queen.queue_events where queue_id = {queue.id}")
        self.assertRegex(queue.conditions()["no_consumer"]["nextStep"],
                         rf"keeps retention .* \(1 so far\).* queenctl groups delete 'de bug' '?{queue.name}")


class Workers(Case):
    def test_a_worker_is_live_lost_or_stopped_and_holds_jobs(self):
        queue = Queue(broker)
        self.assertEqual(report(queue, broker.using("produce-consume", [queue.name]))[0], 200)
        queue.push()
        queue.take(consumerId=queue.name)
        self.assert_has(queue.job()["worker"], host="<h>", pid=7, state="live")
        fall_silent(queue)
        self.assertEqual(column(workers(queue), "state"), ["lost"])
        self.assertRegex(broker.ctl("workers", "list", queue.name).stdout, "lost +shop +<h> +7")
        report(queue, stopped=True)
        self.assertEqual(column(workers(queue), "state"), ["stopped"])

    def test_labels_and_groups_of_another_type_are_rejected(self):
        queue = Queue(broker)
        self.assertEqual(report(queue, labels={"a": 1})[0], 400)
        for groups in "g", ["g"]:
            self.assertEqual(report(queue, queues=[{"name": queue.name, "groups": groups}])[0], 400, groups)
        self.assertEqual(workers(queue), [])

    def test_a_worker_may_list_the_workers_of_its_own_queues(self):
        queue = Queue(broker)
        worker = broker.using("produce-consume", [queue.name])
        report(queue)
        self.assertEqual(column(worker.get("/workers", queue=queue.name)["workers"], "state"), ["live"])
        self.assertEqual(worker.get("/workers", queue=queue.name + "$failures")["workers"], [])
        self.assertEqual(worker.status("GET", "/workers?queue=other"), 403)

    def test_reports_are_bounded_and_stay_with_their_tenant(self):
        queue = Queue(broker)
        for fields in ({"id": ""}, {"pid": "x"}, {"jobs": [{}] * 11}, {"queues": [{"name": "\0"}]},
                       {"app": "x" * 70_000}):
            self.assertIn(report(queue, **fields)[0], (400, 413), fields)
        self.assertEqual(report(queue, broker.using("produce-consume", ["other"]))[0], 403)
        self.assertEqual(report(queue, broker.using(tenant=str(uuid.uuid4())), host="a\0b")[0], 200)
        self.assertEqual(workers(queue), [])


class Conditions(Case):
    def test_a_backlog_without_a_live_worker(self):
        queue = Queue(broker)
        report(queue)
        message = queue.start()
        self.assertEqual(alarms(queue), {})
        fall_silent(queue)
        self.assertEqual(alarms(queue), {"no_worker": None})
        for _ in range(5):
            fall_silent(queue)
        self.assertEqual(alarms(queue), {"no_worker": None})
        [listed] = [row for row in broker.get("/resources/conditions")["conditions"] if row["queue"] == queue.name]
        self.assertIn("Start a worker", listed["nextStep"])
        broker.post(f"/lease/{message['leaseId']}/extend", seconds=60)
        self.assertEqual(alarms(queue), {})

    def test_an_unknown_task_until_a_worker_knows_it(self):
        queue = Queue(broker)
        report(queue)
        broker.ack(queue.start(), "postponed", delayMs=HOUR, taskName="new", errorType="UnknownTask")
        self.assertEqual(alarms(queue), {"unknown_task": "new"})
        report(queue, tasks=["new"])
        self.assertEqual(alarms(queue), {})

    def test_a_job_that_waits_for_a_correction_of_its_code(self):
        queue = Queue(broker)
        report(queue, tasks=["order"])
        broker.ack(queue.start(), "postponed", delayMs=HOUR, taskName="order", errorType="CodeError",
                   error="enqueue in a step")
        self.assertEqual(alarms(queue), {"code_error": "order"})
        [job] = broker.get(f"/jobs/{queue.name}", errorType="CodeError")["jobs"]
        self.assertEqual(job["lastError"], "enqueue in a step")

    def test_an_untracked_task_whose_leases_keep_expiring(self):
        queue = Queue(broker, maxDeliveries=4)
        queue.push(None, taskName="kills")
        for _ in range(4):
            broker.end_lease(queue.take())
        eventually(lambda: queue.pop() == [] and queue.dead_letters())
        self.assertEqual(alarms(queue)["crashing"], "kills")
        self.assertEqual(column(queue.dead_letters(), "taskName"), ["kills"])

    def test_only_a_job_that_waits_is_lag(self):
        for options in {}, {"ordering": "partition"}, {"ordering": "partition", "ackMode": "individual"}:
            queue = Queue(broker, **options)
            queue.start(None)
            self.assertFalse(queue.lags())
            broker.sql("update queen.queue_stats set waits_oldest = waits_oldest - interval '1 h' "
                       f"where queue_id = {queue.id}")
            self.assertFalse(broker.get("/resources/search/queues", queue=queue.name)["rows"][0]["lagSeconds"])
            queue.push(None)
            self.assertTrue(queue.lags())


class Seeks(Case):
    def test_a_partition_moves_to_an_offset_within_a_segment(self):
        for options in {}, {"ordering": "partition"}, {"ordering": "partition", "ackMode": "individual"}:
            queue = Queue(broker, **options)
            broker.post("/push", items=[queue.item(None)] * 5)
            path = f"/consumer-groups/g/queues/{queue.name}/partitions/Default/seek"
            for offset in 3, 1, 5:
                self.assert_has(broker.post(path, offset=offset), targetOffset=offset, seekToEnd=False)
                self.assertEqual(column(queue.pop(consumerGroup="g", batch=9), "offset"), [*range(offset, 5)])
        self.assertEqual([broker.status("POST", path, offset=offset) for offset in (6, -1, 0.5, "1")], [400] * 4)
        self.assertEqual(queue.seek(offset=0)[0], 400)
        queue.expire()
        self.assertIn("to offset 5",
                      broker.ctl("groups", "seek", "g", queue.name, "--partition=Default", "--offset=0").stdout)


class Schedules(Case):
    def setUp(self):
        self.queue = Queue(broker)
        self.declare()

    def declare(self):
        broker.native("POST", "/timers", [{
            "op": "schedule", "queue": self.queue.name, "timerKey": "a/b", "everyMs": DAY, "txn": unique(),
            "payload": "MQ==", "jobId": "j", "taskName": "t"}])
        broker.post("/timers/declare", owner=self.queue.name, timers=[{"queue": self.queue.name, "timerKey": "a/b"}])

    def schedule(self):
        return broker.get("/schedules", queue=self.queue.name)["schedules"][0]

    def occur(self):
        before = self.schedule()["nextAt"]
        self.queue.make_timers_due()
        eventually(lambda: self.schedule()["nextAt"] > before)

    def test_runs_and_skipped_occurrences_are_shown(self):
        self.assert_has(self.schedule(), owner=self.queue.name, taskName="t", lastAt=None, skipped=0)
        self.assertEqual(broker.ctl("schedules", "run", self.queue.name, "a/b").returncode, 0)
        self.assert_has(self.queue.take(), jobId="j", data=1)
        self.assertEqual(broker.status("POST", f"/schedules/{self.queue.name}/run/a/b"), 409)
        self.occur()
        self.assert_has(self.schedule(), skipped=1)
        self.assertIn(self.schedule()["lastAt"], broker.ctl("schedules", "list").stdout)

    def test_pages_continue_after_their_last_schedule(self):
        keys = [f"é:{number:04}" for number in range(1200)]
        for start in range(0, len(keys), 200):
            broker.native("POST", "/timers", [
                {"op": "schedule", "queue": self.queue.name, "timerKey": key, "everyMs": DAY, "txn": key,
                 "payload": "MQ=="} for key in keys[start:start + 200]])
        first = broker.get("/schedules", queue=self.queue.name, limit=1000)
        last = broker.get("/schedules", queue=self.queue.name, limit=201, after=first["next"])
        self.assert_has(last, total=1201, next=None)
        self.assertEqual(column(first["schedules"] + last["schedules"], "timerKey"), ["a/b", *keys])
        listed = broker.ctl("schedules", "list", self.queue.name).stdout.splitlines()
        self.assertEqual([line.split()[1] for line in listed[2:]], keys)
        for other in "x", "1:9:q":
            self.assertEqual(broker.status("GET", f"/schedules?queue={self.queue.name}&after={other}"), 400, other)

    def test_a_pause_survives_a_deploy(self):
        broker.ctl("schedules", "pause", self.queue.name, "a/b")
        self.declare()
        self.occur()
        self.assertEqual(self.queue.pop(), [])
        self.assert_has(self.schedule(), paused=True, skipped=0)
        broker.ctl("schedules", "resume", self.queue.name, "a/b")
        self.occur()
        self.assertEqual(len(self.queue.pop()), 1)

    def test_a_producer_cannot_remove_a_declared_schedule(self):
        producer, name = broker.using("write-only"), {"queue": self.queue.name, "timerKey": "a/b"}
        for operation in {"op": "cancel"}, {"op": "schedule", "delayMs": 0, "txn": "x", "payload": "MQ=="}:
            self.assertEqual(producer.call("POST", "/timers", [{**name, **operation}])[0], 403)
        self.assertEqual(producer.post("/timers/declare", owner=self.queue.name, removeAfterMs=0)["removed"], [])
        self.assertEqual(self.schedule()["timerKey"], "a/b")


class Commands(Case):
    def test_safeguards_and_error_lines(self):
        queue = Queue(broker)
        broker.ack(queue.start("dead"), "dlq", error="TypeError: no\n    at run (file.js:1:1)", taskName="t")
        queue.push(delayMs=DAY)
        self.assertIn("TypeError: no", broker.ctl("failures", queue.name).stdout)
        self.assertEqual(broker.ctl("jobs", "list", queue.name, "--retry", "--state", "dead").stderr, "")
        self.assertIn("before their time", broker.ctl("jobs", "list", queue.name, "--retry").stderr)
        self.assertIn("will run again", broker.ctl("groups", "delete", "__QUEUE_MODE__", queue.name).stderr)
        self.assertIn("--waits-for", broker.ctl("--url", broker.url, "help", "jobs", "list").stdout)


class Endpoints(Case):
    def test_a_worker_that_cannot_reach_its_endpoint_shows_at_once(self):
        queue = Queue(broker)
        queue.push()
        for groups in ([{"waitsFor": "endpoint"}], []):
            broker.post("/workers", id=queue.name, queues=[{"name": queue.name, "groups": groups}])
            eventually(lambda: ("endpoint_down" in queue.reasons()) == bool(groups))
