"""Asks for the signal "approved" or "rejected", with two reminders."""
from contextlib import suppress

from services import app, mail

from queen_broker import StepTimeoutError, current_job


@app.workflow(queue="workflows")
def approval(approver: str) -> str:
    job = current_job()
    for subject in ("Please decide", "Reminder", "Last reminder"):
        job.step(subject, lambda: mail(approver, subject))
        with suppress(StepTimeoutError):
            return job.wait_for_any(f"after {subject}", ["approved", "rejected"], timeout="2d").name
    return "expired"
