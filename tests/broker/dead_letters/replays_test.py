"""A dead letter leaves only when someone can receive it."""
from typing import Any

from harness import Case, Queue, column, fence, shared_broker, unique
from support.waiting import eventually


def setUpModule() -> None:
    global broker
    broker = shared_broker()


def die(queue: Queue, **group: str) -> Any:
    """Returns the dead letter of a new message."""
    queue.push(None)
    broker.post("/ack", **fence(queue.take(**group)), status="dlq", **group)
    return queue.dead_letters()[0]


def subscribe(queue: Queue, group: str) -> None:
    broker.get(f"/pop/queue/{queue.name}", consumerGroup=group, subscriptionMode="new")


def delete_group(queue: Queue, group: str) -> None:
    broker.native("DELETE", f"/consumer-groups/{group}/queues/{queue.name}")


class DefaultRecipients(Case):
    def test_only_the_group_that_failed_receives_it_unless_the_request_says_otherwise(self) -> None:
        for route, body, repeats in (("/dlq/{id}/replay", {}, 0), ("/dlq/{id}/replay", {"queue": None}, 0),
                                     ("/messages/{partitionId}/{transactionId}/retry", {}, 0),
                                     ("/dlq/{id}/replay", {"toGroup": False}, 1)):
            with self.subTest(route=route, body=body):
                queue = Queue(broker)
                letter = die(queue, consumerGroup="mail")
                subscribe(queue, "billing")
                broker.post(route.format(**letter), **({"queue": queue.name} if "queue" in body else body))
                self.assertEqual([len(queue.pop(consumerGroup=group)) for group in ("mail", "billing")], [1, repeats])

    def test_every_group_of_another_queue_receives_it(self) -> None:
        other = Queue(broker)
        subscribe(other, "audit")
        broker.post(f"/dlq/{die(Queue(broker), consumerGroup='mail')['id']}/replay", queue=other.name)
        self.assertEqual(len(other.pop(consumerGroup="audit")), 1)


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
            self.assertEqual(broker.status("POST", path), 409)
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

    def test_queenctl_names_the_option_that_chooses_the_recipients(self) -> None:
        for command in "replay", "replay-all":
            queue = Queue(broker)
            letter = die(queue, consumerGroup="old")
            subscribe(queue, "new")
            done = broker.ctl("dlq", command, letter["id"] if command == "replay" else queue.name, "--all-groups",
                              "--deliver-to", "new")
            self.assertIn("--all-groups has no effect beside --deliver-to", done.stderr)
            self.assertEqual([len(queue.pop(consumerGroup=each)) for each in ("new", "old")], [1, 0])


class GroupsWithoutConsumers(Case):
    GROUP = "büro"

    def setUp(self) -> None:
        self.queue = Queue(broker)
        self.letter = die(self.queue, consumerGroup=self.GROUP)
        self.queue.conditions()  # stores the pops so far

    def report(self, **fields: object) -> None:
        queues = [{"name": self.queue.name, "groups": [{"name": self.GROUP}]}]
        broker.post("/workers", id=self.queue.name, queues=queues, **fields)
        state = "stopped" if fields else "live"
        eventually(lambda: column(broker.get("/workers", queue=self.queue.name)["workers"], "state") == [state])

    def age_pops(self) -> None:
        broker.sql(f"update queen.queue_events set at = at - interval '3 minutes' where queue_id = {self.queue.id}")

    def warns(self, *command: str) -> bool:
        done = broker.ctl("dlq", *(command or ("replay-all", self.queue.name)))
        self.assertEqual((done.returncode, self.queue.dead_letters()), (0, []), done.stderr)
        return "the group b%C3%BCro has no consumer" in done.stderr

    def test_a_recent_pop_counts_as_a_consumer(self) -> None:
        self.assertFalse(self.warns())

    def test_an_old_pop_does_not(self) -> None:
        self.age_pops()
        self.assertTrue(self.warns("replay", self.letter["id"]))

    def test_a_live_worker_counts_without_a_pop(self) -> None:
        self.age_pops()
        self.report()
        self.assertFalse(self.warns())

    def test_the_pops_of_a_worker_that_has_just_stopped_do_not_count(self) -> None:
        self.report(stopped=True)
        self.assertTrue(self.warns())
