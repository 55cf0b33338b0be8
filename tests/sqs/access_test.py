"""Signatures, roles, tenants, the browser checks and the off switch."""
import json
import re
from typing import Any
from urllib.parse import urlencode

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from case import SqsTest
from support.aws import sqs_client
from support.broker import Broker
from support.waiting import eventually

OTHER = "0199f0aa-0000-7000-8000-000000000002"
SECURED = f"""
auth: {{enabled: true, secret: {"t" * 32}}}
sqs:
  keys:
    - {{id: admin, secret: {"a" * 32}, role: admin}}
    - {{id: worker, secret: {"w" * 32}, role: read-write}}
    - {{id: reader, secret: {"r" * 32}, role: read-only}}
    - {{id: writer, secret: {"p" * 32}, role: write-only}}
    - {{id: limited, secret: {"l" * 32}, role: admin, queues: ["team-*"]}}
    - {{id: stranger, secret: {"s" * 32}, role: admin, tenant: {OTHER}}}
"""


def setUpModule():
    Browsers.broker = Broker()
    Keys.broker = Broker(SECURED, beside=Browsers.broker)
    Keys.sqs = sqs_client(Keys.broker.url, "admin", "a" * 32)
    Browsers.sqs = sqs_client(Browsers.broker.url)


def naming(tenant: str, *arguments: str) -> Any:
    """A client that sends the tenant header."""
    client = sqs_client(*arguments)
    client.meta.events.register(
        "before-sign.sqs", lambda request, **_: request.headers.add_header("x-queen-tenant", tenant))
    return client


