"""Server-side encryption: a queue reports what is true."""
import json
import os

from case import SqsTest, name_of
from support.aws import sqs_client
from support.broker import Broker

MANAGED = {"SqsManagedSseEnabled": "true"}
KMS = {"KmsMasterKeyId": "alias/k"}
OFF = {"SqsManagedSseEnabled": "false"}


def setUpModule() -> None:
    Encryption.broker = Broker(f"encryption: {{key: {'a' * 64}}}")
    Encryption.sqs = sqs_client(Encryption.broker.url)
    Encryption.keyless = sqs_client(Broker(beside=Encryption.broker).url)


class Encryption(SqsTest):
    def assert_reports(self, url: str, expected: dict[str, str]) -> None:
        """Also checks that a new message is stored as the attributes say."""
        reported = {name: value for name, value in self.attributes(url).items() if name in MANAGED | KMS}
        self.assertEqual(reported, OFF | expected)
        secret = os.urandom(16).hex()  # zstd stores so short a message as it is
        self.send(url, secret)
        readable = self.broker.sql(f"select count(*) from queen.log_segments where position('{secret}' in blob) > 0")
        self.assertEqual(readable, "1" if expected == OFF else "0")
        [message] = self.receive(url)
        self.assertEqual(message["Body"], secret)
        self.delete(url, message)

    def test_each_way_of_asking_turns_it_on(self) -> None:
        for attributes in MANAGED, KMS:
            self.assert_reports(self.create(**attributes), attributes)
            changed, repeated = self.create(), self.create()
            self.sqs.set_queue_attributes(QueueUrl=changed, Attributes=attributes)
            self.assert_reports(changed, attributes)
            self.sqs.create_queue(QueueName=name_of(repeated), Attributes=attributes)
            self.assert_reports(repeated, attributes)

    def test_a_move_needs_an_encrypted_destination(self) -> None:
        source, plain, encrypted = (self.attributes(self.create(**each))["QueueArn"] for each in (MANAGED, {}, KMS))
        self.create(RedrivePolicy=json.dumps({"deadLetterTargetArn": source, "maxReceiveCount": 1}))
        with self.assertRaisesRegex(AssertionError, "must be encrypted"):
            self.broker.act("StartMessageMoveTask", SourceArn=source, DestinationArn=plain)
        self.assertIn("TaskHandle", self.broker.act("StartMessageMoveTask", SourceArn=source, DestinationArn=encrypted))

    def test_one_kind_replaces_the_other(self) -> None:
        url = self.create(**MANAGED)
        for change in KMS, MANAGED:
            self.sqs.set_queue_attributes(QueueUrl=url, Attributes=change)
            self.assert_reports(url, change)

    def test_false_is_accepted_and_switches_nothing_off(self) -> None:
        url = self.create(**MANAGED)
        for client in self.sqs, self.keyless:
            client.create_queue(QueueName=name_of(url), Attributes=OFF)
            client.set_queue_attributes(QueueUrl=url, Attributes=OFF)
        self.assert_reports(url, MANAGED)

    def test_a_broker_without_a_key_rejects_it(self) -> None:
        url = self.create()
        for attributes in MANAGED, KMS:
            for name in "new", name_of(url):
                self.assert_fails("InvalidAttributeValue", self.keyless.create_queue, QueueName=name,
                                  Attributes=attributes)
            self.assert_fails("InvalidAttributeValue", self.keyless.set_queue_attributes, QueueUrl=url,
                              Attributes=attributes)
        self.assert_reports(url, OFF)

    def test_the_attributes_follow_the_native_option(self) -> None:
        url = self.create(**KMS)
        for enabled, expected in (False, OFF), (True, KMS):
            self.broker.native("POST", "/configure",
                               {"queue": name_of(url), "mode": "merge", "encryptionEnabled": enabled})
            self.assert_reports(url, expected)
