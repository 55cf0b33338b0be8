"""Batch handlers whose calls all fail, with a real broker. batch_model has the other cases."""
import os
import time

from batch_scenarios import BatchScenario
from harness.manual import printed
from harness.modules import ModuleScenario
from harness.scenario import LANGUAGE, WORK, steps
from harness.streams import AT_ONCE, MODES
from support.broker import reserve_port
from support.waiting import eventually

# The first retry shows that the calls have failed for over a second.
PERSISTENT = {"retries": 1000, "backoffMs": [1500, 1500]}


class Outages(BatchScenario):
    def push_spread(self, count, partitions, **fields):
        self.broker.call("push", {"items": [
            {"queue": self.queue, "partition": f"p{n % partitions}", "payload": {"n": n, **fields}}
            for n in range(count)]})

    def wait_for_postponement(self, proxy):
        eventually(lambda: any("delayMs" in ack for ack in self.acks(proxy, "postponed")))

    def wait_for_retry(self) -> None:
        self.events.until(lambda: any(any(each["failures"]) for each in self.events.find("batch")))

    def check_mode(self, mode, **limits):
        self.create_queue(**MODES[mode], retryLimit=1, **limits)
        self.push_spread(20, partitions=10, failUntil="up")
        self.consume(batch={"size": 10}, **AT_ONCE)
        self.wait_for_group()
        self.assertCountEqual(self.dead(), range(20))
        self.assertEqual({n for each in self.events.find("batch") for n in each["failures"]},
                         {0, 1})
        self.events.until(
            lambda: sum("dead letter" in each["text"] for each in self.events.find("log")) == 20)

    def test_the_jobs_of_a_cumulative_queue_die_after_their_last_retry(self):
        self.check_mode("cumulative")

    def test_so_they_do_if_that_is_also_the_last_delivery(self):
        self.check_mode("cumulative", maxDeliveries=2)

    def test_so_do_jobs_with_individual_acks(self):
        self.check_mode("individual")

    def test_so_do_unordered_jobs(self):
        self.check_mode("unordered")

    def hang_half_of_the_slots(self, proxy, **work):
        """Returns when the handler has failed for over a second, and two calls hang."""
        self.create_queue()
        self.enqueue(*[("many", {"n": n, "failUntil": "up"}) for n in range(16)])
        worker = self.worker(4, work, via=proxy, tasks=[self.queue],
                             declare={"many": self.task(8, **PERSISTENT)})
        self.wait_for_retry()
        self.enqueue(*[("many", {"n": n, "gate": "up"}) for n in range(100, 132)])
        self.events.until(lambda: len(self.hanging_calls()) >= 2)
        return worker

    def hanging_calls(self):
        """A call that begins with one of the earlier jobs fails at once."""
        return [each for each in self.calls() if each[0] >= 100]

    def test_calls_that_hang_leave_half_of_the_slots_to_other_tasks(self):
        self.hang_half_of_the_slots(self.proxy())
        self.enqueue(("step", {"n": "other"}))
        self.events.wait("end", n="other")
        self.assertEqual(len(self.hanging_calls()), 2)

    def test_a_job_that_is_postponed_for_lack_of_a_slot_does_not_expire(self):
        worker = self.hang_half_of_the_slots(proxy := self.proxy())
        deadline = time.time() + 5
        self.broker.push(self.queue, [
            {"task": "many", "args": {"n": n}, "expiresAt": 1000 * deadline} for n in (200, 201)])
        eventually(lambda: any(ack["offset"] == 49 for ack in self.acks(proxy, "postponed")))
        eventually(lambda: time.time() > deadline)
        worker.open("up")
        self.wait_until_finished()
        self.assertEqual(self.dead(), {})

    def test_a_sole_handler_that_has_its_share_of_the_slots_keeps_popping(self):
        """Jobs that stay in the broker could expire there."""
        proxy = self.proxy()
        self.create_queue()
        self.push_spread(16, partitions=1, failUntil="up")
        self.consume(4, proxy, batch={"size": 8}, **PERSISTENT)
        self.wait_for_retry()
        self.broker.push(self.queue, steps(range(100, 132), gate="up"), "p0")
        self.events.until(lambda: len(self.hanging_calls()) >= 2)
        self.broker.push(self.queue, steps([200]), "p0")
        eventually(lambda: any(ack["offset"] == 48 for ack in self.acks(proxy, "postponed")))

    def test_failing_jobs_leave_a_limit_to_other_tasks(self):
        self.create_queue(maxRunning=5, retryDelay=3_600_000)
        self.enqueue(*[("many", {"n": n, "failUntil": "up"}) for n in range(60)],
                     ("step", {"n": "other"}))
        self.worker(tasks=[self.queue], declare={"many": self.task(20)})
        self.events.wait("end", n="other")
        self.assertEqual(self.dead(), {})

    def test_a_drain_waits_for_postponed_jobs_that_have_not_failed(self):
        proxy = self.proxy()
        self.create_queue()
        self.push_spread(64, partitions=1, failUntil="up", takesMs=300)
        worker = self.consume(4, proxy, {"drain": True}, batch={"size": 4}, backoffMs=[600_000] * 2)
        self.wait_for_postponement(proxy)
        worker.open("up")
        self.assertEqual(worker.exit_status(), 0)
        self.assertEqual(len(self.events.wait("end", 64 - len(self.acks(proxy, "failed")))),
                         64 - self.counts()["waiting"])


