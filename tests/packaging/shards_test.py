"""Two databases behind packaging/proxy/shards, set up and split as the manual describes."""
import json

from botocore.exceptions import ClientError

from deployment import Proxy, scratch
from shards import (ACME, DEFAULT, GLOBEX, NAMES, UNKNOWN, ShardTest, by_header, by_host,
                    configuration, host)
from support.tokens import bearer
from support.waiting import eventually


class TwoShards(ShardTest):
    def setUp(self):
        super().setUp()
        self.brokers_a = [self.start_broker(self.a, ACME) for _ in range(2)]
        self.brokers_b = [self.start_broker(self.b, GLOBEX) for _ in range(2)]
        self.start_proxy([broker.address for broker in self.brokers_a],
                         [broker.address for broker in self.brokers_b])

    def test_a_request_reaches_only_the_database_of_its_tenant(self):
        for tenant in NAMES:
            self.push(by_header(tenant.upper()), "header " + tenant)
            self.push({**by_host(tenant), "Host": host(tenant).upper() + ":8080"}, "host")
            self.push({**by_host(tenant), "x-queen-tenant": tenant.upper()}, "both")
            self.push({**by_host(tenant), "x-queen-tenant": ""}, "empty")
            self.assertEqual(self.take(by_host(tenant)),
                             ["header " + tenant, "host", "both", "empty"])
        for tenant in (ACME, GLOBEX):
            sqs = self.sqs(tenant)
            url = sqs.create_queue(QueueName="jobs")["QueueUrl"]
            self.assertEqual(url, f"http://{host(tenant)}/000000000000/jobs")
            sqs.send_message(QueueUrl=url, MessageBody=tenant)
            self.assertEqual(self.take(by_host(tenant), "jobs"), [tenant])

        bound = bearer(role="read-write", queen_tenant=GLOBEX)
        for case, status, headers in [
                ("no tenant", 421, bound),
                ("unknown host", 421, {**bound, "Host": "other.queen.example"}),
                ("unknown tenant", 421, by_header(UNKNOWN)),
                ("list of tenants", 421, by_header(f"{GLOBEX}, {ACME}")),
                ("two headers", 400, {**by_header(GLOBEX), "X-Queen-Tenant": ACME}),
                ("header and host differ", 403, {**by_header(GLOBEX), "Host": host(ACME)}),
                ("token and host differ", 403, {**bound, "Host": host(ACME)}),
                ("token and header differ", 403, {**bound, "x-queen-tenant": ACME}),
                ("no token", 401, {"Host": host(ACME)})]:
            with self.subTest(case):
                actual, text = self.try_push(headers)
                self.assertEqual(actual, status, text)
                self.assertIn("error", json.loads(text))
        with self.assertRaisesRegex(ClientError, "InvalidClientTokenId"):
            self.sqs(GLOBEX, at=ACME).create_queue(QueueName="jobs")
        self.assertEqual(self.send(by_host(ACME), "GET", "/metrics/prometheus")[0], 403)

        self.assert_tenants(self.a, DEFAULT, ACME)
        self.assert_tenants(self.b, GLOBEX)

    def test_one_shard_works_while_the_other_is_down(self):
        def check_globex(name):
            self.push(by_header(GLOBEX), name)
            self.assertEqual(self.take(by_host(GLOBEX)), [name])
            self.sqs(GLOBEX).create_queue(QueueName=name)

        self.push(by_host(ACME), "before")
        self.a.crash()
        check_globex("crashed")
        eventually(lambda: "'a_ready' has no server available" in self.proxy.log())
        self.assertEqual(self.send(by_host(ACME), "GET", "/health/live")[0], 200)
        self.assertEqual(self.try_push(by_host(ACME))[0], 503)
        check_globex("detected")

        self.a.start()
        eventually(lambda: self.try_push(by_host(ACME), "after")[0] == 201)
        self.assertEqual(self.take(by_host(ACME)), ["before", "after"])

        for broker in self.brokers_a:
            broker.stop()
        eventually(lambda: "'a_live' has no server available" in self.proxy.log())
        self.assertEqual(self.try_push(by_host(ACME))[0], 503)
        check_globex("stopped")
        self.assert_tenants(self.b, GLOBEX)


