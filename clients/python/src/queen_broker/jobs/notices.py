"""Runs failure hooks, and defines the `FailedJob` that they receive.

When a job dies or is cancelled, the broker enqueues a *notice*: a message that describes the job,
in the queue `QUEUE$failures`. A worker consumes notices like any other jobs. For each one,
`registry` calls `route`, which builds a handler that reads the failed job's steps and calls the
hooks. In this file, `job` is therefore the delivery of the notice, and not the failed job.
"""
import inspect
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from time import time
from typing import Any, Literal, NamedTuple
from urllib.parse import urlencode

from ..base.arguments import to_json
from ..base.background import complete, result_of
from ..errors import ArgumentError, Postpone, QueenError, UnknownTask
from ..protocol.identity import Resets, first_ids, idempotency_key
from ..protocol.message import STEPS_LISTING
from .defaults import DEFAULTS, with_defaults
from .generators import is_unfinished, never_ran
from .handler_options import DeclaredHook
from .job import DEFAULT_TIMEOUT, Handler, Job, task_name
from .steps.journal import FAILURES, lacks_key
from .steps.race_names import is_late_record

SUFFIX = "$failures"
"""Appended to a queue's name, it gives the name of the queue that holds its notices."""
NO_HOOK = Handler(lambda _: None, is_async=False, timeout=DEFAULT_TIMEOUT)
"""The handler for a notice to which no hook applies. It does nothing."""

# A failing hook is retried for about four hours. The TypeScript library has the same values.
_RETRIES = 15
_BACKOFF = (1, 3600)
# The least and the most seconds by which a notice is postponed while a retry of its job is in
# progress or the job's children are stopping. Both are guesses.
_PAUSES = (0.1, 2)


class InvokedChild(NamedTuple):
    """What has become of the child of `Job.invoke`."""

    job_id: str
    state: str
    result: Any
    """As JSON, if it has completed."""
    error: str | None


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
    uncertain: Sequence[str] = ()
    """The steps that may have had their effect: they were cut off, or their value is unstorable."""
    timed_out: Sequence[str] = ()
    """The waits that have timed out. Their value in `steps` is None."""
    superseded: bool = False
    """Whether the job has been retried, or a newer job with its `job_id` may have started."""
    _origin: str | None = field(default=None, repr=False)
    """The broker's id of the job's first message, from which idempotency keys are derived."""
    _resets: Resets = field(default=Resets(), repr=False)
    """How often the job was restarted and each step forgotten. Both change idempotency keys."""
    children: Mapping[str, InvokedChild] = field(default_factory=dict, repr=False)
    """The children of `Job.invoke`, by step name. For a hook that compensates, all have stopped."""
    headers: Mapping[str, Any] = field(default_factory=dict, repr=False)

    def idempotency_key(self, name: str) -> str:
        """Returns what `Job.idempotency_key` has returned in the job."""
        return idempotency_key(self._origin, self._resets, name)

    @property
    def error_message(self) -> str | None:
        """The first line of the error's message, without the class and traceback of `error`."""
        if self.error is None:
            return None
        lines = self.error.split("\n")
        if "Traceback (" in self.error:  # the error comes last, after its causes
            # This matches "shop.Declined: no funds", also after the "  | " of an exception group.
            named = re.compile(rf"[ |]*(\S+\.)?{re.escape(self.error_type or '')}(: |$)")
            lines = list(filter(named.match, reversed(lines))) or lines[-1:]
        # Remove the class, such as "shop.Declined: " or Node's "TypeError [ERR_INVALID_URL]: ".
        return re.sub(r"^[ |]*[\w.<>]+( \[\w+\])?(: |$)", "", lines[0])


FailureHook = Callable[[FailedJob], object]


def failed_task(notice: Any) -> str | None:
    """Returns the task name of the job that a notice describes, or None if that was not a task."""
    return task_name(notice.get("data")) if isinstance(notice, dict) else None


