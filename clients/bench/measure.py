"""One run of one worker. Every run fails unless each of its jobs ran exactly once."""
import json
import os
import select
import signal
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from statistics import median, quantiles
from time import clock_gettime, monotonic, sleep
from typing import Any

import psutil

from servers import TIMEOUT, Failure, process, wait_until
from systems import Graphile, Load, Queen, System


@dataclass(frozen=True)
class Throughput:
    rate: float
    worker_cpu: float
    """Seconds per job, like `server_cpu`."""
    server_cpu: float


@dataclass(frozen=True)
class Paced:
    rate: float
    cpu_ms: float
    """The server's, per job."""
    p50_ms: float
    """From the call of `enqueue` to the start of the handler."""
    p90_ms: float
    claims: float = 0
    """Statements per job, like the other two."""
    empty_claims: float = 0
    acks: float = 0


class Worker:
    def __init__(self, name: str, child: "subprocess.Popen[bytes]") -> None:
        self.pid = child.pid
        self._name = name
        self._child = child
        self._unread = b""

    def wait(self, event: str) -> dict[str, Any]:
        """Returns the next event of this kind, and skips the others."""
        assert self._child.stdout
        while True:
            while b"\n" not in self._unread:
                if not select.select([self._child.stdout], [], [], TIMEOUT)[0]:
                    raise Failure(f"{self._name}: timed out waiting for the event {event}")
                if not (chunk := self._child.stdout.read(2**16)):
                    raise Failure(f"{self._name}: the worker exited before the event {event}")
                self._unread += chunk
            line, self._unread = self._unread.split(b"\n", 1)
            fields: dict[str, Any] = json.loads(line)
            if fields["event"] == event:
                return fields


@contextmanager
def _worker(system: System, mode: str, jobs: int) -> Iterator[Worker]:
    env = {**os.environ, "C_FORCE_ROOT": "1", "PYTHONWARNINGS": "ignore:You're running the worker"}
    with process(system.worker(mode, jobs), subprocess.PIPE, env=env) as child:
        worker = Worker(system.name, child)
        yield worker
        wait_until(system.finished, f"the acks of {system.name}")
        child.terminate()
        if (once := worker.wait("report")["once"]) != jobs:
            raise Failure(f"{system.name}: {jobs - once} of {jobs} jobs did not run exactly once")
        child.wait(TIMEOUT)


def _cpu_clock(pid: int) -> int:
    """Linux's clock_getcpuclockid. /proc counts in ticks of 10 ms, too coarse for a light load."""
    return ~pid << 3 | 2


def cpu(*pids: int) -> float:
    """Returns the CPU seconds of these processes and their descendants."""
    roots = [psutil.Process(pid) for pid in pids]
    seconds = 0.0
    for each in {*roots, *(child for root in roots for child in root.children(recursive=True))}:
        with suppress(psutil.NoSuchProcess, OSError):
            exited_children = sum(each.cpu_times()[2:4])
            seconds += clock_gettime(_cpu_clock(each.pid)) + exited_children
    return seconds


def throughput(system: System, jobs: int) -> Throughput:
    """Measures from the start of the first job until the server has recorded the last ack."""
    servers = [server.pid for server in system.servers]
    with system.backlog(jobs), _worker(system, "backlog", jobs) as worker:
        began = worker.wait("first")["time"]
        worker_cpu, server_cpu = cpu(worker.pid), cpu(*servers)
        for _ in range(10):
            worker.wait("tenth")
        wait_until(system.finished, f"the acks of {system.name}")
        rate = jobs / (monotonic() - began)
        return Throughput(
            rate, (cpu(worker.pid) - worker_cpu) / jobs, (cpu(*servers) - server_cpu) / jobs)


def latencies(system: System, jobs: int) -> list[float]:
    """Returns the seconds from each call of `enqueue` to the start of its handler."""
    with system.backlog(0), _worker(system, "latency", jobs) as worker:
        return list(worker.wait("latencies")["seconds"])


def paced(system: Queen | Graphile, load: Load, warm_up: float) -> Paced:
    """Measures from the end of the warm-up until the load ends."""
    servers = [server.pid for server in system.servers]
    with system.backlog(0), ExitStack() as stack:
        workers = []
        for _ in range(load.workers):
            child = stack.enter_context(process(system.paced_worker(load), subprocess.PIPE))
            stack.callback(child.kill)  # a graceful stop would only take time
            workers.append(Worker(system.name, child))
        for worker in workers:
            worker.wait("ready")
        os.kill(workers[0].pid, signal.SIGUSR1)
        end = monotonic() + load.seconds
        sleep(warm_up)
        before, counted_from = system.statements(), monotonic()
        cpu_before, begin = cpu(*servers), monotonic()
        sleep(max(end - begin, 0))
        used, cpu_end = cpu(*servers) - cpu_before, monotonic()
        after, counted_until = system.statements(), monotonic()
        workers[0].wait("produced")
        runs = _runs(system, workers)

    def starts(first: float, last: float) -> int:
        return sum(first <= started < last for _, started in runs)

    waits = [1000 * (started - enqueued) for enqueued, started in runs if enqueued >= begin]
    if min(len(waits), starts(begin, end)) < 2:
        raise Failure(f"{system.name}: too few jobs have started; raise --duration")
    return Paced(starts(begin, end) / (end - begin), 1000 * used / starts(begin, cpu_end),
                 median(waits), quantiles(waits, n=10, method="inclusive")[-1],
                 **{name: (after[name] - before[name]) / starts(counted_from, counted_until)
                    for name in after})


def _runs(system: System, workers: list[Worker]) -> list[tuple[float, float]]:
    """Waits for the last job, and returns when each was enqueued and when it started."""
    reports: list[dict[str, Any]] = []

    def have_all_started() -> bool:
        for worker in workers:
            os.kill(worker.pid, signal.SIGUSR2)
        reports[:] = [worker.wait("runs") for worker in workers]
        return sum(len(each["started"]) - len(each["enqueued"]) for each in reports) >= 0

    wait_until(lambda: system.finished() and have_all_started(), f"the jobs of {system.name}")
    runs = [run for each in reports for run in each["started"]]
    if sorted(run[0] for run in runs) != sorted(n for each in reports for n in each["enqueued"]):
        raise Failure(f"{system.name}: some jobs did not run exactly once")
    return [(enqueued, started) for _, enqueued, started in runs]


def memory(system: System, mode: str, jobs: int) -> list[int]:
    """Returns the worker's resident bytes after each tenth of the jobs."""
    sizes = []
    with system.backlog(jobs), _worker(system, mode, jobs) as worker:
        for _ in range(10):
            worker.wait("tenth")
            sizes.append(psutil.Process(worker.pid).memory_info().rss)
    return sizes
