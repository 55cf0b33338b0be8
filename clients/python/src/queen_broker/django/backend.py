"""A backend for the tasks framework of Django 6."""
import hashlib
import inspect
import math
import re
import secrets
import traceback
from dataclasses import replace
from datetime import datetime, timedelta
from time import time
from typing import Any

from asgiref.sync import sync_to_async
from django.conf import settings
from django.tasks import task_backends
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.base import TaskContext, TaskError, TaskResult, TaskResultStatus
from django.tasks.exceptions import TaskResultDoesNotExist
from django.tasks.signals import task_enqueued, task_finished, task_started
from django.utils import timezone
from django.utils.json import normalize_json

from ..base.background import complete
from ..client.status import JobStatus
from ..client.task import Task
from ..errors import JobNotFoundError, Postpone, decisive, is_permanent
from ..jobs.job import current_job
from .project import app

_STATUSES = {
    "running": TaskResultStatus.RUNNING,
    "completed": TaskResultStatus.SUCCESSFUL,
    **dict.fromkeys(("dead", "cancelled", "removed"), TaskResultStatus.FAILED),
}
_RAISED = re.compile(r"^([\w.]+)(?::|$)", re.MULTILINE)
_OPTIONS = re.compile(r"_([0-9a-f]+)_([0-9a-f]+)$")
_LOWEST_PRIORITY = -100  # Django's
_EPOCH = datetime.fromisoformat("1970-01-01T00:00+00:00")
_MAX_STAGED = 60  # seconds for which an unknown job may still be in its transaction; a guess

# Django has a backend object for each thread, but a task is declared once.
_declared: dict[str, tuple[Any, "QueenBackend", Task[..., Any, Any]]] = {}
_keys: dict[tuple[str, str, str], str] = {}
"""Of `_declared`, by the backend's alias, the function's path and the queue."""


