"""The base class of the scenarios for consumers, emitted messages and batches."""
from urllib.parse import quote

from support.waiting import eventually

from .scenario import Scenario

MODES = {"cumulative": {"ordering": "partition"}, "unordered": {},
         "individual": {"ordering": "partition", "ackMode": "individual"}}
AT_ONCE = {"backoffMs": [0, 0]}
# The name of each span, that of its parent, and those of its links.
BATCH_SPANS = [["send in", None, []], ["send in", None, []], ["send out", "process in", []],
               ["process in", None, ["send in", "send in"]]]


class StreamScenario(Scenario):
    settings = {"tasks": []}

    def setUp(self):
        super().setUp()
        self.output = f"{self.queue} out"

    def consume(self, concurrency=10, via=None, work=None, **options):
        consumer = {"queue": self.queue, "group": "g", **options}
        return self.worker(concurrency, work, via=via, consumers=[consumer])

    def emitting(self, n, **fields):
        """A step that emits its number, before it can fail."""
        return {"n": n, "emits": [{"queue": self.output, "payload": n}], **fields}

    def emitted(self):
        """The payloads of each partition, in their order."""
        partitions = {}
        for message in self.broker.take(self.output):
            partitions.setdefault(message["partition"], []).append(message["data"])
        return partitions

    def counts(self, group="g", queue=None):
        escaped = quote(queue or self.queue, safe="")
        return self.broker.call(f"resources/queues/{escaped}/counts?group={group}")

    def wait_for_group(self, group="g", queue=None):
        eventually(lambda: not any(map(self.counts(group, queue).get, ("waiting", "running"))),
                   costly=True)

    def expire_leases(self) -> None:
        """Saves the wait for the leases of a worker that has crashed."""
        own = ("partition_id in (select p.id from queen.log_partitions p join queen.queues q "
               f"on q.id = p.queue_id where q.name = $name${self.queue}$name$)")
        self.broker.sql(
            f"update queen.log_runs set visible_at = now() where state = 'leased' and {own}; "
            "update queen.log_consumers set lease_expires_at = now() "
            f"where lease_expires_at > now() and {own}")
        for action in "pause", "resume":  # the hot list would wait for the old deadlines
            self.broker.call(f"resources/queues/{quote(self.queue, safe='')}/{action}",
                             method="POST")

    def dead(self):
        return {each["data"]["n"]: each for each in self.broker.dead_letters(self.queue)}

    def acks(self, proxy, status):
        return [ack for body in proxy.bodies("ack") for ack in body["acknowledgments"]
                if ack.get("status", "completed") == status]
