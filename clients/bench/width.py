"""The CPU per unit of each feature of the libraries and of queenctl, at three sizes."""
import os
import resource
import signal
import subprocess
import sys
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import psycopg

from measure import cpu
from report import print_table, verdict
from servers import Failure, Server, process
from systems import NODE_WORKERS, PYTHON_WORKERS, call

MAX_GROWTH = 2  # of the cost of a unit, from the middle size to the largest
SMALL, LARGE = (10, 90, 900), (100, 1000, 10_000)
REPLAYED = (3, 15, 75)


@dataclass(frozen=True)
class Feature:
    name: str
    unit: str
    sizes: tuple[int, int, int]
    may_grow: bool = False
    """Each wake replays the job's history."""


LIBRARY = [
    Feature("steps", "step", SMALL),
    Feature("parallel_steps", "step", (5, 30, 300)),
    Feature("typed_step", "object", LARGE),
    Feature("sleeps", "sleep", REPLAYED, may_grow=True),
    Feature("invokes", "child", REPLAYED, may_grow=True),
    Feature("races", "race", REPLAYED, may_grow=True),
    Feature("parallel_invokes", "child", (5, 30, 300)),
    Feature("children", "child", (50, 500, 5000)),
    Feature("signals", "stored signal", SMALL),
    Feature("messages", "unread message of 10 kB", (5, 50, 500)),
    Feature("output", "value", LARGE),
    Feature("enqueue", "job", SMALL),
    Feature("enqueue_many", "job", LARGE),
    Feature("enqueue_delayed", "job", LARGE),
    Feature("enqueue_tracked", "job", LARGE),
    Feature("objects", "object of an argument", LARGE),
    Feature("results", "job", SMALL),
    Feature("retry_failed", "job", SMALL),
    Feature("find", "waiting job", LARGE),
    Feature("schedules", "schedule", SMALL),
]
# They run in this order on one queue, which has as many keys with a waiting job as dead jobs.
COMMANDS = {
    "queues list": "key", "queues show {}": "key", "overview": "key", "stats refresh": "key",
    "why": "request", "why {}": "key", "groups": "key", "limits show {}": "key",
    "limits top-keys {}": "key", "failures {}": "request", "tasks stats {}": "request",
    "jobs list {}": "request", "jobs list {} --all": "request", "jobs list {} --count": "job",
    "dlq list {}": "request", "messages list {}": "request", "dlq replay-all {} --yes": "job",
    "jobs list {} --cancel --yes": "job", "jobs list {} --delete --yes": "job",
    "queues delete {}": "key",
}


@dataclass(frozen=True)
class Row:
    name: str
    feature: Feature
    seconds: list[float]
    """For one unit, at each size."""

    @property
    def growth(self) -> float:
        return self.seconds[2] / self.seconds[1]

    def cells(self) -> list[str]:
        target = verdict("level", self.growth <= MAX_GROWTH)
        return [self.name, self.feature.unit, ", ".join(f"{n:,}" for n in self.feature.sizes),
                *(f"{each * 1000:.3f} ms" for each in self.seconds), f"{self.growth:.1f}",
                "a replay" if self.feature.may_grow else target]


def _analyze(database: Server) -> None:
    """After a small run, many tables are empty, and keep those statistics for the larger."""
    with psycopg.connect(database.url, autocommit=True) as connection:
        connection.execute("ANALYZE")


def _use(command: list[str], feature: Feature, broker: Server, database: Server) -> list[float]:
    sizes = [feature.sizes[0], *feature.sizes]  # the first run is a warm-up
    seconds = []
    with process([*command, broker.url, feature.name, *map(str, sizes)],
                 subprocess.DEVNULL) as child:
        def used() -> float:
            if not os.WIFSTOPPED(os.waitpid(child.pid, os.WUNTRACED)[1]):
                raise Failure(f"{command[-1]} has failed in the feature {feature.name}")
            return cpu(child.pid, broker.pid, database.pid)

        for size in sizes:
            before = used()
            child.send_signal(signal.SIGCONT)
            seconds.append((used() - before) / size)
            if len(seconds) == 1:
                _analyze(database)
            child.send_signal(signal.SIGCONT)
    for queue in call(broker, "GET", "resources/queues?stats=cached")["queues"]:
        call(broker, "DELETE", f"resources/queues/{queue['name'].replace('$', '%24')}")
    return seconds[1:]


def _fill(broker: Server, queue: str, size: int) -> None:
    call(broker, "POST", "configure",
         {"queue": queue, "options": {"ordering": "none", "keyed": True}})
    for is_dead in (True, False):
        for first in range(0, size, 1000):
            numbers = range(first, min(first + 1000, size))
            call(broker, "POST", "push", {"items": [
                {"queue": queue, "partition": "dead" if is_dead else f"key-{n}", "track": True,
                 "payload": {"task": "t", "args": {"n": n}}} for n in numbers]})
            if is_dead:
                popped = call(broker, "GET", f"pop/queue/{queue}/partition/dead?batch=1000")
                call(broker, "POST", "ack/batch", {"acknowledgments": [
                    {"status": "dlq", **{name: each[name] for name in (
                        "transactionId", "partitionId", "leaseId")}}
                    for each in popped["messages"]]})


def _commands(queenctl: Path, broker: Server, database: Server) -> Iterator[Row]:
    def used() -> float:
        own = resource.getrusage(resource.RUSAGE_CHILDREN)
        return cpu(broker.pid, database.pid) + own.ru_utime + own.ru_stime

    seconds: dict[str, list[float]] = {command: [] for command in COMMANDS}
    for size in (LARGE[0], *LARGE):
        _fill(broker, queue := f"width-{uuid.uuid4()}", size)
        _analyze(database)
        for command, unit in COMMANDS.items():
            before = used()
            done = subprocess.run([queenctl, "--url", broker.url, *command.format(queue).split()],
                                  capture_output=True, text=True)
            if done.returncode:
                raise Failure(f"queenctl {command}: {done.stderr}")
            seconds[command].append((used() - before) / (1 if unit == "request" else size))
    for command, unit in COMMANDS.items():
        yield Row(f"queenctl {command.format('Q')}", Feature(command, unit, LARGE),
                  seconds[command][1:])


def report(queenctl: Path, broker: Server, database: Server, only: str | None, match: str) -> None:
    languages = {"python": [sys.executable, str(PYTHON_WORKERS / "features.py")],
                 "typescript": ["node", str(NODE_WORKERS / "features.mjs")]}
    rows = [Row(f"{language} {feature.name}", feature, _use(command, feature, broker, database))
            for language, command in languages.items() if only in (None, language)
            for feature in LIBRARY if match in feature.name]
    if match in "queenctl" and not only:
        rows += _commands(queenctl, broker, database)
    rows.sort(key=lambda row: (row.feature.may_grow, -row.growth))
    print_table(["CPU of client and servers", "Unit", "Sizes", "Small", "Middle", "Large", "Growth",
                 "Target"], [row.cells() for row in rows])
