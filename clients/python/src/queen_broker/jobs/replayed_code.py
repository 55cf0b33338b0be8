"""Keeps a workflow from enqueueing in the code that it replays."""
from .current import running_job
from .interruption import IN_MIDDLEWARE
from .steps.misuse import await_correction
from .steps.states import ENCLOSING


def is_in_workflow() -> bool:
    job = running_job()
    return bool(job and job._attempt and job._attempt.handler.is_workflow)


def require_step(action: str) -> None:
    """Postpones the caller's job if that is a workflow and the caller is outside its steps.

    action: A verb, such as "enqueue".
    """
    job = running_job()
    if not job or not (attempt := job._attempt) or not attempt.handler.is_workflow:
        return
    if not (attempt.ended or ENCLOSING.get() or IN_MIDDLEWARE.get()):
        await_correction(attempt, f"a workflow can {action} only inside a step, because it repeats "
                                  "the rest whenever it wakes; move the call into job.step")
