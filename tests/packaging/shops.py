"""Applications with limits, failure hooks and workflows, on the libraries of the previous release.

Each shop keeps its workers busy throughout an upgrade. It also has state from before: running jobs,
a running hook, a spent rate, a held key, and workflows that are suspended in each kind of wait.
"""
import itertools
import json
import os
import subprocess
import sys
import threading
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest import TestCase

import previous
from deployment import ROOT, scratch
from queen_broker import __version__
from shards import by_host
from support.waiting import eventually

HERE = Path(__file__).parent
STAGES = ("old broker", "both brokers", "new broker", "new libraries")
WAITS = ("signal", "sleep", "child")
RUNNING, BURST = 3, 2  # the limits that shop.py and shop.mjs declare

Event = tuple[str | None, ...]


class Process:
    """Runs shop.py or shop.mjs."""

    def __init__(self, test: TestCase, command: list[str | Path], **environment: str) -> None:
        self._test = test
        self._process = test.enterContext(subprocess.Popen(
            command, env=os.environ | environment, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        test.addCleanup(self._process.kill)

    def call(self, command: str, name: str, **args: str) -> Any:
        assert self._process.stdout
        print(json.dumps([command, name, args]), file=self._process.stdin, flush=True)
        response = json.loads(self._process.stdout.readline() or '{"error": "it has exited"}')
        self._test.assertNotIn("error", response, f"{command} {name}")
        return response["result"]

    def stop(self) -> None:
        self._process.terminate()
        self._process.communicate(timeout=90)
        self._test.assertEqual(self._process.returncode, 0)


class Shop:
    """The processes of one language, and the events that they must record."""

    def __init__(self, test: TestCase, tenant: str, language: str) -> None:
        self._test, self._tenant, self._language = test, tenant, language
        self._folder: Path = scratch(test)
        (self._folder / "events").touch()
        self._processes: list[Process] = []
        self._lock = threading.Lock()  # for the processes
        self._expected: list[Event] = []
        self._rounds = 0
        self._stopped = threading.Event()

    def start(self, url: str) -> None:
        self.add_worker(url)
        self._create_lasting_state()
        self._load = self._test.enterContext(ThreadPoolExecutor(1)).submit(self._keep_busy)
        self._test.addCleanup(self._stopped.set)
        self._advance()

    def add_worker(self, url: str, released: bool = True) -> None:
        work = Path(os.environ["QUEEN_CLIENTS_WORK"])
        python, typescript = ROOT / "clients", work
        if released:
            python = typescript = previous.libraries(work)
        commands: dict[str, list[str | Path]] = {
            "python": [sys.executable, "-B", HERE / "shop.py", self._folder],
            "typescript": ["node", HERE / "shop.mjs", self._folder, typescript / "typescript/dist"],
        }
        process = Process(
            self._test, [*commands[self._language], self._tenant],
            PYTHONPATH=str(python / "python/src"), QUEEN_URL=url,
            QUEEN_TOKEN=by_host(self._tenant)["Authorization"].removeprefix("Bearer "))
        self._test.assertEqual(process.call("version", "library") != __version__, released)
        with self._lock:
            self._processes.append(process)

    def resume_workflows(self, stage: str) -> None:
        """Completes some workflows from before the upgrade, and cancels as many."""
        self._advance()
        for wait in WAITS:
            kept, dropped = (f"{stage} {wait} {fate}" for fate in ("kept", "dropped"))
            self._call("signal", f"parcel of {kept}" if wait == "child" else kept)
            self._call("cancel", dropped)
            self._expect([("ship", kept, f"receipt of {kept}"), ("hook start", dropped),
                          ("hook", dropped, "cancelled", f"receipt of {dropped}")])
            self._await_state(kept, "completed")
        self._await_state(f"parcel of {stage} child dropped", "cancelled")

    def finish_long_jobs(self) -> None:
        for name in ("long job", "long hook"):
            self._hold(name).unlink()
        self._expect([("end", "long job", "long"), ("hook", "long hook", "dead", None),
                      ("start", "next job", "long"), ("end", "next job", "long")])

    def upgrade_library(self, url: str) -> None:
        old = list(self._processes)
        self.add_worker(url, released=False)
        self._advance()
        for process in old:
            with self._lock:
                self._processes.remove(process)
            process.stop()

    def verify(self) -> None:
        self._stopped.set()
        self._load.result()
        # If the upgrade had lost one of the limit's places, these jobs could not run together.
        for number in range(RUNNING):
            self._start_long_job(f"last {number}", key=f"last {number}")

        events = self._events()
        self._test.assertCountEqual(events, self._expected, self._language)
        running: set[str | None] = set()
        for kind, name, key in (each for each in events if each[0] in ("start", "end")):
            if kind == "end":
                running.remove(key)
                continue
            self._test.assertNotIn(key, running, f"{self._language}: {name}")
            running.add(key)
            self._test.assertLessEqual(len(running), RUNNING, f"{self._language}: {name}")

    def _create_lasting_state(self) -> None:
        self._start_long_job("long job", key="long")
        self._call("limited", "next job", key="long")
        self._hold("long hook").touch()
        self._call("doomed", "long hook")
        self._expect([("hook start", "long hook")])

        # The jobs called "tomorrow" must not start during the test.
        self._expect(self._enqueue_limited("today", key="throttled"))
        self._call("limited", "tomorrow", key="throttled")
        for number in range(BURST):
            self._call("rated", f"today {number}")
            self._expect([("rated", f"today {number}")])
        self._call("rated", "tomorrow")

        for stage, wait, fate in itertools.product(STAGES, WAITS, ("kept", "dropped")):
            name = f"{stage} {wait} {fate}"
            self._call("order", name, wait=wait)
            self._expect([("charge", name)])
            self._await_state(name, "suspended")

    def _keep_busy(self) -> None:
        """Enqueues each round before the last one has finished, so the limits have a backlog."""
        unfinished: list[Event] = []
        while not self._stopped.is_set():
            order, doomed = f"order {self._rounds}", f"doomed {self._rounds}"
            self._call("order", order, wait="second")
            self._call("doomed", doomed)
            events: list[Event] = [("charge", order), ("ship", order, f"receipt of {order}"),
                                   ("hook start", doomed), ("hook", doomed, "dead", None)]
            for number in range(20):
                events += self._enqueue_limited(f"job {self._rounds}.{number}", str(number // 4))
            self._expect(unfinished)
            unfinished = events
            self._rounds += 1
        self._expect(unfinished)

    def _advance(self) -> None:
        goal = self._rounds + 3
        eventually(lambda: self._load.done() or self._rounds >= goal)
        if self._load.done():
            self._load.result()

    def _enqueue_limited(self, name: str, key: str) -> list[Event]:
        self._call("limited", name, key=key)
        return [("start", name, key), ("end", name, key)]

    def _start_long_job(self, name: str, key: str) -> None:
        self._hold(name).touch()
        self._call("limited", name, key=key)
        self._expect([("start", name, key)])

    def _hold(self, name: str) -> Path:
        """The job or hook keeps running while this file exists."""
        return self._folder / f"hold {name}"

    def _call(self, command: str, name: str, **args: str) -> Any:
        """The processes take turns."""
        with self._lock:
            self._processes.append(self._processes.pop(0))
            return self._processes[0].call(command, name, **args)

    def _events(self) -> list[Event]:
        *lines, _unfinished = (self._folder / "events").read_text().split("\n")
        return [tuple(json.loads(line)) for line in lines]

    def _expect(self, events: Iterable[Event]) -> None:
        """Waits for the events. `verify` checks that each occurs once, and that no other does."""
        wanted = set(events)
        self._expected.extend(wanted)
        try:
            eventually(lambda: wanted.issubset(self._events()))
        except AssertionError:
            self._test.fail(f"{self._language} lacks {wanted.difference(self._events())}")

    def _await_state(self, name: str, state: str) -> None:
        eventually(lambda: self._call("state", name) == state)


class Shops:
    """A shop for each library."""

    def __init__(self, test: TestCase, tenant: str) -> None:
        self._shops = [Shop(test, tenant, language) for language in ("python", "typescript")]

    def each(self, method: Callable[..., None], *arguments: str) -> None:
        """Calls a method of Shop on all of them at once."""
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda shop: method(shop, *arguments), self._shops))
