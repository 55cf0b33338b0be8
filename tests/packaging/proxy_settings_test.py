"""HAProxy's settings, and SQS behind the proxy examples. proxy_test.cpp has the native API."""
import os
import pwd
import re
import socket
import subprocess
import unittest
from pathlib import Path
from urllib.parse import urlsplit

from deployment import ROOT, Proxy
from support.broker import Broker
from support.tokens import SECRET

SECURED = f"""
auth: {{enabled: true, secret: {SECRET}}}
sqs: {{keys: [{{id: dummy, secret: {SECRET}, role: admin}}]}}
"""


def setUpModule():
    global broker
    broker = Broker(SECURED)


def servers(*names):
    return {f"{name}.example:6632": broker.address for name in names or ("broker1", "broker2")}


def get(connection, target):
    connection.request("GET", target)
    response = connection.getresponse()
    return response.status, response.read().decode()


def start_haproxies(test, replacements):
    """Returns a proxy for each of the two HAProxy examples."""
    single, sharded = Proxy(test), Proxy(test)
    single.start_haproxy("haproxy.cfg", {**replacements, **servers()})
    (sharded.folder / "hosts.map").write_text("127.0.0.1 00000000-0000-0000-0000-000000000001\n")
    sharded.start_haproxy("shards/haproxy.cfg", {
        **replacements, **servers("broker1.a", "broker2.a", "broker1.b", "broker2.b"),
        "/etc/haproxy/hosts.map": f"{sharded.folder}/hosts.map",
        "/etc/haproxy/tenants.map": f"{ROOT}/packaging/proxy/shards/tenants.map"})
    return single, sharded


class Haproxy(unittest.TestCase):
    def test_idle_connections_outlast_the_request_timeout(self):
        idle_time = re.search(r" idle_time: (\w+)", (ROOT / "config/queen.yaml").read_text())[1]
        for proxy in start_haproxies(self, {"http-request 10s": "http-request 500ms"}):
            self.assertIn(f"timeout http-keep-alive {idle_time}\n", proxy.configuration.read_text())
            idle = proxy.connect()
            self.assertEqual(get(idle, "/health/live")[0], 200)
            # Each incomplete request shows that the request timeout has passed once more.
            for _ in range(2):
                with socket.create_connection(("127.0.0.1", proxy.port), 90) as slow:
                    slow.sendall(b"GET /health/live HTTP/1.1\r\n")
                    self.assertIn(b" 408 ", slow.recv(100))
            idle.auto_open = False
            self.assertEqual(get(idle, "/health/live")[0], 200)

    @unittest.skipUnless(os.geteuid() == 0, "only root can change its user")
    def test_the_worker_does_not_run_as_root(self):
        for proxy in start_haproxies(self, {}):
            self.assertEqual(get(proxy.connect(), "/health/live")[0], 200)
            master = proxy.process.pid
            [worker] = Path(f"/proc/{master}/task/{master}/children").read_text().split()
            self.assertIn(f"Uid:\t{pwd.getpwnam('haproxy').pw_uid}\t",
                          Path(f"/proc/{worker}/status").read_text())

    def test_a_name_that_does_not_resolve_stops_no_reload(self):
        name = "x" * 64 + ".example"  # the C library rejects it without asking a name server
        for proxy in start_haproxies(self, {}):
            proxy.reload({f"broker2 {broker.address}": f"broker2 {name}:6632"})
            self.assertIn(f"could not resolve address '{name}', disabling", proxy.log())
            self.assertEqual(get(proxy.connect(), "/health/live")[0], 200)


class Sqs(unittest.TestCase):
    def test_nginx_serves_it_without_the_prefix(self):
        proxy = Proxy(self)
        proxy.start_nginx(servers())
        sqs = proxy.sqs("dummy", SECRET)
        url = sqs.create_queue(QueueName="jobs")["QueueUrl"]
        self.assertEqual(url, f"http://{proxy.address}/000000000000/jobs")

        # Some clients send their requests to the queue's URL instead of the endpoint.
        def use_queue_url(request, **_):
            request.url = url

        sqs.meta.events.register("before-sign.sqs.SendMessage", use_queue_url)
        sqs.send_message(QueueUrl=url, MessageBody="hello")
        [message] = sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20)["Messages"]
        self.assertEqual(message["Body"], "hello")

        presigned = urlsplit(sqs.generate_presigned_url("list_queues", HttpMethod="GET"))
        self.assertIn(url, get(proxy.connect(), "/?" + presigned.query)[1])
        for path in ("/", "/metrics", "/api/v1/status"):
            self.assertEqual(get(proxy.connect(), path)[0], 404, path)

    def test_haproxy_with_tls_gives_https_urls(self):
        proxy = Proxy(self)
        pem = f"{proxy.folder}/queen.pem"
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
             "-noenc", "-subj", "/CN=queen", "-addext", "subjectAltName=IP:127.0.0.1",
             "-keyout", pem + ".key", "-out", pem], check=True, capture_output=True)
        proxy.start_haproxy("haproxy.cfg", {**servers(), ":8080": f":8080 ssl crt {pem}"})
        sqs = proxy.sqs("dummy", SECRET, scheme="https", verify=pem)
        self.assertEqual(sqs.create_queue(QueueName="tls")["QueueUrl"],
                         f"https://{proxy.address}/000000000000/tls")
