"""A frozen tenant, and a schema that is replaced under a running broker."""
import json
import subprocess
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from botocore.exceptions import ClientError
from harness import HOUR, Broker, Case, Queue, column, fence, unique
from support.aws import sqs_client
from support.waiting import eventually

TENANT, FREEZE = str(uuid.uuid4()), "/resources/tenant/freeze"


def setUpModule():
    global broker, moving
    broker = Broker(f"sqs: {{keys: [{{id: moving, secret: {'s' * 32}, role: admin, tenant: {TENANT}}}]}}")
    moving = broker.using(tenant=TENANT)


def timer(queue, **fields):
    return {"op": "schedule", "queue": queue.name, "timerKey": "k", "delayMs": HOUR, "txn": "t", "payload": "MQ==",
            **fields}


def enqueue(queue):
    return f"select queen.enqueue_for_tenant('{TENANT}', '{json.dumps([queue.item(None)])}');"


class Freeze(Case):
    def setUp(self):
        self.queue = Queue(moving)
        self.addCleanup(moving.native, "DELETE", "/resources/tenant")
        self.addCleanup(moving.native, "DELETE", FREEZE)

    def test_the_freeze_outlives_the_deletion_of_its_tenant(self):
        push = {"items": [self.queue.item(None)]}
        moving.post(FREEZE)
        moving.native("DELETE", "/resources/tenant")
        self.assertEqual(moving.call("POST", "/push", push)[0], 503)
        moving.native("DELETE", FREEZE)
        self.assertEqual(moving.call("POST", "/push", push)[0], 201)

    def test_every_write_is_rejected_and_running_jobs_finish(self):
        queue, sqs = self.queue, sqs_client(broker.url, "moving", "s" * 32)
        url = sqs.create_queue(QueueName="sqs")["QueueUrl"]
        moving.ack(queue.start("dead"), "dlq")
        running, sleeping, new = queue.start(), queue.start("sleeping"), Queue(moving, unique())
        queue.push("waiting")
        self.assert_has(moving.post(FREEZE), frozen=True, leased=2, settled=False)
        for method, path, body in [
                *[("POST", "/push", {"items": [item]}) for item in (
                    queue.item(None), queue.item("x", partition="new"), new.item(None), queue.item(None, delayMs=1),
                    queue.item(None, delayMs=1, debounceKey="k"))],
                ("POST", "/transaction", {"operations": [{"type": "ack", **fence(running)},
                                                         {"type": "push", "items": [queue.item(None)]}]}),
                ("POST", "/transaction", {"timers": [timer(queue)]}),
                ("POST", "/timers", {"operations": [timer(queue)]}),
                ("PUT", "/kv/ns/key", {"value": 1, "forever": True}), ("POST", "/dlq/replay", {"queue": queue.name}),
                ("POST", queue.job_path() + "/signals/s", {}),
                ("POST", queue.job_path() + "/messages/m", {}),
                ("POST", queue.job_path() + "/start/m", {"start": {"payload": 1}}),
                ("POST", "/steps/children", {**fence(running), "name": "c", "items": [queue.item("x")]})]:
            with self.subTest(path, body=body):
                status, response = moving.call(method, path, body)
                self.assertEqual(status, 503, response)
                self.assertIn("frozen", json.dumps(response))
        for fields in {}, {"DelaySeconds": 5}:
            with self.assertRaises(ClientError) as raised:
                sqs.send_message(QueueUrl=url, MessageBody="m", **fields)
            self.assertEqual(raised.exception.response["Error"]["Code"], "RequestThrottled")
        self.assertIn("55006", broker.sql_error(enqueue(queue)))
        self.assertEqual((queue.pop(), moving.pop(queue.name), queue.timers(), queue.pending()), ([], [], [], 1))
        self.assertTrue(moving.post(f"/lease/{running['leaseId']}/extend")["success"])
        self.assertEqual((moving.save(running, "a")["status"], moving.wait(sleeping, "go")), ("saved", "suspended"))
        self.assertTrue(moving.ack(running)["success"])
        eventually(lambda: moving.get(FREEZE)["settled"])
        with ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(queue.take)
            moving.native("DELETE", FREEZE)
            self.assertEqual(waiting.result()["jobId"], "waiting")

    def test_timers_wait(self):
        other = Queue(broker)
        self.queue.push(delayMs=HOUR)
        moving.post(FREEZE)
        broker.sql("update queen.log_timers set deliver_at = now()")
        other.start(delayMs=1)
        self.assertEqual(self.queue.state(), "scheduled")
        moving.native("DELETE", FREEZE)
        self.assertEqual(self.queue.take()["jobId"], "j")

    def test_the_spool_takes_only_other_tenants(self):
        other = Queue(broker)
        moving.post(FREEZE)
        broker.post("/system/maintenance", enabled=True)
        self.addCleanup(broker.post, "/system/maintenance", enabled=False)
        self.assertEqual(moving.status("POST", "/push", items=[self.queue.item()]), 503)
        self.assertEqual(other.push()["status"], "buffered")
        broker.post("/system/maintenance", enabled=False)
        self.assertEqual(other.take()["jobId"], "j")

    def test_pushes_of_another_tenant_succeed_beside_rejected_ones(self):
        """Concurrent pushes share their statements."""
        other = Queue(broker, self.queue.name)
        moving.post(FREEZE)
        with ThreadPoolExecutor(16) as pool:
            statuses = pool.map(lambda n: (moving, broker)[n % 2].status(
                "POST", "/push", items=[other.item(None, partition=str(n % 7))]), range(200))
        self.assertEqual(list(statuses), [503, 201] * 100)
        self.assertEqual((self.queue.pending(), other.pending()), (0, 100))
        self.assertEqual(broker.http("GET", "/health/ready")[0], 200)

    def test_queenctl_waits_for_jobs_and_open_transactions(self):
        self.assertEqual(broker.using("read-write", tenant=TENANT).status("POST", FREEZE), 403)
        message = self.queue.start()
        with broker.session("begin; " + enqueue(self.queue)) as session:
            self.assertEqual(moving.ctl("freeze", "--wait", "1ms").returncode, 1)
            moving.ack(message)
            result = moving.ctl("freeze", "--wait", "1ms")
            self.assertEqual(result.returncode, 1)
            self.assertIn("psql", result.stdout + result.stderr)
            print("commit;", file=session.stdin)
        self.assertEqual(moving.ctl("freeze").returncode, 0)
        self.assertEqual(moving.ctl("unfreeze").returncode, 0)
        self.assertEqual(self.queue.take()["data"], 1)


