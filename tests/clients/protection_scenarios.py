"""A job id, an operator's value or encryption does not stop protecting a queue in silence."""
import tempfile
from pathlib import Path
from typing import Any

from harness.broker import KEY
from harness.programs import HOUR, children
from harness.scenario import Driver, Scenario, calls
from support.runner import slow
from support.tokens import SECRET, token
from support.waiting import eventually

ENCRYPTED = {"encryptionEnabled": True}


class JobIds(Scenario):
    def setUp(self) -> None:
        super().setUp()
        self.settings = {"queues": {self.queue: {"ordering": "partition"}}, "track": True}

    def poll_as_a_group(self) -> None:
        self.broker.call(f"pop/queue/{self.escaped_queue}?consumerGroup=audit&wait=false")

    def test_each_way_of_enqueueing_rejects_one_that_a_groups_queue_cannot_track(self) -> None:
        self.poll_as_a_group()
        worker = self.worker(middleware=True, declare={"other": {"queue": self.queue}},
                             tasks=[self.queue + "-source", self.queue])
        self.events.wait_for_log("consuming", 2)
        job = {"task": "other", "args": {"n": 0}, "jobId": "order-7"}
        results = worker.send([job, {**job, "delayMs": HOUR}, {**job, "reuse": False},
                               {**job, "debounce": {"key": "k", "delayMs": HOUR}},
                               {"queue": self.queue, "payload": 1, "jobId": "order-7"}])
        results += worker.send([job], database=self.broker.database, commit=True)
        results.append(worker.call(schedules="other", method="set", args=["daily", {}],
                                   everyMs=HOUR, jobId="order-7"))
        self.assertEqual(["ackMode" in each.get("text", "") for each in results], [True] * 7)
        emitted = {"queue": self.queue, "payload": 1, "headers": {"jobId": "order-7"}}
        worker.send([{"args": {"n": 0, "emits": [emitted]}}])
        self.events.wait_for_log("cannot track a job")
        self.assertEqual(
            (self.broker.call(f"resources/queues/{self.escaped_queue}")["partitions"],
             self.broker.timers(self.queue), self.broker.options(self.queue)["ackMode"]),
            ([], [], "cumulative"))

    def test_a_running_producer_notices_the_new_ack_mode(self) -> None:
        self.create_queue(ordering="partition")
        producer = self.driver()
        results = producer.send(calls([0, 1]) + calls([2], jobId="b") + calls([3]))
        self.assertEqual([each.get("error") for each in results], [None, None, "QueenError", None])
        self.worker(queues={self.queue: {"ordering": "partition", "ackMode": "individual"}})
        self.assertEqual([each["n"] for each in self.events.wait("end", 3)], [0, 1, 3])
        results = producer.send(calls([4, 5], jobId="b", delayMs=HOUR))
        self.assertCountEqual([each["duplicate"] for each in results], [False, True])


class Warnings(Scenario):
    """The programs set up no logging, and the tests read their standard error."""

    def setUp(self) -> None:
        super().setUp()
        self.stderr = self.enterContext(tempfile.NamedTemporaryFile("a"))
        self.settings = {"defaultLog": True, "name": self.queue}

    def driver(self, **settings: Any) -> Driver:
        return super().driver(stderr=self.stderr, **settings)

    def lines(self, text: str) -> list[str]:
        return [each for each in Path(self.stderr.name).read_text().splitlines() if text in each]

    def deploy(self, **options: object) -> None:
        worker = self.worker(queues={self.queue: options}, work={"drain": True})
        self.assertEqual(worker.exit_status(), 0)

    def merge(self, **options: object) -> None:
        self.broker.call("configure", {"queue": self.queue, "mode": "merge", "options": options})

    def test_a_deploy_changes_a_configured_queue_and_ends_its_limit_and_encryption(self) -> None:
        self.merge(ordering="none", maxRunning=1, **ENCRYPTED)
        self.deploy(maxRunning=200, encryptionEnabled=False)
        for change, argument in [("maxRunning was 1 and is now 200", "maxRunning=1"),
                                 ("switched encryption off", "encryptionEnabled=true"),
                                 ("leaseTime was 300 and is now 30", "retentionEnabled=false")]:
            [line] = self.lines(change)
            self.assertRegex(line, f"`queenctl queues configure .* {argument}[ `]")

    def test_the_limit_with_which_a_producer_creates_a_queue_is_not_an_operators(self) -> None:
        self.driver(queues={self.queue: {"limit": {"running": 4}}}).send(calls([0]))
        self.deploy(limit={"running": 4})
        self.assertEqual(self.lines("operator"), [])
        self.merge(maxRunning=1)
        self.deploy(limit={"running": 8})
        self.assertEqual(len(self.lines("operator")), 1)

    def test_a_producer_ends_the_encryption_of_a_deleted_queue(self) -> None:
        self.broker.call("configure", {"queue": self.queue, "mode": "declare",
                                       "defaults": ENCRYPTED})
        self.broker.call(f"resources/queues/{self.escaped_queue}", method="DELETE")
        self.driver().send(calls([0]))
        self.assertEqual(len(self.lines("switched encryption off")), 1)

    @slow  # a worker reads its queue's options every 30 s
    def test_a_running_worker_notices_that_somebody_else_has_ended_encryption(self) -> None:
        self.create_queue(**ENCRYPTED)
        self.worker().send(calls([0]))
        self.events.wait("end")
        self.broker.call("configure", {"queue": self.queue, "mode": "merge",
                                       "options": {"encryptionEnabled": False}})
        eventually(lambda: self.lines("no longer encrypted"))

    def test_a_producer_that_declares_encryption_may_only_push(self) -> None:
        secure = self.second_broker(
            f"{KEY}auth: {{enabled: true, algorithm: HS256, secret: {SECRET}}}")
        producer = self.driver(via=secure, env={"QUEEN_TOKEN": token(role="write-only")},
                               queues={self.queue: ENCRYPTED})
        [rejected] = producer.send(calls([0]))
        self.assertIn("would be readable", rejected["text"])
        self.worker(queues={self.queue: ENCRYPTED})
        eventually(lambda: self.broker.sql(
            f"select encryption_enabled from queen.queues where name = '{self.queue}'") == "t")
        producer.send(calls([1]))
        self.assert_each_ran_once([1])

    def test_a_schedule_is_older_than_the_encryption(self) -> None:
        proxy = self.proxy()
        self.driver(declare={"digest": {"queue": self.queue}}).call(
            schedules="digest", method="set", args=["7", {}], everyMs=HOUR)
        self.worker(via=proxy, queues={self.queue: ENCRYPTED},
                    env={"QUEEN_SCHEDULE_RETENTION": "0.5"})
        eventually(lambda: len(proxy.bodies("declarations")) >= 3)
        [line] = self.lines("readable")
        self.assertIn("task:digest:7", line)


