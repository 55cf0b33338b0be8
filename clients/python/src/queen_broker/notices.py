"""Failure hooks. The broker enqueues a notice for each job that dies or is cancelled."""
import inspect
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Literal

from .background import complete, result_of
from .errors import ArgumentError, QueenError, UnknownTask, ValidationError
from .job import DEFAULT_TIMEOUT, Handler, Job, task_name
from .journal import FAILURES, lacks_key

SUFFIX = "$failures"
"""Of the queue that has another's notices."""
NO_HOOK = Handler(lambda _: None, False, DEFAULT_TIMEOUT)

# About four hours. The TypeScript library has the same values.
_RETRIES = 15
_BACKOFF = (1, 3600)


@dataclass(frozen=True)
class FailedJob:
    """A job that has ended as dead or cancelled."""

    id: str
    job_id: str | None
    task: str | None
    """The task's current name, or None if the payload was not a task."""
    queue: str
    args: Mapping[str, Any] = field(repr=False)
    """As the handler would get them or, if they are not valid, as JSON."""
    state: Literal["dead", "cancelled"]
    cause: Literal["failed", "expired", "cancelled"]
    error: str | None
    error_type: str | None
    attempts: int
    failed_step: str | None
    steps: Mapping[str, Any] = field(repr=False)
    """The values of the finished steps and waits by their names, as JSON."""

    @property
    def error_message(self) -> str | None:
        """The first line of the error's message, without the class and traceback of `error`."""
        if self.error is None:
            return None
        lines = self.error.split("\n")
        if "Traceback (" in self.error:  # the error comes last, after its causes
            named = re.compile(rf"[ |]*(\S+\.)?{re.escape(self.error_type or '')}(: |$)")
            lines = list(filter(named.match, reversed(lines))) or lines[-1:]
        return re.sub(r"^[ |]*[\w.<>]+( \[\w+\])?(: |$)", "", lines[0])


FailureHook = Callable[[FailedJob], object]


def route(notice: Any, tasks: Mapping[str, Handler], of_app: Sequence[FailureHook]) -> Handler:
    """Returns a handler that calls the hooks. Raises UnknownTask."""
    name = task_name(notice.get("data")) if isinstance(notice, dict) else None
    task = None if name is None else tasks.get(name)
    hooks = [*(task.on_failure if task else ()), *of_app]
    if not hooks and not task and name is not None:
        raise UnknownTask(name)
    if not hooks or not isinstance(notice, dict):
        return NO_HOOK
    is_async = all(map(inspect.iscoroutinefunction, hooks))

    async def call(job: Job) -> Any:
        """A plain handler leaves the async hooks to the worker's event loop."""
        failed = _to_job(notice, name, task, await _read_steps(job, is_async))
        later = [hook for hook in hooks if inspect.iscoroutinefunction(hook)]
        results = [hook(failed) for hook in hooks if hook not in later]

        async def finish() -> None:
            for result in filter(inspect.isawaitable, results):  # of a plain decorator
                await result
            for hook in later:
                await hook(failed)

        if is_async:
            return await finish()
        return finish() if later or any(map(inspect.isawaitable, results)) else None

    return Handler(lambda job: call(job) if is_async else complete(call(job)), is_async,
                   DEFAULT_TIMEOUT, retries=_RETRIES, backoff=_BACKOFF, is_hook=True)


async def _read_steps(job: Job, is_async: bool) -> dict[str, Any]:
    if not (job.payload.get("uid") and job._attempt):
        return {}
    listing = await result_of(job._attempt.link(job, "notice", ""), is_async)
    if lacks_key(listing):
        job._tracked().journal.wait_for_key()
    if "steps" not in listing and not listing.get("notFound"):
        raise QueenError(f"cannot read the job's steps: {listing.get('error', listing['status'])}")
    return {each["name"]: each["value"] for each in listing.get("steps", ())
            if each["kind"] not in FAILURES}


def _to_job(notice: Any, name: str | None, task: Handler | None, steps: Any) -> FailedJob:
    args = {} if name is None else notice["data"]["args"]
    with suppress(ArgumentError, ValidationError):
        args = task.decode(args) if task else args
    get = notice.get
    has_expired = get("errorType") == "Expired" and get("state") == "dead"
    return FailedJob(get("transactionId"), get("jobId"), task.task if task else name, get("queue"),
                     args, get("state"), "expired" if has_expired else get("cause"), get("error"),
                     get("errorType"), get("attempts") or 0, get("failedStep"), steps)
