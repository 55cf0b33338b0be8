"""The base class of tests that run the worker command on programs/jobs.py."""
import json
import os
import subprocess
import sys
import tempfile
import uuid
from functools import partial
from importlib import import_module
from pathlib import Path

from harness.forking import ForkedPython
from harness.scenario import Scenario
from queen_broker import App

PROGRAMS = Path(__file__).parent / "programs"


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


class WorkerCase(Scenario):
    descriptors = ()  # that programs inherit

    def setUp(self):
        super().setUp()
        self.other = self.queue + "-other"
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, *arguments, **settings):
        """Starts a worker, with the `settings` that programs/jobs.py describes."""
        return self._launch(
            ForkedPython, ["-m", "queen_broker", "worker", "jobs", *arguments], **settings)

    def run_program(self, *arguments, **settings):
        """Starts a new interpreter."""
        popen = partial(subprocess.Popen, pass_fds=self.descriptors)
        return self._launch(popen, [sys.executable, *map(str, arguments)], **settings)

    def _launch(self, launcher, arguments, /, via=None, env=None, **settings):
        settings = {"queue": self.queue, "gates": str(self.folder), **settings}
        process = launcher(
            arguments, cwd=PROGRAMS, stdout=self.events.writer,
            stderr=self.enterContext((self.folder / "stderr").open("a")),
            env={**os.environ, "QUEEN_URL": (via or self.broker).url,
                 "SETTINGS": json.dumps(settings), **(env or {})})
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def stop(self, process):
        process.terminate()
        self.assertEqual(process.wait(60), 0, (self.folder / "stderr").read_text())

    def app(self, via=None, **options):
        app = App(via if isinstance(via, str) else (via or self.broker).url, **options)
        self.addCleanup(app.close)
        return app

    def enqueue(self, task, queue=None, job_id=None, **args):
        self.broker.call("push", {"items": [{
            "queue": queue or self.queue, "jobId": job_id,
            "payload": {"task": task, "args": args}}]})

    def open(self, gate):
        (self.folder / gate).touch()

    def unread_database(self):
        """Returns the parameters of a database that has the SQL interface, and no broker."""
        name = f"copy_{uuid.uuid4().hex}"
        self.broker.sql(f"create database {name}")
        parameters = {**self.broker.database, "dbname": name}
        with import_module("psycopg").connect(**parameters) as db:
            db.execute("create schema queen; create function queen.enqueue_batch(jsonb) "
                       "returns void language sql as ''")
        return parameters

    def errors(self):
        return [each["errorMessage"] for each in self.broker.dead_letters(self.queue)]
