"""Jobs that create children and wait for them."""
import random
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from harness import HOUR, Case, Queue, column, fence, shared_broker, unique
from support.seeds import SEED
from support.waiting import eventually


def setUpModule():
    global broker
    broker = shared_broker()


def create(message, items, name="rows", first=0):
    return broker.post("/steps/children", **fence(message), name=name, first=first, items=items)


def family(*ids, **options):
    """A suspended parent, and the queue of its children."""
    parent, children = Queue(broker), Queue(broker, **options)
    message = parent.start()
    create(message, [children.item(job) for job in ids])
    assert broker.join(message, "rows") == "suspended"
    return parent, children


def listed(queue, job="j", **query):
    return broker.get(queue.job_path(job) + "/children", **{"name": "rows", **query})


class Purges(Case):
    def test_that_of_a_key_cancels_the_children_of_its_workflows(self):
        parent, children = family("a", "b")
        self.assert_has(broker.post(parent.path + "/purge-key", key="Default"), workflows=1)
        for job in "ab":
            children.await_state("cancelled", job)

    def test_that_of_a_queue_counts_the_workflows_that_have_begun(self):
        parent, _ = family("a")
        broker.save(parent.start("running"), "first")
        parent.push("new")
        self.assert_has(parent.purge(), workflows=2)


class NewQueues(Case):
    def created_by(self, parent: Queue) -> dict[str, object]:
        """Returns the options that apply to a queue which a child of `parent` has created."""
        children = Queue(broker, unique())
        create(parent.start(), [children.item()])
        return self.options_of(children)

    def options_of(self, queue: Queue) -> dict[str, object]:
        found = broker.get(queue.path + "/options")
        return {name: value for name, value in found["options"].items() if name not in found["unsetOptions"]}

    def test_the_lease_retries_and_retention_are_inherited(self) -> None:
        parent = Queue(broker, leaseTime=900, retryLimit=20, retryDelay=5, retryBackoff=2, retryDelayMax=50,
                       maxDeliveries=30, deadLetterQueue=False, dlqAfterMaxRetries=False, retentionEnabled=True,
                       retentionSeconds=9000, completedRetentionSeconds=800, jobRetentionSeconds=700,
                       deadLetterRetentionSeconds=600, dedupWindowSeconds=500)
        self.assertEqual(self.created_by(parent), self.options_of(parent))

    def test_expiry_limits_and_a_lack_of_retries_are_not(self) -> None:
        parent = Queue(broker, ttl=600, maxWaitTimeSeconds=600, retryLimit=0, maxPending=5, maxInFlight=1, maxRunning=1,
                       rate="1/h", rateBurst=2, partitionRate="1/h", partitionRateBurst=2, keyed=True)
        self.assertEqual(self.created_by(parent), self.options_of(Queue(broker)))