class Split(ShardTest):
    def tables_with(self, database, tenant):
        tables = database.query(
            "SELECT table_name FROM information_schema.columns "
            "WHERE table_schema = 'queen' AND column_name = 'tenant_id'")
        return database.query(" UNION ".join(
            f"SELECT '{table}' FROM queen.{table} WHERE tenant_id = '{tenant}'"
            for table in tables))

    def fill(self, tenant):
        """Stores each kind of data, and returns the ack for the one message that is leased."""
        headers = by_host(tenant)

        def lease(name):
            self.push(headers, name)
            [message] = self.call(headers, "GET", "/pop/queue/orders?wait=true")["messages"]
            return {key: message[key] for key in ("transactionId", "partitionId", "leaseId")}

        self.call(headers, "POST", "/configure", {"queue": "orders", "options": {"leaseTime": 900}})
        self.call(headers, "POST", "/ack", {**lease("consumed"), "status": "completed"})
        self.call(headers, "POST", "/ack", {**lease("dead"), "status": "dlq"})
        leased = lease("leased")
        self.push(headers, "pending")
        self.call(headers, "PUT", "/kv/shop/owner", {"value": tenant, "ttlSeconds": 3600})
        self.call(headers, "POST", "/timers", [{
            "op": "schedule", "queue": "reminders", "timerKey": "later", "delayMs": 3_600_000,
            "txn": "later", "payload": "e30="}])
        sqs = self.sqs(tenant)
        sqs.send_message(QueueUrl=sqs.create_queue(QueueName="jobs")["QueueUrl"],
                         MessageBody=tenant)
        return {**leased, "status": "completed"}

    def verify(self, tenant, ack, pushed_since):
        headers = by_host(tenant)
        self.assertTrue(self.call(headers, "POST", "/ack", ack)[0]["success"])
        self.assertEqual(self.push(headers, "consumed"), "duplicate")
        self.push(headers, "after")
        self.assertEqual(self.take(headers), ["pending", *pushed_since, "after"])
        dead_letters = self.call(headers, "GET", "/dlq?queue=orders")["messages"]
        self.assertEqual([message["data"] for message in dead_letters], ["dead"])
        self.assertEqual(self.call(headers, "GET", "/kv/shop/owner")["value"], tenant)
        self.assertEqual(len(self.call(headers, "GET", "/timers/reminders")["rows"]), 1)
        received = self.sqs(tenant).receive_message(QueueUrl="jobs", WaitTimeSeconds=20)
        self.assertEqual([message["Body"] for message in received["Messages"]], [tenant])

    def test_a_restored_backup_becomes_a_second_shard(self):
        old = self.start_broker(self.a, ACME, GLOBEX)
        absent = Proxy(self).address  # nothing listens there
        self.assign(GLOBEX, "a")
        self.start_proxy([old.address] * 2, [absent] * 2)
        acks = {tenant: self.fill(tenant) for tenant in (ACME, GLOBEX)}
        self.push(by_host(DEFAULT), "default")

        self.assign(GLOBEX, "moving")
        self.proxy.reload()
        self.assertEqual(self.try_push(by_host(GLOBEX))[0], 503)
        self.assertEqual(self.try_push(by_header(GLOBEX))[0], 503)
        with self.assertRaisesRegex(ClientError, "ServiceUnavailable"):
            self.sqs(GLOBEX).send_message(QueueUrl="jobs", MessageBody="rejected")

        folder = scratch(self)
        self.queenctl("backup", folder / "backup",
                      "--config", old.folder / "queen.yaml", "--data", old.folder / "data")
        self.push(by_host(ACME), "during")
        (folder / "queen.yaml").write_text(configuration([GLOBEX], self.b))
        self.queenctl("restore", folder / "backup",
                      "--config", folder / "queen.yaml", "--data", folder / "data")
        new = self.start_broker(self.b, GLOBEX)
        self.assertIn("kv", self.tables_with(self.b, ACME))
        self.assertEqual(self.delete(new, ACME), 200)
        self.assertEqual(self.delete(new, DEFAULT), 403)
        self.assertEqual(self.delete(new, DEFAULT, "queues/orders"), 200)

        self.assign(GLOBEX, "b")
        self.proxy.reload({absent: new.address})
        self.push(by_host(GLOBEX), "moved")
        self.assertEqual(self.delete(old, GLOBEX), 200)

        self.verify(ACME, acks[ACME], ["during"])
        self.verify(GLOBEX, acks[GLOBEX], ["moved"])
        self.assertEqual(self.take(by_host(DEFAULT)), ["default"])
        self.assert_tenants(self.a, DEFAULT, ACME)
        self.assert_tenants(self.b, GLOBEX)
        self.assertEqual(self.tables_with(self.a, GLOBEX), [])
        self.assertEqual(self.tables_with(self.b, ACME), [])
