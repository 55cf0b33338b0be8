"""The queue option alertAfterSeconds, and waits that a queue tolerates. The tests move the database's clock."""
import itertools
from collections.abc import Callable
from typing import Any, NamedTuple

from clock import Clock
from harness import DAY, HOUR, Broker, Case, Queue, column, fence
from support.waiting import eventually

MINUTE = 60_000
LIMIT = 10  # minutes
Json = dict[str, Any]

MODES: dict[str, Json] = {
    "cumulative": {"ordering": "partition"},
    "individual": {"ordering": "partition", "ackMode": "individual"},
    "unordered": {},
    "keyed": {"keyed": True}}
INDIVIDUAL, UNORDERED = ("individual", "unordered", "keyed"), ("unordered", "keyed")


def setUpModule() -> None:
    global broker, clock
    broker = Broker("statistics: {interval: 1h}")
    clock = Clock(broker)


def wait(minutes: float) -> None:
    """Ends with a check of every group. One refresh repeats only some of them."""
    broker.get("/resources/conditions")  # stores the times of the last pops
    clock.advance(round(minutes * MINUTE))
    broker.post("/stats/refresh")
    broker.sql("select queen.check_progress_v2() from generate_series(1, 8)")


def alerts(queue: Queue) -> list[Json]:
    return [each for each in broker.get(queue.path + "/conditions")["conditions"]
            if each.get("evidence", {}).get("cause") == "age"]


class Stage(Queue):
    """A queue with one message of the key `acme`, as one group sees it."""

    def __init__(self, mode: str, group: str | None, options: Json) -> None:
        super().__init__(broker, alertAfterSeconds=60 * LIMIT, leaseTime=DAY // 1000, retryLimit=9,
                         **MODES[mode], **options)
        self.group = {"consumerGroup": group, "subscriptionMode": "all"} if group else {}
        broker.get(f"/pop/queue/{self.name}", **self.group)  # registers the group
        self.add()

    def add(self, **fields: Any) -> None:
        self.push(**{"job": None, "partition": "acme", **fields})

    def get(self) -> list[Json]:
        return self.pop("acme", batch=1, **self.group)

    def end(self, status: str, **fields: Any) -> None:
        group = {"consumerGroup": self.group["consumerGroup"]} if self.group else {}
        assert broker.ack(self.get()[0], status, **group, **fields)["success"]

    def hold(self, method: str = "PUT") -> None:
        broker.native(method, self.path + "/holds/acme")


class Way(NamedTuple):
    """A way of being held back. `obstacle` is a part of the alert's message, or None if there is no alert."""

    prepare: Callable[[Stage], object]
    obstacle: str | None
    modes: tuple[str, ...] = tuple(MODES)
    options: Json = {}  # noqa: RUF012
    begins: int = 0  # the minute at which the age begins


def do(*steps: Callable[[Stage], object]) -> Callable[[Stage], object]:
    return lambda stage: [step(stage) for step in steps]


def ack(status: str, **fields: Any) -> Callable[[Stage], object]:
    return lambda stage: stage.end(status, **fields)


GET, ADD = Stage.get, Stage.add
WAYS = {
    "completed": Way(ack("completed"), None),
    "dead": Way(ack("dlq"), None),
    "first attempt": Way(GET, None),
    "no consumer": Way(do(ack("completed"), ADD), "No consumer"),
    "tolerated wait": Way(do(ack("completed"), ADD), "No consumer", options={"toleratedWaitSeconds": 86400}),
    "retry delay": Way(ack("failed", delayMs=HOUR), "waits for its retry"),
    "second attempt": Way(do(ack("failed", delayMs=0), GET), "running again"),
    "postponed": Way(ack("postponed", delayMs=HOUR), "postponed"),
    "running after a postponement": Way(
        do(ack("postponed", delayMs=1), lambda _: clock.advance(2), GET), "running again"),
    "expired lease": Way(lambda stage: stage.pop("acme", leaseSeconds=1, **stage.group), "No consumer"),
    "behind a first attempt": Way(do(GET, ADD), "an earlier job", ("cumulative", "individual")),
    "in the lease of a first attempt": Way(do(ADD, lambda stage: stage.pop("acme", batch=2, **stage.group)),
                                           "an earlier job", ("cumulative", "individual")),
    "key's running limit": Way(do(GET, ADD, GET), "of its key", UNORDERED, {"maxInFlight": 1}),
    "queue's running limit": Way(do(GET, ADD, GET), "of the queue", UNORDERED, {"maxRunning": 1}),
    "key's rate": Way(do(ack("completed"), ADD, GET), "of its key", INDIVIDUAL, {"partitionRate": "1/d"}),
    "queue's rate": Way(do(ack("completed"), ADD, GET), "of the queue", INDIVIDUAL, {"rate": "1/d"}),
    "worker's hold of the key": Way(ack("postponed", delayMs=HOUR, hold="partition"), "on hold", INDIVIDUAL),
    "worker's hold of the queue": Way(ack("postponed", delayMs=HOUR, hold="queue"), "on hold", INDIVIDUAL),
    "operator's hold": Way(do(ack("failed", delayMs=0), Stage.hold), None, INDIVIDUAL),
    "pause": Way(do(ack("failed", delayMs=0), lambda stage: broker.post(stage.path + "/pause")), None),
    "delayedProcessing": Way(GET, "No consumer", options={"delayedProcessing": 300}, begins=5),
    "windowBuffer": Way(GET, "No consumer", options={"windowBuffer": 300}, begins=5),
    "delayed message": Way(do(ack("completed"), lambda stage: stage.add(delayMs=DAY)), None),
}


