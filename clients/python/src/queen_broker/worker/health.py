"""Reports a worker's health to its supervisor, such as Kubernetes, over HTTP or through a file.

A worker is *alive* unless it has failed, or the event loop of its async handlers stays blocked. It
is *ready* while it takes the jobs of all its queues. The ready path of the health port reports
readiness. Every other path, and the modification time of the health file, report liveness.

`Worker` opens the probes before the start hooks, so that a slow hook does not look like a failure.
"""
import asyncio
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from time import monotonic

from ..errors import QueenError
from .common.options import WorkerOptions
from .control import Control

# The seconds for which the handlers' event loop may be blocked before the worker counts as not
# alive. Time in which a job runs within its timeout does not count. TypeScript has the same value.
_UNRESPONSIVE = 30


class Probes:
    """The health file and the health port of one worker.

    Create it in the application's event loop, which it watches. Call `open`, `follow` and `close`
    in the control loop.
    """

    def __init__(self, options: WorkerOptions) -> None:
        self._options = options
        self._file = Path(options.health_file) if options.health_file else None
        self._handlers_loop = asyncio.get_running_loop()
        self._control: Control | None = None
        self._cleanup = AsyncExitStack()
        self._has_ping = False
        """Whether a *ping*, a callback that clears this flag, waits in the handlers' loop."""
        self._blocked_since = 0.0
        """The monotonic time of the last check at which the handlers' loop was not at fault."""

    @property
    def are_wanted(self) -> bool:
        return self._file is not None or self._options.health_port is not None

    async def open(self) -> None:
        if self._file:
            self._cleanup.callback(_remove, self._file)
        self._cleanup.callback(asyncio.create_task(self._keep_checking()).cancel)
        if self._options.health_port is not None:
            await self._listen()

    def follow(self, control: Control) -> None:
        """Begins to report the state of `control`. Until then, the worker is alive, not ready."""
        self._control = control
        self._touch()

    async def close(self) -> None:
        await self._cleanup.aclose()

    def _is_alive(self) -> bool:
        """Returns the liveness, and sends the handlers' loop a new ping if it has run the last."""
        if not (control := self._control):
            return True
        # A handler may block the loop for as long as its timeout allows (`is_working`).
        if not self._has_ping or control.is_working:
            self._blocked_since = monotonic()
        if not self._has_ping and control.needs_event_loop:
            self._has_ping = True
            self._handlers_loop.call_soon_threadsafe(setattr, self, "_has_ping", False)
        return not control.state.failure and monotonic() < self._blocked_since + _UNRESPONSIVE

    def _touch(self) -> None:
        """Checks the liveness, and updates the health file if the worker is alive."""
        try:
            if self._is_alive() and self._file:
                self._file.touch()
        except OSError as error:
            # Until `follow`, the error is ignored, because a start hook may yet create the folder.
            if self._control:
                self._control.state.fail(QueenError(f"cannot write the health file: {error}"))

    async def _keep_checking(self) -> None:
        """Checks every second, and removes the health file once the worker has failed.

        This also runs without a file. Otherwise only a request to the health port would send a
        ping, and rare requests would notice a blocked loop late.
        """
        while not (self._control and self._control.state.failure):
            self._touch()
            await asyncio.sleep(1)
        if self._file:
            _remove(self._file)

    async def _listen(self) -> None:
        # The import is here because few workers need it, and it would slow every producer's start.
        from aiohttp import web

        async def respond(request: web.BaseRequest) -> web.Response:
            if not self._is_alive():
                return web.Response(status=503, text="failed\n")
            is_ready = self._control and self._control.is_ready
            if request.path == self._options.ready_path and not is_ready:
                return web.Response(status=503, text="not ready\n")
            return web.Response(text="ok\n")

        runner = web.ServerRunner(web.Server(respond, access_log=None))
        await runner.setup()
        self._cleanup.push_async_callback(runner.cleanup)
        try:
            await web.TCPSite(runner, self._options.health_host, self._options.health_port).start()
        except (OSError, OverflowError) as error:  # a port above 65535 overflows
            raise QueenError(f"cannot listen on the health port: {error}") from None


def _remove(file: Path) -> None:
    with suppress(OSError):
        file.unlink()