class Plaintext(Scenario):
    """A call raises instead of storing a readable payload."""

    def setUp(self) -> None:
        super().setUp()
        self.readable, self.encrypted, self.intended = (f"{self.queue}-{each}" for each in "abc")
        self.broker.configure(self.readable, ordering="none")
        self.broker.configure(self.encrypted, ordering="none", **ENCRYPTED)
        self.queues = {self.queue: ENCRYPTED, self.intended: {"encryptionEnabled": False}}

    def tearDown(self) -> None:
        self.assertEqual((self.broker.depth(self.readable), self.broker.timers(self.readable)),
                         ((0, 0), []))
        super().tearDown()

    def test_a_producer_declares_encryption_before_its_workers(self) -> None:
        producer = self.driver(queues={self.readable: ENCRYPTED, self.queue: ENCRYPTED},
                               declare={"digest": {"queue": self.readable}})
        job = {"task": "digest", "args": {"n": 0}}
        schedule = producer.call(schedules="digest", method="set", args=["7", {}], everyMs=HOUR)
        for result in (*producer.send([job]), schedule):
            self.assertIn("would be readable", result["text"])
        [staged] = producer.send([job], database=self.broker.database, commit=True)
        self.assertIn("cannot encrypt", staged["text"])
        self.assertNotIn("error", producer.call(queueObject=self.readable, method="pause"))
        self.assertNotIn("error", producer.send(calls([0]))[0])

    def test_a_running_producer_notices_that_its_queue_has_become_encrypted(self) -> None:
        self.create_queue()
        producer = self.driver(queues=self.queues)
        self.assertEqual(producer.send(calls([0]))[0]["error"], "QueenError")
        self.create_queue(**ENCRYPTED)
        self.assertNotIn("error", producer.send(calls([1]))[0])
        self.assertEqual(self.broker.depth(self.queue), (1, 0))

    def test_an_encrypted_queue_emits_to_one_that_is_not(self) -> None:
        worker = self.worker(1, queues={**self.queues, self.queue: {**ENCRYPTED, "retryLimit": 0}})
        worker.send([{"args": {"n": 0, "emits": [{"queue": each, "payload": 1}]}}
                     for each in (self.readable, self.encrypted, self.intended)])
        self.wait_until_finished()
        [dead] = self.broker.dead_letters(self.queue)
        self.assertRegex(dead["errorMessage"], "emits to queue .*-a, which is not")
        self.assertEqual([self.broker.depth(each) for each in (self.encrypted, self.intended)],
                         [(1, 0)] * 2)

    def test_an_encrypted_workflow_has_children_in_a_queue_that_is_not(self) -> None:
        rows = {name: {"queue": queue, "handler": "row"} for name, queue in [
            ("row", self.queue), ("b", self.encrypted), ("c", self.intended), ("a", self.readable)]}
        flow = {"kind": "workflow", "queue": self.queue, "handler": "program", "retries": 0}
        worker = self.worker(tasks=[], folder=self.enterContext(tempfile.TemporaryDirectory()),
                             queues=self.queues, declare={"flow": flow, **rows})
        program = [children(name, 2, task=name) for name in rows]
        worker.send([{"task": "flow", "args": {"program": program}, "jobId": "flow"}])
        self.assertRegex(worker.job("result", "flow")["text"],
                         "starts children in queue .*-a, which is not")
        self.assertEqual(len(self.events.find("row")), 6)

    def test_a_task_moves_from_an_encrypted_queue_to_one_that_is_not(self) -> None:
        self.create_queue(**ENCRYPTED)
        moves = {"a": (self.queue, self.readable), "b": (self.queue, self.encrypted),
                 "c": (self.queue, self.intended), "d": (self.readable, self.queue + "-plain")}
        producer = self.driver(tasks=[], queues=self.queues, declare={
            name: {"queue": queue, "formerQueues": [former]}
            for name, (former, queue) in moves.items()})
        rejected, *others = producer.send([{"task": name, "args": {"n": 0}} for name in moves])
        self.assertRegex(rejected["text"], "task a has moved to queue .*-a, which is not")
        self.assertEqual([each.get("error") for each in others], [None] * 3)
