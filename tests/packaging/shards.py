"""A fixture with two databases behind packaging/proxy/shards, and the clients of their tenants."""
import json
import os
import subprocess
import unittest

from deployment import Postgres, Proxy, example
from support.broker import MESH, Broker
from support.tokens import SECRET, bearer

DEFAULT = "00000000-0000-0000-0000-000000000001"
ACME = "0199f0aa-0000-7000-8000-000000000002"
GLOBEX = "0199f0aa-0000-7000-8000-000000000003"
UNKNOWN = "0199f0aa-0000-7000-8000-000000000004"
NAMES = {DEFAULT: "default", ACME: "acme", GLOBEX: "globex"}
OPERATOR = bearer(role="admin")


def host(tenant):
    return f"{NAMES[tenant]}.queen.example"


def by_host(tenant):
    return {"Host": host(tenant), **bearer(role="read-write", queen_tenant=tenant)}


def by_header(tenant):
    return {"x-queen-tenant": tenant, **OPERATOR}


def configuration(tenants, database=None):
    url = f'database: {{url: "{database.url}"}}' if database else ""
    keys = [{"id": NAMES[tenant], "secret": SECRET, "role": "admin", "tenant": tenant}
            for tenant in tenants]
    return f"""{MESH}
{url}
auth: {{enabled: true, secret: {SECRET}}}
tenancy: {{header: true, trusted_proxy: true}}
sqs: {{keys: {json.dumps(keys)}}}
"""


class ShardTest(unittest.TestCase):
    def setUp(self):
        self.a, self.b = Postgres(self), Postgres(self)
        self.proxy = Proxy(self)
        for name in ("hosts.map", "tenants.map"):
            (self.proxy.folder / name).write_text(example("shards/" + name, {}))

    def start_broker(self, database, *tenants):
        """Without a database, the broker has an embedded one."""
        broker = Broker(configuration(tenants), durable=True, external=database and database.url)
        self.addCleanup(broker.stop)
        return broker

    def start_proxy(self, a, b):
        """`a` and `b` are the addresses of each shard's two brokers."""
        servers = {f"broker{number}.{shard}.example:6632": address
                   for shard, addresses in (("a", a), ("b", b))
                   for number, address in enumerate(addresses, 1)}
        self.proxy.start_haproxy("shards/haproxy.cfg", {
            **servers, "/etc/haproxy": str(self.proxy.folder), "inter 2s": "inter 200ms"})

    def send(self, headers, method, path, body=None):
        connection = self.proxy.connect()
        connection.request(method, path, body and json.dumps(body), headers)
        response = connection.getresponse()
        text = response.read().decode()
        connection.close()
        return response.status, text

    def call(self, headers, method, path, body=None):
        status, text = self.send(headers, method, "/api/v1" + path, body)
        self.assertLess(status, 300, text)
        return json.loads(text or "{}")

    def try_push(self, headers, name="rejected"):
        item = {"queue": "orders", "transactionId": name, "payload": name}
        return self.send(headers, "POST", "/api/v1/push", {"items": [item]})

    def push(self, headers, name):
        """Returns the status of the item."""
        status, text = self.try_push(headers, name)
        self.assertEqual(status, 201, text)
        return json.loads(text)[0]["status"]

    def take(self, headers, queue="orders"):
        popped = self.call(headers, "GET", f"/pop/queue/{queue}?autoAck=true&batch=100&wait=true")
        return [message["data"] for message in popped.get("messages", [])]

    def sqs(self, tenant, at=None):
        return self.proxy.sqs(NAMES[tenant], SECRET, host(at or tenant))

    def assert_tenants(self, database, *tenants):
        self.assertCountEqual(
            database.query("SELECT DISTINCT tenant_id FROM queen.queues"), tenants)

    def assign(self, tenant, shard):
        file = self.proxy.folder / "tenants.map"
        lines = [line for line in file.read_text().splitlines() if not line.startswith(tenant)]
        file.write_text("\n".join([*lines, f"{tenant} {shard}\n"]))

    def queenctl(self, *arguments, status=0):
        """Returns the output."""
        result = subprocess.run([os.environ["QUEENCTL"], *arguments], text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300)
        self.assertEqual(result.returncode, status, result.stdout)
        return result.stdout

    def delete(self, broker, tenant, resource="tenant"):
        return broker.http("DELETE", "/api/v1/resources/" + resource, None, by_header(tenant))[0]
