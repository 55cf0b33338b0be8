"""Saved failures, several waits at once, lists of children, and repairs."""
import itertools
import uuid
from concurrent.futures import ThreadPoolExecutor

from harness import DAY, HOUR, Case, Queue, column, fence, shared_broker
from support.checked_broker import CheckedBroker
from support.waiting import eventually

JOIN = {"name": "all", "join": True}


def setUpModule():
    global broker
    broker = shared_broker()


def wait(message, *waits, suspend=True):
    return broker.step(message, "await", waits=waits, suspend=suspend)


def signal(name, **fields):
    return {"name": name, "signals": [name], **fields}


def send_list(message, items, last=True, first=0, list_id=None):
    return broker.post("/steps/children", **fence(message), name="all", list=list_id or str(uuid.uuid4()), first=first,
                       last=last, items=items)


class Waits(Case):
    def test_a_job_wakes_for_the_first_of_its_waits_and_keeps_the_other_deadlines(self):
        queue = Queue(broker)
        self.assertEqual(wait(queue.start(), signal("a", timeoutMs=HOUR), signal("b"))["status"], "suspended")
        self.assertEqual(column(broker.get(f"/jobs/{queue.name}", state="suspended", waitsFor="b")["jobs"], "state"),
                         ["scheduled"])
        queue.signal("b", 2)
        result = wait(queue.take(), signal("a", timeoutMs=DAY), signal("b"))
        self.assertEqual([(step["name"], step["value"]) for step in result["steps"]], [("b", 2)])
        self.assertLessEqual(result["pending"][0]["remainingMs"], HOUR)

    def test_a_signal_that_is_stored_after_the_deadline_ends_its_wait(self) -> None:
        for name, suspend in itertools.product(("go", "review"), (True, False)):
            with self.subTest(name=name, suspend=suspend):
                queue, awaited = Queue(broker), {"name": name, "signals": ["go"], "timeoutMs": HOUR}
                message = queue.start()
                wait(message, awaited, suspend=suspend)
                broker.sql("update queen.job_steps set deadline = now() where run_id = "
                           f"(select run_id from queen.jobs where queue_id = {queue.id})")
                self.assertEqual(queue.signal("go", 7), (200, {"stored": True}))
                [step] = wait(queue.take() if suspend else message, awaited)["steps"]
                self.assert_has(step, kind="signal", value=7)

    def test_a_job_counts_once_and_reaches_a_named_group_once(self):
        queue = Queue(broker)
        message = queue.start()
        for name in "abc":
            wait(message, signal(name))
            queue.signal(name)
            message = queue.take()
        broker.ack(message)
        self.assertEqual(len(queue.pop(consumerGroup="g", subscriptionMode="all")), 1)
        self.assertEqual(broker.get(f"/jobs/{queue.name}", count="true")["count"], 1)
        self.assert_has(broker.get(queue.path)["totals"], total=1)

    def test_a_saved_failure_is_listed(self):
        queue = Queue(broker)
        broker.step(queue.start(), "save", name="card", kind="failure", value={})
        self.assertEqual(column(queue.listing()["steps"], "kind"), ["failure"])


class Lists(Case):
    def test_only_a_complete_list_starts_and_frees_the_ids_of_the_one_before(self):
        queue, children = Queue(broker), Queue(broker)
        message = queue.start()
        send_list(message, [children.item("a"), children.item("old")], last=False)
        self.assertEqual(children.pop(), [])
        self.assertEqual(send_list(message, [children.item("a"), children.item("b")])["created"], 2)
        self.assertEqual(send_list(message, [children.item("late")])["status"], "exists")
        wait(message, JOIN)
        for _ in "ab":
            broker.ack(children.take())
        self.assert_has(wait(queue.take(), JOIN)["steps"][0]["value"], total=2, completed=2)
        self.assertEqual([broker.status("GET", children.job_path(job)) for job in ("a", "old", "late")],
                         [200, 404, 404])

    def test_the_children_start_after_the_broker_that_stored_them_has_crashed(self):
        children, other = Queue(broker, maxPending=2), CheckedBroker(beside=broker)
        other.native("POST", "/steps/children", {
            **fence(Queue(broker).start()), "name": "all", "list": str(uuid.uuid4()), "first": 0, "last": True,
            "items": [children.item(f"c{n}") for n in range(6)]})
        other.process.kill()
        started = []
        for _ in range(6):
            child = eventually(lambda: children.pop(batch=1))[0]
            started.append(child["jobId"])
            broker.ack(child)
        self.assertCountEqual(started, [f"c{n}" for n in range(6)])

    def test_a_retry_forgets_steps_and_revives_the_dead_children(self):
        queue, children = Queue(broker), Queue(broker)
        message = queue.start()
        broker.save(message, "kept")
        broker.save(message, "wrong")
        send_list(message, [children.item("c")])
        wait(message, JOIN)
        broker.ack(children.take(), "dlq")
        broker.ack(queue.take(), "dlq")
        self.assertEqual(broker.status("POST", queue.job_path() + "/retry", forget=["unknown"]), 400)
        limited = broker.using("read-write", [queue.name])
        self.assertEqual(limited.status("POST", queue.job_path() + "/retry", children=True), 403)
        self.assertEqual(broker.ctl("jobs", "retry", queue.name, "j", "--forget", "wrong", "--children").returncode, 0)
        self.assertEqual(wait(queue.take(), JOIN)["status"], "suspended")
        broker.ack(children.take())
        self.assert_has(wait(queue.take(), JOIN)["steps"][0]["value"], completed=1, dead=0)
        self.assertEqual(column(queue.listing()["steps"], "name"), ["kept", "all"])


