"""The broker's rules for entities, in memory."""
from collections.abc import Callable
from typing import Any
from uuid import uuid4

from .job import UNFINISHED, RecordedJob
from .output import StoredOutput


class RecordedEntities:
    def __init__(self, add: Callable[[Any], RecordedJob]) -> None:
        """`add` records the item of a push."""
        self._add = add
        self._newest: dict[tuple[str, str | None], RecordedJob] = {}

    def clear(self) -> None:
        self._newest.clear()

    def send(self, job: RecordedJob | None, start: Any, topic: str, message: Any, now: int) -> bool:
        """`job` is the newest with the id of the item `start`."""
        if job and (job.state in UNFINISHED or job.state == "dead" and not job._stays_dead):
            job._was_active |= not job._steps.knows(message["id"])
        elif job and job._is_entity and job._steps.knows(message["id"]):
            return False
        else:
            job = self._start(start)
        job._steps.counts_read = False
        if stored := job._steps.send(topic, message, now, False):
            job._is_entity, job._start = True, start
            self._newest[job.queue, job.job_id] = job
        return stored

    def hand_over_to(self, job: RecordedJob) -> None:
        """Follows each enqueue."""
        if (earlier := self._newest.get((job.queue, job.job_id))) and earlier._exists():
            job._steps.take_messages_of(earlier._steps)
            job._output, earlier._output = earlier._output, StoredOutput()
            job._output.end_run()
            job._is_entity, job._start = True, earlier._start
            self._newest[job.queue, job.job_id] = job

    def follow(self, job: RecordedJob) -> None:
        """For a job that has completed."""
        if job._start and job._steps.has_unread and (job._was_active or job._steps.has_read):
            self._start(job._start)

    def _start(self, call: Any) -> RecordedJob:
        return self._add({**call, "transactionId": str(uuid4())})
