"""The base class of the SQS tests."""
import unittest
import uuid

from botocore.exceptions import ClientError


def name_of(url):
    return url.rsplit("/", 1)[1]


class SqsTest(unittest.TestCase):
    """Subclasses set `broker` and `sqs`."""

    def create(self, suffix="", **attributes):
        name = uuid.uuid4().hex + suffix
        return self.sqs.create_queue(QueueName=name, Attributes=attributes)["QueueUrl"]

    def create_fifo(self, **attributes):
        return self.create(".fifo", FifoQueue="true", **attributes)

    def send(self, url, body, **members):
        return self.sqs.send_message(QueueUrl=url, MessageBody=body, **members)

    def poll(self, url, count=10, **members):
        return self.sqs.receive_message(
            QueueUrl=url, MaxNumberOfMessages=count, AttributeNames=["All"],
            **{"MessageAttributeNames": ["All"], **members}).get("Messages", [])

    def receive(self, url, count=1, **members):
        """Waits for exactly `count` messages."""
        messages = []
        while len(messages) < count:
            more = self.poll(url, min(count - len(messages), 10), WaitTimeSeconds=20, **members)
            self.assertTrue(more, "no message arrived")
            messages += more
        return messages

    def delete(self, url, message):
        self.sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])

    def hide(self, url, message, seconds):
        self.sqs.change_message_visibility(
            QueueUrl=url, ReceiptHandle=message["ReceiptHandle"], VisibilityTimeout=seconds)

    def attributes(self, url):
        return self.sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]

    def counts(self, url):
        """The messages that are visible, in flight and delayed."""
        attributes = self.attributes(url)
        return tuple(int(attributes["ApproximateNumberOfMessages" + kind])
                     for kind in ("", "NotVisible", "Delayed"))

    def assert_fails(self, code, function, *arguments, **members):
        with self.assertRaises(ClientError, msg=str(members)[:200]) as raised:
            function(*arguments, **members)
        error = raised.exception.response["Error"]
        self.assertEqual(error["Code"].removeprefix("AWS.SimpleQueueService."), code, error)
