"""What stored logs cost, and how far the readers of values lag."""
import json
import subprocess
import sys
from statistics import median

import measure
from report import alternate, print_table, verdict
from servers import TIMEOUT, Server
from systems import CONCURRENCY, NODE_WORKERS, PYTHON_WORKERS, Queen

LANGUAGES = ("TypeScript", "Python")
STREAMS = 50
MAX_ADDED_CPU_MS = 0.4
MAX_MEDIAN_LAG_MS = 120
MAX_P99_LAG_MS = 250


class Talker(Queen):
    """Its name is a mode of workers/talker.py."""

    def __init__(self, mode: str, language: str, broker: Server, database: Server) -> None:
        super().__init__(mode, language, broker, database, track=True)

    def worker(self, mode: str, jobs: int) -> list[str]:
        program = (["node", str(NODE_WORKERS / "talker.mjs")] if self._kind == "TypeScript"
                   else [sys.executable, str(PYTHON_WORKERS / "talker.py")])
        return [*program, self.name, str(jobs), self._broker.url, self._queue, CONCURRENCY]


def _log_rows(language: str, broker: Server, database: Server, jobs: int,
              rounds: int) -> list[list[str]]:
    systems = [Talker(mode, language, broker, database) for mode in ("logged", "stored")]
    results = alternate(systems, rounds, lambda system: measure.throughput(system, jobs)).values()
    rates = [median(each.rate for each in runs) for runs in results]
    server, worker = ([median(getattr(each, name) for each in runs) * 1000 for runs in results]
                      for name in ("server_cpu", "worker_cpu"))
    targets = ["", verdict("half the rate", rates[1] >= rates[0] / 2) + ", "
               + verdict(f"{MAX_ADDED_CPU_MS} ms more", server[1] - server[0] <= MAX_ADDED_CPU_MS)]
    return [[f"{language}, {system.name}", f"{rates[n]:,.0f}", f"{worker[n]:.3f} ms",
             f"{server[n]:.3f} ms", targets[n]] for n, system in enumerate(systems)]


def _lag(system: Talker) -> dict[str, float]:
    with system.backlog(0):
        printed = subprocess.check_output(system.worker("", STREAMS), timeout=TIMEOUT)
    return dict(json.loads(printed))


def report(broker: Server, database: Server, jobs: int, rounds: int) -> None:
    print_table(["Five lines a job", "Jobs/s", "Worker CPU", "Server CPU", "Target"],
                [row for language in LANGUAGES
                 for row in _log_rows(language, broker, database, jobs, rounds)])
    results = alternate(LANGUAGES, rounds, lambda each: _lag(Talker("lag", each, broker, database)))
    rows = []
    for language, runs in results.items():
        p50, p99 = (median(run[name] for run in runs) * 1000 for name in ("p50", "p99"))
        rows.append([language, f"{p50:.0f} ms", f"{p99:.0f} ms",
                     verdict(f"{MAX_MEDIAN_LAG_MS} and {MAX_P99_LAG_MS} ms",
                             p50 <= MAX_MEDIAN_LAG_MS and p99 <= MAX_P99_LAG_MS)])
    print_table([f"Lag of {STREAMS} streams", "p50", "p99", "Target"], rows)