class DeadAndCancelledJobs(Case):
    def parent_of(self, items):
        queue = Queue(broker)
        message = queue.start()
        send_list(message, items)
        return queue, message

    def test_a_dead_letter_keeps_its_steps_while_its_id_is_used_again(self):
        queue = Queue(broker)
        message = queue.start()
        broker.save(message, "charge")
        broker.ack(message, "dlq")
        broker.ack(queue.start())
        queue.replay()
        self.assertEqual(broker.save(queue.take(), "charge")["status"], "exists")

    def test_a_dead_job_that_a_seek_brings_back_can_wait_and_keeps_its_steps(self):
        queue = Queue(broker)
        message = queue.start()
        broker.save(message, "charge")
        broker.ack(message, "dlq")
        queue.seek(timestamp="2001-01-01T00:00:00Z")
        self.assertEqual(wait(queue.take(), signal("go"))["status"], "suspended")
        self.assert_has(queue.job(), state="scheduled", waitsFor="go")
        queue.signal("go")
        self.assertEqual(broker.save(queue.take(), "charge")["status"], "exists")

    def test_cancelling_a_dead_or_purged_parent_reaches_its_children(self):
        for end in lambda _, message: broker.ack(message, "dlq"), lambda queue, _: queue.purge():
            children = Queue(broker)
            queue, message = self.parent_of([children.item()])
            end(queue, message)
            queue.cancel()
            children.await_state("cancelled")

    def test_a_join_waits_for_a_cancelled_child_that_still_runs(self):
        children = Queue(broker)
        queue, message = self.parent_of([children.item()])
        child = children.take()
        children.cancel()
        self.assertEqual(wait(message, JOIN)["status"], "suspended")
        broker.ack(child)
        self.assert_has(wait(queue.take(), JOIN)["steps"][0]["value"], completed=1, cancelled=0)

    def test_children_start_as_max_pending_allows_and_a_cancellation_reaches_the_others(self):
        children = Queue(broker, maxPending=5)
        queue, message = self.parent_of([children.item(f"c{n}") for n in range(30)])
        wait(message, JOIN)
        for _ in range(12):
            child = children.take()
            self.assertLessEqual(children.pending(), 5)
            broker.ack(child)
        queue.cancel()
        eventually(lambda: queue.job()["children"]["unfinished"] == 0)
        self.assert_has(queue.job()["children"], completed=12, cancelled=18)

    def test_a_token_reads_no_result_or_error_of_a_child_in_a_forbidden_queue(self):
        children = Queue(broker)
        queue, message = self.parent_of([children.item("a"), children.item("b")])
        wait(message, JOIN)
        broker.ack(children.take(), result="secret")
        broker.ack(children.take(), "dlq", error="secret")
        wait(queue.take(), JOIN)
        path = queue.job_path() + "/children"
        self.assertEqual(str(broker.get(path, name="all")).count("secret"), 2)
        self.assertNotIn("secret", str(broker.using(queues=[queue.name]).get(path, name="all")))


class Debounce(Case):
    def test_the_newest_arguments_replace_a_retry(self):
        for job in "j", None:
            queue = Queue(broker, retryDelay=HOUR)
            broker.pop(queue.name)
            queue.push(job, payload="old", debounceKey="k", delayMs=1)
            broker.ack(queue.take(), "failed")
            queue.push(job, payload="new", debounceKey="k", delayMs=1)
            message = queue.take()
            self.assertEqual(message["data"], "new")
            broker.ack(message)
            self.assertEqual(queue.pending(), 0)


class BulkActions(Case):
    def test_they_never_deadlock_with_sleeps_joins_and_signals(self):
        queue, done = Queue(broker), []

        def work():
            while not done:
                for message in broker.pop(queue.name, batch=5, partitions=5, wait="true", timeout=100):
                    if message["data"] == "child" or message.get("hasSteps"):
                        broker.ack(message)
                    elif message["offset"] % 2:
                        wait(message, signal("nap", timeoutMs=20, sleep=True))
                    else:
                        send_list(message, [queue.item(None, payload="child", partition=f"p{n}") for n in range(3)])
                        wait(message, JOIN)

        with ThreadPoolExecutor() as pool:
            workers = [pool.submit(work) for _ in range(3)]
            try:
                for turn in range(20):
                    broker.post("/push", items=[queue.item(f"{turn}-{n}", partition=f"p{n % 5}") for n in range(15)])
                    self.assertLess(queue.signal("nap", job=f"{turn}-1")[0], 500)
                    broker.post(f"/jobs/{queue.name}", action=("retry", "cancel", "delete")[turn % 3])
                eventually(lambda: queue.pending() == 0 and not queue.timers())
            finally:
                done.append(True)
        self.assertEqual([worker.exception() for worker in workers], [None] * 3)
        self.assertEqual(broker.sql("select sum(deadlocks) from pg_stat_database"), "0")
