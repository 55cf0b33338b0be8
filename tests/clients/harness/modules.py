"""The base class of the scenarios that give a small module to the worker command."""
import os
import signal
import sys
import tempfile
from contextlib import suppress
from pathlib import Path
from textwrap import dedent
from urllib.parse import quote

from support.waiting import eventually

from . import forking
from .scenario import LANGUAGE, WORK, Scenario, released_libraries

HEADERS = {"python": """
import asyncio, json, os, time
from queen_broker import App, current_job
app, queue = App(), os.environ["QUEUE"]
def emit(event, **fields):
    os.write(1, json.dumps({"event": event, "pid": os.getpid(), **fields}).encode() + b"\\n")
def block(gate):
    while not os.path.exists(gate):
        time.sleep(0.02)
""", "typescript": """
import { existsSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { App } from 'queen-broker';
export const app = new App(), queue = process.env.QUEUE;
const { pid } = process, cell = new Int32Array(new SharedArrayBuffer(4));
function emit(event, fields) {
  for (; ; Atomics.wait(cell, 0, 0, 5)) {
    try {
      return void writeSync(1, JSON.stringify({ event, pid, ...fields }) + '\\n');
    } catch (error) {
      if (error.code !== 'EAGAIN') throw error; // Node has made the shared pipe non-blocking
    }
  }
}
function block(gate) { while (!existsSync(gate)) Atomics.wait(cell, 0, 0, 20); }
async function wait(gate) { while (!existsSync(gate)) await sleep(20); }
"""}
COMMANDS = {"python": [sys.executable, "-m", "queen_broker", "worker", "tasks.py"],
            "typescript": ["node", "node_modules/.bin/queen-broker", "worker", "tasks.mjs"]}


class ModuleScenario(Scenario):
    """A module has `app`, `queue` and `emit`. Its `block` and `wait` return after `open`."""

    language = LANGUAGE

    def setUp(self):
        super().setUp()
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        _install(self.folder, WORK / "typescript")

    def header(self):
        return HEADERS[self.language]

    def write(self, **sources):
        """Takes the module's source in each language."""
        file = self.folder / COMMANDS[self.language][-1]
        file.write_text(self.header() + dedent(sources[self.language]))

    def work(self, *options, via=None, **sources):
        self.write(**sources)
        return self.spawn([*COMMANDS[self.language], *map(str, options)], via)

    def work_with_release(self, version, *options, **sources):
        """Like `work`, with the library of a release."""
        libraries = released_libraries(version)
        folder = Path(tempfile.mkdtemp(dir=self.folder))
        _install(folder, libraries / "typescript")
        *command, file = COMMANDS[self.language]
        (folder / file).write_text(self.header() + dedent(sources[self.language]))
        return self.spawn([*command, file, *map(str, options)], cwd=folder,
                          PYTHONPATH=str(libraries / "python/src"))

    def spawn(self, command, via=None, stdout=None, stderr=None, cwd=None, **env):
        env = {**os.environ, "QUEEN_URL": (via or self.broker).url, "QUEUE": self.queue, **env}
        with (self.folder / "log").open("a") as log:
            process = self.enterContext(forking.start(
                command, cwd=cwd or self.folder, env=env, stdout=stdout or self.events.writer,
                stderr=stderr or log, process_group=0))
        self.addCleanup(_kill_group, process.pid)
        return process

    def open(self, gate):
        (self.folder / gate).touch()

    def log(self):
        return (self.folder / "log").read_text()

    def wait_for_log(self, text):
        eventually(lambda: text in self.log())

    def enqueue(self, task, job_id=None, **args):
        self.broker.call("push", {"items": [
            {"queue": self.queue, "jobId": job_id, "payload": {"task": task, "args": args}}]})

    def job_path(self, job_id=None):
        """Without an id, that of the queue's jobs."""
        return "/".join(["jobs", quote(self.queue, safe=""), *filter(None, [job_id])])

    def finished(self, job_id):
        return eventually(
            lambda: (job := self.broker.job(self.queue, job_id))["finishedAt"] and job)


def _install(folder, package):
    (folder / "node_modules/.bin").mkdir(parents=True)
    (folder / "node_modules/queen-broker").symlink_to(package)
    (folder / "node_modules/.bin/queen-broker").symlink_to("../queen-broker/dist/cli.js")


def _kill_group(pid):
    with suppress(ProcessLookupError):
        os.killpg(pid, signal.SIGKILL)