class QueenBackend(BaseTaskBackend):
    """Each of Django's tasks becomes a tracked task. OPTIONS are arguments for `App.task`."""

    supports_async_task = supports_defer = supports_get_result = supports_priority = True

    def validate_task(self, task: Any) -> None:
        """Django calls this when a task is defined. `using` may change its backend and queue."""
        super().validate_task(task)
        if (self.alias, task.module_path, task.queue_name) not in _keys:
            others = [task_backends[alias] for alias in task_backends if alias != self.alias]
            for backend in [self, *(each for each in others if isinstance(each, QueenBackend))]:
                for queue in backend.queues or [task.queue_name]:
                    backend._declare(task, queue)

    def _declare(self, task: Any, queue: str) -> None:
        if (place := (self.alias, task.module_path, queue)) not in _keys:
            name = task.module_path
            if _key(name, queue) in _declared:  # by another backend, with other options
                name += f"@{self.alias}"
            # A running worker cannot take another queue, to which `using` may still send a job.
            is_late = app._registry.workers > 0 and queue not in app._registry.task_queues
            declare = app.task(queue=queue, name=name, track=True, remote=is_late, **self.options)
            _keys[place] = _key(name, queue)
            _declared[_keys[place]] = task, self, declare(self._handler(task))

    def enqueue(self, task: Any, args: Any, kwargs: Any) -> Any:
        self.validate_task(task)
        key = _keys[self.alias, task.module_path, task.queue_name]
        result_id = _new_id(key, task)
        now = timezone.now()
        result = self._result(task, result_id, JobStatus("waiting", created_at=now), args, kwargs)
        _declared[key][2].options(
            id=result_id, priority=max(math.ceil(task.priority / 20), 0),
            delay=max((task.run_after or now) - now, timedelta()),
        ).enqueue(result.args, result.kwargs)
        task_enqueued.send(type(self), task_result=result)
        return result

    def get_result(self, result_id: str) -> Any:
        try:
            key, timestamp, _ = result_id.split("-")
            task, backend, declared = _declared[key]
            age = time() - int(timestamp, 16)
        except (KeyError, ValueError):
            raise TaskResultDoesNotExist(result_id) from None
        try:
            status = app.job(declared.queue, result_id).status(with_args=True)
        except JobNotFoundError:
            if age > _MAX_STAGED:
                raise TaskResultDoesNotExist(result_id) from None
            status = JobStatus("staged")
        task = backend._as_enqueued(task, declared.queue, result_id)
        return backend._result(task, result_id, status, **status.args or {})

    def _handler(self, task: Any) -> Any:
        async def run(args: Any, kwargs: Any) -> Any:
            return await self._attempt(task, args, kwargs, is_async)

        is_async = inspect.iscoroutinefunction(task.func)
        return run if is_async else lambda args, kwargs: complete(run(args, kwargs))

    async def _attempt(self, task: Any, args: Any, kwargs: Any, is_async: bool) -> object:
        """Runs the task between Django's signals. Never suspends unless `is_async`."""
        job = current_job()
        task = self._as_enqueued(task, job.queue, job.job_id or "")
        running = JobStatus("running", job.attempt, created_at=job.enqueued_at,
                            started_at=timezone.now())

        async def send(notify: Any, **fields: Any) -> Any:
            result = self._result(task, job.job_id, replace(running, **fields), args, kwargs)
            if is_async:  # a receiver may use the database
                await sync_to_async(notify)(type(self), task_result=result)
            else:
                notify(type(self), task_result=result)
            return result

        finish = task_finished.send_robust  # the error of a receiver must not repeat the task
        started = await send(task_started.send)
        context = [TaskContext(task_result=started)] if task.takes_context else []
        try:
            returned = task.func(*context, *args, **kwargs)
            value = normalize_json(await returned if is_async else returned)
        except (Exception, SystemExit) as error:
            cause = decisive(error)
            returns = job.waits_for or isinstance(cause, Postpone)
            is_final = is_permanent(cause) or not (
                job._attempt and job._attempt.handler.may_retry(cause))
            if not returns and (job.last_attempt or is_final):
                await send(finish, state="dead", finished_at=timezone.now(),
                           last_error=traceback.format_exc())
            raise
        if not job.waits_for:
            await send(finish, state="completed", finished_at=timezone.now(), result=value)
        return value

    def _as_enqueued(self, task: Any, queue: str, result_id: str) -> Any:
        """Repeats the producer's `using`. The id of a stored job may lack the options."""
        options = {}
        if match := _OPTIONS.search(result_id):
            priority, due = (int(each, 16) for each in match.groups())
            run_after = _in_django(_EPOCH + timedelta(microseconds=due)) if due else None
            options = {"priority": priority + _LOWEST_PRIORITY, "run_after": run_after}
        return replace(task, backend=self.alias, queue_name=queue, **options)

    def _result(
        self, task: Any, result_id: str | None, status: JobStatus, args: Any = (),
        kwargs: Any = None,
    ) -> Any:
        errors = [each["error"] for each in status.errors] or filter(None, [status.last_error])
        started_at = _in_django(status.started_at)
        result = TaskResult(
            task=task, id=result_id, status=_STATUSES.get(status.state, TaskResultStatus.READY),
            enqueued_at=_in_django(status.created_at), started_at=started_at,
            last_attempted_at=started_at, finished_at=_in_django(status.finished_at), args=args,
            kwargs=kwargs or {}, backend=self.alias, errors=list(map(_to_error, errors)),
            worker_ids=["queen"] * status.attempts)
        object.__setattr__(result, "_return_value", status.result)  # as Django's own backends do
        return result


def _key(name: str, queue: str) -> str:
    return hashlib.sha256(f"{name}:{queue}".encode()).hexdigest()[:16]


def _new_id(key: str, task: Any) -> str:
    """The id is all that `get_result` receives, so it carries the options of `using`.

    Django promises fewer than 64 characters.
    """
    due = max(round(task.run_after.timestamp() * 1e6), 0) if task.run_after else 0
    priority = int(task.priority) - _LOWEST_PRIORITY
    return f"{key}-{int(time()):x}-{secrets.token_hex(10)}_{priority:x}_{due:x}"


def _in_django(moment: datetime | None) -> datetime | None:
    """Without USE_TZ, Django's times are local and have no zone."""
    is_converted = moment and not settings.USE_TZ and timezone.is_aware(moment)
    return timezone.make_naive(moment) if is_converted else moment


def _to_error(text: str) -> Any:
    """A timeout or a crash has no traceback, and so no class."""
    names = _RAISED.findall(text.rpartition('  File "')[2]) if text.startswith("Traceback") else []
    name = names[0] if names else "Exception"
    return TaskError(exception_class_path=name if "." in name else f"builtins.{name}",
                     traceback=text)
