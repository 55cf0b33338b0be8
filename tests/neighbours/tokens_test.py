"""What a token can reach."""
import base64
import json
import subprocess
import tempfile
import threading
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from support.broker import Broker
from support.checked_broker import CheckedBroker
from support.tokens import SECRET, bearer


def setUpModule():
    global broker
    broker = CheckedBroker(f"auth: {{enabled: true, secret: {SECRET}, queues_claim: groups, "
                           "require_tenant_claim: true}")


def token(role="read-write", **claims):
    return bearer(**{"role": role, "groups": "*", "queen_tenant": "*", **claims})


class Tokens(unittest.TestCase):
    def test_required_claims_must_be_present(self):
        for claims, status in [({}, 200), ({"groups": None}, 401), ({"queen_tenant": None}, 401),
                               ({"groups": ["mine.*"]}, 403), ({"groups": ["a", "*"]}, 200)]:
            self.assertEqual(broker.call("GET", "/resources/queues", None, token(**claims))[0], status, claims)

    def test_config_check_reports_unsafe_settings(self):
        config = broker.folder / "check.yaml"
        for text, status, words in [
                (f"secret: {SECRET}", 1, "auth.enabled is not set"),
                ("enabled: true, secret: '${NAME}'", 1, "was not expanded"),
                ("enabled: true, algorithm: auto, audience: queen, jwks_url: 'http://127.example.com/keys'", 0,
                 "does not use TLS")]:
            config.write_text(f"auth: {{{text}}}")
            checked = broker.ctl("config", "check", "--other-host", config)
            self.assertEqual(checked.returncode, status, checked.stderr)
            self.assertIn(words, checked.stderr)

    def test_a_scraper_reads_only_the_metrics(self):
        for headers, status in [({}, 401), (token("metrics"), 200), (token("metrics", groups=["mine.*"]), 403)]:
            self.assertEqual(broker.http("GET", "/metrics/prometheus", None, headers)[0], status)
        self.assertEqual(broker.call("GET", "/messages", None, token("metrics"))[0], 403)

    def test_a_limited_token_uses_only_its_own_labels(self):
        mine = token(groups=["mine.*"])
        for labels, status in [({"namespace": "billing", "task": "refund"}, 403), ({"namespace": "billing"}, 403),
                               ({}, 200), ({"namespace": "mine", "task": "y"}, 200)]:
            self.assertEqual(broker.call("POST", "/configure", {"queue": "mine.x", **labels}, mine)[0], status)
        broker.call("POST", "/push", {"items": [{"queue": "mine.x", "payload": 1}]}, mine)
        _, found = broker.call("GET", "/pop?namespace=mine&task=y&wait=true", None, token())
        self.assertEqual(found["messages"][0]["queue"], "mine.x")

    def test_produce_consume_cannot_change_a_queue(self):
        worker = token("produce-consume")
        position = {"queue": "jobs", "partition": "Default", "consumerGroup": "audit", "offset": 0}
        for method, path, body, status in [
                ("POST", "/configure", {"queue": "jobs", "mode": "create", "options": {"ordering": "none"}}, 200),
                ("POST", "/push", {"items": [{"queue": "jobs", "payload": 1, "jobId": "j"}]}, 201),
                ("GET", "/resources/queues/jobs", None, 200), ("GET", "/jobs/jobs/j", None, 200),
                ("GET", "/pop/queue/jobs?wait=true&autoAck=true", None, 200),
                ("POST", "/configure", {"queue": "jobs", "options": {"ttl": 1}}, 403),
                ("POST", "/resources/queues/jobs/pause", None, 403),
                ("POST", "/consumer-groups/audit/queues/jobs/seek", {"toEnd": True}, 403),
                ("POST", "/transaction", {"positions": [position]}, 403), ("DELETE", "/dlq?queue=jobs", None, 403)]:
            self.assertEqual(broker.call(method, path, body, worker)[0], status, path)


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class PublishedKeys(unittest.TestCase):
    def openssl(self, *arguments: str) -> bytes:
        return subprocess.check_output(["openssl", *arguments], cwd=self.folder)

    def publish(self, name: str) -> dict[str, str]:
        """Adds a key to the set, and returns the header of a token that it has signed."""
        self.openssl("genpkey", "-algorithm", "ed25519", "-out", name)
        public = self.openssl("pkey", "-in", name, "-pubout", "-outform", "DER")[-32:]
        self.keys.append({"kty": "OKP", "crv": "Ed25519", "kid": name, "x": encode(public)})
        parts = {"alg": "EdDSA", "kid": name}, {"role": "admin", "aud": "queen"}
        signed = ".".join(encode(json.dumps(part).encode()) for part in parts)
        (self.folder / "signed").write_text(signed)
        signature = self.openssl("pkeyutl", "-sign", "-rawin", "-inkey", name, "-in", "signed")
        return {"Authorization": f"Bearer {signed}.{encode(signature)}"}

    def test_the_first_request_with_a_new_key_succeeds(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        keys = self.keys = []

        class Provider(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self.send_response_only(200)
                self.end_headers()
                self.wfile.write(json.dumps({"keys": keys}).encode())

        provider = self.enterContext(ThreadingHTTPServer(("127.0.0.1", 0), Provider))
        threading.Thread(target=provider.serve_forever, args=[0.05]).start()
        self.addCleanup(provider.shutdown)
        self.publish("old")
        other = Broker("auth: {enabled: true, algorithm: auto, audience: queen, "
                       f"jwks_url: 'http://127.0.0.1:{provider.server_port}/keys'}}", beside=broker)
        self.addCleanup(other.close)
        self.assertEqual(other.http("GET", "/status", None, self.publish("new"))[0], 200)
