"""Starts the servers. Each is private to the benchmark and is stopped by process id."""
import os
import re
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

TIMEOUT = 120  # seconds; it can only fail a run
_READY = r"ready on http://127\.0\.0\.1:"


class Failure(Exception):
    """The benchmark has no valid result."""


@dataclass(frozen=True)
class Server:
    pid: int
    url: str


def wait_until(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"timed out waiting for {what}")
        time.sleep(0.005)


@contextmanager
def process(
    command: Sequence[str], stdout: int, stderr: int | None = None,
    env: Mapping[str, str] | None = None,
) -> Iterator["subprocess.Popen[bytes]"]:
    child = subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr, env=env, bufsize=0)
    try:
        yield child
    finally:
        child.terminate()
        try:
            child.wait(30)
        except subprocess.TimeoutExpired:
            child.kill()
            child.wait()


@contextmanager
def _server(command: Sequence[str], log: Path, ready: str) -> Iterator[int]:
    with log.open("w") as output, process(command, output.fileno(), output.fileno()) as child:
        wait_until(lambda: child.poll() is not None or re.search(ready, log.read_text()), log.stem)
        if child.poll() is not None:
            raise Failure(f"{log.stem} did not start:\n{log.read_text()}")
        yield child.pid


def _free_port() -> str:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return str(probe.getsockname()[1])


class Broker:
    """A broker with the default settings, and its embedded PostgreSQL."""

    def __init__(self, queend: Path, folder: Path) -> None:
        self._queend = queend
        self._folder = folder
        self._port = _free_port()
        self._running = ExitStack()
        self._start()

    def restart(self, kill: bool) -> None:
        """The database of a killed broker keeps running, and the next broker adopts it."""
        if kill:
            os.kill(self.server.pid, signal.SIGKILL)
        self.close()
        self._start()

    def close(self) -> None:
        self._running.close()

    @contextmanager
    def peer(self) -> Iterator[Server]:
        """Yields a second broker on the same database, without a mesh."""
        config, port = self._folder / "peer.yaml", _free_port()
        config.write_text(f'database: "{self.database.url}"\n')
        command = [str(self._queend), "--config", str(config), "--data", str(self._folder / "peer"),
                   "--port", port]
        with _server(command, self._folder / "peer.log", _READY) as pid:
            yield Server(pid, f"http://127.0.0.1:{port}")

    def _start(self) -> None:
        config, data = self._folder / "queen.yaml", self._folder / "data"
        config.write_text("{}\n")
        command = [str(self._queend), "--config", str(config), "--data", str(data),
                   "--port", self._port]
        pid = self._running.enter_context(_server(command, self._folder / "queend.log", _READY))
        postmaster = int(next(data.glob("*/postmaster.pid")).read_text().split()[0])
        self.server = Server(pid, f"http://127.0.0.1:{self._port}")
        self.database = Server(
            postmaster, f"postgresql://queen@/queen?host={quote(str(data / 'run'))}")


@contextmanager
def redis(folder: Path) -> Iterator[Server]:
    """Yields a Redis that writes nothing to disk."""
    port = _free_port()
    command = ["redis-server", "--bind", "127.0.0.1", "--port", port, "--dir", str(folder),
               "--save", "", "--appendonly", "no"]
    with _server(command, folder / "redis.log", "Ready to accept connections") as pid:
        yield Server(pid, f"redis://127.0.0.1:{port}")
