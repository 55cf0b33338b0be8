"""The preview of a seek counts what the seek then does."""
import random

from harness import Case, Queue, column, shared_broker

START = {"timestamp": "2000-01-01T00:00:00Z"}


def setUpModule() -> None:
    global broker
    broker = shared_broker()


def preview(queue: Queue, group: str = "__QUEUE_MODE__", **target: object) -> tuple[int, dict]:
    return broker.call("POST", f"/consumer-groups/{group}/queues/{queue.name}/seek-preview", target)


class Preview(Case):
    def test_it_matches_the_deliveries_after_the_seek(self) -> None:
        for seed in range(8):
            chance, queue = random.Random(seed), Queue(broker)
            for n in range(12):
                queue.push(str(n))
            unfinished = set(range(12))
            for message in queue.pop(batch=8):
                if chance.random() < 0.6:
                    broker.ack(message)
                    unfinished.remove(message["offset"])
            queue.cancel("10")
            unfinished.remove(10)
            offset = chance.randrange(13)
            counts = preview(queue, partition="Default", offset=offset)[1]
            broker.post(f"/consumer-groups/__QUEUE_MODE__/queues/{queue.name}/partitions/Default/seek", offset=offset)
            delivered = set(column(queue.pop(batch=99) + queue.pop(batch=99), "offset"))
            self.assertEqual(counts, {"skipped": len(unfinished - delivered), "repeated": len(delivered - unfinished),
                                      "taskQueue": True}, f"seed {seed}")

    def test_it_adds_up_the_partitions_of_a_named_group(self) -> None:
        queue = Queue(broker, ordering="partition", ackMode="cumulative")
        for partition in "aaabb":
            queue.push(None, partition=partition)
        queue.pop("a", consumerGroup="g", subscriptionMode="all", autoAck="true", batch=2)
        self.assertEqual(preview(queue, "g", toEnd=True)[1], {"skipped": 3, "repeated": 0, "taskQueue": False})
        self.assert_has(preview(queue, "g", timestamp="2999-01-01T00:00:00Z")[1], skipped=3, repeated=0)
        self.assert_has(preview(queue, "g", **START)[1], skipped=0, repeated=2)
        self.assertIn("skips: 3", broker.ctl("groups", "seek", "g", queue.name, "--to-end").stderr)

    def test_it_creates_nothing(self) -> None:
        queue = Queue(broker)
        queue.push()
        self.assertEqual([preview(queue, "missing", toEnd=True)[0], preview(queue, partition="x", toEnd=True)[0],
                          preview(Queue(broker, "missing"), toEnd=True)[0], preview(queue, offset=1)[0]],
                         [404, 404, 404, 400])
        self.assertEqual(broker.status("GET", "/resources/queues/missing"), 404)