def route(
    notice: Any, tasks: Mapping[str, Handler], of_app: Sequence[DeclaredHook], may_wait: bool
) -> Handler:
    """Returns a handler that calls the failure hooks for one notice: the task's, then the App's.

    Raises UnknownTask to leave the notice to another worker. During a deploy, for example, only the
    new code may have the task and its hook.

    of_app: The hooks that apply to every task of the App.
    may_wait: Whether the App's hooks wait for a worker that knows the task, because the task may
        have hooks too.
    """
    name = failed_task(notice)
    task = None if name is None else tasks.get(name)
    hooks = [*(task.on_failure if task else ()), *of_app]
    is_unknown_task = not task and name is not None
    if is_unknown_task and (may_wait or not hooks):
        raise UnknownTask(name)
    if not hooks or not isinstance(notice, dict):
        return NO_HOOK
    is_async = all(inspect.iscoroutinefunction(each.function) for each in hooks)

    async def call(job: Job) -> Any:
        """Calls the hooks. If any is plain, this runs without an event loop, and returns the async
        hooks as a coroutine for the worker's loop to await.
        """
        status = await _start(job, any(each.compensates for each in hooks), is_async)
        listing = await _read(job, STEPS_LISTING, is_async)
        failed = replace(_to_job(notice, name, task, listing, superseded=status != "saved"),
                         children=await _read_children(job, listing, is_async))
        # A hook must not undo the steps of a retried job, which goes on from those steps.
        due = [each.function for each in hooks if not (each.compensates and status == "retried")]
        later = [hook for hook in due if inspect.iscoroutinefunction(hook)]
        results = [_require_done(hook(failed)) for hook in due if hook not in later]

        async def finish() -> None:
            # An async hook behind a plain decorator looks plain, but has returned a coroutine.
            for result in filter(inspect.isawaitable, results):
                _require_done(await result)
            for hook in later:
                _require_done(await hook(failed))

        if is_async:
            return await finish()
        return finish() if later or any(map(inspect.isawaitable, results)) else None

    # The object that logs warnings belongs to the App, which is not known here. Its task has it.
    return Handler(lambda job: call(job) if is_async else complete(call(job)), is_async,
                   DEFAULT_TIMEOUT, retries=_RETRIES, backoff=_BACKOFF, is_hook=True,
                   warnings=task.warnings if task else None)


def _require_done(result: Any) -> Any:
    if is_unfinished(result):
        raise TypeError(never_ran("a failure hook"))
    return result


async def _start(job: Job, compensates: bool, is_async: bool) -> str:
    """Reports the start of the hooks to the broker, and returns the state of the failed job.

    The result is "superseded" if a newer job has its id, "retried" if it has been retried, and
    otherwise "saved". Raises Postpone if the hooks cannot start yet.
    """
    job_id = job.payload.get("jobId")
    if not (job_id and job._attempt):
        return "saved"
    write = to_json({"op": "hook", "name": job_id, "compensates": compensates})
    response = await result_of(job._attempt.link(job, "write", write), is_async)
    if (status := response["status"]) == "again":
        # The older the notice is, the less often it asks again.
        age = time() - job.enqueued_at.timestamp()
        raise Postpone(min(max(age / 4, _PAUSES[0]), _PAUSES[1]))
    if status not in ("saved", "superseded", "retried"):
        raise QueenError(f"cannot start the failure hooks: {response.get('error', status)}")
    return str(status)


async def _read_children(job: Job, listing: Any, is_async: bool) -> dict[str, InvokedChild]:
    """Reads the outcome of each step that has exactly one child, as an `invoke` does."""
    children = {}
    for name in (each["name"] for each in listing.get("children", ()) if each["created"] == 1):
        page = await _read(job, f"children?{urlencode({'name': name})}", is_async)
        for child in page.get("children", ()):
            result = child.get("result") if child["state"] == "completed" else None
            children[name] = InvokedChild(
                child["jobId"], child["state"] or "removed", result, child.get("error"))
    return children


async def _read(job: Job, query: str, is_async: bool) -> Any:
    """Reads the steps or children of the failed job. An untracked job has none, and gives `{}`."""
    if not (job.payload.get("uid") and job._attempt):
        return {}
    listing = await result_of(job._attempt.link(job, "notice", query), is_async)
    if lacks_key(listing):  # the broker cannot decrypt the steps
        job._tracked().journal.wait_for_key()  # raises, and the notice is delivered again later
    # A successful response always has `children`, even one that lists steps. If the failed job has
    # been removed (`notFound`), the hooks run without its steps.
    if "children" not in listing and not listing.get("notFound"):
        raise QueenError(f"cannot read the job's steps: {listing.get('error', listing['status'])}")
    return listing


def _to_job(
    notice: Any, name: str | None, task: Handler | None, listing: Any, superseded: bool
) -> FailedJob:
    """Builds the FailedJob from a notice and the broker's listing of the job's steps."""
    # Leave out the steps without a value, and those that `Job.race` saves about its late branches.
    steps = {each["name"]: each["value"] for each in listing.get("steps", ())
             if each["kind"] not in (*FAILURES, "unstorable") and not is_late_record(each["name"])}
    # These are the producer's and the broker's id of the job's first message, before any replay.
    chosen_id, origin = first_ids(notice)
    args = {} if name is None else notice["data"]["args"]
    args = with_defaults(args, steps.pop(DEFAULTS, ()))
    with suppress(ArgumentError):
        args = task.decode(args) if task else args
    get = notice.get
    has_expired = get("errorType") == "Expired" and get("state") == "dead"
    return FailedJob(chosen_id, get("jobId"), task.task if task else name, get("queue"),
                     args, get("state"), "expired" if has_expired else get("cause"), get("error"),
                     get("errorType"), get("attempts") or 0, get("failedStep"), steps,
                     listing.get("uncertain", []), listing.get("timedOut", []), superseded, origin,
                     Resets.of(listing), headers=get("headers") or {})
