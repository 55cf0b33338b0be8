"""The history of a tracked job, and the arguments of a cancelled one."""
import random
from collections.abc import Sequence

from harness import HOUR, Case, Queue, column, fence, shared_broker
from support.seeds import seeded


def setUpModule() -> None:
    global broker
    broker = shared_broker()


def rows(queue: Queue, job: str = "j") -> list[dict]:
    return queue.job(job, withHistory="true")["history"]["rows"]


def outline(queue: Queue, job: str = "j") -> list[tuple[str, str]]:
    return [(row["name"], row["state"]) for row in rows(queue, job)]


def retry(queue: Queue) -> None:
    broker.post(queue.job_path() + "/retry")


def approval(message: dict) -> None:
    broker.step(message, "await", suspend=True, waits=[{"name": "approval", "signals": ["yes", "no"]}])


class Life:
    """Drives a job at random, and notes the rows that its history must have before the last."""

    def __init__(self, seed: int) -> None:
        self.random, self.queue = random.Random(seed), Queue(broker, retryLimit=100, leaseTime=600)
        self.logs = seed % 2 == 1
        self.rows, self.state = [["In the queue", "waited", None]], "waiting"
        self.attempt, self.suffix, self.names = 0, "", 0
        self.queue.push()

    def start(self) -> None:
        self.attempt += 1
        self.current = [f"Attempt {self.attempt}{self.suffix}", "running", None]
        self.rows.append(self.current)
        self.take()

    def take(self) -> None:
        self.message, self.state = self.queue.take(), "running"
        if self.logs:
            broker.post("/output", worker="w", items=[{**fence(self.message), "seq": 1, "lines": [{"text": "x"}]}])

    def add_step(self, state: str) -> str:
        self.names += 1
        self.rows.append([f"step {self.names}", state, None])
        return self.rows[-1][0]

    def save(self) -> None:
        broker.step(self.message, "save", name=self.add_step("step"), value=1, durationMs=0)

    def sleep(self) -> None:
        broker.wait(self.message, self.add_step("sleeping"), timeoutMs=HOUR)
        self.current[1] = self.state = "suspended"

    def wake(self) -> None:
        self.queue.signal(self.rows[-1][0])
        self.rows[-1][1], self.current[1] = "signal", "running"
        self.take()

    def end_attempt(self, status: str, **fields: object) -> None:
        error = self.random.choice([None, f"error {len(self.rows)}"])
        broker.ack(self.message, status, **fields, **({"error": error} if error else {}))
        self.current[1:] = "failed", error

    def fail(self) -> None:
        self.end_attempt("failed", delayMs=HOUR)
        self.state = "retrying"

    def die(self) -> None:
        self.end_attempt("dlq")
        self.state = "dead"

    def complete(self) -> None:
        broker.ack(self.message)
        self.current[1] = self.state = "completed"

    def retry(self) -> None:
        retry(self.queue)
        if self.state == "dead":
            self.rows.append(["Job", "dead", None])
            self.attempt, self.suffix = 0, " after retry"
        self.rows.append(["Command", "retried", None])
        self.start()

    def cancel(self) -> None:
        self.queue.cancel()
        if self.state == "running":
            self.rows.append(["Command", "cancelled", None])
            self.current[1] = self.state = "cancelling"
            return
        if self.state == "suspended":
            self.current[1] = self.rows[-1][1] = "cancelled"
        self.state = "cancelled"

    def give_up(self) -> None:
        self.end_attempt("failed")
        self.state = "cancelled"

    def advance(self) -> bool:
        choices = {"waiting": [self.start], "dead": [self.retry], "cancelling": [self.complete, self.give_up],
                   "running": [self.save, self.sleep, self.fail, self.die] * 3 + [self.complete, self.cancel],
                   "suspended": [self.wake] * 4 + [self.cancel], "retrying": [self.retry] * 4 + [self.cancel]}
        if self.state in choices:
            self.random.choice(choices[self.state])()
            return True
        return False


