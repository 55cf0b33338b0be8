"""How an operator mends a job that is not dead, and what the broker says if that is not possible."""
from uuid import uuid4

from harness import HOUR, Case, Queue, column, fence, shared_broker, unique
from support.waiting import eventually


def setUpModule() -> None:
    global broker
    broker = shared_broker()


def forget(queue: Queue, *names: str, **options: object) -> tuple[int, dict]:
    return broker.call("POST", queue.job_path() + "/retry", {"forget": names, **options})


def with_signal() -> tuple[Queue, dict]:
    """A running job that has taken a signal."""
    queue = Queue(broker)
    broker.wait(queue.start(), "approval")
    queue.signal("approval", "malformed")
    return queue, queue.take()


class Forget(Case):
    def assert_mended(self, queue: Queue, *names: str) -> None:
        self.assertEqual(forget(queue, "missing")[0], 400)
        self.assertEqual(queue.pop(), [])
        self.assertEqual(forget(queue, "approval", *names)[0], 200)
        self.assertEqual(queue.steps(), {})
        self.assertEqual(queue.signal("approval", "corrected")[1], {"stored": True})
        self.assertEqual(queue.take()["jobId"], "j")

    def test_while_the_job_waits_for_its_retry(self) -> None:
        queue, message = with_signal()
        broker.ack(message, "failed", delayMs=HOUR)
        self.assert_mended(queue)

    def test_while_it_is_postponed(self) -> None:
        queue, message = with_signal()
        broker.ack(message, "postponed", delayMs=HOUR)
        self.assert_mended(queue)

    def test_while_it_waits_for_the_retry_of_a_step(self) -> None:
        for names, waits in ([], []), (["charge"], []), ([], [{"name": "other", "signals": ["other"]}]):
            queue, message = with_signal()
            broker.step(message, "save", name="charge", kind="attempt", value={}, attempts=1, delayMs=HOUR)
            broker.step(message, "await", suspend=True, waits=waits, delayMs=HOUR)
            self.assertIn("without these options", forget(queue, restart=True)[1]["error"])
            self.assertEqual(forget(queue, "approval", *names)[0], 200)
            self.assertEqual(queue.take()["jobId"], "j")
            self.assertEqual(queue.steps(), {})

    def test_any_other_state_changes_nothing_and_names_a_way_out(self) -> None:
        changes = {
            "once this attempt has failed": lambda queue, message: None,
            "once its next attempt has failed": lambda queue, message: broker.end_lease(message),
            "send the signal": lambda queue, message: broker.wait(message, "other"),
            "no command runs it again": lambda queue, message: broker.ack(message)}
        for advice, change in changes.items():
            queue, message = with_signal()
            change(queue, message)
            status, body = forget(queue, "approval")
            self.assertEqual(status, 409)
            self.assertIn(advice, body["error"])
            self.assertIn("approval", queue.steps())

    def test_the_other_options_still_need_a_dead_job(self) -> None:
        queue, message = with_signal()
        broker.ack(message, "failed", delayMs=HOUR)
        self.assertEqual([forget(queue, "approval", **{name: True})[0] for name in ("children", "force")], [409, 409])
        self.assertIn("approval", queue.steps())

    def test_a_job_waits_until_the_child_of_a_forgotten_step_has_stopped(self) -> None:
        queue, children = Queue(broker), Queue(broker)
        message = queue.start()
        broker.post("/steps/children", **fence(message), name="charge", list=str(uuid4()), last=True, owned=True,
                    cancelOnTimeout=True, items=[children.item("child")])
        child = children.take()
        broker.ack(message, "failed", delayMs=HOUR)
        self.assertEqual(forget(queue, "charge")[0], 200)
        children.await_state("cancelled", "child")
        self.assertEqual(queue.pop(), [])
        broker.ack(child, "failed")
        self.assertEqual(queue.take()["jobId"], "j")


