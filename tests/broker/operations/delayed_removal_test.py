"""Removes jobs that the queue's delayedProcessing still hides. The tests move the database's clock."""
import random
from itertools import product

import search_test
from clock import Clock
from harness import Case, Queue, column, fence
from search_test import call, find, remove

DELAY = 60
KINDS = [{}, {"keyed": True}, {"ordering": "partition", "ackMode": "individual"}]


def setUpModule() -> None:
    global broker, clock
    search_test.setUpModule()
    broker = search_test.broker
    clock = Clock(broker)


def drain(queue: Queue) -> list[int]:
    numbers = []
    while jobs := queue.pop(batch=7):
        broker.post("/ack/batch", acknowledgments=[{**fence(job), "status": "completed"} for job in jobs])
        numbers += [job["data"]["args"]["n"] for job in jobs]
    return numbers


class DelayedRemoval(Case):
    def test_the_others_are_neither_retries_nor_due(self) -> None:
        queue = Queue(broker, delayedProcessing=DELAY)
        broker.post("/push", items=[call(queue, {"n": n}, task, job=task) for n, task in enumerate(["keep", "bad"])])
        self.assertEqual(remove(queue, taskName="bad")[0], 0)
        for dry_run in True, False:
            self.assertEqual(remove(queue, taskName="bad", unfinished=True, dryRun=dry_run), [1, 0, 0])
        self.assertEqual([queue.state("keep"), queue.state("bad")], ["waiting", "removed"])
        self.assertEqual(remove(queue, taskName="keep")[0], 0)
        self.assertEqual(queue.reasons(), {"delayed"})
        self.assertEqual(broker.get(queue.path + "/retrying")["messages"], [])
        self.assertEqual(queue.pop(), [])
        queue.configure(delayedProcessing=0)
        self.assertEqual(queue.take()["jobId"], "keep")

    def test_each_other_job_is_delivered_once_it_is_due(self) -> None:
        for options, seed in product(KINDS, range(3)):
            with self.subTest(seed=seed, **options):
                self.play(Queue(broker, delayedProcessing=DELAY, **options), random.Random(seed), "ordering" in options)

    def play(self, queue: Queue, rng: random.Random, is_ordered: bool) -> None:
        waiting, delay = {}, DELAY  # for each number, its task and the time of its push
        for step in range(25):
            added = {10 * step + n: (rng.choice("abc"), clock.now) for n in range(rng.randint(1, 9))}
            broker.post("/push", items=[
                call(queue, {"n": n}, task, job=rng.choice([None, f"j{n}"]),
                     priority=0 if is_ordered else rng.choice([0, 0, 3])) for n, (task, _) in added.items()])
            waiting |= added
            clock.advance(rng.choice([7_001, 19_001]))
            if rng.random() < 0.4:
                task = rng.choice("abc")
                kept = {n: job for n, job in waiting.items() if job[0] != task}
                self.assertEqual(remove(queue, taskName=task, unfinished=True), [len(waiting) - len(kept), 0, 0])
                self.assertNotIn("waiting", column(find(queue, taskName=task), "state"))
                waiting = kept
            due = [n for n, (_, at) in waiting.items() if at + 1000 * delay < clock.now]
            self.assert_has(queue.depth(), pending=len(waiting), ready=len(due), delayed=len(waiting) - len(due))
            if rng.random() < 0.5:
                self.assertEqual(drain(queue) if is_ordered else sorted(drain(queue)), due)
                waiting = {n: job for n, job in waiting.items() if n not in due}
                delay = rng.choice([delay, 0, 30, 90])
                queue.configure(delayedProcessing=delay)
