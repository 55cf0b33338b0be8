"""A job in the test mode."""
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timezone
from typing import Any, Literal
from uuid import uuid4

from ..client.status import ChildCounts, JobState
from ..errors import BrokerError
from ..jobs.job import Job
from ..jobs.notices import SUFFIX
from ..jobs.steps.children import COUNTS
from .calls import cancel_running
from .memory import StoredSteps
from .output import StoredOutput

DUE = ("waiting", "retrying")
UNFINISHED = (*DUE, "scheduled", "running")


@dataclass(eq=False)
class RecordedJob:
    """A job as the broker would have received it, and what has become of it."""

    queue: str
    task: str | None
    payload: Any
    id: str
    job_id: str | None
    partition: str | None
    priority: int
    delay: float
    headers: dict[str, Any]
    connection: object
    state: JobState
    attempts: int = 0
    failures: int = 0
    result: Any = None
    """The return value of a tracked task, as JSON."""
    last_error: str | None = None
    error: BaseException | None = None
    progress: Any = None
    waits_for: str | None = None
    children: dict[str, list["RecordedJob"]] = field(default_factory=dict, repr=False)
    """By the name of their step."""
    _outcomes: dict[str, list[Any]] = field(default_factory=dict, repr=False)
    """Of the children, when they were joined."""
    _list: list[Any] = field(default_factory=list, repr=False)
    """The children that wait for the end of their list."""
    _depth: int = field(default=0, repr=False)
    _debounce_key: str | None = field(default=None, repr=False)
    _exists: Callable[[], bool] = field(default=lambda: True, repr=False)
    _error_type: str | None = field(default=None, repr=False)
    _notice: "RecordedJob | None" = field(default=None, repr=False)
    """Of its current ending, for the failure hooks."""

    def __post_init__(self) -> None:
        self._steps = StoredSteps(self._has_joined, self._join, self._stop_step)
        self._output = StoredOutput()
        self._origin = str(uuid4())
        self._delivery: Job | None = None
        self._overrun: str | None = None
        """The error of a step that has not stopped after its timeout, in the current attempt."""
        self._failure: Any = None
        """Of an invoked child: its last error, for the parent."""
        self._failed = self
        """Of a notice: the job that has ended."""
        self._compensates = False
        """Of a notice: a hook that compensates has started."""
        self._is_undone = False
        """Its own compensation, or its parent, has stopped it."""
        self._stopped_by: tuple[RecordedJob, str] | None = None
        """That parent, and its step."""
        self._is_compensated = False
        """A hook has stopped it or an ancestor."""
        self._parent: RecordedJob | None = None
        self._is_kept_dead = False
        """It was cancelled while dead."""
        self._created_at = datetime.now(timezone.utc).isoformat()
        self._copies: dict[str, RecordedJob] = {}
        """What has become of the message in each named group."""
        self._original = self
        self._offset: int | None = None
        """Of the original, once it has entered its partition."""
        self._position = 0
        """Of the original, among all jobs in the order in which they entered their queues."""
        self._due_at = 0.0
        """Of a delayed job, in the recorder's milliseconds."""
        self._group: str | None = None
        self._is_entity = False
        self._start: Any = None
        """The latest start call of an entity, as the item of a push. A cancellation removes it."""
        self._was_active = False
        """A message has arrived during the job, or an earlier run has read one."""
        self._max_batch: int | None = None
        """The size of its next call, after a larger one has failed."""

    @property
    def args(self) -> Any:
        """The task's arguments, as JSON."""
        return self.payload["args"]

    @property
    def steps(self) -> dict[str, Any]:
        """The stored values by their names, as JSON."""
        stored = self._steps.signals | self._steps.entries
        return {name: each["value"] for name, each in stored.items()}

    @property
    def _has_entered_queue(self) -> bool:
        return not self.delay or self.state != "scheduled" or self._offset is not None

    def _in_group(self, group: str) -> "RecordedJob":
        if group not in self._copies:
            copy = self._copies[group] = RecordedJob(
                self.queue, self.task, self.payload, self.id, self.job_id, self.partition,
                self.priority, self.delay, self.headers, self.connection,
                "scheduled" if self.state == "scheduled" else "waiting")
            copy._original, copy._group = self, group
            copy._origin, copy._created_at = self._origin, self._created_at
        return self._copies[group]

    def _follow_groups(self) -> None:
        """A message that only named groups read shows the first group that has not completed it."""
        shown = min(self._copies.values(), key=lambda each: each.state == "completed")
        for name in ("state", "attempts", "failures", "last_error", "error"):
            setattr(self, name, getattr(shown, name))

    def _continue(self, payload: Any) -> None:
        self._stop_owned()
        for child in self._all_children():
            child._parent = None
        earlier = self._restart(keeps_messages=True)
        self._steps.take_signals_of(earlier)
        self._output.end_run()
        self.payload, self.failures, self._offset = payload, 0, None

    def _restart(self, keeps_messages: bool) -> StoredSteps:
        """Returns the steps that the job forgets."""
        earlier, self.children = self._steps, {}
        self._steps = StoredSteps(
            self._has_joined, self._join, self._stop_step, earlier.restarts + 1)
        if keeps_messages:
            self._steps.take_messages_of(earlier)
            self._was_active |= earlier.has_read
        return earlier

    def _all_children(self) -> list["RecordedJob"]:
        return [child for each in self.children.values() for child in each]

    def _listing(self, now: int) -> Any:
        lists = [{"name": name, "created": len(each),
                  "finished": len(each) - count_children(each).unfinished}
                 for name, each in self.children.items()]
        return self._steps.listing(now) | {"children": lists}

    def _has_joined(self, name: str) -> bool:
        """Children mostly finish in order, so it starts with the last."""
        return all(each.state not in UNFINISHED for each in reversed(self.children[name]))

    def _join(self, name: str) -> dict[str, int]:
        self._outcomes[name] = self._child_rows(name)
        return dict(zip(COUNTS, count_children(self.children[name])))

    def _child_rows(self, name: str) -> list[Any]:
        return [
            {"index": index, "queue": each.queue, "jobId": each.job_id, "outcome": each.state,
             "state": each.state, "result": each._failure if each.state == "dead" else each.result,
             "error": each.last_error if each.state == "dead" else None}
            for index, each in enumerate(self.children[name])]

    def _stop_step(self, name: str) -> None:
        for child in self.children[name]:
            is_owned = name in self._steps.owned and child.state != "completed"
            if is_owned or child.state in UNFINISHED:
                child._undo((self, name), False)

    def _stop_owned(self) -> None:
        for name in self._steps.owned:
            self._stop_step(name)

    def _undo(self, by: tuple["RecordedJob", str] | None, compensates: bool) -> None:
        self._cancel()
        self._is_compensated = compensates or self._is_undone and self._is_compensated
        self._is_undone, self._stopped_by = True, by or self._stopped_by
        for name, children in self.children.items():
            for child in children:
                child._undo((self, name), self._is_compensated)

    @property
    def _given_up_by(self) -> "RecordedJob | None":
        """The parent that has stopped it, unless that may yet use its result."""
        if not (self._is_undone and self._stopped_by) or self.state == "completed":
            return None
        parent, name = self._stopped_by
        steps = parent._steps
        is_awaited = name in steps.pending and parent.state in (*UNFINISHED, "dead")
        is_wanted = (
            self in parent.children.get(name, ())
            and not (parent._is_undone and (parent.state != "dead" or parent._is_stopped))
            and (name not in steps.owned or is_awaited
                 or parent.state == "dead" and name in steps.reopened()))
        return None if is_wanted else parent

    @property
    def _is_stopped(self) -> bool:
        """Whether only `force` or `restart` runs a dead job again."""
        return bool(self._compensation or self._given_up_by)

    @property
    def _stays_dead(self) -> bool:
        """Whether it or an ancestor was cancelled while dead, so that bulk retries skip it."""
        return self._is_kept_dead or bool(self._parent and self._parent._stays_dead)

    def _due_notice(self) -> "RecordedJob | None":
        if self.state in ("dead", "cancelled") and not self._notice:
            payload = {
                "queue": self.queue, "transactionId": self.id, "jobId": self.job_id, "uid": self.id,
                "state": self.state, "cause": "failed" if self.state == "dead" else "cancelled",
                "attempts": self.attempts, "error": self.last_error, "errorType": self._error_type,
                "failedStep": self._steps.failed_step, "data": self.payload, "id": self._origin,
                "headers": self.headers}
            name = f"notice:{self.id}"
            self._notice = RecordedJob(self.queue + SUFFIX, None, payload, name, name, None, 0, 0,
                                       self.headers, None, "waiting")
            self._notice._failed = self
        return self._notice

    def _take_waking_message(self) -> None:
        if not self._is_entity:  # an entity leaves it to its next job
            self._steps.take_waking_message()

    def _cancel(self) -> None:
        was_running, self._start = self.state == "running", None
        if self.state in UNFINISHED:
            self.state, self.waits_for = "cancelled", None
            self._take_waking_message()
            self._stop_owned()
        if was_running and self._delivery:
            cancel_running(self._delivery)
        for child in self._all_children() if self.state != "completed" else ():
            child._cancel()

    @property
    def _compensation(self) -> Literal["compensating", "compensated"] | None:
        if not (self.state == "dead" and self._is_undone):
            return None
        hook = self._notice.state if self._notice and self._notice._compensates else None
        if hook in (*UNFINISHED, "dead"):
            return "compensating"
        return "compensated" if hook or self._is_compensated and self._given_up_by else None

    def _revive(self, now: int, forget: Sequence[str] = (), children: bool = False,
                restart: bool = False, force: bool = False) -> None:
        if self._compensation == "compensating" and self._notice and self._notice.state == "dead":
            if not force:
                raise BrokerError("the job's failure hook has died before it could undo the steps "
                                  "(status 409)", 409, "conflict")
        elif (parent := self._given_up_by) and not (restart or force):
            raise BrokerError(f"the job was given up by its parent {parent.job_id}; retry it with "
                              "force to run it anyway (status 409)", 409, "conflict")
        elif self._compensation == "compensating" or self._compensation and not (restart or force):
            raise BrokerError("a failure hook undoes the job's steps; once it has finished, retry "
                              "with restart or force (status 409)", 409, "conflict")
        if restart and self._notice and self._notice.state in ("running", "scheduled", "retrying"):
            raise BrokerError("restart the job once its hook has finished (status 409)", 409,
                              "conflict")
        given_up = [(name, self.children[name]) for name in self._steps.owned
                    if restart or name in forget]
        if restart:
            self._restart(keeps_messages=self._is_entity)
            self.progress = None
        self._steps.repair(list(forget), now)
        for name, [child] in given_up:
            child._undo((self, name), False)
        self.state, self.failures, self._notice = "waiting", 0, None
        self._is_undone = self._is_compensated = self._is_kept_dead = False
        for copy in self._copies.values():
            if copy.state == "dead":
                copy._revive(now)
        for name in forget:
            self.children.pop(name, None)
        for child in self._all_children() if children else ():
            if child.state == "dead" and not (child._is_stopped or child._is_kept_dead):
                child._revive(now)


def count_children(jobs: list[RecordedJob]) -> ChildCounts:
    states = Counter[str](job.state for job in jobs)
    finished = [states[each] for each in COUNTS[1:]]
    return ChildCounts._make([len(jobs), *finished, len(jobs) - sum(finished)])
