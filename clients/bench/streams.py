"""Consumers with and without batches, against queen-bench's own pops of the same backlog."""
import json
import subprocess
import sys
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median

import measure
from report import alternate, print_table, verdict
from servers import Server
from systems import NODE_WORKERS, PYTHON_WORKERS, Queen, call

BATCH = 500
# As in queen-bench's workload pop-100.
PARTITIONS = 1000
SEGMENT = 100
PAYLOAD_BYTES = 256
PYTHON_DIVISOR = 4
LARGE_JOBS = 10_000
LARGE_BYTES = 100_000


class Consumer(Queen):
    def __init__(self, language: str, batch: int, broker: Server, database: Server,
                 payload_bytes: int = PAYLOAD_BYTES) -> None:
        name = f"{language}, " + (f"batches of {batch}" if batch else "each message")
        super().__init__(name, language, broker, database)
        self._batch = batch
        self._text = "x" * (payload_bytes - len('{"n":100000,"text":""}'))

    @contextmanager
    def backlog(self, jobs: int) -> Iterator[None]:
        self._queue = f"bench-{uuid.uuid4().hex}"
        step = 1000 if len(self._text) < PAYLOAD_BYTES else SEGMENT
        for first in range(0, jobs, step):
            call(self._broker, "POST", "push", {"items": [
                {"queue": self._queue, "partition": str(n // SEGMENT % PARTITIONS),
                 "payload": {"n": n, "text": self._text}}
                for n in range(first, min(first + step, jobs))]})
        yield
        call(self._broker, "DELETE", f"resources/queues/{self._queue}")

    def worker(self, mode: str, jobs: int) -> list[str]:
        program = (["node", NODE_WORKERS / "consumer.mjs"] if self._kind == "TypeScript"
                   else [sys.executable, PYTHON_WORKERS / "consumer.py"])
        return [str(each) for each in (*program, jobs, self._broker.url, self._queue, self._batch)]


def _raw_rate(bench: Path, broker: Server) -> float:
    output = subprocess.check_output([str(bench), "load", "--rows", "pop-100",
                                      "--duration", "1500ms",
                                      "--url", broker.url, "--json", "--quiet"])
    return float(json.loads(output)[0]["messagesPerSecond"])


def report(bench: Path, broker: Server, database: Server, jobs: int, rounds: int) -> None:
    typescript, python, single = (Consumer(language, batch, broker, database) for language, batch
                                  in (("TypeScript", BATCH), ("Python", BATCH), ("Python", 0)))
    raw: list[float] = []

    def run(system: Consumer) -> measure.Throughput:
        if system is not typescript:
            return measure.throughput(system, jobs // PYTHON_DIVISOR)
        raw.append(_raw_rate(bench, broker))
        return measure.throughput(system, jobs)

    results = alternate([typescript, python, single], rounds, run)
    rates = {system: median(each.rate for each in runs) for system, runs in results.items()}
    targets = {typescript: verdict("half of queen-bench", rates[typescript] >= median(raw) / 2),
               python: verdict("twice each message", rates[python] >= 2 * rates[single])}
    print_table(["Consumer", "Messages/s", "Worker CPU", "Server CPU", "Target"], [
        ["queen-bench, pop 100 and ack", f"{median(raw):,.0f}", "", "", ""],
        *([system.name, f"{rates[system]:,.0f}",
           f"{median(each.worker_cpu for each in runs) * 1e6:.1f} us",
           f"{median(each.server_cpu for each in runs) * 1e6:.1f} us", targets.get(system, "")]
          for system, runs in results.items())])


def with_large_messages(broker: Server, database: Server) -> list[Consumer]:
    """By its count alone, one batch would hold the whole backlog."""
    return [Consumer(language, LARGE_JOBS, broker, database, LARGE_BYTES)
            for language in ("TypeScript", "Python")]
