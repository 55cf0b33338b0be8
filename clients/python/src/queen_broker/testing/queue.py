"""The methods of a Queue and a Group in the test mode, where they act on the recorded jobs."""
import json
from collections import Counter
from collections.abc import Iterator
from datetime import datetime
from typing import TYPE_CHECKING, Any

from ..base.arguments import to_json
from ..base.iso import parse_time
from ..client.groups import DeadLetter, GroupCounts
from ..client.status import JobState, JobStatus
from ..client.queue_state import (
    NO_JOBS,
    FoundJob,
    ListedJob,
    QueueCounts,
    Removal,
    Search,
    State,
    WorkerInfo,
    to_counts,
    to_removal,
)
from ..errors import BrokerError
from ..worker.declare.timers import KEY_PREFIX
from .job import DUE, UNFINISHED, RecordedJob

if TYPE_CHECKING:
    from . import Recorder


class RecordedQueue:
    def __init__(self, recorder: "Recorder", name: str) -> None:
        self._recorder = recorder
        self._name = name

    def group(self, name: str) -> "RecordedGroup":
        return RecordedGroup(self._recorder, self._name, name, [
            job for job in self._select() if job.state not in ("cancelled", "removed")])

    async def pause(self) -> None:
        self._recorder._paused.add(self._name)

    async def resume(self) -> None:
        self._recorder._paused.discard(self._name)

    async def is_paused(self) -> bool:
        return self._name in self._recorder._paused

    async def purge(self) -> None:
        _remove([job for job in self._select()
                 if job.state in ("waiting", "retrying", "scheduled")])
        for job in self._select():
            if job._is_entity:
                job._steps.drop_unread()

    async def remove_waiting(self) -> int:
        return (await self.remove_matching(Search(None, None, None), False, False)).removed

    async def remove_matching(self, search: Search, unfinished: bool, dry_run: bool) -> Removal:
        jobs = [job for job in self._search(search, removes=True) if job.state in UNFINISHED]
        if unfinished:
            return self._remove_unfinished(jobs, search, dry_run)
        waiting = [job for job in jobs
                   if job.state == "waiting" and not job.attempts and not job._steps.entries]
        scheduled = sum(job.state == "scheduled" for job in jobs)
        _remove([] if dry_run else waiting)
        return Removal(len(waiting), len(jobs) - len(waiting) - scheduled, scheduled)

    async def find(self, search: Search, state: str | None, limit: int) -> list[FoundJob]:
        found = []
        for job in reversed(self._search(search)):
            fields = self._fields(job, with_args=True)
            if job.state == "completed" and not job.job_id:
                fields["state"] = "finished"
            if state in (None, fields["state"], job.waits_for and "suspended"):
                found.append(FoundJob(**fields))
        return found[:limit]

    async def counts(self) -> QueueCounts:
        states = Counter[str](_listed_state(job) for job in self._select() if _is_kept(job))
        ready = 0 if await self.is_paused() else states["waiting"]
        waiting = states["waiting"] + states["retrying"]
        return to_counts({**NO_JOBS, **states, "waiting": waiting, "ready": ready})

    async def jobs(
        self, state: State | None, task: str | None, limit: int, with_args: bool
    ) -> list[ListedJob]:
        newest = {job.job_id: job for job in self._select() if job.job_id}
        jobs = [job for job in reversed(self._select(state, task))
                if (newest[job.job_id] is job if job.job_id else with_args and _is_kept(job))]
        return [ListedJob(**self._fields(job, with_args)) for job in jobs[:limit]]

    async def workers(self) -> list[WorkerInfo]:
        return []

    async def retry_failed(self, task: str | None) -> int:
        groups = {name for job in self._select() for name in job._copies if task is None}
        count = sum([await self.group(name).retry_failed(None) for name in groups])
        dead = [job for job in self._select("dead", task)
                if not (job._is_stopped or job._stays_dead)]
        for job in dead:
            job._revive(self._recorder._now)
        return count + len(dead)

    async def clear_failed(self, task: str | None) -> int:
        for job in (dead := self._select("dead", task)):
            job._exists = lambda: False
        return len(dead)

    def _remove_unfinished(self, jobs: list[RecordedJob], search: Search, dry_run: bool) -> Removal:
        idle = [job for job in jobs if job.state != "running"]
        cancelled = list(filter(_needs_its_hook, idle))
        schedules = self._search_schedules(search)
        matches = [*schedules.values(),
                   *(_match(search, job.task, job.payload, removes=True) for job in jobs)]
        page = {"removed": len(idle), "started": len(jobs) - len(idle), "scheduled": 0,
                "states": Counter(map(_listed_state, idle)), "cancelled": len(cancelled),
                "schedules": schedules, "paths": [path for each in matches for path in each or ()]}
        if not dry_run:
            _remove([job for job in idle if not _needs_its_hook(job)])
            for job in cancelled:
                job._cancel()
        return to_removal([page], True)

    def _search(self, search: Search, removes: bool = False) -> list[RecordedJob]:
        return [job for job in self._select()
                if _match(search, job.task, job.payload, removes) is not None]

    def _search_schedules(self, search: Search) -> dict[str, list[str]]:
        """Returns the matched paths by timer key."""
        payloads = self._recorder._timers.payloads(self._name) | {
            KEY_PREFIX + each.name: json.loads(each.payload)
            for each in self._recorder._registry.schedules.values() if each.queue == self._name}
        return {key: paths for key, payload in payloads.items()
                if (paths := _match(search, payload["task"], payload, removes=True)) is not None}

    def _fields(self, job: RecordedJob, with_args: bool) -> dict[str, Any]:
        return vars(self._status(job)) | {"args": job.args if with_args and job.task else None}

    def _status(self, job: RecordedJob) -> JobStatus:
        if job.job_id:
            return self._recorder.handle(self._name, job.job_id).status()
        return JobStatus(job.state, job.attempts, last_error=job.last_error, task=job.task)

    def _select(self, state: State | None = None, task: str | None = None) -> list[RecordedJob]:
        return [job for job in self._recorder.enqueued
                if job.queue == self._name and task in (None, job.task)
                and state in (None, job.state, _listed_state(job))]


