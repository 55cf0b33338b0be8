"""The systems that are compared: how to fill their queues, and how to start their workers."""
import http.client
import json
import math
import re
import subprocess
import sys
import uuid
from collections.abc import Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Protocol
from urllib.parse import urlsplit

import psycopg
from redis import Redis

from queen_broker import App
from servers import Failure, Server

ROOT = Path(__file__).resolve().parents[2]
PYTHON_WORKERS = ROOT / "clients/bench/workers"
NODE_WORKERS = ROOT / "build/clients-bench/node"
CONCURRENCY = "24"
_STATEMENT_METRICS = {
    "claims": "queen_source_claims_total",
    "empty_claims": "queen_source_empty_claims_total",
    "acks": 'queen_store_statements_total{statement="ack',
}


@dataclass(frozen=True)
class Load:
    """A steady load, which workers/pace.mjs produces."""

    kind: str
    size: int
    """The jobs per second, or the number of chains or callers."""
    job_ms: int
    """A job takes from 0 to this many milliseconds."""
    arrivals: str
    workers: int
    seconds: float
    """With the warm-up."""

    @property
    def is_closed(self) -> bool:
        """Whether each job waits for an earlier one, so that the rate is a result."""
        return self.kind in ("chains", "callers")

    @property
    def slots(self) -> int:
        """Of each worker. On average, an open load takes at most a quarter of them."""
        needed = self.size if self.is_closed else self.size * self.job_ms / 1000
        return max(int(CONCURRENCY), math.ceil(2 * needed / self.workers))

    @property
    def title(self) -> str:
        pace = "" if self.is_closed else f", {self.arrivals} arrivals"
        jobs = f"jobs of 0-{self.job_ms} ms" if self.job_ms else "empty jobs"
        workers = f"{self.workers} workers" if self.workers > 1 else "1 worker"
        return f"{self.kind}:{self.size}{pace}, {jobs}, {workers}"

    def to_json(self, database: Server) -> str:
        return json.dumps({**asdict(self), "database": database.url})


def call(broker: Server, method: str, path: str, body: object = None) -> Any:
    with closing(http.client.HTTPConnection(urlsplit(broker.url).netloc)) as connection:
        connection.request(method, f"/api/v1/{path}", json.dumps(body) if body else None)
        response = connection.getresponse()
        text = response.read()
    if response.status >= 300:
        raise Failure(f"{method} {path} returned {response.status}: {text[:200]!r}")
    return json.loads(text or "{}")


class System(Protocol):
    name: str
    servers: list[Server]

    def backlog(self, jobs: int) -> AbstractContextManager[None]:
        """Enqueues the jobs 0 to `jobs` - 1 in a new queue, which is removed afterwards."""

    def worker(self, mode: str, jobs: int) -> list[str]:
        """Returns the command that starts a worker."""

    def finished(self) -> bool:
        """Whether the server has recorded the completion of every job."""


class Queen:
    def __init__(
        self, name: str, kind: str, broker: Server, database: Server, track: bool = False,
        library: Path | None = None,
    ) -> None:
        """`kind` is "node", or the kind of Python handler: "plain" or "async"."""
        self.name = name
        self.servers = [broker, database]
        self._kind = kind
        self._library = library or NODE_WORKERS / "node_modules/queen-broker"
        self._options: dict[str, Any] = {"track": True} if track else {}
        self._broker = broker
        self._queue = ""

    @contextmanager
    def backlog(self, jobs: int) -> Iterator[None]:
        self._queue = f"bench-{uuid.uuid4().hex}"
        if jobs:
            # The library creates the queue, so it has the settings that an application gets.
            with closing(App(self._broker.url)) as app:
                app.task(queue=self._queue, name="empty", remote=True)(lambda n: None).enqueue(0)
        for first in range(1, jobs, 1000):
            call(self._broker, "POST", "push", {"items": [
                {"queue": self._queue, "transactionId": str(uuid.uuid4()), **self._options,
                 "payload": {"task": "empty", "args": {"n": n}}}
                for n in range(first, min(first + 1000, jobs))
            ]})
        yield
        call(self._broker, "DELETE", f"resources/queues/{self._queue}")

    def worker(self, mode: str, jobs: int) -> list[str]:
        arguments = [mode, str(jobs), self._broker.url, self._queue, CONCURRENCY]
        if self._kind == "node":
            return ["node", str(NODE_WORKERS / "queen.mjs"), *arguments]
        return [sys.executable, str(PYTHON_WORKERS / "queen.py"), *arguments, self._kind]

    def paced_worker(self, load: Load) -> list[str]:
        library = (self._library / "dist/index.js").resolve().as_uri()
        return ["node", str(NODE_WORKERS / "pace-queen.mjs"), library, self._broker.url,
                self._queue, str(load.slots), load.to_json(self.servers[-1])]

    def statements(self) -> dict[str, float]:
        """Returns the broker's counts so far."""
        with closing(http.client.HTTPConnection(urlsplit(self._broker.url).netloc)) as connection:
            connection.request("GET", "/metrics/prometheus")
            text = connection.getresponse().read().decode()
        return {name: sum(map(float, re.findall(rf"^{re.escape(start)}.* (\S+)$", text, re.M)))
                for name, start in _STATEMENT_METRICS.items()}

    def finished(self) -> bool:
        depth = call(self._broker, "GET", f"resources/queues/{self._queue}/depth")
        return not depth["pending"] and not depth["processing"]


class Graphile:
    name = "Graphile Worker"

    def __init__(self, database: Server) -> None:
        self.servers = [database]
        self._url = database.url

    @contextmanager
    def backlog(self, jobs: int) -> Iterator[None]:
        subprocess.run(self.worker("migrate", jobs), check=True)
        with psycopg.connect(self._url, autocommit=True) as self._connection:
            self._connection.execute(
                """SELECT count(*) FROM graphile_worker.add_jobs(ARRAY(
                       SELECT ('empty', json_build_object('n', n), NULL, NULL, NULL, NULL, NULL,
                               NULL)::graphile_worker.job_spec
                       FROM generate_series(0, %s::int - 1) n))""", [jobs])
            self._connection.execute("VACUUM ANALYZE graphile_worker._private_jobs")
            yield
            self._connection.execute("DROP SCHEMA graphile_worker CASCADE")

    def worker(self, mode: str, jobs: int) -> list[str]:
        return ["node", str(NODE_WORKERS / "graphile.mjs"), mode, str(jobs), self._url, CONCURRENCY]

    def paced_worker(self, load: Load) -> list[str]:
        return ["node", str(NODE_WORKERS / "graphile.mjs"), "paced", "0", self._url,
                str(load.slots), load.to_json(self.servers[-1])]

    def statements(self) -> dict[str, float]:
        return {}

    def finished(self) -> bool:
        query = "SELECT 1 FROM graphile_worker._private_jobs ORDER BY id DESC LIMIT 1"
        return self._connection.execute(query).fetchone() is None


class Celery:
    name = "Celery on Redis"

    def __init__(self, redis: Server) -> None:
        self.servers = [redis]
        self._url = redis.url
        self._redis = Redis.from_url(redis.url)

    @contextmanager
    def backlog(self, jobs: int) -> Iterator[None]:
        subprocess.run(self.worker("fill", jobs), check=True)
        yield
        self._redis.flushall()

    def worker(self, mode: str, jobs: int) -> list[str]:
        program = str(PYTHON_WORKERS / "celery_redis.py")
        return [sys.executable, program, mode, str(jobs), self._url]

    def finished(self) -> bool:
        return not self._redis.exists("celery", "unacked")
