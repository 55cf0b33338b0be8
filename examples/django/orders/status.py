"""Keeps a status row for each job, however the job ends."""
from collections.abc import Iterator

from queen_broker import FailedJob, Job, NewJob
from queen_broker.django import app

from .models import JobRow


@app.around_enqueue
def create_row(job: NewJob) -> Iterator[None]:
    JobRow.objects.get_or_create(id=job.job_id or job.id, defaults={"queue": job.queue})
    yield


@app.around_run
def update_row(job: Job) -> Iterator[None]:
    if job.task:  # a failure hook has none; a schedule's job gets its row here
        JobRow.objects.update_or_create(
            id=job.job_id, defaults={"queue": job.queue, "state": "started", "error": ""})
    yield
    JobRow.objects.filter(id=job.job_id).update(state="waiting" if job.waits_for else "completed")


@app.on_failure
def end_row(job: FailedJob) -> None:
    JobRow.objects.filter(id=job.job_id).update(state=job.state, error=job.error_type or "")
