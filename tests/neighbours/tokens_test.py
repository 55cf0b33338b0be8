"""What a token can reach."""
import unittest

from support.checked_broker import CheckedBroker
from support.tokens import SECRET, bearer


def setUpModule():
    global broker
    broker = CheckedBroker(f"auth: {{enabled: true, secret: {SECRET}, queues_claim: groups, "
                           "require_queues_claim: true, require_tenant_claim: true}")


def token(role="read-write", **claims):
    return bearer(**{"role": role, "groups": "*", "queen_tenant": "*", **claims})


class Tokens(unittest.TestCase):
    def test_required_claims_must_be_present(self):
        for claims, status in [({}, 200), ({"groups": None}, 401), ({"queen_tenant": None}, 401),
                               ({"groups": ["mine.*"]}, 403), ({"groups": ["a", "*"]}, 200)]:
            self.assertEqual(broker.call("GET", "/resources/queues", None, token(**claims))[0], status, claims)

    def test_config_check_warns_of_unsafe_settings(self):
        config = broker.folder / "check.yaml"
        for text, words in [("queues_claim: groups", "require_queues_claim"),
                            ("tenant_claim: org", "require_tenant_claim"),
                            ("secret: '${NAME}'", "file:PATH or the variable JWT_SECRET"),
                            ("jwks_url: 'http://127.example.com/keys'", "does not use TLS")]:
            config.write_text(f"auth: {{{text}}}")
            checked = broker.ctl("config", "check", config)
            self.assertIn(words, checked.stdout + checked.stderr)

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
