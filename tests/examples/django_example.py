"""Runs examples/django with gunicorn, a worker and a broker that shares its database."""
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
import urllib.error
import urllib.request
from contextlib import suppress
from pathlib import Path

import psycopg

from harness.broker import Broker
from support.waiting import eventually

EXAMPLE = Path(__file__).parents[2] / "examples/django"
# Tasks that end badly. The example's own hooks keep their rows.
TROUBLE = """
import os, sys, time

app.queue("fragile", lease_time=2, max_deliveries=1)
ENDINGS = {"raises": lambda: 1 / 0, "exits": lambda: sys.exit(3), "crashes": lambda: os._exit(3),
           "grows": lambda: (b"x" * 2**29, time.sleep(600)), "oversized": lambda: "x" * 70_000,
           "waits": lambda: None, "hangs": lambda: time.sleep(600)}
TROUBLE = {name: app.task(queue="trouble", name=name, retries=0)(run)
           for name, run in ENDINGS.items()}
TROUBLE["slow"] = app.task(queue="trouble", name="slow", retries=0, timeout=0.5)(ENDINGS["hangs"])
TROUBLE["killed"] = app.task(queue="fragile", name="killed")(ENDINGS["hangs"])


def cause(name, **options):
    TROUBLE[name].options(**{"job_id": name, **options}).enqueue()
"""