class EveryWay(Case):
    def test_the_alert_is_raised_exactly_when_the_rule_says(self) -> None:
        stages = {}
        for (name, way), mode, group in itertools.product(WAYS.items(), MODES, (None, "sink")):
            if mode in way.modes:
                stages[name, mode, group] = stage = Stage(mode, group, way.options)
                way.prepare(stage)
        now = 0.0
        for minute in (LIMIT - 0.5, LIMIT + 0.5, LIMIT + 4.5, LIMIT + 5.5):
            wait(minute - now)
            now = minute
            for (name, mode, group), stage in stages.items():
                with self.subTest(name, mode=mode, group=group, minute=minute):
                    way = WAYS[name]
                    is_due = way.obstacle is not None and minute > LIMIT + way.begins
                    found = alerts(stage)
                    self.assertEqual([(each["reason"], each["level"], each["group"]) for each in found],
                                     [("stalled", "critical", group)] * is_due)
                    for each in found:
                        self.assertRegex(each["message"], f"key acme .* alertAfterSeconds.*{way.obstacle}")
        for stage in stages.values():
            broker.native("DELETE", f"/resources/queues/{stage.name}")


class Alert(Case):
    def setUp(self) -> None:
        self.queue = Queue(broker, alertAfterSeconds=60 * LIMIT, leaseTime=DAY // 1000)

    def message(self) -> str:
        found, = alerts(self.queue)
        return found["message"]

    def fail_step(self, job_id: str, retry_in_ms: int) -> None:
        """The job also waits for a signal."""
        self.queue.push(job_id, taskName="order")
        job, = self.queue.pop()
        broker.step(job, "save", name="charge", kind="attempt", value={"classes": ["OSError"]}, attempts=1,
                    durationMs=0, timeoutMs=retry_in_ms)
        broker.step(job, "await", suspend=True, waits=[{"name": "stop", "signals": ["stop"]}], timeoutMs=HOUR)
        broker.get("/tasks", minutes=1)  # stores the task statistics

    def test_the_option_is_off_or_at_least_a_minute(self) -> None:
        for seconds, status in {0: 200, 59: 400, 60: 200, -1: 400}.items():
            self.assertEqual(broker.status("POST", "/configure", queue=self.queue.name,
                                           options={"alertAfterSeconds": seconds}), status)

    def test_a_queue_that_was_never_popped_counts_and_a_cancelled_job_does_not(self) -> None:
        self.queue.push("a", taskName="mail")
        self.queue.push("b", taskName="mail")
        self.queue.cancel("a")
        wait(LIMIT + 1)
        self.assertIn("The job b of the task mail has been unfinished for 11 min", self.message())
        self.assertIn("If this is normal, raise the queue's alertAfterSeconds.", self.message())
        self.queue.cancel("b")
        wait(0.2)
        self.assertEqual(alerts(self.queue), [])

    def test_an_operators_stop_excuses_only_while_it_lasts(self) -> None:
        self.queue.push()
        self.addCleanup(broker.post, "/system/maintenance/pop", enabled=False)
        broker.post("/system/maintenance/pop", enabled=True)
        wait(LIMIT + 1)
        self.assertEqual(alerts(self.queue), [])
        broker.post("/system/maintenance/pop", enabled=False)
        wait(1)
        self.assertIn("12 min", self.message())

    def test_a_replay_begins_anew_and_a_seek_does_not(self) -> None:
        self.queue.push(None)
        broker.ack(self.queue.pop()[0], "dlq")
        wait(LIMIT + 1)
        self.queue.replay()
        wait(1)
        self.assertEqual(alerts(self.queue), [])
        broker.ack(self.queue.pop()[0])
        self.assertEqual(self.queue.seek(timestamp="2000-01-01T00:00:00Z")[0], 200)
        wait(1)
        self.assertIn("13 min", self.message())

    def test_a_window_ends_at_the_first_pause_between_pushes(self) -> None:
        self.queue.configure(windowBuffer=120)
        for pause in (1, 1, 3, 3, 3):
            self.queue.push(None)
            wait(pause)
        self.queue.push(None)
        wait(2.5)
        self.assertEqual(alerts(self.queue), [])
        wait(1)
        self.assertIn("10 min", self.message())

    def test_a_workflows_wait_does_not_count_and_the_retries_of_its_step_do(self) -> None:
        self.queue.push("sleeps", taskName="nap")
        broker.wait(self.queue.pop()[0], "approval")
        self.fail_step("lost", retry_in_ms=MINUTE)  # it has lost a race
        self.fail_step("fails", retry_in_ms=HOUR)
        wait(LIMIT - 1)
        self.assertEqual(alerts(self.queue), [])
        wait(2)
        self.assertRegex(self.message(), "job fails of the task order .* retrying its step charge")
        broker.native("PUT", self.queue.path + "/holds/Default")
        wait(0.2)
        self.assertEqual(alerts(self.queue), [])

    def test_a_step_that_is_retried_counts_in_the_middle_of_an_attempt(self) -> None:
        self.queue.push(taskName="order")
        job, = self.queue.pop()
        for attempt in (1, 2, 3):
            broker.step(job, "save", name="charge", kind="attempt", value={"classes": ["OSError"]}, attempts=attempt,
                        durationMs=0)
            broker.get("/tasks", minutes=1)  # stores the task statistics
            wait(4)
        self.assertIn("retrying its step charge", self.message())

    def test_the_unread_messages_of_an_entity_that_has_ended_count(self) -> None:
        broker.post(self.queue.job_path() + "/start/add", id="m", value=1, start={"payload": 1})
        broker.ack(self.queue.take(), "dlq")
        eventually(lambda: "messages_unread" in self.queue.reasons())
        wait(LIMIT - 1)
        self.assertEqual(alerts(self.queue), [])
        wait(2)
        self.assertRegex(self.message(), "The job j .* ended with unread messages")


class Explanations(Case):
    def test_a_tolerated_wait_is_named_and_a_lost_worker_is_still_a_warning(self) -> None:
        lost, stopped = (Queue(broker, toleratedWaitSeconds=4 * 3600) for _ in range(2))
        for queue in (lost, stopped):
            broker.post("/workers", id=queue.name, stopped=queue is stopped, queues=[{"name": queue.name}])
            queue.push(None)
        broker.get("/workers")  # stores the reports
        wait(20)
        self.assertEqual(lost.conditions()["no_worker"]["level"], "warning")
        self.assertEqual(stopped.reasons(), {"tolerated"})
        self.assertIn("within toleratedWaitSeconds", " ".join(broker.ctl("why", stopped.name).stdout.split()))

    def test_a_key_that_does_not_move_gets_advice_instead_of_a_forecast(self) -> None:
        queue = Queue(broker, keyed=True, maxInFlight=1, leaseTime=DAY // 1000)
        broker.post("/push", items=[queue.item(None, partition="acme")] * 3)
        queue.pop("acme")
        for _ in range(7):
            queue.push(None, partition="globex")
            broker.post("/ack/batch", acknowledgments=[
                {**fence(job), "status": "completed"} for job in queue.pop("globex") + queue.pop("acme")])
            wait(1)
        report = broker.get(queue.path + "/conditions")
        self.assertEqual(report["backlogs"], [])
        self.assertRegex(" ".join(column(report["conditions"], "message")),
                         "No job of the key acme has started for 7 min.* set alertAfterSeconds")