class Keys(SqsTest):
    def test_a_request_needs_a_valid_signature(self):
        self.assert_fails("InvalidClientTokenId", sqs_client(self.broker.url, "nobody", "a" * 32).list_queues)
        self.assert_fails("SignatureDoesNotMatch", sqs_client(self.broker.url, "admin", "b" * 32).list_queues)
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

    def test_a_policy_that_denies_is_rejected_because_nothing_enforces_it(self) -> None:
        allow, deny = ({"Effect": effect, "Principal": "*", "Action": "sqs:*"} for effect in ("Allow", "Deny"))
        url = self.create(Policy=json.dumps({"Statement": [allow]}))
        for statement in deny, [allow, deny]:
            policy = {"Policy": json.dumps({"Statement": statement})}
            self.assert_fails("InvalidAttributeValue", self.create, **policy)
            self.assert_fails("InvalidAttributeValue", self.sqs.set_queue_attributes, QueueUrl=url, Attributes=policy)
            Browsers.sqs.set_queue_attributes(QueueUrl=url, Attributes=policy)  # without authentication

    def test_roles_limit_the_actions(self):
        url = self.create()
        calls = {"send_message": {"MessageBody": "m"}, "list_queue_tags": {}, "receive_message": {},
                 "purge_queue": {}, "delete_queue": {}}
        for key, secret, allowed in [
                ("writer", "p" * 32, {"send_message"}), ("reader", "r" * 32, {"list_queue_tags"}),
                ("worker", "w" * 32, {"send_message", "list_queue_tags", "receive_message"})]:
            client = sqs_client(self.broker.url, key, secret)
            for name, members in calls.items():
                if name in allowed:
                    getattr(client, name)(QueueUrl=url, **members)
                else:
                    self.assert_fails("AccessDenied", getattr(client, name), QueueUrl=url, **members)

    def test_a_limited_key_reaches_only_its_queues(self):
        limited = sqs_client(self.broker.url, "limited", "l" * 32)
        other = self.sqs.create_queue(QueueName="other")["QueueUrl"]
        arn = "arn:aws:sqs:us-east-1:000000000000:"
        members = {"QueueUrl": other, "QueueName": "other", "SourceArn": arn + "other"}
        model = limited.meta.service_model
        for method, action in limited.meta.method_to_api_mapping.items():
            takes = model.operation_model(action).input_shape.members
            if given := {name: value for name, value in members.items() if name in takes}:
                self.assert_fails("AccessDenied", getattr(limited, method), **given)

        own = [limited.create_queue(QueueName=name)["QueueUrl"] for name in ("team-a", "team-b")]
        redrive = {"RedrivePolicy": json.dumps({"deadLetterTargetArn": arn + "other", "maxReceiveCount": 1})}
        self.assert_fails("AccessDenied", limited.set_queue_attributes, QueueUrl=own[0], Attributes=redrive)
        self.assert_fails("AccessDenied", limited.create_queue, QueueName="team-c", Attributes=redrive)
        self.sqs.set_queue_attributes(QueueUrl=other, Attributes={
            "RedrivePolicy": redrive["RedrivePolicy"].replace("other", "team-a")})
        self.assertFalse(limited.list_dead_letter_source_queues(QueueUrl=own[0]).get("queueUrls"))
        for destination, status in [("", 403), ("other", 403), ("team-b", 200)]:
            self.assertEqual(self.signed_status(
                ("limited", "l" * 32), "StartMessageMoveTask", SourceArn=arn + "team-a",
                **({"DestinationArn": arn + destination} if destination else {})), status)

        first = limited.list_queues(MaxResults=1)
        last = limited.list_queues(MaxResults=1, NextToken=first["NextToken"])
        self.assertEqual(first["QueueUrls"] + last["QueueUrls"], own)
        self.assertNotIn("NextToken", last)
        limited.send_message(QueueUrl=own[1], MessageBody="m")
        [message] = limited.receive_message(QueueUrl=own[1], WaitTimeSeconds=20)["Messages"]
        limited.delete_message(QueueUrl=own[1], ReceiptHandle=message["ReceiptHandle"])

    def signed_status(self, key, action, **members):
        """Sends an action that Debian's boto3 does not know."""
        request = AWSRequest("POST", self.broker.url + "/", data=urlencode({"Action": action, **members}),
                             headers={"Content-Type": "application/x-www-form-urlencoded"})
        SigV4Auth(Credentials(*key), "sqs", "us-east-1").add_auth(request)
        return self.broker.http("POST", "/", request.body, dict(request.headers))[0]

    def test_administrative_actions_are_logged_with_their_key(self):
        url = self.sqs.create_queue(QueueName="audited")["QueueUrl"]
        self.send(url, "sesame")
        self.assert_fails("AccessDenied", sqs_client(self.broker.url, "worker", "w" * 32).purge_queue, QueueUrl=url)
        presigned = self.sqs.generate_presigned_url("delete_queue", {"QueueUrl": url}, HttpMethod="GET")
        self.assertEqual(self.broker.http("GET", presigned.removeprefix(self.broker.url))[0], 200)
        log = self.broker.folder / "log"
        eventually(lambda: re.search('"SQS DeleteQueue" caller="admin" .* status=200 .*audited', log.read_text()))
        self.assertRegex(log.read_text(), '"SQS PurgeQueue" caller="worker" .* status=403 .*audited')
        self.assertNotRegex(log.read_text(), "sesame|SendMessage|Signature")

    def test_a_tenant_reaches_only_its_own_queues(self):
        url = self.sqs.create_queue(QueueName="same")["QueueUrl"]
        self.send(url, "m")
        [message] = self.receive(url)
        stranger = sqs_client(self.broker.url, "stranger", "s" * 32)
        self.assertNotIn("QueueUrls", stranger.list_queues())
        self.assert_fails("NonExistentQueue", stranger.receive_message, QueueUrl=url)
        stranger.create_queue(QueueName="same")
        self.assert_fails("ReceiptHandleIsInvalid", stranger.delete_message, QueueUrl=url,
                          ReceiptHandle=message["ReceiptHandle"])
        self.assertEqual(self.counts(url), (0, 1, 0))

    def test_the_tenant_header_may_only_repeat_the_tenant_of_the_key(self):
        self.assert_fails("InvalidParameterValue", naming(OTHER, self.broker.url, "admin", "a" * 32).list_queues)
        naming(OTHER, self.broker.url, "stranger", "s" * 32).list_queues()


class Browsers(SqsTest):
    def test_another_tenant_is_rejected_without_tenancy(self):
        self.assert_fails("InvalidParameterValue", naming(OTHER, self.broker.url).list_queues)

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
        owner = Broker()
        url = owner.act("CreateQueue", QueueName="existing")["QueueUrl"]
        off = Broker("sqs: {enabled: false}", beside=owner)
        self.assertEqual(off.http("POST", "/", "Action=ListQueues")[0], 405)
        self.assertEqual(off.http("GET", url.removeprefix(owner.url) + "?Action=PurgeQueue")[0], 404)
