"""A group's position beside retention, and what seeks and deletions say about it."""
import json
import shlex
from http.client import HTTPConnection

from harness import Case, Queue, column, fence, shared_broker

ORDERED = {"ordering": "partition", "ackMode": "cumulative"}
MODES = (ORDERED, {**ORDERED, "ackMode": "individual"}, {})


def setUpModule() -> None:
    global broker
    broker = shared_broker()


def finish(queue: Queue, group: str, partition: str = "Default") -> list[int]:
    """Returns the offsets that the group receives."""
    return column(queue.pop(partition, consumerGroup=group, batch=99, autoAck="true"), "offset")


class Retention(Case):
    def test_completed_messages_stay_for_a_group_that_only_a_seek_has_created(self) -> None:
        for mode in MODES:
            queue = Queue(broker, **mode)
            queue.push(None)
            broker.post(f"/consumer-groups/late/queues/{queue.name}/seek", toEnd=True)
            queue.push(None, partition="new")
            self.assertEqual([finish(queue, "early", each) for each in ("Default", "new")], [[0], [0]])
            step = ("select sum(s.messages) from " + queue.partitions +
                    " p, queen.log_retention_step_v1(p.id, null, now() + interval '1 s', 1000) s")
            self.assertEqual(broker.sql(step), "1")
            self.assertEqual(finish(queue, "late", "new"), [0])
            self.assertEqual(broker.sql(step), "1")

    def skip_behind_a_lease(self, **mode: object) -> Queue:
        """The offsets 1 to 3 expire while the group holds 0."""
        queue = Queue(broker, **mode)
        for _ in range(4):
            queue.push(None)
        self.held = queue.take(consumerGroup="g")
        broker.sql(f"update queen.log_segments set created_at = created_at - interval '1 hour' "
                   f"where partition_id in {queue.partitions}; "
                   "update queen.log_partitions set oldest_live_at = oldest_live_at - interval '1 hour', "
                   f"newest_at = newest_at - interval '1 hour' where queue_id = {queue.id}")
        queue.configure(retentionEnabled=True, retentionSeconds=60)
        broker.sql("select queen.log_retention_step_v1(id, now() - interval '60 s', null, 1000) "
                   f"from {queue.partitions} p")
        return queue

    def test_the_suggested_seek_recovers_skipped_messages_that_are_still_stored(self) -> None:
        for mode in MODES:
            queue = self.skip_behind_a_lease(**mode)
            self.assertNotIn("seek", queue.conditions()["expired"]["nextStep"])
            queue.configure(retentionSeconds=86_400)
            broker.post("/ack", **fence(self.held), status="completed", consumerGroup="g")
            self.assertEqual(finish(queue, "g"), [])
            advice = queue.conditions()["expired"]["nextStep"]
            self.assertIn("A seek recovers them", " ".join(broker.ctl("why", queue.name).stdout.split()))
            done = broker.ctl(*shlex.split(advice.split("queenctl ")[1]))
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual(finish(queue, "g"), [0, 1, 2, 3])
            self.assertNotIn("seek", queue.conditions()["expired"]["nextStep"])

    def test_no_seek_is_suggested_for_messages_that_are_gone(self) -> None:
        queue = self.skip_behind_a_lease(**ORDERED)
        broker.post("/ack", **fence(self.held), status="completed", consumerGroup="g")
        queue.expire()
        queue.configure(retentionSeconds=86_400)
        queue.push(None)
        self.assertNotIn("seek", queue.conditions()["expired"]["nextStep"])


class Seeks(Case):
    def test_a_seek_with_two_targets_names_the_winner(self) -> None:
        queue = Queue(broker)
        queue.push(None)
        for body, warning in (({"offset": 0}, None), ({"offset": 0, "toEnd": False}, None),
                              ({"offset": 0, "toEnd": True}, "field offset has no effect beside toEnd"),
                              ({"offset": 0, "timestamp": "2100-01-01T00:00:00Z"},
                               "field offset has no effect beside timestamp")):
            connection = HTTPConnection(broker.address)
            self.addCleanup(connection.close)
            connection.request("POST", f"/api/v1/consumer-groups/g/queues/{queue.name}/partitions/Default/seek",
                               json.dumps(body), broker.token)
            self.assertEqual(connection.getresponse().getheader("x-queen-warning"), warning)
            self.assertEqual(finish(queue, "g"), [] if warning else [0])


class Deletions(Case):
    def test_a_deletion_counts_the_unfinished_messages_and_the_replays_among_them(self) -> None:
        for mode in MODES:
            queue = Queue(broker, **mode)
            for _ in range(3):
                queue.push(None)
                broker.post("/ack", **fence(queue.take(consumerGroup="old")), status="dlq", consumerGroup="old")
            queue.replay()
            broker.post("/ack", **fence(queue.take(consumerGroup="old")), status="completed", consumerGroup="old")
            queue.take(consumerGroup="old")
            queue.push(None, partition="unread")
            self.assert_has(broker.native("DELETE", f"/consumer-groups/old/queues/{queue.name}"),
                            unfinishedMessages=3, unfinishedReplays=2)

    def test_queenctl_says_what_it_has_dropped(self) -> None:
        queue = Queue(broker)
        queue.push(None)
        broker.post("/ack", **fence(queue.take(consumerGroup="old")), status="dlq", consumerGroup="old")
        finish(queue, "done")
        self.assertNotIn("dropped", broker.ctl("groups", "delete", "done", queue.name).stdout)
        queue.replay()
        self.assertRegex(broker.ctl("groups", "delete", "old", queue.name).stdout,
                         "dropped for this group: 1\nreplayed dead letters .*: 1\n")
