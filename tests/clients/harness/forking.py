"""Starts Python programs as forks of a loaded interpreter, which saves most of a start's cost."""
import atexit
import itertools
import json
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import IO, Any, Literal

from support.waiting import TIMEOUT, eventually

Stream = int | IO[Any] | None


class _Server:
    """A process of fork_server.py."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._channel, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        program = Path(__file__).with_name("fork_server.py")
        with theirs:
            self._process = subprocess.Popen(
                [sys.executable, program, str(theirs.fileno())], pass_fds=[theirs.fileno()])
        _running.callback(self._close)

    def call(self, streams: Sequence[int] = (), **request: object) -> Any:
        with self._lock:
            socket.send_fds(self._channel, [json.dumps(request, default=str).encode()], streams)
            return json.loads(self._channel.recv(100))

    def _close(self) -> None:
        self._channel.shutdown(socket.SHUT_RDWR)
        self._channel.close()
        self._process.wait()


_running = ExitStack()
atexit.register(_running.close)  # on import, so that it follows the handlers that stop programs

# Forks share their parent's hash seed. Servers take turns, so that the processes of a test still
# disagree if the library depends on the order of a set.
_servers = itertools.cycle(_Server() for _ in range(3))


class ForkedPython:
    """Like `subprocess.Popen([sys.executable, *arguments], text=True)`, for a script or `-m`.

    The interpreter has already started, so variables such as PYTHONPATH have no effect in `env`.
    The server reaps the process only in `poll`, so a signal cannot reach a reused process id.
    """

    def __init__(self, arguments: Sequence[object], *, env: dict[str, str], cwd: Path | None = None,
                 stdin: Stream = None, stdout: Stream = None, stderr: Stream = None,
                 process_group: Literal[0] | None = None) -> None:
        self.returncode: int | None = None
        self._server = next(_servers)
        with ExitStack() as opened:
            theirs, ours = zip(*(_connect(number, stream, opened)
                                 for number, stream in enumerate([stdin, stdout, stderr])))
            self.stdin, self.stdout, self.stderr = ours
            self.pid: int = self._server.call(
                theirs, arguments=list(map(str, arguments)), cwd=cwd or Path.cwd(), env=env,
                own_group=process_group == 0)

    def __enter__(self) -> "ForkedPython":
        return self

    def __exit__(self, *_: object) -> None:
        for pipe in (self.stdin, self.stdout, self.stderr):
            if pipe:
                pipe.close()
        self.wait()

    def poll(self) -> int | None:
        if self.returncode is None:
            self.returncode = self._server.call(poll=self.pid)
        return self.returncode

    def wait(self, timeout: float = TIMEOUT) -> int | None:
        eventually(lambda: self.poll() is not None, timeout)
        return self.returncode

    def send_signal(self, number: int) -> None:
        if self.returncode is None:
            os.kill(self.pid, number)

    def terminate(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


def start(command: Sequence[Any], *, env: dict[str, str],
          **options: Any) -> "ForkedPython | subprocess.Popen[str]":
    """Like `subprocess.Popen` with `text=True`, but forks if that runs the same program."""
    program, first, *_ = *command, ""
    has_same_modules = env.get("PYTHONPATH") == os.environ.get("PYTHONPATH")
    if program == sys.executable and has_same_modules and (first == "-m" or str(first)[0] != "-"):
        return ForkedPython(command[1:], env=env, **options)
    return subprocess.Popen(command, env=env, text=True, **options)


def _connect(number: int, stream: Stream, opened: ExitStack) -> tuple[int, IO[str] | None]:
    """Returns the child's descriptor for a standard stream, and our end if it is a new pipe."""
    if stream is None:
        return number, None
    if stream == subprocess.DEVNULL:
        return opened.enter_context(open(os.devnull, "r+")).fileno(), None
    if stream == subprocess.PIPE:
        reader, writer = os.pipe()
        theirs, ours = (reader, open(writer, "w")) if number == 0 else (writer, open(reader))
        opened.callback(os.close, theirs)
        return theirs, ours
    return stream if isinstance(stream, int) else stream.fileno(), None
