"""The base class of tests that run an application from a folder of its own."""
import os
import shutil
import signal
import subprocess
import tempfile
import uuid
from contextlib import suppress
from pathlib import Path
from typing import Any

from harness.manual import printed
from harness.scenario import WORK, Scenario
from support.waiting import TIMEOUT, eventually

Process = subprocess.Popen[bytes]


def family(pid: int) -> list[int]:
    """A process and its descendants, parents first."""
    children = []
    for folder in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if int((folder / "stat").read_text().rpartition(")")[2].split()[1]) == pid:
                children.append(int(folder.name))
    return [pid, *(each for child in children for each in family(child))]


def send(number: int, *pids: int) -> None:
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


class Deployment(Scenario):
    """The folder has `programs`, and the README's `tasks.py` with this test's queue."""

    def setUp(self) -> None:
        super().setUp()
        self.queue = uuid.uuid4().hex
        self.folder = Path(tempfile.mkdtemp(prefix="queen-deployed-"))
        self.addCleanup(shutil.rmtree, self.folder)
        shutil.copytree(Path(__file__).parent / "programs", self.folder, dirs_exist_ok=True)
        tasks = printed("README.md", "def welcome", fence="python")
        (self.folder / "tasks.py").write_text(tasks.replace('"accounts"', repr(self.queue)))
        (self.folder / "node_modules/.bin").mkdir(parents=True)
        (self.folder / "node_modules/queen-broker").symlink_to(WORK / "typescript")
        (self.folder / "node_modules/.bin/queen-broker").symlink_to("../queen-broker/dist/cli.js")
        (self.folder / "output").touch()
        self.environment = {
            **os.environ, "QUEEN_URL": f"http://localhost:{self.broker.port}", "QUEUE": self.queue,
            "PYTHONUNBUFFERED": "1",
            "npm_config_offline": "true", "npm_config_update_notifier": "false",
            "npm_config_cache": str(self.folder / "cache")}

    def start(self, *command: str, **options: Any) -> Process:
        with (self.folder / "output").open("a") as output:
            process = subprocess.Popen(
                command, cwd=self.folder, env=self.environment, stdin=subprocess.DEVNULL,
                stdout=output, stderr=output, start_new_session=True, **options)
        self.addCleanup(process.wait)
        self.addCleanup(send, signal.SIGKILL, -process.pid)
        return process

    @property
    def output(self) -> str:
        return (self.folder / "output").read_text()

    def wait_for(self, text: str, count: int = 1) -> None:
        with suppress(AssertionError):
            eventually(lambda: self.output.count(text) >= count)
        self.assertGreaterEqual(self.output.count(text), count, f"{text!r} in:\n{self.output}")

    def assert_exits(self, process: Process, status: int = 0) -> None:
        with suppress(subprocess.TimeoutExpired):
            process.wait(TIMEOUT)
        self.assertEqual(process.returncode, status, self.output)

    def hold(self, *places: str) -> None:
        """The programs stop at these places until `release`."""
        for place in places:
            (self.folder / f"hold-{place}").touch()

    def release(self, place: str) -> None:
        (self.folder / f"hold-{place}").unlink()

    def enqueue(self, *addresses: str) -> None:
        self.create_queue()
        self.broker.push(self.queue, [{"task": "welcome", "args": {"to": to}} for to in addresses])
