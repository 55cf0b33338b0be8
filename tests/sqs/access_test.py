"""Signatures, roles, tenants, the browser checks and the off switch."""
from support import Broker, SqsTest

SECURED = """
auth: {enabled: true, secret: 0123456789abcdef0123456789abcdef}
sqs:
  keys:
    - {id: admin, secret: a, role: admin}
    - {id: worker, secret: w, role: read-write}
    - {id: reader, secret: r, role: read-only}
    - {id: writer, secret: p, role: write-only}
    - {id: stranger, secret: s, role: admin, tenant: 0199f0aa-0000-7000-8000-000000000002}
"""


def setUpModule():
    Browsers.broker = Broker()
    Keys.broker = Broker(SECURED, beside=Browsers.broker)
    Keys.sqs = Keys.broker.client("admin", "a")
    Browsers.sqs = Browsers.broker.client()


class Keys(SqsTest):
    def test_a_request_needs_a_valid_signature(self):
        self.assert_fails("InvalidClientTokenId", self.broker.client("nobody", "a").list_queues)
        self.assert_fails("SignatureDoesNotMatch", self.broker.client("admin", "b").list_queues)
        status, text = self.broker.http("GET", "/?Action=ListQueues")
        self.assertEqual(status, 403)
        self.assertIn("MissingAuthenticationToken", text)

    def test_a_presigned_url_allows_exactly_its_request(self):
        url = self.create()
        target = self.sqs.generate_presigned_url(
            "send_message", {"QueueUrl": url, "MessageBody": "a b+é"}, HttpMethod="GET"
        ).removeprefix(self.broker.url)
        self.assertEqual(self.broker.http("GET", target + "&DelaySeconds=1")[0], 403)
        self.assertEqual(self.broker.http("GET", target)[0], 200)
        [message] = self.receive(url)
        self.assertEqual((message["Body"], message["Attributes"]["SenderId"]), ("a b+é", "admin"))

    def test_roles_limit_the_actions(self):
        url = self.create()
        calls = {"send_message": {"MessageBody": "m"}, "list_queue_tags": {}, "receive_message": {},
                 "purge_queue": {}, "delete_queue": {}}
        for key, secret, allowed in [
                ("writer", "p", {"send_message"}), ("reader", "r", {"list_queue_tags"}),
                ("worker", "w", {"send_message", "list_queue_tags", "receive_message"})]:
            client = self.broker.client(key, secret)
            for name, members in calls.items():
                if name in allowed:
                    getattr(client, name)(QueueUrl=url, **members)
                else:
                    self.assert_fails("AccessDenied", getattr(client, name), QueueUrl=url, **members)

    def test_a_tenant_reaches_only_its_own_queues(self):
        url = self.sqs.create_queue(QueueName="same")["QueueUrl"]
        self.send(url, "m")
        [message] = self.receive(url)
        stranger = self.broker.client("stranger", "s")
        self.assertNotIn("QueueUrls", stranger.list_queues())
        self.assert_fails("NonExistentQueue", stranger.receive_message, QueueUrl=url)
        stranger.create_queue(QueueName="same")
        self.assert_fails("ReceiptHandleIsInvalid", stranger.delete_message, QueueUrl=url,
                          ReceiptHandle=message["ReceiptHandle"])
        self.assertEqual(self.counts(url), (0, 1, 0))


class Browsers(SqsTest):
    def test_a_foreign_page_can_neither_post_a_form_nor_get(self):
        url = self.create()
        path, form = url.removeprefix(self.broker.url), "Action=SendMessage&MessageBody=m"
        for headers in [{"Origin": "http://page.example"}, {"Sec-Fetch-Site": "cross-site"},
                        {"User-Agent": "Gecko"}]:
            self.assertEqual(self.broker.http("POST", path, form, headers)[0], 403)
            self.assertEqual(self.broker.http("GET", f"{path}?{form}", None, headers)[0], 403)
        self.assertEqual(self.counts(url), (0, 0, 0))
        self.assertEqual(self.broker.http("POST", path, form)[0], 200)
        self.assertEqual(self.counts(url), (1, 0, 0))

    def test_the_api_can_be_switched_off(self):
        url = self.create()
        off = Broker("sqs: {enabled: false}", beside=self.broker)
        self.assertEqual(off.http("POST", "/", "Action=ListQueues")[0], 405)
        self.assertEqual(off.http("GET", url.removeprefix(self.broker.url) + "?Action=PurgeQueue")[0], 404)