class Children(Case):
    def assert_wakes(self, parent, **counts):
        self.assertEqual(parent.take()["jobId"], "j")
        self.assertEqual(parent.steps()["rows"], ("children", {
            "total": sum(counts.values()), "completed": 0, "dead": 0, "cancelled": 0, "removed": 0, **counts}))

    def test_the_parent_wakes_after_the_last_child_and_pages_through_the_outcomes(self):
        parent, children = family("a", "b", None)
        a, b, c = children.pop()
        self.assertEqual(children.job(c["jobId"])["parent"], {"queue": parent.name, "jobId": "j"})
        broker.ack(c, "dlq", error="broken")
        broker.ack(a, result=7)
        broker.ack(b, "failed")
        self.assert_has(parent.listing(), steps=[], waitsFor="rows",
                        children=[{"name": "rows", "created": 3, "finished": 2}])
        children.cancel("b")
        self.assert_wakes(parent, completed=1, dead=1, cancelled=1)
        page = listed(parent, limit=2)
        rest = listed(parent, limit=1, after=page["next"])
        found = page["children"] + rest["children"]
        self.assertEqual([child.pop("state") for child in found], column(found, "outcome"))
        self.assertEqual((found, rest["next"]), ([
            {"index": 0, "queue": children.name, "jobId": "a", "outcome": "completed", "error": None, "result": 7},
            {"index": 1, "queue": children.name, "jobId": "b", "outcome": "cancelled", "error": None},
            {"index": 2, "queue": children.name, "jobId": c["jobId"], "outcome": "dead", "error": "broken"}], None))

    def test_a_child_can_end_in_any_way(self):
        def crash(queue):
            broker.end_lease(queue.take())
            queue.pop()

        def sleeping(end):
            return lambda queue: (broker.wait(queue.take(), "go"), end(queue))

        def delete(queue):
            broker.native("DELETE", queue.path)

        cases = [("completed", {}, lambda q: q.take(autoAck="true")),
                 ("completed", {"ordering": "partition", "ackMode": "individual"}, lambda q: broker.ack(q.take())),
                 ("completed", {}, lambda q: broker.post("/transaction", operations=[
                     {"type": "ack", **fence(q.take())}, {"type": "push", "items": [q.item()]}])),
                 ("dead", {"maxDeliveries": 1}, crash), ("dead", {"maxDeliveries": 1, "redriveQueue": unique()}, crash),
                 ("dead", {"retryLimit": 0, "deadLetterQueue": False, "dlqAfterMaxRetries": False},
                  lambda q: broker.ack(q.take(), "failed")),
                 ("cancelled", {}, lambda q: broker.post(f"/jobs/{q.name}", action="cancel")),
                 ("cancelled", {}, sleeping(Queue.cancel)), ("removed", {}, Queue.purge), ("removed", {}, Queue.expire),
                 ("removed", {}, sleeping(Queue.purge)), ("removed", {}, lambda q: q.seek(toEnd=True)),
                 ("removed", {}, lambda q: (q.purge(), q.push())), ("removed", {}, delete),
                 ("removed", {}, lambda q: (delete(q), q.configure(ordering="none"), q.push()))]
        families = [family("j", **options) for _, options, _ in cases]
        for (_, _, end), (_, children) in zip(cases, families):
            end(children)
        for n, ((outcome, _, _), (parent, _)) in enumerate(zip(cases, families)):
            with self.subTest(n):
                self.assert_wakes(parent, **{outcome: 1})

    def test_the_latest_outcome_counts_while_the_parent_waits(self):
        parent, children = family("replayed", "reused", "forgotten", "last")
        replayed, reused, forgotten, last = children.pop()
        broker.ack(replayed, "dlq")
        children.replay()
        broker.ack(children.take())
        broker.ack(reused, result="first")
        broker.ack(children.start("reused"), "dlq")
        broker.ack(forgotten, result="kept")
        for queue in children, parent:
            broker.forget(queue)
        self.assertEqual(broker.status("GET", children.job_path("forgotten")), 404)
        broker.ack(last)
        self.assert_wakes(parent, completed=4)
        self.assertEqual(column(listed(parent)["children"], "result"), [None, "first", "kept", None])

    def test_children_may_finish_before_the_wait(self):
        for end, counts in (lambda q: broker.ack(q.take()), {"completed": 1}), (Queue.purge, {"removed": 1}):
            parent, children = Queue(broker), Queue(broker)
            message = parent.start()
            create(message, [children.item()])
            end(children)
            if broker.join(message, "rows") == "saved":
                broker.end_lease(message)
            self.assert_wakes(parent, **counts)

    def test_the_ack_of_a_child_does_not_lock_its_parent(self):
        parent, children = family("j")
        with broker.session(f"begin; select 1 from queen.log_consumers c, queen.jobs j where j.queue_id = {parent.id} "
                            f"and c.partition_id in {parent.partitions} for update;"):
            self.assertTrue(broker.ack(children.take())["success"])
        self.assert_wakes(parent, completed=1)

    def test_a_fan_out_resumes_where_it_stopped(self):
        parent = Queue(broker, retryLimit=7, maxInFlight=1)
        children, lost = Queue(broker, unique()), parent.start()
        items = [children.item(None, payload=n, partition=str(n % 2)) for n in range(5)]
        self.assertEqual(create(lost, items[:2]), {"status": "saved", "created": 2})
        self.assert_has(broker.get(children.path + "/options")["options"], ordering="none", retryLimit=7, maxInFlight=0)
        broker.end_lease(lost)
        message = parent.take()
        self.assertEqual((message["hasSteps"], create(lost, items[2:], first=2)), (True, {"status": "lost"}))
        for first, created in (0, 2), (3, 2), (2, 5), (2, 5):
            self.assertEqual(create(message, items[first:], first=first)["created"], created)
        delivered = {child["jobId"]: child["data"] for child in children.pop("0") + children.pop("1")}
        self.assertEqual([delivered.pop(child["jobId"]) for child in listed(parent)["children"]], list(range(5)))
        self.assertEqual(delivered, {})

    def test_a_rejected_step_creates_no_child(self):
        parent, children = Queue(broker), Queue(broker)
        message, ordered = parent.start(), Queue(broker, ordering="partition", ackMode="individual").start()
        broker.save(message, "saved")
        good = children.item("good")
        for holder, name, item, words in [
                (message, "rows", parent.item(), "in use"), (message, "rows", good, "in use"),
                (message, "rows", {**good, "partition": "other"}, "in use"),
                (message, "rows", Queue(broker, ordering="partition").item(), "cannot track"),
                (message, "saved", children.item(), "name"), (ordered, "rows", children.item(), "ordering"),
                (parent.start(None), "rows", children.item(), "tracked")]:
            with self.subTest(words):
                self.assertIn(words, create(holder, [good, item], name).get("error", ""))
        for items in [], [good] * 1001, [{**good, "delayMs": 1}], [{**good, "debounceKey": "k", "delayMs": 1}]:
            self.assertEqual(broker.status("POST", "/steps/children", **fence(message), name="rows", items=items), 400)
        parent.cancel()
        self.assertEqual(create(message, [good]), {"status": "cancelled"})
        self.assertEqual((broker.get(f"/jobs/{children.name}")["jobs"], children.pending()), ([], 0))

    def test_cancelling_a_parent_cancels_its_descendants_to_the_greatest_depth(self):
        queue = Queue(broker)
        message = queue.start("0")
        for depth in range(1, 11):
            create(message, [queue.item(str(depth))])
            broker.join(message, "rows")
            message = queue.take()
        self.assertIn("10 deep", create(message, [queue.item("11")])["error"])
        queue.cancel("0")
        queue.await_state("cancelled", "10")
        self.assertEqual([queue.job(str(depth))["held"] for depth in range(11)], [False] * 10 + [True])
        self.assertEqual((queue.timers(), queue.pop()), ([], []))

    def test_a_cancellation_spares_finished_children_and_reused_ids(self):
        parent, children = family("done", "reused", "waiting")
        for _ in range(2):
            broker.ack(children.take())
        children.push("reused")
        parent.cancel()
        parent.push()
        children.await_state("cancelled", "waiting")
        self.assertEqual((children.state("done"), children.state("reused")), ("completed", "waiting"))

    def test_a_cancelled_parent_that_is_deleted_at_once_still_cancels_its_children(self):
        parent, children = family("j")
        with broker.session("select 1 from pg_advisory_lock(778120051);"):  # keeps the broker from its checks
            parent.cancel()
            broker.post(f"/jobs/{parent.name}", action="delete")
        eventually(lambda: children.state() != "waiting" or
                   broker.sql(f"select count(*) from queen.job_children where queue_id = {children.id}") == "0")
        self.assertEqual(children.state(), "cancelled")

    def test_a_signal_cannot_take_the_place_of_children(self):
        parent, _ = family("j")
        self.assertEqual((parent.signal("rows")[0], parent.job()["waitsFor"]), (409, "rows"))

    def test_more_children_than_one_check_handles(self):
        for end in "purge", "cancel":
            parent, children = Queue(broker), Queue(broker)
            message = parent.start()
            for first in 0, 550:
                create(message, [children.item(None)] * 550, first=first)
            broker.join(message, "rows")
            if end == "purge":
                children.purge()
                self.assert_wakes(parent, removed=1100)
            else:
                parent.cancel()
                eventually(lambda children=children: children.pending() == 0)
            run = broker.sql(f"select run_id from queen.jobs where queue_id = {parent.id}")
            broker.native("DELETE", parent.path)
            eventually(lambda run=run: not broker.sql(" union ".join(
                f"select 1 from queen.job_{table} = '{run}'"
                for table in ("children where run_id", "steps where run_id", "checks where subject"))))