class History(Case):
    @seeded(range(6), many=range(25))
    def test_it_shows_what_a_random_life_did(self, seeds: Sequence[int]) -> None:
        for seed in seeds:
            life = Life(seed)
            for _ in range(10):
                if not life.advance():
                    break
                found = rows(life.queue)
                self.assertEqual([[row["name"], row["state"], row.get("error")] for row in found],
                                 [*life.rows, ["Job", life.state, None]], f"seed {seed}")
                attempts = [row for row in found if row["kind"] == "attempt"]
                self.assertEqual(set(column(attempts, "worker")), {"w" if life.logs else None}, f"seed {seed}")
                self.assertNotIn(None, column(attempts, "startedAt"), f"seed {seed}")
                times = [row["startedAt"] or row["endedAt"] for row in found[:-1]]
                self.assertEqual(times, sorted(times), f"seed {seed}")

    def test_a_job_that_simply_succeeds_stores_nothing_for_it(self) -> None:
        queue = Queue(broker)
        queue.push()
        self.assertEqual(outline(queue), [("In the queue", "waiting")])
        broker.ack(queue.take())
        self.assertEqual(outline(queue), [("In the queue", "waited"), ("Attempt 1", "completed"), ("Job", "completed")])
        self.assertEqual(broker.sql(f"select num_nonnulls(history, attempt_at) from queen.jobs "
                                    f"where queue_id = {queue.id}"), "0")

    def test_it_keeps_50_events_and_counts_the_others(self) -> None:
        queue = Queue(broker, retryLimit=100)
        queue.push()
        for n in range(53):
            broker.ack(queue.take(), "failed", delayMs=0, error=f"error {n}", errorType="Boom")
        history = queue.job(withHistory="true")["history"]
        attempts = [row for row in history["rows"] if row["kind"] == "attempt"]
        self.assertEqual((history["omitted"], attempts[0]["name"]), (3, "Attempt 4"))
        self.assertEqual(column(attempts, "error"), ["Boom"] * 40 + [f"error {n}" for n in range(43, 53)])
        self.assertIn("no longer stored: 3", broker.ctl("jobs", "show", queue.name, "j").stdout)

    def test_attempts_whose_leases_expired_are_named(self) -> None:
        queue = Queue(broker)
        queue.push()
        for _ in range(2):
            broker.end_lease(queue.take())
        broker.ack(queue.take())
        self.assertEqual(outline(queue)[1:3], [("Attempts 1 to 2", "no_end_recorded"), ("Attempt 3", "completed")])

    def test_a_job_of_schema_13_shows_its_errors(self) -> None:
        queue = Queue(broker)
        broker.ack(queue.start(), "failed", delayMs=0, error="old")
        broker.sql(f"update queen.jobs set history = null where queue_id = {queue.id}")
        broker.ack(queue.take(), "dlq", error="new")
        self.assertEqual(column(rows(queue), "error"), [None, "old", "new", None])

    def test_a_seek_and_the_cancellation_of_a_dead_job_keep_the_order(self) -> None:
        queue = Queue(broker)
        broker.ack(queue.start())
        queue.seek(timestamp="2000-01-01T00:00:00Z")
        self.assertEqual(column(rows(queue), "state"), ["waited", "completed", "completed", "waiting"])
        broker.ack(queue.take(), "dlq")
        queue.cancel()
        self.assertEqual(column(rows(queue), "state")[3:], ["failed", "dead", "cancelled", "dead"])

    def test_a_seek_invents_no_attempt(self) -> None:
        queue = Queue(broker)
        broker.ack(queue.start(), "failed", delayMs=0)
        approval(queue.take())
        queue.signal("yes")
        broker.ack(queue.take())
        queue.seek(timestamp="2000-01-01T00:00:00Z")
        broker.ack(queue.take())
        self.assertEqual(outline(queue)[-3:],
                         [("Job", "completed"), ("Attempt 2 after seek", "completed"), ("Job", "completed")])

    def test_a_command_does_not_move_the_attempt_that_it_has_hastened(self) -> None:
        queue = Queue(broker)
        message = queue.start()
        broker.step(message, "save", name="charge", kind="attempt", value={"message": "declined"}, attempts=1,
                    delayMs=HOUR)
        broker.step(message, "await", suspend=True, waits=[], delayMs=HOUR)
        self.assertRegex(broker.ctl("jobs", "show", queue.name, "j").stdout, "error of charge +declined")
        retry(queue)
        broker.ack(queue.take())
        self.assert_has(rows(queue)[1], name="Attempt 1", startedAt=queue.job()["startedAt"])

    def test_the_loser_of_a_race_has_ended(self) -> None:
        queue = Queue(broker)
        broker.step(queue.start(), "await", suspend=True, waits=[{"name": each, "signals": [each]} for each in "ab"])
        queue.signal("a")
        approval(queue.take())
        steps = {row["name"]: row for row in rows(queue)}
        self.assert_has(steps["b"], state="abandoned", signals=None, endedAt=steps["a"]["endedAt"])

    def test_every_fan_out_shows_its_dead_and_unfinished_children_first(self) -> None:
        parents, children = Queue(broker), Queue(broker)
        message = parents.start()
        for name, count in ("z", 9), ("a", 1):
            broker.post("/steps/children", **fence(message), name=name, first=0,
                        items=[children.item(f"{name}{n}") for n in range(count)])
        for child in children.pop(batch=8):
            is_dead = child["jobId"] == "z7"
            broker.ack(child, **({"status": "dlq", "error": "secret"} if is_dead else {}))
        self.assertEqual(outline(parents)[2:-1], [
            ("z", "children"), ("z7", "dead"), ("z8", "waiting"), *((f"z{n}", "completed") for n in range(4)),
            ("3 more", "not_shown"), ("a", "children"), ("a0", "waiting")])
        self.assertRegex(broker.ctl("jobs", "show", parents.name, "j").stdout, r"z7 +dead .*secret")
        limited = broker.using(queues=[parents.name]).get(parents.job_path(), withHistory="true")
        self.assertNotIn("secret", str(limited))


