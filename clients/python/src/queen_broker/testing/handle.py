"""A job's handle in the test mode."""
import json
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from copy import deepcopy
from time import time
from typing import TYPE_CHECKING, Any

from ..base.durations import MAX_WAIT, Duration, timestamp
from ..client.handle import JobHandle
from ..client.output import LogLine
from ..client.producer import resolved
from ..client.status import JobStatus
from ..errors import BrokerError, JobNotFoundError, WaitTimeoutError
from ..jobs.job import task_name
from .job import DUE, UNFINISHED, RecordedJob, count_children

if TYPE_CHECKING:
    from . import Recorder


class RecordedHandle(JobHandle[Any]):
    """Its `result` and `output` run the recorded jobs, because nothing else would."""

    recorder: "Recorder"

    def _find(self) -> RecordedJob | None:
        return next((job for job in reversed(self.recorder.enqueued)
                     if (job.queue, job.job_id) == (self.queue, self.job_id)), None)

    def _job(self) -> RecordedJob:
        if job := self._find():
            self._check_owner(job.task, job.partition or "Default")
            return job
        raise JobNotFoundError(f"{self} has not been recorded")

    def _status(self, with_args: bool = False) -> Future[JobStatus]:
        job = self._job()
        return resolved(JobStatus(
            job.state, job.attempts, job.result, job.last_error, progress=job.progress,
            waits_for=job.waits_for, suspended=bool(job.waits_for),
            failed_step=job._steps.failed_step,
            children=count_children(job._all_children()) if job.children else None,
            job_id=job.job_id, task=job.task, compensation=job._compensation,
            given_up_by=(parent.queue, parent.job_id) if (parent := job._given_up_by) else None,
            hook_state=job._notice.state if job._notice and job._notice.attempts else None,
            stays_dead=job.state == "dead" and job._stays_dead,
            args=deepcopy(job.args) if with_args and task_name(job.payload) else None,
            run=job._output.run,
            hook_ran=bool(job._notice and job._notice.state != "waiting")))

    def _listing(self) -> Future[Any]:
        return resolved(json.loads(json.dumps(self._job()._steps.listing(self.recorder._now))))

    async def _start(
        self, topic: str, encode: Callable[[], Awaitable[str]], is_async: bool
    ) -> bool:
        stored = self._post("start", topic, resolved(await encode())).result()
        await self.recorder.after_enqueue(is_async)
        return stored

    def _post(self, route: str, name: str, body: Future[str]) -> Future[bool]:
        sent, now = json.loads(body.result()), self.recorder._now
        self.recorder._wake()  # a join that has ended is the earlier event
        if route == "start":
            stored = self._send_or_start(name, sent)
        elif (job := self._job()) and route == "messages":
            stored = job._steps.send(name, sent, now, job.state not in UNFINISHED)
            job._was_active |= stored
        elif job.state in ("completed", "cancelled", "removed"):
            raise BrokerError(f"{self} is {job.state} (status 409)", 409, "conflict")
        else:
            stored = job._steps.signal(name, sent["value"], now, job.state == "dead")
        self.recorder._wake()
        return resolved(stored)

    def _send_or_start(self, topic: str, sent: Any) -> bool:
        recorder = self.recorder
        if recorder._registry.queue(self.queue).merged.get("ordering") == "partition":
            raise BrokerError("a start call needs a queue with ordering none (status 409)", 409,
                              "conflict")
        start = {**sent.pop("start"), "queue": self.queue, "jobId": self.job_id}
        return recorder._entities.send(
            self._find() and self._job(), start, topic, sent, recorder._now)

    def _change(self, method: str, suffix: str = "", repair: Any = None) -> Future[JobStatus]:
        job = self._job()
        if method == "DELETE":
            job._is_kept_dead = job.state == "dead"
            job._cancel()
            self.recorder._wake()  # gives a time to the join that this may end
        elif job.state == "dead":
            job._revive(self.recorder._now, **(repair or {}))
        elif job.state in ("scheduled", *DUE) and not job.waits_for and not repair:
            job.state = "waiting"
        else:
            raise BrokerError(f"{self} is {job.state} (status 409)", 409, "conflict")
        return self._status()

    def _reschedule(self, due: dict[str, Any]) -> Future[JobStatus]:
        job, at = self._job(), due.get("deliverAt")
        delay = max(timestamp("at", at) - time(), 0) if at else due["delayMs"] / 1000
        if delay > MAX_WAIT:
            raise BrokerError("a delay must not exceed 90 days (status 400)", 400, "bad_request")
        is_movable = job.state in ("scheduled", "retrying") or job.state == "waiting" and not delay
        if job.waits_for or not is_movable:
            state = "suspended" if job.waits_for else job.state
            raise BrokerError(f"{self} is {state} (status 409)", 409, "conflict")
        job.delay, job._due_at = delay, self.recorder._now + 1000 * delay
        return self._status()

    def _open_output(self) -> None:
        if self._job().state in UNFINISHED:
            self.recorder.run(raise_errors=False)

    async def _open_output_async(self) -> None:
        if self._job().state in UNFINISHED:
            await self.recorder.run_async(raise_errors=False)

    def _next_output(self, after: int) -> Future[Any]:
        entries = [each for each in self._job()._output.entries if each["offset"] > after]
        if not entries:
            self._finished()
        return resolved({"entries": deepcopy(entries), "ended": not entries})

    def _logs(self) -> Future[list[LogLine]]:
        return resolved(list(self._job()._output.lines))

    def _wait(self, timeout: Duration | None) -> JobStatus:
        self._open_output()
        return self._finished()

    async def _wait_async(self, timeout: Duration | None) -> JobStatus:
        await self._open_output_async()
        return self._finished()

    def _finished(self) -> JobStatus:
        if (state := self._job().state) in UNFINISHED:
            raise WaitTimeoutError(f"{self} is still {state}")
        return self._status().result()
