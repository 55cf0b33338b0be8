"""Compares limits for each key with those of pg-boss and DBOS, and with BullMQ's global limit."""
import json
import os
import signal
import subprocess
import uuid
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path
from statistics import median

import psycopg

import servers
from measure import Worker, cpu
from report import alternate, print_table, verdict
from servers import Broker, Failure, Server, process
from systems import CONCURRENCY, NODE_WORKERS, call

SYSTEMS = {"queen": "Queen", "pg-boss": "pg-boss", "dbos": "DBOS",
           "bullmq": "BullMQ on Redis, global limit",
           "bullmq-pg": "BullMQ on PostgreSQL, global limit"}
WORKLOADS = ["few", "many", "scattered", "use", "shares", "held", "rate"]
MAX_CPU_FEW, MAX_CPU_MANY = 1.5, 2  # times that of pg-boss
SCATTERED_DIVISOR = 3  # of the backlog, because these jobs take time
CUSTOMER_MS = (20, 20, 200)
MIN_SHARE, MAX_SHARE = 0.28, 0.38
LIMIT = 20
MIN_USE = 0.9
MAX_HELD_CPU = 0.03
MAX_NEW_KEY_MS = 100
RATE = 100  # a second
MAX_RATE_ERROR = 0.02
DBOS_DIVISOR = 5  # of its backlog, so that a run stays within the timeout


@dataclass(frozen=True)
class Workload:
    jobs: int
    keys: int
    perKey: int | None = None
    overall: int | None = None
    ms: int = 0
    scatter: int = 0
    """A job takes `ms` plus less than this many milliseconds."""

    def __str__(self) -> str:
        durations = f" of {self.ms} to {self.ms + self.scatter - 1} ms" if self.scatter else ""
        return f"{self.keys:,} keys, {self.jobs:,} jobs{durations}"


@dataclass(frozen=True)
class Run:
    server_cpu: float
    """Seconds per job."""
    rate: float
    running: float
    """The mean number of running jobs."""
    most: int
    """The most jobs that ran at once under one limit."""


