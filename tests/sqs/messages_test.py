"""Sending, receiving and deleting, on two brokers that share a database."""
import hashlib
import json
import uuid
from concurrent.futures import ThreadPoolExecutor

from case import SqsTest, name_of
from support.aws import sqs_client
from support.broker import MESH, Broker
from support.waiting import eventually


def setUpModule():
    config = "maintenance: {retention_interval: 1s}\n" + MESH
    SqsTest.broker = Broker(config)
    SqsTest.other = Broker(config, beside=SqsTest.broker)
    SqsTest.sqs = sqs_client(SqsTest.broker.url)


def bodies(messages):
    return [message["Body"] for message in messages]


def text(value):
    return {"DataType": "String", "StringValue": value}


class StandardQueue(SqsTest):
    def test_any_text_arrives_unchanged(self):
        url = self.create()
        for body in ["<a b='&amp;'>]]>\r\n\t\"é😀", ' {"a": 1} ', '{ "a":1.0 }', '"x"', "42", "{x}"]:
            sent = self.send(url, body)
            [message] = self.receive(url)
            self.assertEqual(message["Body"], body)
            self.assertEqual(message["MessageId"], sent["MessageId"])
            self.assertEqual(message["MD5OfBody"], hashlib.md5(body.encode()).hexdigest())

    def test_attributes_are_returned_by_filter(self):
        url = self.create(VisibilityTimeout="0")
        attributes = {"MyAttribute": text("foobar"),
                      "a.size": {"DataType": "Number.bytes", "StringValue": "1.50"},
                      "a.raw": {"DataType": "Binary", "BinaryValue": b"\x00\xff"}}
        sent = self.send(url, "m", MessageAttributes=attributes,
                         MessageSystemAttributes={"AWSTraceHeader": text("Root=1")})
        [message] = self.receive(url)
        self.assertEqual(message["MessageAttributes"], attributes)
        self.assertEqual(message["MD5OfMessageAttributes"], sent["MD5OfMessageAttributes"])
        self.assertEqual(message["Attributes"]["AWSTraceHeader"], "Root=1")
        [message] = self.receive(url, MessageAttributeNames=["My.*"])
        self.assertEqual(message["MD5OfMessageAttributes"], "adb59cd4678ea5a855436b949cd07ab6")

    def test_each_message_has_its_own_deadline(self):
        url = self.create(VisibilityTimeout="600")
        for body in "abc":
            self.send(url, body)
        a, b, c = self.receive(url, 3)
        self.delete(url, c)
        self.delete(url, c)
        self.hide(url, b, 0)
        [again] = self.receive(url)
        self.assertEqual(again["Body"], "b")
        self.assertEqual(again["Attributes"]["ApproximateReceiveCount"], "2")
        self.delete(url, b)  # an old handle deletes nothing
        self.assertEqual(self.counts(url), (0, 2, 0))
        self.assert_fails("InvalidParameterValue", self.hide, url, c, 5)
        self.hide(url, a, 1)
        self.assertEqual(bodies(self.receive(url)), ["a"])

    def test_a_redelivery_keeps_the_time_of_the_first_receive(self):
        url = self.create(VisibilityTimeout="600")
        self.send(url, "m")
        [first] = self.receive(url)
        self.hide(url, first, 0)
        self.broker.sql("update queen.log_runs r set first_at = to_timestamp(7) "
                        "from queen.log_partitions p, queen.queues q "
                        f"where r.partition_id = p.id and p.queue_id = q.id and q.name = '{name_of(url)}'")
        [again] = self.receive(url)
        self.assertEqual(again["Attributes"]["ApproximateFirstReceiveTimestamp"], "7000")

    def test_an_old_handle_changes_the_visibility_of_the_latest_delivery(self):
        url = self.create(VisibilityTimeout="600")
        self.send(url, "m")
        [old] = self.receive(url, VisibilityTimeout=0)
        self.receive(url)
        self.hide(url, old, 0)
        [latest] = self.receive(url)
        self.hide(url, old, 900)
        self.delete(url, latest)  # the change has not taken its lease away
        self.assertEqual(self.counts(url), (0, 0, 0))
        self.assert_fails("InvalidParameterValue", self.hide, url, old, 0)

    def test_a_query_request_can_ask_for_json(self):
        url = self.create()
        self.send(url, 'a\r"b"')

        def get(query):
            status, body = self.broker.http("GET", f"/000000000000/{name_of(url)}?{query}",
                                            headers={"Accept": "application/json"})
            return status, json.loads(body)

        response = get("Action=ReceiveMessage&WaitTimeSeconds=20")[1]["ReceiveMessageResponse"]
        self.assertEqual(bodies(response["ReceiveMessageResult"]["messages"]), ['a\r"b"'])
        self.assertIn("RequestId", response["ResponseMetadata"])
        self.assertEqual(get("Action=ReceiveMessage")[1]["ReceiveMessageResponse"]["ReceiveMessageResult"], {})
        status, failure = get("Action=SendMessage")
        self.assertEqual((status, failure["Error"]["Code"]), (400, "MissingParameter"))
        self.assertEqual(self.broker.http("POST", "/", "", {"Accept": "application/json"})[1],
                         "<UnknownOperationException/>")

    def test_a_delay_holds_back_only_its_message(self):
        url = self.create(DelaySeconds="900")
        self.send(url, "late")
        sent = self.send(url, "soon", DelaySeconds=1, MessageAttributes={"a": text("b")})
        [message] = self.receive(url)
        self.assertEqual(message["MessageId"], sent["MessageId"])
        self.assertEqual(message["MessageAttributes"], {"a": text("b")})
        self.send(url, "now", DelaySeconds=0)
        self.assertEqual(self.counts(url), (1, 1, 1))
        self.sqs.purge_queue(QueueUrl=url)
        self.assertEqual(self.counts(url), (0, 0, 0))
        self.assert_fails("PurgeQueueInProgress", self.sqs.purge_queue, QueueUrl=url)

    def test_a_handle_works_on_any_broker_and_only_for_its_queue(self):
        url, other_url = self.create(), self.create()
        self.send(url, "m")
        [message] = self.receive(url)
        self.assert_fails("ReceiptHandleIsInvalid", self.delete, other_url, message)
        self.other.act("DeleteMessage", QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
        self.assertEqual(self.counts(url), (0, 0, 0))

    def test_bad_input_stores_nothing(self):
        url = self.create(MaximumMessageSize="1024")
        self.assert_fails("MissingParameter", self.send, url, "")
        self.assert_fails("InvalidMessageContents", self.send, url, "\x00")
        self.assert_fails("InvalidParameterValue", self.send, url, "a" * 1025)
        self.assert_fails("NonExistentQueue", self.send, url + "x", "m")
        for members in [{"DelaySeconds": 901}, {"MessageGroupId": "a b"},
                        {"MessageDeduplicationId": "d"},
                        {"MessageAttributes": {"AWS.a": text("b")}},
                        {"MessageAttributes": {"a": {"DataType": "Number", "StringValue": "x"}}},
                        {"MessageAttributes": {f"a{i}": text("b") for i in range(11)}}]:
            self.assert_fails("InvalidParameterValue", self.send, url, "m", **members)
        for code, ids in [("EmptyBatchRequest", ""), ("BatchEntryIdsNotDistinct", "aa"),
                          ("InvalidBatchEntryId", "a:"),
                          ("TooManyEntriesInBatchRequest", "abcdefghijk")]:
            entries = [{"Id": each, "MessageBody": "m"} for each in ids]
            self.assert_fails(code, self.sqs.send_message_batch, QueueUrl=url, Entries=entries)
        self.assertEqual(self.counts(url), (0, 0, 0))

    def test_an_entry_of_a_batch_fails_alone(self):
        url = self.create()
        entries = [{"Id": str(i), "MessageBody": "\x01" if i == 3 else str(i)} for i in range(10)]
        sent = self.sqs.send_message_batch(QueueUrl=url, Entries=entries)
        self.assertEqual([(each["Id"], each["Code"], each["SenderFault"]) for each in sent["Failed"]],
                         [("3", "InvalidMessageContents", True)])
        messages = self.receive(url, 9)
        self.assertEqual("".join(bodies(messages)), "012456789")
        entries = [{"Id": each["Body"], "ReceiptHandle": each["ReceiptHandle"]} for each in messages]
        entries.append({"Id": "bad", "ReceiptHandle": "x"})
        deleted = self.sqs.delete_message_batch(QueueUrl=url, Entries=entries)
        self.assertEqual([each["Id"] for each in deleted["Failed"]], ["bad"])
        self.assertEqual(self.counts(url), (0, 0, 0))

    def test_ten_thousand_messages_are_in_flight_and_then_free_their_space(self):
        url = self.create(VisibilityTimeout="3600")

        def send(batch):
            entries = [{"Id": str(i), "MessageBody": f"{batch}.{i}"} for i in range(10)]
            self.broker.act("SendMessageBatch", QueueUrl=url, Entries=entries)

        def receive(_):
            return self.broker.act("ReceiveMessage", QueueUrl=url, MaxNumberOfMessages=10,
                                   WaitTimeSeconds=20)["Messages"]

        def delete(messages):
            entries = [{"Id": each["MessageId"], "ReceiptHandle": each["ReceiptHandle"]}
                       for each in messages]
            self.broker.act("DeleteMessageBatch", QueueUrl=url, Entries=entries)

        with ThreadPoolExecutor(8) as pool:
            list(pool.map(send, range(1000)))
            batches = list(pool.map(receive, range(1000)))
            self.assertEqual(len({body for batch in batches for body in bodies(batch)}), 10_000)
            self.assertEqual(self.counts(url), (0, 10_000, 0))
            list(pool.map(delete, reversed(batches)))
        self.assertEqual(self.counts(url), (0, 0, 0))
        sizes = f"/resources/queues/{name_of(url)}/sizes"
        eventually(lambda: not any(self.broker.native("GET", sizes)["partitions"].values()))


class BothApis(SqsTest):
    def test_the_native_api_reads_what_sqs_sent(self):
        url = self.create()
        self.send(url, '{"n":1}', MessageGroupId="g", MessageAttributes={"a": text("b")})
        self.send(url, "plain", MessageGroupId="g")
        first, second = self.broker.native("GET", f"/pop/queue/{name_of(url)}?wait=true")["messages"]
        self.assertEqual((first["data"], first["headers"], first["partition"]),
                         ({"n": 1}, {"a": "b"}, "g"))
        self.assertEqual(second["data"], "plain")

    def test_sqs_reads_what_the_native_api_pushed(self):
        url = self.create()
        headers = {"a": "b", "n": 2, "not a name": "x", "list": []}
        self.broker.native("POST", "/push", {"items": [
            {"queue": name_of(url), "payload": payload, "headers": headers}
            for payload in [[1], "text", "", "\x00"]]})
        messages = self.receive(url, 4)
        self.assertEqual(bodies(messages), ["[1]", "text", '""', r'"\u0000"'])
        self.assertEqual(messages[0]["MessageAttributes"],
                         {"a": text("b"), "n": {"DataType": "Number", "StringValue": "2"}})

    def test_a_cumulative_queue_takes_sends_but_no_receives(self):
        self.broker.native("POST", "/configure", {"queue": "native.orders", "options": {}})
        url = self.sqs.get_queue_url(QueueName="native.orders")["QueueUrl"]
        self.send(url, "m")
        self.assert_fails("UnsupportedOperation", self.poll, url)


class FifoQueue(SqsTest):
    def send_to(self, url, group, body, **members):
        return self.send(url, body, MessageGroupId=group, **members)

    def test_a_group_waits_for_its_oldest_message(self):
        url = self.create_fifo(ContentBasedDeduplication="true", VisibilityTimeout="600")
        numbers = [self.send_to(url, "g", body)["SequenceNumber"] for body in "abc"]
        self.assertEqual(numbers, sorted(set(numbers), key=int))
        a, b = self.receive(url, 2)
        self.assertEqual([a["Attributes"]["SequenceNumber"], b["Attributes"]["SequenceNumber"]],
                         numbers[:2])
        self.send_to(url, "h", "other")
        self.delete(url, a)
        self.assertEqual(bodies(self.poll(url, WaitTimeSeconds=20)), ["other"])
        self.hide(url, b, 0)
        self.assert_fails("InvalidParameterValue", self.delete, url, b)
        self.assertEqual(bodies(self.receive(url, 2)), ["b", "c"])

    def test_a_backlog_is_received_from_the_group_that_has_waited_longest(self):
        url = self.create_fifo(ContentBasedDeduplication="true", VisibilityTimeout="600")
        groups = list("qwertyuiopasdfghjklz")
        for group in groups + groups[:3]:
            self.send_to(url, group, group, MessageDeduplicationId=uuid.uuid4().hex)
        self.assertEqual([self.receive(url)[0]["Body"] for _ in groups], groups)

    def test_an_old_handle_changes_nothing(self):
        url = self.create_fifo(ContentBasedDeduplication="true", VisibilityTimeout="600")
        self.send_to(url, "g", "m")
        [old] = self.receive(url, VisibilityTimeout=0)
        self.receive(url)
        self.assert_fails("InvalidParameterValue", self.hide, url, old, 0)
        self.assertEqual(self.counts(url), (0, 1, 0))

    def test_the_scope_of_deduplication(self):
        for scope, stored in [("queue", 2), ("messageGroup", 3)]:
            url = self.create_fifo(DeduplicationScope=scope)
            first = self.send_to(url, "g", "m", MessageDeduplicationId="d")
            entries = [{"Id": str(i), "MessageBody": "m", "MessageGroupId": group,
                        "MessageDeduplicationId": key}
                       for i, (group, key) in enumerate(["gd", "ge", "hd", "ge"])]
            ids = [each["MessageId"] for each in
                   self.sqs.send_message_batch(QueueUrl=url, Entries=entries)["Successful"]]
            self.assertEqual((ids[0], ids[3]), (first["MessageId"], ids[1]))
            self.assertEqual(self.counts(url), (stored, 0, 0))
            self.sqs.purge_queue(QueueUrl=url)
            self.send_to(url, "g", "m", MessageDeduplicationId="d")
            self.assertEqual(self.receive(url)[0]["Attributes"]["MessageDeduplicationId"], "d")

    def test_two_brokers_keep_the_order_and_store_each_id_once(self):
        url = self.create_fifo()
        brokers = [self.broker, self.other]

        def produce(sender):  # all send the same ids, and two of them to each group
            for n in range(25):
                brokers[sender % 2].act("SendMessage", QueueUrl=url, MessageBody=str(n),
                                        MessageGroupId=str(sender // 2), MessageDeduplicationId=str(n))

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(produce, range(4)))
        self.assertEqual(self.counts(url), (25, 0, 0))
        groups = {}
        for turn in range(25):
            [message] = brokers[turn % 2].act("ReceiveMessage", QueueUrl=url, WaitTimeSeconds=20,
                                              AttributeNames=["All"])["Messages"]
            groups.setdefault(message["Attributes"]["MessageGroupId"], []).append(int(message["Body"]))
            brokers[turn % 2].act("DeleteMessage", QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
        self.assertEqual(sorted(sum(groups.values(), [])), list(range(25)))
        for numbers in groups.values():
            self.assertEqual(numbers, sorted(numbers))

    def test_a_repeated_attempt_returns_the_same_messages(self):
        url = self.create_fifo(ContentBasedDeduplication="true", VisibilityTimeout="600")
        self.send_to(url, "g", "m", MessageAttributes={"a": text("b")})
        [first] = self.receive(url, ReceiveRequestAttemptId="1")
        [again] = self.poll(url, ReceiveRequestAttemptId="1")
        for message in (first, again):
            del message["Attributes"]["ApproximateFirstReceiveTimestamp"]
        self.assertEqual(again, first)
        self.assertEqual(self.poll(url, ReceiveRequestAttemptId="2"), [])
        self.delete(url, again)
        self.assertEqual(self.poll(url, ReceiveRequestAttemptId="1"), [])

    def test_a_message_needs_its_ids_and_no_delay(self):
        url = self.create_fifo()
        self.assert_fails("MissingParameter", self.send, url, "m", MessageDeduplicationId="d")
        self.assert_fails("InvalidParameterValue", self.send_to, url, "g", "m")
        self.assert_fails("InvalidParameterValue", self.send_to, url, "g", "m",
                          MessageDeduplicationId="d", DelaySeconds=1)
        self.assertEqual(self.counts(url), (0, 0, 0))
