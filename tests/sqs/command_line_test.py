"""The AWS command line."""
import json
import subprocess

from case import SqsTest
from support.aws import sqs_client
from support.broker import Broker


def setUpModule():
    SqsTest.broker = Broker()
    SqsTest.sqs = sqs_client(SqsTest.broker.url)


class CommandLine(SqsTest):
    def aws(self, *arguments):
        command = ["/usr/bin/aws", "--endpoint-url", self.broker.url, "sqs", *arguments]
        return json.loads(subprocess.check_output(command) or "{}")

    def test_the_command_line_sends_receives_and_deletes(self):
        url = self.aws("create-queue", "--queue-name", "cli")["QueueUrl"]
        self.aws("send-message", "--queue-url", url, "--message-body", "hello")
        [message] = self.aws("receive-message", "--queue-url", url, "--wait-time-seconds", "20")["Messages"]
        self.assertEqual(message["Body"], "hello")
        self.aws("delete-message", "--queue-url", url, "--receipt-handle", message["ReceiptHandle"])
        self.assertEqual(self.counts(url), (0, 0, 0))