class Bench:
    def __init__(self, broker: Server, database: Server, redis: Server | None, rounds: int) -> None:
        self._broker = broker
        self._database = database
        self._redis = redis
        self._rounds = rounds

    def compare_cpu(self, systems: Sequence[str], workload: Workload, target: float | None) -> None:
        results = alternate(systems, self._rounds, lambda each: self._run(each, workload))
        seconds = {name: median(run.server_cpu for run in results[name]) for name in systems}
        rows = []
        for name, runs in results.items():
            ratio = seconds[name] / seconds["pg-boss"] if seconds.get("pg-boss") else None
            rows.append([
                SYSTEMS[name], f"{seconds[name] * 1e6:,.0f} us", f"{ratio:.2f}" if ratio else "",
                f"{median(run.rate for run in runs):,.0f}", str(max(run.most for run in runs)),
                verdict(f"{target}x", ratio <= target)
                if name == "queen" and ratio and target else ""])
        if "dbos" in systems:
            print(f"DBOS runs only the first {max(workload.jobs // DBOS_DIVISOR, 1):,} jobs.")
        print_table([str(workload), "Server CPU", "Of pg-boss", "Jobs/s", "Most of a key",
                     "Target"], rows)

    def compare_use(self, systems: Sequence[str], jobs: int) -> None:
        workload = Workload(jobs, 1, overall=LIMIT, ms=50)
        rows = []
        results = alternate(systems, self._rounds, lambda each: self._run(each, workload))
        for name, runs in results.items():
            running = median(run.running for run in runs)
            target = verdict(f"{MIN_USE:.0%}", running >= MIN_USE * LIMIT)
            rows.append([SYSTEMS[name], f"{running:.1f}", str(max(run.most for run in runs)),
                         target if name == "queen" else ""])
        print_table([f"Limit of {LIMIT}, jobs of {workload.ms} ms", "Running", "Most", "Target"],
                    rows)

    def report_shares(self, seconds: int) -> None:
        rows = []
        results = alternate([None, LIMIT], self._rounds, lambda limit: self._shares(limit, seconds))
        for limit, runs in results.items():
            shares = [median(customer) for customer in zip(*runs)]
            rows.append([f"Limit of {limit}" if limit else "No limit",
                         *(f"{share:.1%}" for share in shares),
                         verdict(f"{MIN_SHARE:.0%} to {MAX_SHARE:.0%}",
                                 all(MIN_SHARE <= share <= MAX_SHARE for share in shares))])
        print_table(["Customer's share of the time", *(f"{ms} ms" for ms in CUSTOMER_MS), "Target"],
                    rows)

    def report_held(self, keys: int, seconds: int) -> None:
        pids = self._broker.pid, self._database.pid
        with self._queue("queen") as queue, process(
            ["node", str(NODE_WORKERS / "held.mjs"), self._broker.url, queue, str(keys),
             str(seconds)], subprocess.PIPE,
        ) as child:
            worker = Worker("Queen", child)
            worker.wait("filled")
            self._execute("VACUUM ANALYZE")
            os.kill(worker.pid, signal.SIGUSR2)
            began, before = worker.wait("warm")["time"], cpu(*pids)
            elapsed = worker.wait("done")["time"] - began
            share = (cpu(*pids) - before) / elapsed
            ms = median(worker.wait("latencies")["seconds"]) * 1000
        print_table([f"{keys:,} held keys", "Queen", "Target"], [
            ["Share of a core", f"{share:.1%}",
             verdict(f"{MAX_HELD_CPU:.0%}", share < MAX_HELD_CPU)],
            ["A new key waits, p50", f"{ms:.1f} ms",
             verdict(f"{MAX_NEW_KEY_MS} ms", ms < MAX_NEW_KEY_MS)]])

    def report_rate(self, peer: Server, seconds: int) -> None:
        with self._queue("queen") as queue, process(
            ["node", str(NODE_WORKERS / "rate.mjs"), queue, str(RATE), str(seconds),
             self._broker.url, peer.url], subprocess.PIPE,
        ) as child:
            starts = Worker("Queen", child).wait("done")["starts"]
        rate = sum(starts) / seconds
        print_table([f"Rate of {RATE}/s for {seconds} s", "Jobs/s", "On each broker", "Target"], [
            ["Queen", f"{rate:.2f}", " and ".join(f"{count:,}" for count in starts),
             verdict(f"{MAX_RATE_ERROR:.0%}", abs(rate / RATE - 1) <= MAX_RATE_ERROR)]])

    @contextmanager
    def _queue(self, system: str) -> Iterator[str]:
        queue = f"bench-{uuid.uuid4().hex}"
        yield queue
        self._execute("DROP SCHEMA IF EXISTS pgboss, dbos, bullmq CASCADE")
        if system == "queen":
            call(self._broker, "DELETE", f"resources/queues/{queue}")

    def _execute(self, statement: str) -> None:
        with psycopg.connect(self._database.url, autocommit=True) as connection:
            connection.execute(statement.encode())

    def _shares(self, limit: int | None, seconds: int) -> list[float]:
        with self._queue("queen") as queue, process(
            ["node", str(NODE_WORKERS / "shares.mjs"), json.dumps({
                "broker": self._broker.url, "queue": queue, "concurrency": int(CONCURRENCY),
                "durations": CUSTOMER_MS, "running": limit, "seconds": seconds})], subprocess.PIPE,
        ) as child:
            busy = Worker("Queen", child).wait("done")["busySeconds"]
        if not any(busy):
            raise Failure("Queen ran no job of the three customers")
        return [each / sum(busy) for each in busy]

    def _run(self, system: str, workload: Workload) -> Run:
        fields = {name: value for name, value in asdict(workload).items() if value is not None}
        jobs = workload.jobs
        if system == "dbos" and workload.perKey:
            jobs = fields["jobs"] = max(jobs // DBOS_DIVISOR, 1)
        pids = [self._database.pid, *([self._broker.pid] if system == "queen" else [])]
        if system == "bullmq" and self._redis:
            pids, fields["redis"] = [self._redis.pid], self._redis.url
        fields.update(broker=self._broker.url, database=self._database.url,
                      concurrency=int(CONCURRENCY))
        with self._queue(system) as queue, process(
            ["node", str(NODE_WORKERS / "keys.mjs"), system,
             json.dumps({**fields, "queue": queue})], subprocess.PIPE,
        ) as child:
            worker = Worker(SYSTEMS[system], child)
            worker.wait("filled")
            self._execute("VACUUM ANALYZE")
            before = cpu(*pids)
            os.kill(worker.pid, signal.SIGUSR2)
            done = worker.wait("done")
            seconds = cpu(*pids) - before
        if done["once"] != jobs:
            raise Failure(f"{SYSTEMS[system]}: {jobs - done['once']} jobs did not run exactly once")
        if system == "queen" and done["most"] > (workload.overall or workload.perKey):
            raise Failure(f"Queen ran {done['most']} jobs at once, which exceeds its limit")
        return Run(seconds / jobs, jobs / done["seconds"], done["busySeconds"] / done["seconds"],
                   done["most"])


def report(
    broker: Broker, folder: Path, *, size: int, held: int,
    systems: Sequence[str], workloads: Sequence[str], seconds: int, rounds: int,
) -> None:
    with ExitStack() as stack:
        redis = stack.enter_context(servers.redis(folder)) if "bullmq" in systems else None
        bench = Bench(broker.server, broker.database, redis, rounds)
        if "few" in workloads:
            bench.compare_cpu(systems, Workload(size, size // 30, perKey=2), MAX_CPU_FEW)
        if "many" in workloads:
            bench.compare_cpu(systems, Workload(size, size, perKey=2), MAX_CPU_MANY)
        if "scattered" in workloads:
            scattered = Workload(size // SCATTERED_DIVISOR, size // 30, perKey=2, ms=1, scatter=20)
            bench.compare_cpu(systems, scattered, None)
        if "use" in workloads:
            bench.compare_use(systems, 400 * seconds)
        if "shares" in workloads and "queen" in systems:
            bench.report_shares(seconds)
        if "held" in workloads and "queen" in systems:
            bench.report_held(held, seconds)
        if "rate" in workloads and "queen" in systems:
            bench.report_rate(stack.enter_context(broker.peer()), seconds)
