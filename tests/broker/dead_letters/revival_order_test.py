"""Whatever revives several messages appends those of a partition in their first order."""
import random

from harness import Case, Queue, column, shared_broker
from support.seeds import SEED


def setUpModule():
    global broker
    broker = shared_broker()


def all_dead(count):
    """A queue whose jobs have died in a random order, and whose ids do not sort as they were pushed."""
    queue, chance = Queue(broker), random.Random(SEED)
    ids = chance.sample(range(10_000), count)
    for first in range(0, count, 40):
        broker.post("/push", items=[queue.item(f"j{ids[n]}", payload=n) for n in range(first, min(first + 40, count))])
    for message in chance.sample(queue.pop(batch=count), count):
        broker.ack(message, "dlq")
    return queue


def in_pages(path, after=None, **body):
    while after := broker.post(path, **body, **({"after": after} if after else {}))["next"]:
        yield


def ctl(*arguments):
    done = broker.ctl(*arguments)
    assert done.returncode == 0, done.stderr


WAYS = {
    "a retry of dead jobs": lambda queue: list(in_pages(f"/jobs/{queue.name}", action="retry", state="dead", limit=7)),
    "a retry of any job": lambda queue: list(in_pages(f"/jobs/{queue.name}", action="retry", idPrefix="j", limit=7)),
    "a replay of the queue": lambda queue: list(in_pages("/dlq/replay", queue=queue.name, limit=7)),
    "a replay of ids": lambda queue: broker.post("/dlq/replay", ids=column(queue.dead_letters(), "id")),
    "queenctl with ids": lambda queue: ctl("dlq", "replay", *column(queue.dead_letters(), "id")),
}


class RevivalOrder(Case):
    def test_every_way_keeps_it(self):
        for way, revive in WAYS.items():
            with self.subTest(way=way):
                queue = all_dead(50)
                revive(queue)
                self.assertEqual(column(queue.pop(batch=100), "data"), list(range(50)))

    def test_a_job_that_dies_again_meanwhile_is_revived_once(self):
        for path, body in (("/jobs/{}", {"action": "retry", "state": "dead"}), ("/dlq/replay", {})):
            with self.subTest(path=path):
                queue, revived = all_dead(10), []
                for _ in in_pages(path.format(queue.name), limit=3, **body or {"queue": queue.name}):
                    for message in queue.pop(batch=100):
                        revived.append(message["data"])
                        broker.ack(message, "dlq")
                self.assertEqual(revived + column(queue.pop(batch=100), "data"), list(range(10)))

    def test_a_dry_run_lists_that_order_and_replays_nothing(self):
        queue = all_dead(5)
        self.assertEqual(column(queue.replay(dryRun=True)["deadLetters"], "offset"), list(range(5)))
        self.assertEqual(len(queue.dead_letters()), 5)
