"""Tasks that use the database."""
import django
from asgiref.sync import sync_to_async
from django.contrib.contenttypes.models import ContentType  # noqa: F401 (needs django.setup)
from django.db import connection
from report import SETTINGS, emit

from queen_broker import Postpone, current_job
from queen_broker.django import app


@app.task(queue=SETTINGS["queue"])
def query(n=None):
    with connection.cursor() as cursor:
        cursor.execute("SELECT pg_backend_pid()")
        emit("end", n=n, session=cursor.fetchone()[0])


@app.task(queue=SETTINGS["queue"])
async def query_async(n=None):
    await sync_to_async(query.__wrapped__)(n)


if django.VERSION >= (6,):
    from django.tasks import TaskResult, signals, task

    postponements = [Postpone(0)]

    def record(task_result: TaskResult, **_: object) -> None:
        connection.cursor().close()
        emit("finished", task=task_result.task.name, status=task_result.status,
             priority=task_result.task.priority,
             is_timed=task_result.enqueued_at <= task_result.finished_at)
        raise RuntimeError("the error of a receiver does not fail the task")

    signals.task_finished.connect(record)

    @task(queue_name=SETTINGS["queue"])
    def patient() -> None:
        current_job().sleep("pause", 0)
        if postponements:
            raise postponements.pop()

    @task(queue_name=SETTINGS["queue"], takes_context=True)
    def divide(context, a, b=1):
        return [a / b, context.attempt]

    @task(queue_name=SETTINGS["queue"])
    def leave():
        raise SystemExit(3)

    @task(queue_name=SETTINGS["queue"])
    async def greet(name):
        return f"hello {name}"
