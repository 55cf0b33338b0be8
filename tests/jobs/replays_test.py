"""A dead letter leaves only when someone can receive it."""
from typing import Any

from harness import Broker, Case, Queue, column, fence, unique


def setUpModule() -> None:
    global broker
    broker = Broker()


def die(queue: Queue, **group: str) -> Any:
    """Returns the dead letter of a new message."""
    queue.push(None)
    broker.post("/ack", **fence(queue.take(**group)), status="dlq", **group)
    return queue.dead_letters()[0]


def subscribe(queue: Queue, group: str) -> None:
    broker.get(f"/pop/queue/{queue.name}", consumerGroup=group, subscriptionMode="new")


def delete_group(queue: Queue, group: str) -> None:
    broker.native("DELETE", f"/consumer-groups/{group}/queues/{queue.name}")


class DeletedGroups(Case):
    def test_every_route_keeps_the_dead_letter_and_says_why(self) -> None:
        queue = Queue(broker)
        letter = die(queue, consumerGroup="old")
        delete_group(queue, "old")
        page = queue.replay()
        self.assertEqual((page["replayed"], column(page["skipped"], "id")), (0, [letter["id"]]))
        self.assertRegex(page["skipped"][0]["reason"], 'the group "old" does not read .* toGroup')
        for path in (f"/dlq/{letter['id']}/replay",
                     f"/messages/{letter['partitionId']}/{letter['transactionId']}/retry"):
            self.assertEqual(broker.status("POST", path, toGroup=True), 409)
        self.assertEqual(len(queue.dead_letters()), 1)
        subscribe(queue, "old")
        self.assertEqual(queue.replay()["replayed"], 1)
        self.assertEqual(len(queue.pop(consumerGroup="old")), 1)

    def test_the_dead_letters_of_other_groups_are_replayed(self) -> None:
        queue = Queue(broker)
        for group in ("a", "old", "b"):
            subscribe(queue, group)
            die(queue, consumerGroup=group)
        delete_group(queue, "old")
        self.assertEqual(queue.replay()["replayed"], 2)
        self.assertEqual(column(queue.dead_letters(), "consumerGroup"), ["old"])

    def test_a_job_stays_dead_without_the_default_group(self) -> None:
        queue = Queue(broker)
        broker.ack(queue.start(), "dlq")
        subscribe(queue, "new")
        delete_group(queue, "__QUEUE_MODE__")
        self.assertIn("the default group", queue.replay()["skipped"][0]["reason"])
        self.assertEqual(queue.replay(toGroup="new")["replayed"], 1)
        self.assertEqual(len(queue.pop(consumerGroup="new")), 1)

    def test_a_subscription_to_a_namespace_counts(self) -> None:
        namespace, group = unique(), unique()
        queue = Queue(broker, namespace=namespace)
        broker.get("/pop", namespace=namespace, consumerGroup=group)
        die(queue, consumerGroup=group)
        delete_group(queue, group)
        self.assertEqual(queue.replay()["replayed"], 1)


class NamedGroups(Case):
    def test_only_that_group_receives_the_message(self) -> None:
        queue = Queue(broker)
        die(queue, consumerGroup="old")
        for group in ("new", "audit"):
            subscribe(queue, group)
        self.assertIn('"typo"', queue.replay(toGroup="typo")["skipped"][0]["reason"])
        self.assertEqual([broker.status("POST", "/dlq/replay", queue=queue.name, toGroup=each)
                          for each in ("", None, 1)], [400] * 3)
        done = broker.ctl("dlq", "replay-all", queue.name, "--group", "old", "--deliver-to", "new")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual([len(queue.pop(consumerGroup=each)) for each in ("new", "audit", "old")], [1, 0, 0])

    def test_another_queue_needs_the_group_unless_nobody_has_read_it(self) -> None:
        queue, other, unread = Queue(broker), Queue(broker), Queue(broker, unique())
        path = f"/dlq/{die(queue, consumerGroup='mail')['id']}/replay"
        subscribe(other, "audit")
        self.assertEqual(broker.status("POST", path, queue=other.name, toGroup=True), 409)
        self.assertEqual(broker.status("POST", path, queue=unread.name, toGroup="typo"), 409)
        self.assertEqual(broker.status("POST", path, queue=unread.name, toGroup=True), 200)
        self.assertEqual(len(unread.pop(consumerGroup="mail")), 1)