class RecordedGroup:
    def __init__(
        self, recorder: "Recorder", queue: str, name: str, jobs: list[RecordedJob]
    ) -> None:
        self._recorder = recorder
        self._queue = queue
        self._jobs = [job._in_group(name) for job in jobs]
        self._dead = [job for job in self._jobs if job.state == "dead"]

    async def counts(self) -> GroupCounts:
        lag, ready, running = (sum(job.state in states for job in self._jobs)
                               for states in (UNFINISHED, DUE, ["running"]))
        return GroupCounts(lag - running, running, ready, len(self._dead), lag, 0)

    async def dead_letters(self, limit: int) -> list[DeadLetter]:
        return [DeadLetter(job.id, job.partition or "Default", job.payload, job.headers,
                           job.last_error, job._error_type, parse_time(job._created_at))
                for job in self._dead[::-1][:limit]]

    async def retry_failed(self, to: str | None) -> int:
        if to is None:
            return self._move(self._dead, "waiting")
        self._move(self._dead, "completed")
        return self._move([job._original._in_group(to) for job in self._dead], "waiting")

    async def clear_failed(self) -> int:
        return self._move(self._dead, "completed")

    async def seek(self, time: datetime | None) -> None:
        for job in self._jobs:
            if time and parse_time(job._created_at) >= time:
                self._move([job], "waiting")
            elif job.state != "dead":
                self._move([job], "completed")

    async def seek_partition(self, partition: str, offset: int) -> int:
        self._recorder._assign_offsets(self._recorder.enqueued)
        if not (end := self._recorder._next_offsets[self._queue, partition]):
            raise BrokerError("Partition not found (status 404)", 404, "not_found")
        if offset > end:
            raise BrokerError(f"offset must be at most {end}, the end of the partition "
                              "(status 400)", 400, "bad_request")
        for job in self._jobs:
            if (job.partition or "Default") != partition or job._original._offset is None:
                continue
            if job._original._offset >= offset:
                self._move([job], "waiting")
            elif job.state != "dead":
                self._move([job], "completed")
        return offset

    def _move(self, jobs: list[RecordedJob], state: JobState) -> int:
        for job in jobs:
            job.state, job.attempts, job.failures = state, 0, 0
            self._recorder._show_groups(job._original)
        return len(jobs)


def _match(search: Search, task: str | None, payload: Any, removes: bool) -> list[str] | None:
    """The broker's rule for a search. Returns the first path of each argument, if all match."""
    if search.task not in (None, task):
        return None
    stored = {"args": payload["args"]} if task else payload
    found = []
    for name, value in json.loads(to_json(search.args or {})).items():
        members = list(_members(stored))
        own = f".args.{name}" if task else f".{name}"
        if removes and any(path == own for path, _ in members):
            members = [each for each in members if each[0] == own]
        found.append([path[1:] for path, each in members if not isinstance(each, (dict, list))
                      and _to_text(each) == _to_text(value)
                      and (not name or path.endswith(f".{name}"))])
    return [paths[0] for paths in found] if all(found) else None


def _members(stored: object, path: str = "") -> Iterator[tuple[str, object]]:
    """Yields a value and all its parts with their paths. An element has the path of its list."""
    yield path, stored
    if isinstance(stored, dict):
        for key, each in stored.items():
            yield from _members(each, f"{path}.{key}")
    elif isinstance(stored, list):
        for each in stored:
            yield from _members(each, path)


def _needs_its_hook(job: RecordedJob) -> bool:
    """As in the broker, this includes every child."""
    return bool(job._depth or job._steps.entries or job._steps.pending or job.children)


def _to_text(value: object) -> str:
    return value if isinstance(value, str) else json.dumps(value).removesuffix(".0")


def _is_kept(job: RecordedJob) -> bool:
    return bool(job.job_id) or job.state not in ("completed", "cancelled", "removed")


def _listed_state(job: RecordedJob) -> State:
    return "suspended" if job.waits_for else job.state


def _remove(jobs: list[RecordedJob]) -> int:
    for job in jobs:
        job.state, job.waits_for = "removed", None
    return len(jobs)
