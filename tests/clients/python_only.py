"""What only the Python library has: a command line, and calls that block."""
import os
import shutil
import subprocess
import sys
import tempfile
from dataclasses import FrozenInstanceError, replace
from pathlib import Path

import psycopg

import queen_broker
from harness.scenario import Scenario, steps
from queen_broker import App, BrokerError

MODULE = """
from queen_broker import App
app = App()
renamed = App()
for each in (app, renamed):
    for queue in {queues!r}:
        each.task(queue=queue, name="step")(lambda n: print("ran", n))
"""

WAITING_MODULE = """
from queen_broker import App

app = App()

@app.task(queue={queue!r}, track=True)
def welcome(to: str) -> str:
    return "sent to " + to

job = welcome.enqueue(to="ada@example.com")
print(job.result(timeout=30))
"""

UNGUARDED_MODULE = """
from queen_broker import App

app = App()
app.on_start(lambda: print("start"))
app.on_stop(lambda: print("stop"))

@app.task(queue={queue!r}, track=True)
def charge() -> str:
    return "paid"

@app.task(queue={queue!r}, track=True)
def order() -> None:
    print(charge.enqueue().result(timeout=30))

order.enqueue()
app.work(drain=True)
"""

VENDORING_MODULE = """
import logging.config
import shop
from shop.queen_broker.base.own_log import enable_own_loggers, log

logging.config.dictConfig({"version": 1})
enable_own_loggers()
print(log.disabled, shop.log.disabled)
"""


class CommandLine(Scenario):
    def run_worker(self, *arguments, module=MODULE):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "tasks.py").write_text(
            module.format(queue=self.queue, queues=[self.queue, self.queue + "-other"]))
        return subprocess.run(
            [sys.executable, "-m", "queen_broker", "worker", *arguments], cwd=folder,
            env={**os.environ, "QUEEN_URL": self.broker.url},
            capture_output=True, text=True, timeout=60)

    def test_a_worker_drains_the_chosen_queue_and_exits(self):
        self.create_queue()
        self.broker.enqueue(self.queue, steps(range(2)))
        self.broker.enqueue(self.queue + "-other", steps([2]))
        result = self.run_worker("tasks:renamed", "--queue", self.queue, "--concurrency", "1",
                                 "--grace", "45", "--drain")
        self.assertEqual((result.returncode, result.stdout), (0, "ran 0\nran 1\n"))
        self.assertIn("running jobs have 45 s", result.stderr)
        self.assertEqual(self.broker.depth(self.queue), (0, 0))

    def test_a_module_may_wait_for_its_own_job_while_the_worker_imports_it(self):
        result = self.run_worker("tasks:app", "--concurrency", "20", "--drain",
                                 module=WAITING_MODULE)
        self.assertEqual((result.returncode, result.stdout), (0, "sent to ada@example.com\n"))
        self.assertIn("waits for a job on import", result.stderr)

    def test_a_handler_that_waits_during_the_import_starts_no_second_worker(self):
        result = self.run_worker("tasks:app", "--drain", module=UNGUARDED_MODULE)
        self.assertEqual(result.stdout.split()[:3], ["start", "paid", "stop"])
        self.assertNotIn("waits for a job on import", result.stderr)

    def test_a_vendored_library_enables_only_its_own_loggers(self):
        shop = Path(self.enterContext(tempfile.TemporaryDirectory())) / "shop"
        shutil.copytree(Path(queen_broker.__file__).parent, shop / "queen_broker")
        (shop / "__init__.py").write_text("import logging\nlog = logging.getLogger('shop')\n")
        printed = subprocess.check_output(
            [sys.executable, "-c", VENDORING_MODULE], cwd=shop.parent, text=True, timeout=60)
        self.assertEqual(printed, "False True\n")

    def test_wrong_arguments_are_reported_without_a_traceback(self):
        for arguments, status, text in [(["tasks:missing"], 2, "has no App named missing"),
                                        (["missing:app"], 2, "cannot find module missing"),
                                        (["tasks", "--concurrency", "0"], 1, "must be positive"),
                                        (["tasks", "--conc", "1"], 2, "unrecognized arguments")]:
            result = self.run_worker(*arguments)
            self.assertEqual(result.returncode, status, result.stderr)
            self.assertIn(text, result.stderr)
            self.assertNotIn("Traceback", result.stderr)