class Restore(Case):
    def test_the_broker_serves_the_restored_schema(self):
        tools, queue = Path(broker.psql[0]).parent, Queue(broker)
        message = queue.start()
        broker.save(message, "a")
        broker.wait(message, "go")
        dump, backup = broker.folder / "dump", broker.folder / "backup"
        subprocess.run([tools / "pg_dump", "-Fc", "-nqueen", "-f", dump, broker.conninfo], check=True)
        places = "--data", broker.folder / "elsewhere", "--database", broker.conninfo
        self.assertEqual(broker.ctl("backup", backup, *places).returncode, 0)

        def clean():
            eventually(lambda: subprocess.run([tools / "pg_restore", "--clean", "-1", "-d", broker.conninfo, dump],
                                              capture_output=True, check=False).returncode == 0)

        def drop():
            eventually(lambda: "ERROR" not in broker.sql_error("drop schema queen cascade"))
            result = broker.ctl("restore", backup, *places)
            self.assertEqual(result.returncode, 0, result.stderr)

        def use(n):
            return broker.status("POST", "/push", items=[queue.item(None, partition=str(n))]) == 201

        for replace in clean, drop:
            with self.subTest(replace.__name__), ThreadPoolExecutor(8) as pool:
                self.assertTrue(all(pool.map(use, range(16))))
                replace()
                eventually(lambda: all(list(pool.map(use, range(16)))))
                eventually(lambda: queue.signal("go")[0] == 200)
                eventually(lambda: "j" in column(broker.call("GET", f"/pop/queue/{queue.name}?partitions=99")[1]
                                                 .get("messages", []), "jobId"))
                self.assertEqual(set(queue.steps()), {"a", "go"})
