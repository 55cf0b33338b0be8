"""Brokers, and AWS clients that can reach nothing else."""
import http.client
import json
import os
import re
import subprocess
import tempfile
import time
import unittest
import uuid
from glob import glob
from pathlib import Path

for inherited in [name for name in os.environ if name.startswith("AWS_")]:
    del os.environ[inherited]
os.environ.update(
    AWS_EC2_METADATA_DISABLED="true",
    AWS_ACCESS_KEY_ID="dummy",
    AWS_SECRET_ACCESS_KEY="dummy",
    AWS_DEFAULT_REGION="eu-west-1",
    AWS_CONFIG_FILE=os.devnull,
    AWS_SHARED_CREDENTIALS_FILE=os.devnull,
    no_proxy="*",
)

import boto3  # noqa: E402
from botocore.config import Config  # noqa: E402
from botocore.exceptions import ClientError  # noqa: E402

# Without it, a broker learns late of the messages that another one has stored.
MESH = "extra_plugins: [{name: mesh, path: meshpg.so}]"


def eventually(probe):
    """Repeats `probe` until it returns something. The deadline can only fail a test."""
    deadline = time.monotonic() + 90
    while not (result := probe()):
        if time.monotonic() > deadline:
            raise AssertionError("the condition never held")
        time.sleep(0.05)
    return result


class Broker:
    """A queend with an embedded database, or with that of `beside`. It stops with the module.

    An embedded database has connections for two brokers, so a test that starts a second one must stop it.
    """

    def __init__(self, config="", beside=None, dbname="queen"):
        self.guest = None
        folder = tempfile.TemporaryDirectory(prefix="queen-sqs-")
        unittest.addModuleCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.folder.chmod(0o755)  # the database of root's broker runs as another user
        self.database = f"host={(beside or self).folder}/data/run dbname={dbname} user=queen"
        if beside:
            assert not beside.guest or beside.guest.process.poll() is not None, "a third broker on one database"
            beside.guest = self
            config += f'\ndatabase: {{url: "{self.database}"}}'
        elif "url:" not in config:
            subprocess.run([Path(__file__).parents[1] / "support/data-folder", self.folder / "data"], check=True)
        (self.folder / "queen.yaml").write_text(config)
        log = self.folder / "log"
        with log.open("w") as output:
            self.process = subprocess.Popen(
                [os.environ["QUEEND"], "--config", self.folder / "queen.yaml",
                 "--data", self.folder / "data", "--port", "0"],
                stdout=output, stderr=output)
        unittest.addModuleCleanup(self.stop)

        def ready():
            assert self.process.poll() is None, log.read_text()
            return re.search(r"ready on http://(127\.0\.0\.1:\d+)\s", log.read_text())

        self.address = eventually(ready)[1]
        self.url = f"http://{self.address}"

    def stop(self):
        self.process.terminate()
        self.process.wait()

    @property
    def psql(self):
        return [max(glob("/usr/lib/postgresql/*/bin/psql")), "-qXAt", "-vON_ERROR_STOP=1", self.database]

    def sql(self, statement):
        return subprocess.run([*self.psql, "-c", statement], check=True, stdout=subprocess.PIPE,
                              text=True).stdout.strip()

    def client(self, key="dummy", secret="dummy"):
        return boto3.client(
            "sqs", endpoint_url=self.url, aws_access_key_id=key, aws_secret_access_key=secret,
            config=Config(parameter_validation=False, retries={"max_attempts": 0}))

    def http(self, method, target, body=None, headers=None):
        """Returns the status and the text of the response."""
        connection = http.client.HTTPConnection(self.address)
        try:
            connection.request(method, target, body, headers or {})
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()

    def native(self, method, path, body=None):
        status, text = self.http(method, "/api/v1" + path, body and json.dumps(body))
        assert status < 300, text
        return json.loads(text or "{}")

    def act(self, action, **members):
        """Calls an action in the JSON protocol, which is much cheaper than boto3."""
        status, text = self.http("POST", "/", json.dumps(members), {
            "X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"})
        assert status == 200, text
        return json.loads(text)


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