class BlockingCalls(Scenario):
    def task(self, track=False, **options):
        app = App(self.broker.url, **options)
        self.addCleanup(app.close)
        return app.task(queue=self.queue, name="step", remote=True, track=track)(lambda n: None)

    def stored(self):
        return [(each["transactionId"], each["data"]["args"]["n"])
                for each in self.broker.take(self.queue)]

    def test_enqueue_returns_a_receipt_or_raises_in_the_caller(self):
        task = self.task()
        receipt = task.enqueue(0)
        self.assertTrue(task.options(id=receipt.id).enqueue(n=1).duplicate)
        self.assertRaises(TypeError, task.enqueue, unknown=2)
        self.assertRaises(TypeError, task.enqueue, n=object())
        self.assertRaises(BrokerError, task.options(partition="p" * 300).enqueue, n=3)
        self.assertEqual(self.stored(), [(receipt.id, 0)])

    def test_enqueue_many_keeps_the_order_of_more_jobs_than_the_buffer_holds(self):
        task = self.task(max_buffer_bytes=4000)
        receipts = task.enqueue_many(steps(range(200)))
        self.assertRaises(ValueError, task.options(id="shared").enqueue_many, steps(range(2)))
        self.assertEqual(self.stored(), [(receipt.id, n) for n, receipt in enumerate(receipts)])
        self.assertEqual(len(receipts), 200)

    def test_enqueue_many_returns_a_handle_for_each_tracked_job(self):
        task = self.task(track=True)
        self.assertRaises(ValueError, task.options(job_id="shared").enqueue_many, steps(range(2)))
        first, second = task.enqueue_many(steps(range(2)))
        first.cancel()
        self.assertEqual([first.status().state, second.status().state], ["cancelled", "waiting"])

    def test_counts_and_removals_are_frozen_and_compare_all_their_fields(self) -> None:
        app = App(self.broker.url)
        self.addCleanup(app.close)
        task = app.task(queue=self.queue, name="step", remote=True)(lambda n: None)
        queue = app.queues[self.queue]
        empty = queue.counts()
        task.options(delay=3600).enqueue(0)
        self.assertNotEqual(queue.counts(), empty)
        self.assertEqual(queue.counts(), replace(empty, scheduled=1))
        removal = queue.remove_matching(task="step", unfinished=True)
        self.assertEqual((removal.removed, removal.states["scheduled"]), (1, 1))
        self.assertNotEqual(removal, replace(removal, states={}))
        for result in (empty, removal):
            self.assertRaises(FrozenInstanceError, setattr, result, "removed", 7)

    def test_a_transaction_may_have_any_row_factory_or_a_pipeline(self):
        with psycopg.connect(**self.broker.database, row_factory=psycopg.rows.dict_row) as db:
            task = self.task(track=True).options(connection=db)
            jobs = [task.enqueue(0)]
            with db.pipeline():
                jobs.append(task.enqueue(1))
            self.assertEqual([job.status().state for job in jobs], ["staged"] * 2)
        self.assertEqual([job.cancel().state for job in jobs], ["cancelled"] * 2)

    def test_both_calls_join_a_transaction(self):
        with psycopg.connect(**self.broker.database) as connection:
            task = self.task().options(connection=connection)
            task.enqueue_many(steps([-1]))
            connection.rollback()
            first, [second] = task.enqueue(0), task.enqueue_many(steps([1]))
        self.assertEqual(self.stored(), [(first.id, 0), (second.id, 1)])
