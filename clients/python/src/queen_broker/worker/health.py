"""The liveness and readiness probes. They run in the control loop, from before the start hooks."""
import asyncio
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from time import monotonic

from ..errors import QueenError
from .common.options import WorkerOptions
from .control import Control

# A worker is unhealthy if its handlers' event loop is blocked for this many seconds, unless a job
# is running within its timeout. As in the TypeScript library.
_UNRESPONSIVE = 30


class Probes:
    """Create it in the application's event loop."""

    def __init__(self, options: WorkerOptions) -> None:
        self._options = options
        self._file = Path(options.health_file) if options.health_file else None
        self._handlers_loop = asyncio.get_running_loop()
        self._control: Control | None = None
        self._cleanup = AsyncExitStack()
        self._has_ping = False
        """Whether the handlers' loop has yet to respond to one."""
        self._blocked_since = 0.0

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
        """Until this call, the worker is starting: it is alive, and not ready."""
        self._control = control
        self._touch()

    async def close(self) -> None:
        await self._cleanup.aclose()

    def _is_alive(self) -> bool:
        if not (control := self._control):
            return True
        if not self._has_ping or control.is_working:
            self._blocked_since = monotonic()
        if not self._has_ping and control.needs_event_loop:
            self._has_ping = True
            self._handlers_loop.call_soon_threadsafe(setattr, self, "_has_ping", False)
        return not control.state.failure and monotonic() < self._blocked_since + _UNRESPONSIVE

    def _touch(self) -> None:
        try:
            if self._is_alive() and self._file:
                self._file.touch()
        except OSError as error:
            if self._control:  # a start hook may create its folder
                self._control.state.fail(QueenError(f"cannot write the health file: {error}"))

    async def _keep_checking(self) -> None:
        """A blocked loop counts from the first check, however rare the probes are."""
        while not (self._control and self._control.state.failure):
            self._touch()
            await asyncio.sleep(1)
        if self._file:
            _remove(self._file)

    async def _listen(self) -> None:
        from aiohttp import web  # few workers need it, and it slows the start of every producer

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
        except (OSError, OverflowError) as error:
            raise QueenError(f"cannot listen on the health port: {error}") from None


def _remove(file: Path) -> None:
    with suppress(OSError):
        file.unlink()