class KnownErrors(BatchScenario):
    """The handler raises `Throttled` for an outage. One retry or delivery would be the last."""

    THROTTLED = {"throttle": {"delayMs": 50, "queue": True}, "throttleUntil": "up"}
    LIMITS = {"retryLimit": 0, "maxDeliveries": 2}

    def check(self, worker):
        self.calls(6)
        worker.open("up")
        self.assertCountEqual([each["n"] for each in self.events.wait("end", 8)], range(8))
        self.assertEqual(self.dead(), {})
        for call in self.events.find("batch"):
            self.assertEqual((set(call["failures"]), set(call["attempts"])), ({0}, {1}))

    def check_consumer(self, mode):
        self.create_queue(**MODES[mode], **self.LIMITS)
        self.broker.push(self.queue, steps(range(8), **self.THROTTLED))
        self.check(self.consume(batch={"size": 8}))

    def test_a_task_uses_no_retry_or_delivery(self):
        self.create_queue(**self.LIMITS)
        self.enqueue(*[("many", {"n": n, **self.THROTTLED}) for n in range(8)])
        self.check(self.worker(declare={"many": self.task(8)}))

    def test_nor_does_a_consumer_with_individual_acks(self):
        self.check_consumer("individual")

    def test_nor_does_one_with_cumulative_acks(self):
        self.check_consumer("cumulative")

    def test_no_ack_is_rejected_after_the_first_has_ended_a_cumulative_lease(self):
        self.create_queue(**MODES["cumulative"])
        for first in range(0, 300, 100):
            self.broker.push(self.queue, steps(range(first, first + 100), **self.THROTTLED),
                             f"p{first}")
        worker = self.consume(batch={"size": 100})
        self.calls(30)
        worker.open("up")
        self.wait_for_group()
        self.assertCountEqual([each["n"] for each in self.events.wait("end", 300)], range(300))
        self.assertFalse([each for each in self.events.find("log") if "rejected" in each["text"]])


class Guide(ModuleScenario):
    """Runs the guide's handler for outages with a real driver, and without retries."""

    # The first connection is refused, and PostgreSQL ends the second.
    INSERT = {"python": """
import psycopg
from queen_broker import Batch, Job, PermanentError, Throttled
urls = [CLOSED, DATABASE]
def insert(rows):
    is_down = bool(urls)
    with psycopg.connect(urls.pop(0) if urls else DATABASE) as db:
        if is_down:
            db.execute("select pg_terminate_backend(pg_backend_pid())")
        db.cursor().executemany("insert into guide_rows values (%s)", [[row] for row in rows])
""", "typescript": """
import { PermanentError, Throttled } from 'queen-broker';
const { default: pg } = await import(PG);
const urls = [CLOSED, DATABASE];
async function insert(rows) {
  const isDown = urls.length > 0;
  const db = new pg.Pool({ connectionString: urls.shift() ?? DATABASE }).on('error', () => {});
  if (isDown) await db.query('select pg_terminate_backend(pg_backend_pid())');
  await db.query('insert into guide_rows select unnest($1::text[])', [rows]);
}
"""}
    CHANGES = {"python": {"(batch=": "(queue=queue, retries=0, batch=", "(5,": "(0.05,"},
               "typescript": {"{ batch:": "{ queue, retries: 0, batch:", "(5000,": "(50,"}}

    def test_an_outage_is_postponed_and_a_bad_row_is_permanent(self):
        port = self.enterContext(reserve_port()).getsockname()[1]
        database = f"postgresql://queen@/queen?host={self.broker.database['host']}"
        values = {"CLOSED": repr(f"postgresql://queen@127.0.0.1:{port}/queen"),
                  "DATABASE": repr(database),
                  "PG": repr(str(WORK / "typescript/node_modules/pg/lib/index.js"))}
        source = self.INSERT[LANGUAGE] + printed("docs/workers/batches.md", "Throttled")
        for old, new in (values | self.CHANGES[LANGUAGE]).items():
            source = source.replace(old, new)
        self.broker.sql("create table guide_rows (value text primary key check (value <> 'bad'))")
        self.addCleanup(self.broker.sql, "drop table guide_rows")
        self.create_queue()
        self.enqueue("store", "good", row="good")
        self.work(**{LANGUAGE: source})
        self.assertEqual(self.finished("good")["state"], "completed", self.log())
        for name, row in {"invalid": "\0", "conflicting": "good", "rejected": "bad",
                          "too large": os.urandom(4000).hex()}.items():
            self.enqueue("store", name, row=row)
        self.wait_until_finished()
        errors = [each["errorMessage"] for each in self.broker.dead_letters(self.queue)]
        self.assertEqual(["PermanentError" in each for each in errors], [True] * 4, errors)
