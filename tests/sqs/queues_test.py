"""Queues, their attributes and tags, redrive and move tasks."""
import json
import re
from concurrent.futures import ThreadPoolExecutor

from case import SqsTest, name_of
from support.aws import sqs_client
from support.broker import Broker
from support.waiting import eventually


def setUpModule():
    SqsTest.broker = Broker()
    SqsTest.sqs = sqs_client(SqsTest.broker.url)


class Queues(SqsTest):
    def test_creating_again_needs_the_same_attributes(self):
        url = self.create(VisibilityTimeout="7")
        self.assertTrue(url.startswith(self.broker.url + "/000000000000/"))
        again = {"QueueName": name_of(url)}
        self.assertEqual(self.sqs.create_queue(**again)["QueueUrl"], url)
        self.sqs.create_queue(**again, Attributes={"VisibilityTimeout": "7", "DelaySeconds": "0"})
        self.assert_fails("QueueAlreadyExists", self.sqs.create_queue, **again,
                          Attributes={"VisibilityTimeout": "8"})
        self.sqs.delete_queue(QueueUrl=url)
        self.assert_fails("NonExistentQueue", self.send, url, "m")
        self.assert_fails("QueueDeletedRecently", self.sqs.create_queue, **again)

    def test_a_waiting_receive_does_not_bring_a_deleted_queue_back(self):
        url = self.create()
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(self.poll, url, WaitTimeSeconds=3)
            eventually(lambda: waiting.done() or re.search(
                r"^queen_parked_pops 1$", self.broker.http("GET", "/metrics/prometheus")[1], re.M))
            self.sqs.delete_queue(QueueUrl=url)
            self.assertEqual(waiting.result(), [])
        self.assertNotIn("QueueUrls", self.sqs.list_queues(QueueNamePrefix=name_of(url)))

    def test_bad_input_creates_nothing(self):
        for code, name, attributes in [
                ("InvalidParameterValue", "bad name", {}),
                ("InvalidParameterValue", "bad.fifo", {}),
                ("InvalidParameterValue", "bad", {"FifoQueue": "true"}),
                ("InvalidParameterValue", "bad", {"RedrivePolicy": "{"}),
                ("InvalidAttributeName", "bad", {"ContentBasedDeduplication": "true"}),
                ("InvalidAttributeName", "bad", {"<Unknown>": "1"}),
                ("InvalidAttributeValue", "bad", {"VisibilityTimeout": "43201"})]:
            self.assert_fails(code, self.sqs.create_queue, QueueName=name, Attributes=attributes)
        self.assertNotIn("QueueUrls", self.sqs.list_queues(QueueNamePrefix="bad"))

    def test_attributes_and_options_are_the_same_settings(self):
        url = self.create(MessageRetentionPeriod="600", ReceiveMessageWaitTimeSeconds="3")
        options = self.broker.native("POST", "/configure", {
            "queue": name_of(url), "mode": "merge", "options": {"leaseTime": 77}})["options"]
        self.assertEqual((options["retentionSeconds"], options["ordering"]), (600, "none"))
        self.sqs.set_queue_attributes(QueueUrl=url, Attributes={"DelaySeconds": "5"})
        wanted = {"VisibilityTimeout": "77", "ReceiveMessageWaitTimeSeconds": "3", "DelaySeconds": "5",
                  "QueueArn": "arn:aws:sqs:eu-west-1:000000000000:" + name_of(url)}
        self.assertLessEqual(wanted.items(), self.attributes(url).items())

    def test_tags_and_permissions_are_stored(self):
        url = self.sqs.create_queue(QueueName="tagged", tags={"a": "1", "b": "2"})["QueueUrl"]
        self.sqs.tag_queue(QueueUrl=url, Tags={"<c>": "é", "a": ""})
        self.sqs.untag_queue(QueueUrl=url, TagKeys=["b"])
        self.assertEqual(self.sqs.list_queue_tags(QueueUrl=url)["Tags"], {"a": "", "<c>": "é"})
        self.assert_fails("InvalidParameterValue", self.sqs.tag_queue, QueueUrl=url,
                          Tags={str(i): "" for i in range(49)})
        self.sqs.add_permission(QueueUrl=url, Label="l", AWSAccountIds=["1"], Actions=["SendMessage"])
        self.assertEqual(json.loads(self.attributes(url)["Policy"])["Statement"][0]["Sid"], "l")
        self.sqs.remove_permission(QueueUrl=url, Label="l")
        self.assertNotIn("Policy", self.attributes(url))

    def test_lists_have_pages(self):
        urls = [self.sqs.create_queue(QueueName=f"page{i}")["QueueUrl"] for i in range(3)]
        pages = self.sqs.get_paginator("list_queues").paginate(QueueNamePrefix="page", MaxResults=2)
        self.assertEqual([page["QueueUrls"] for page in pages], [urls[:2], urls[2:]])