class RandomRun(Case):
    """Workers run a tree of jobs on one queue. They crash, fail and resend at random, and go on without a lease."""

    ROOTS, WIDTH, DEPTH = 4, 3, 2

    def attempt(self, message, chance):
        """Runs the handler from the top, until it waits, ends or is disturbed."""
        job, depth = message["jobId"], message["data"]["depth"]
        path = message["data"]["path"]
        self.assertEqual(self.ids.setdefault(path, job), job, "a child was created twice")

        def disturbed():
            roll = chance.random()
            if roll < 0.04:
                broker.end_lease(message)
                return False
            if roll < 0.10:
                broker.ack(message, chance.choice(["failed", "retry", "postponed"] + ["dlq"] * (depth == 0)))
            elif roll < 0.12 and depth == self.DEPTH:
                self.queue.cancel(job)
                return False
            return roll < 0.10

        value = unique()
        saved = broker.save(message, "value", value)
        if saved["status"] in ("saved", "exists"):
            value = saved.get("value", value)
            self.assertEqual(self.values.setdefault(job, value), value, "a saved step has changed")
        steps = self.queue.steps(job)
        if disturbed():
            return
        if depth < self.DEPTH and "rows" not in steps:
            first = 0
            while first < self.WIDTH:
                child = self.queue.item(None, payload={"depth": depth + 1, "path": f"{path}.{first}"})
                for _ in range(chance.choice([1, 1, 2])):
                    response = create(message, [child], first=first)
                if response["status"] != "saved" or disturbed():
                    return
                first = response["created"]
            status = broker.join(message, "rows")
        elif depth == 0 and "approved" not in steps:
            signal = self.signals.submit(self.queue.signal, "approved", path, job)
            status = broker.wait(message, "approved")
            self.assertEqual(signal.result()[0], 200)
        elif depth == 1 and "nap" not in steps:
            status = broker.wait(message, "nap", timeoutMs=chance.randrange(20))
        else:
            broker.ack(message)
            return
        if status == "saved":  # the wait is over already, so the job keeps its lease
            self.attempt(message, chance)

    def work(self, seed):
        chance = random.Random(seed)

        def finished():
            while messages := broker.pop(self.queue.name, batch=2, wait="true", timeout=50):
                for message in messages:
                    self.attempt(message, chance)
            self.queue.replay()
            return all(self.queue.state(str(root)) == "completed" for root in range(self.ROOTS))
        eventually(finished)

    def test_steps_stay_children_are_unique_and_parents_wake(self):
        self.queue, self.ids, self.values = Queue(broker, retryLimit=1000, leaseTime=HOUR // 1000), {}, {}
        for root in map(str, range(self.ROOTS)):
            self.queue.push(root, payload={"depth": 0, "path": root})
        with ThreadPoolExecutor(3) as workers, ThreadPoolExecutor(1) as self.signals:
            list(workers.map(self.work, [f"{SEED}.{n}" for n in range(3)]))
        jobs = broker.get(f"/jobs/{self.queue.name}", limit=1000)["jobs"]
        self.assertEqual(len(jobs), self.ROOTS * sum(self.WIDTH**depth for depth in range(self.DEPTH + 1)))
        self.assertLessEqual(set(column(jobs, "state")), {"completed", "cancelled"})
        for path, job in self.ids.items():
            steps = self.queue.steps(job)
            self.assertEqual(steps.get("value", (None, None))[1], self.values.get(job))
            if path.count(".") < self.DEPTH:
                outcomes = Counter(column(listed(self.queue, job)["children"], "outcome"))
                self.assert_has(steps["rows"][1], total=self.WIDTH, **outcomes)
