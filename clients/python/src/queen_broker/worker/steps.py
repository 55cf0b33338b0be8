"""Makes the requests for the steps of all running jobs.

A lone write goes out at once, and those that arrive during a request share the next one.
"""
import asyncio
from collections import deque
from concurrent.futures import Future
from contextlib import suppress
from time import monotonic
from typing import Any
from urllib.parse import quote

from ..background import Mailbox
from ..errors import BrokerError, UnavailableError, is_invalid
from ..job import Job
from ..journal import lacks_key, new_response
from ..message import job_path
from ..outbox import take
from .delivery import Delivery
from .progress import Progress, is_progress
from .state import LEASE_PAUSE, WorkerState

_UNAVAILABLE = {"status": "unavailable"}

_Write = tuple[Delivery, str, Future[Any]]


class StepRequests:
    def __init__(self, state: WorkerState) -> None:
        self.progress = Progress(
            state, lambda job, text: asyncio.wrap_future(self.link(job, "progress", text)))
        self._state = state
        self._mailbox = Mailbox(state.loop)
        self._unsent: deque[_Write] = deque()
        self._sending = False
        self._open: set[Future[Any]] = set()
        self._closed = False

    def link(self, job: Job, kind: str, text: str) -> Future[Any]:
        """A `Link`. Any thread may call it."""
        assert isinstance(job, Delivery)
        response = new_response()
        self._open.add(response)
        response.add_done_callback(self._open.discard)
        if self._closed:
            self.close()
        else:
            self._mailbox.post(self._start, job, kind, text, response)
        return response

    def close(self) -> None:
        """Frees the handlers that have been left behind."""
        self._closed = True
        with suppress(KeyError):  # several threads may be emptying the set
            while True:
                self._open.pop().set_result(_UNAVAILABLE)

    def _start(self, job: Delivery, kind: str, text: str, response: Future[Any]) -> None:
        async def send(path: str, body: str | None, expect: str) -> None:
            response.set_result(await self._request(job, path, body, expect))

        if self._closed:
            return
        if kind == "read":
            path = f"{job_path(job.queue, job.job_id or '')}/{text}"
            self._state.spawn(send(path, None, "children"))
        elif kind == "notice":  # the steps of the job that has ended
            queue, job_id, uid = (str(job.payload.get(key)) for key in ("queue", "jobId", "uid"))
            path = f"{job_path(queue, job_id)}/{text}&uid={quote(uid)}"
            self._state.spawn(send(path, None, "steps"))
        elif kind == "create":
            self._state.spawn(send("steps/children", f"{{{job.fence},{text[1:]}", "status"))
        elif kind == "write" and is_progress(text):  # it returns with the kind "progress"
            self.progress.add(job, text)
            response.set_result({"status": "saved"})
        else:
            self._unsent.append((job, f"{{{job.fence},{text[1:]}", response))
            if not self._sending:
                self._sending = True
                self._state.spawn(self._write_all())

    async def _write_all(self) -> None:
        while self._unsent:
            await self._write(take(self._unsent, lambda write: len(write[1])))
        self._sending = False

    async def _write(self, batch: list[_Write]) -> None:
        body = '{"items":[' + ",".join(item for _, item, _ in batch) + "]}"
        response = await self._request(batch[-1][0], "steps", body, "results")
        # One item can fail a request.
        if len(batch) > 1 and (response.get("status") == "rejected" or lacks_key(response)):
            await self._write(batch[:len(batch) // 2])
            await self._write(batch[len(batch) // 2:])
            return
        for (_, _, future), result in zip(batch, response.get("results", [response] * len(batch))):
            future.set_result(result)

    async def _request(self, job: Delivery, path: str, body: str | None, expect: str) -> Any:
        """Gives up after the length of a lease, because the job must then run again anyway."""
        try:
            return await self._state.transport.request(
                path, body, expect=expect, deadline=monotonic() + job.lease.seconds,
                max_pause=LEASE_PAUSE)
        except UnavailableError:
            return _UNAVAILABLE
        except BrokerError as error:
            if error.unknown_route:
                return {"status": "failed", "error": f"the broker is too old for steps: {error}"}
            return {"status": "rejected" if is_invalid(error) else "failed", "error": str(error),
                    "code": error.code, "tooLarge": error.status == 413,
                    "notFound": error.status == 404}