class Redrive(SqsTest):
    def policy(self, target):
        return json.dumps({"deadLetterTargetArn": self.arn(target), "maxReceiveCount": 1})

    def arn(self, url):
        return self.attributes(url)["QueueArn"]

    def dead_letters(self, count):
        """Returns a queue, and its target with `count` messages."""
        target = self.create()
        source = self.create(RedrivePolicy=self.policy(target), VisibilityTimeout="0")
        for n in range(count):
            self.send(source, str(n), MessageAttributes={"a": {"DataType": "String", "StringValue": "b"}})
        eventually(lambda: not self.poll(source) and self.counts(target)[0] == count)
        return source, target

    def task(self, url):
        return self.broker.act("ListMessageMoveTasks", SourceArn=self.arn(url))["Results"][0]

    def test_a_message_keeps_its_attributes_and_names_its_source(self):
        source, target = self.dead_letters(1)
        [message] = self.receive(target)
        self.assertEqual(list(message["MessageAttributes"]), ["a"])
        self.assertEqual(message["Attributes"]["DeadLetterQueueSourceArn"], self.arn(source))
        self.assertEqual(message["Attributes"]["ApproximateReceiveCount"], "2")
        self.assertEqual(self.sqs.list_dead_letter_source_queues(QueueUrl=target)["queueUrls"], [source])

    def test_the_target_must_be_suitable(self):
        closed = self.create(RedriveAllowPolicy='{"redrivePermission":"denyAll"}')
        for policy in [self.policy(closed), self.policy(self.create_fifo()),
                       self.policy(closed).replace(name_of(closed), "missing")]:
            self.assert_fails("InvalidParameterValue", self.create, RedrivePolicy=policy)

    def test_a_queue_that_is_its_own_target_keeps_its_messages(self):
        url = self.create(VisibilityTimeout="0")
        self.sqs.set_queue_attributes(QueueUrl=url, Attributes={"RedrivePolicy": self.policy(url)})
        self.assertEqual(json.loads(self.attributes(url)["RedrivePolicy"]), json.loads(self.policy(url)))
        self.send(url, "m")
        for count in "123":
            self.assertEqual(self.receive(url)[0]["Attributes"]["ApproximateReceiveCount"], count)
        self.sqs.set_queue_attributes(QueueUrl=url, Attributes={"RedrivePolicy": ""})
        self.assertNotIn("RedrivePolicy", self.attributes(url))

    def test_a_move_returns_messages_to_their_source(self):
        source, target = self.dead_letters(3)
        self.broker.act("StartMessageMoveTask", SourceArn=self.arn(target))
        eventually(lambda: self.task(target)["Status"] == "COMPLETED")
        self.assertEqual(self.task(target)["ApproximateNumberOfMessagesMoved"], 3)
        self.assertEqual(self.counts(target), (0, 0, 0))
        for message in self.receive(source, 3, VisibilityTimeout=600):
            self.assertEqual(list(message["MessageAttributes"]), ["a"])
            self.assertEqual(message["Attributes"]["ApproximateReceiveCount"], "1")

    def test_a_move_can_be_cancelled_and_fails_without_its_destination(self):
        _, target = self.dead_letters(30)
        destination = self.create()
        start = {"SourceArn": self.arn(target), "DestinationArn": self.arn(destination),
                 "MaxNumberOfMessagesPerSecond": 1}
        handle = self.broker.act("StartMessageMoveTask", **start)["TaskHandle"]
        with self.assertRaisesRegex(AssertionError, "already a task running"):
            self.broker.act("StartMessageMoveTask", **start)
        self.receive(destination)
        self.broker.act("CancelMessageMoveTask", TaskHandle=handle)
        self.assertEqual(self.task(target)["Status"], "CANCELLED")

        self.broker.act("StartMessageMoveTask", **start)
        self.sqs.delete_queue(QueueUrl=destination)
        eventually(lambda: self.task(target)["Status"] == "FAILED")

    def test_another_broker_continues_a_move(self):
        source, target = self.dead_letters(30)
        other = Broker(beside=self.broker)
        other.act("StartMessageMoveTask", SourceArn=self.arn(target), MaxNumberOfMessagesPerSecond=1)
        eventually(lambda: self.counts(source)[0] > 0)
        other.stop()
        self.assertEqual(other.process.returncode, 0)
        self.broker.sql("update queen.queue_moves set lease_until = now(), per_second = 0;"
                        "update queen.maintenance_leases set next_due_at = now()")
        eventually(lambda: self.task(target)["Status"] == "COMPLETED")
        self.assertEqual((self.counts(source), self.counts(target)), ((30, 0, 0), (0, 0, 0)))