class Commands(Case):
    def test_no_option_retries_a_cancelled_job(self) -> None:
        queue = Queue(broker)
        queue.push()
        queue.cancel()
        for flags in [], ["--force"], ["--forget", "a"]:
            self.assertIn("no command runs it again", broker.ctl("jobs", "retry", queue.name, "j", *flags).stderr)

    def test_a_job_without_its_dead_letter_still_counts_and_cannot_be_retried(self) -> None:
        queue = Queue(broker)
        for job in "jk":
            broker.ack(queue.start(job), "dlq")
        [letter] = [each for each in queue.dead_letters() if each["jobId"] == "j"]
        broker.native("DELETE", f"/messages/{letter['partitionId']}/{letter['transactionId']}")
        self.assertEqual([queue.job(job)["hasDeadLetter"] for job in "jk"], [False, True])
        counts = broker.get(f"/jobs/{queue.name}", all="true", finished="true", count="true")
        self.assertEqual(counts["states"]["dead"], 2)
        self.assertIn("no command can run it again", broker.ctl("jobs", "retry", queue.name, "j").stderr)

    def test_a_list_names_its_flags(self) -> None:
        queue = Queue(broker)
        self.assertIn("--all", broker.ctl("jobs", "list", queue.name).stderr)
        self.assertIn("--all cannot be used with --partition",
                      broker.ctl("jobs", "list", queue.name, "--all", "--partition", "x").stderr)

    def test_a_schedule_runs_by_its_name_in_the_program(self) -> None:
        queue = Queue(broker)
        broker.native("POST", "/timers", [{"op": "schedule", "queue": queue.name, "timerKey": "schedule:nightly",
                                           "cron": "0 0 1 1 *", "txn": "t", "payload": "MQ=="}])
        self.assertEqual(broker.ctl("schedules", "run", queue.name, "nightly").returncode, 0)
        self.assertEqual(queue.take()["data"], 1)


class Orphans(Case):
    def report(self, queue: Queue, **fields: object) -> None:
        broker.post("/workers", id=queue.name, queues=[{"name": queue.name, "tasks": ["renamed"], **fields}])
        eventually(lambda: [{name: each["queues"][0].get(name) for name in fields}
                            for each in broker.get("/workers", queue=queue.name)["workers"]] == [fields])

    def an_hour_later(self, queue: Queue) -> dict | None:
        broker.sql("select queen._count_suspended(now()), queen._note_unlisted_tasks(now()); "
                   "update queen.suspended_stats set unlisted_since = unlisted_since - interval '61 minutes' "
                   f"where queue_id = {queue.id}")
        return queue.conditions().get("unknown_task")

    def suspended(self) -> Queue:
        queue = Queue(broker)
        broker.wait(queue.start(taskName="review"), "approval")
        return queue

    def test_a_renamed_workflow_is_a_warning_after_an_hour(self) -> None:
        queue = self.suspended()
        self.report(queue)
        self.assertNotIn("unknown_task", queue.reasons())
        self.assert_has(self.an_hour_later(queue), level="warning", taskName="review", messages=1)
        self.report(queue, tasks=["renamed", "review"])
        self.assertNotIn("unknown_task", queue.reasons())

    def test_it_needs_live_workers_that_surely_lack_the_task(self) -> None:
        self.assertIsNone(self.an_hour_later(self.suspended()))
        for fields in {"fallback": True}, {"moreTasks": True}, {"tasks": ["review"]}:
            queue = self.suspended()
            self.report(queue, **fields)
            self.assertIsNone(self.an_hour_later(queue), fields)


class CountsOnce(Case):
    def test_a_dead_job_that_a_seek_runs_again_loses_its_old_dead_letter(self) -> None:
        queue = Queue(broker)
        for job in "abc":
            broker.ack(queue.start(job), "dlq", error="first")
        queue.seek(timestamp="2000-01-01T00:00:00Z")
        broker.ack(queue.take(), "dlq", error="second")
        broker.ack(queue.take())
        broker.wait(queue.take(), "go")
        self.assertEqual([(each["jobId"], each["errorMessage"]) for each in queue.dead_letters()], [("a", "second")])

    def test_an_untracked_job_that_dies_again_after_its_replay(self) -> None:
        queue, customer = Queue(broker), unique()
        for _ in range(10):
            queue.push(None, payload={"task": "t", "args": {"customer": customer}})
        for replays in True, True, False:
            for message in queue.pop(batch=10):
                broker.ack(message, "dlq", taskName="t", error="down")
            if replays:
                self.assertEqual(queue.replay()["replayed"], 10)
        self.assert_has(broker.get(queue.path)["totals"], total=10, completed=0)
        found = broker.ctl("jobs", "list", queue.name, "--arg", f"customer={customer}").stdout.splitlines()[1:]
        self.assertEqual(["dead" in line for line in found], [True] * 10)
        self.assertIn("10 of 10 jobs", eventually(lambda: queue.conditions().get("jobs_lost"))["message"])
        queue.seek(timestamp="2000-01-01T00:00:00Z")
        self.assertEqual(column(queue.pop(batch=99), "offset"), list(range(20, 30)))
