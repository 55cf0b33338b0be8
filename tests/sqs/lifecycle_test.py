"""Deleting queues under load, and what infrastructure tools and test suites send."""
import json
import threading
from concurrent.futures import ThreadPoolExecutor

from botocore.exceptions import ClientError

from case import SqsTest, name_of
from support.aws import sqs_client
from support.broker import Broker
from support.waiting import eventually


def setUpModule():
    Lifecycle.broker = Broker("sqs: {cooldown: 0s}")
    Lifecycle.other = Broker(beside=Lifecycle.broker)
    Lifecycle.sqs = sqs_client(Lifecycle.broker.url)


class Lifecycle(SqsTest):
    def exists(self, url):
        return self.broker.http("GET", f"/api/v1/resources/queues/{name_of(url)}")[0] == 200

    def redriven(self, count):
        """Returns a source and its dead-letter queue, to which `count` messages have moved."""
        target = self.create()
        source = self.create(RedrivePolicy=json.dumps(
            {"deadLetterTargetArn": self.attributes(target)["QueueArn"], "maxReceiveCount": 1}))
        for _ in range(count):
            self.send(source, "m")
        eventually(lambda: not self.poll(source, VisibilityTimeout=0) and self.counts(target)[0] == count)
        return source, target

    def test_sends_do_not_bring_a_deleted_queue_back(self):
        self.delete_while_sending(lambda url: self.sqs.delete_queue(QueueUrl=url))

    def test_the_same_after_a_native_deletion(self):
        self.delete_while_sending(lambda url: self.broker.native("DELETE", f"/resources/queues/{name_of(url)}"))

    def delete_while_sending(self, delete):
        url = self.create()
        started = threading.Barrier(5)

        def produce(client, delay):
            client.send_message(QueueUrl=url, MessageBody="m")
            started.wait()
            try:
                while True:
                    client.send_message(QueueUrl=url, MessageBody="m", DelaySeconds=delay)
            except ClientError as error:
                return error.response["Error"]["Code"]

        with ThreadPoolExecutor(4) as pool:
            producers = [pool.submit(produce, sqs_client(broker.url), delay)
                         for broker in (self.broker, self.other) for delay in (0, 600)]
            started.wait()
            delete(url)
            self.assertEqual({each.result() for each in producers}, {"AWS.SimpleQueueService.NonExistentQueue"})
        self.assertFalse(self.exists(url))
        self.assertEqual(self.broker.native("GET", f"/timers/{name_of(url)}")["rows"], [])

    def test_a_redrive_does_not_bring_a_deleted_target_back(self):
        source, target = self.redriven(1)
        self.sqs.delete_queue(QueueUrl=target)
        self.send(source, "m")
        eventually(lambda: not self.poll(source, VisibilityTimeout=0) and
                   self.broker.native("GET", f"/dlq?queue={name_of(source)}")["messages"])
        self.assertFalse(self.exists(target))

    def test_the_cooldown_can_be_turned_off(self):
        url = self.create_fifo()
        for _ in range(3):
            self.send(url, "m", MessageGroupId="g", MessageDeduplicationId="same")
            self.assertEqual(self.counts(url), (1, 0, 0))
            self.sqs.purge_queue(QueueUrl=url)
        self.sqs.delete_queue(QueueUrl=url)
        self.sqs.create_queue(QueueName=name_of(url), Attributes={"FifoQueue": "true"})
        self.send(url, "m", MessageGroupId="g", MessageDeduplicationId="same")
        self.assertEqual(self.counts(url), (1, 0, 0))

    def test_max_receive_count_defaults_to_ten(self):
        url = self.create(RedrivePolicy=json.dumps({"deadLetterTargetArn": self.attributes(self.create())["QueueArn"]}))
        self.assertEqual(json.loads(self.attributes(url)["RedrivePolicy"])["maxReceiveCount"], 10)

    def test_a_move_leaves_only_the_messages_without_a_source(self):
        source, target = self.redriven(10)
        self.send(target, "sent directly")
        arn = self.attributes(target)["QueueArn"]
        self.broker.act("StartMessageMoveTask", SourceArn=arn)
        eventually(lambda: self.broker.act("ListMessageMoveTasks", SourceArn=arn)["Results"][0]["Status"] == "FAILED")
        self.assertEqual((self.counts(source), self.counts(target)), ((10, 0, 0), (1, 0, 0)))