class Signals(Case):
    def test_queenctl_names_the_awaited_ones_after_another(self) -> None:
        queue = Queue(broker)
        approval(queue.start())
        self.assertIn("the job waits for yes or no", broker.ctl("jobs", "signal", queue.name, "j", "yse").stderr)
        self.assertIn(("yse", "signal_not_taken"), outline(queue))
        self.assertEqual(broker.ctl("jobs", "signal", queue.name, "j", "yes").stderr, "")

    def test_a_sleep_awaits_none(self) -> None:
        queue = Queue(broker)
        broker.wait(queue.start(), "nap", timeoutMs=HOUR)
        self.assert_has(rows(queue)[2], state="sleeping", signals=None)
        self.assertIn("the job waits for no signal", broker.ctl("jobs", "signal", queue.name, "j", "x").stderr)


class CancelledArguments(Case):
    def test_a_delayed_or_suspended_job_keeps_them(self) -> None:
        queue = Queue(broker)
        payload = {"task": "t", "args": {"customer": "acme"}}
        queue.push("delayed", payload=payload, delayMs=HOUR)
        approval(queue.start("suspended", payload=payload))
        for job in "delayed", "suspended":
            queue.cancel(job)
            self.assert_has(queue.job(job, withData="true"), state="cancelled", data=payload)
        for state in [], ["--state", "cancelled"]:
            found = broker.ctl("jobs", "list", queue.name, "--arg", "customer=acme", *state).stdout
            self.assertEqual([line.split()[1] for line in found.splitlines()[1:]], ["delayed", "suspended"])