class DjangoExample(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.database = Broker(durable=True)  # only its embedded PostgreSQL is used
        self.addCleanup(self.database.close)
        self.broker = Broker(beside=self.database)
        self.addCleanup(self.broker.close)
        self.environment = {
            **os.environ, "QUEEN_URL": self.broker.url, "QUEEN_SCHEDULE_RETENTION": "2",
            "PGHOST": self.database.database["host"], "PGUSER": "queen", "PGDATABASE": "queen"}

    def start(self, *arguments, cwd=EXAMPLE, **options):
        process = subprocess.Popen([sys.executable, *arguments], cwd=cwd, env=self.environment,
                                   **options)
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)
        return process

    def manage(self, *arguments, cwd=EXAMPLE):
        self.assertEqual(self.start("manage.py", *arguments, cwd=cwd).wait(120), 0)

    def start_server(self, cwd=EXAMPLE):
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        self.start("-m", "gunicorn", "--bind", f"fd://{listener.fileno()}", "shop.wsgi",
                   pass_fds=[listener.fileno()], cwd=cwd)

    def call(self, path, form=None):
        data = form and form.encode()
        with urllib.request.urlopen(self.url + path, data, timeout=60) as response:
            return json.load(response)

    def order_and_wait(self, reference):
        order = self.call("/orders", f"reference={reference}")["id"]
        eventually(lambda: self.call(f"/orders/{order}")["receipt"])

    def release(self, change):
        """Returns a copy of the example with other tasks."""
        release = shutil.copytree(EXAMPLE, self.folder / "release")
        tasks = release / "orders/tasks.py"
        tasks.write_text(change(tasks.read_text()))
        return release

    def wait_for_rows(self, expected):
        """`expected` has the state and the error of some jobs."""
        def rows():
            found = database.execute("SELECT id, trim(state || ' ' || error) FROM orders_jobrow")
            return {job: row for job, row in found if job in expected}

        with psycopg.connect(**self.database.database, autocommit=True) as database:
            with suppress(AssertionError):
                eventually(lambda: rows() == expected)
            self.assertEqual(rows(), expected)

    def fulfil(self, reference):
        order = "/orders/" + self.call("/orders", f"reference={reference}")["id"]
        job = self.call(f"{order}/fulfil", "-")["job"]
        self.wait_for_rows({job: "waiting"})
        return order, job

    def schedules(self):
        return [timer["timerKey"] for timer in self.broker.timers("housekeeping")]

    def queues(self):
        return [queue["name"] for queue in self.broker.call("resources/queues")["queues"]]

    def test_it_passes_its_tests_and_survives_a_database_restart_and_a_deploy(self):
        self.manage("test")
        self.assertEqual(self.queues(), [])
        self.manage("migrate")
        self.start_server()
        worker = self.start("manage.py", "queen_worker", "--processes", "2")
        self.order_and_wait("first")
        self.assertEqual(self.broker.options("receipts")["maxRunning"], 20)
        with self.assertRaisesRegex(urllib.error.HTTPError, "409"):
            self.call("/orders", "reference=first")

        self.database.stop()
        self.database.start()
        self.order_and_wait("after-the-restart")

        self.assertEqual(self.schedules(), ["schedule:nightly"])
        release = self.release(lambda code: code.replace('"nightly"', '"daily"'))
        self.start("manage.py", "queen_worker", cwd=release)
        worker.terminate()
        self.assertEqual(worker.wait(60), 0)
        self.order_and_wait("after-the-deploy")
        eventually(lambda: self.schedules() == ["schedule:daily"])

        # The rejected order has left no job.
        query = "consumerGroup=test&autoAck=true&batch=100"
        self.assertEqual(len(self.broker.call(f"pop/queue/receipts?{query}")["messages"]), 3)

    def test_a_job_of_the_previous_release_runs_under_the_new_name(self):
        self.manage("migrate")
        self.start_server(self.release(
            lambda code: code.replace('aliases=["sign_receipt"]', 'name="sign_receipt"')))
        placed = self.call("/orders", "reference=old")
        eventually(lambda: self.queues() and self.broker.depth("receipts") == (1, 0))
        self.assertEqual(self.broker.job("receipts", placed["job"])["taskName"], "sign_receipt")
        self.start("manage.py", "queen_worker")
        self.wait_for_rows({placed["job"]: "completed"})
        self.assertTrue(self.call(f"/orders/{placed['id']}")["receipt"])

    def test_the_status_row_is_right_after_every_ending(self):
        release = self.release(lambda code: code + TROUBLE)

        def cause(code):
            self.manage("shell", "-c", f"from orders.tasks import cause; {code}", cwd=release)

        def work():
            return self.start("manage.py", "queen_worker", "--processes", "2", "--max-memory",
                              "300", cwd=release, stderr=subprocess.DEVNULL)

        self.manage("migrate")
        self.start_server()
        worker = work()
        cause("[*map(cause, 'raises exits crashes grows oversized slow hangs'.split())]; "
              "cause('waits', delay=3600); cause('waits', job_id='expired', expires=0)")
        self.wait_for_rows({"hangs": "started"})
        for job in ("hangs", "waits"):
            self.call(f"/jobs/{job}/cancel", "-")
        self.wait_for_rows({
            "raises": "dead ZeroDivisionError", "exits": "dead SystemExit", "crashes": "dead Crash",
            "grows": "dead Crash", "oversized": "dead InvalidResult", "slow": "dead Timeout",
            "expired": "dead Expired", "hangs": "cancelled", "waits": "cancelled"})

        (kept, shipped), (refunded, cancelled) = self.fulfil("kept"), self.fulfil("refunded")
        with urllib.request.urlopen(f"{self.url}/jobs/{shipped}", timeout=60) as page:
            self.assertIn('<progress max="100" value="60">', page.read().decode())
        cause("cause('killed')")
        self.wait_for_rows({"killed": "started"})
        worker.kill()
        worker.wait()
        self.call(f"/jobs/{shipped}/shipped", "-")
        self.call(f"/jobs/{cancelled}/cancel", "-")
        self.broker.kill()
        self.broker.start()
        work()
        self.wait_for_rows({"killed": "dead MaxDeliveriesReached", shipped: "completed",
                            cancelled: "cancelled"})
        self.assertEqual([[self.call(order)[key] for key in ("reserved", "paid")]
                          for order in (kept, refunded)], [[True, True], [False, False]])
