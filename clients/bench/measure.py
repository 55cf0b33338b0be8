"""One run of one worker. Every run fails unless each of its jobs ran exactly once."""
import json
import os
import select
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from time import monotonic
from typing import Any

import psutil

from servers import TIMEOUT, Failure, process, wait_until
from systems import Load, System


@dataclass(frozen=True)
class Throughput:
    rate: float
    worker_cpu: float
    """Seconds per job, like `server_cpu`."""
    server_cpu: float


@dataclass(frozen=True)
class Paced:
    server_cpu: float
    """Seconds per job."""
    latencies: list[float]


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
def _worker(system: System, mode: str, jobs: int, *more: str) -> Iterator[Worker]:
    env = {**os.environ, "C_FORCE_ROOT": "1", "PYTHONWARNINGS": "ignore:You're running the worker"}
    with process([*system.worker(mode, jobs), *more], subprocess.PIPE, env=env) as child:
        worker = Worker(system.name, child)
        yield worker
        wait_until(system.finished, f"the acks of {system.name}")
        child.terminate()
        if (once := worker.wait("report")["once"]) != jobs:
            raise Failure(f"{system.name}: {jobs - once} of {jobs} jobs did not run exactly once")
        child.wait(TIMEOUT)


def cpu(*pids: int) -> float:
    """Returns the CPU seconds of these processes and their descendants."""
    roots = [psutil.Process(pid) for pid in pids]
    seconds = 0.0
    for each in {*roots, *(child for root in roots for child in root.children(recursive=True))}:
        with suppress(psutil.NoSuchProcess):
            seconds += sum(each.cpu_times()[:4])  # with the children that have exited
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


def paced(system: System, load: Load, seconds: int) -> Paced:
    """Measures from the end of the warm-up until the last job has started."""
    servers = [server.pid for server in system.servers]
    jobs = load.rate * seconds
    with system.backlog(0), _worker(system, "paced", load.warm_up + jobs, str(load)) as worker:
        worker.wait("warm")
        before = cpu(*servers)
        latencies = worker.wait("latencies")["seconds"]
        return Paced((cpu(*servers) - before) / jobs, latencies)


def memory(system: System, mode: str, jobs: int) -> list[int]:
    """Returns the worker's resident bytes after each tenth of the jobs."""
    sizes = []
    with system.backlog(jobs), _worker(system, mode, jobs) as worker:
        for _ in range(10):
            worker.wait("tenth")
            sizes.append(psutil.Process(worker.pid).memory_info().rss)
    return sizes
