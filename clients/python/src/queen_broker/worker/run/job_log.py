"""Logs a line at the start and at the end of each job, for the option `log_jobs`.

The pool and `Endings` call it. Arguments and results are left out, because they may be secret.
"""
import logging
import sys

from ...jobs.job import Job
from ...protocol.message import CONTINUE
from ..report.outcome import RELEASED, Outcome

log = logging.getLogger("queen_broker.jobs")

_ENDINGS = {"completed": "completed", "failed": "failed", "dlq": "failed",
            "postponed": "was postponed", "suspended": "began to wait"}


def is_wanted(log_jobs: bool | None) -> bool:
    """Returns the option `log_jobs` or, if it is unset, whether standard error is a terminal."""
    try:
        return sys.stderr.isatty() if log_jobs is None else log_jobs
    except (AttributeError, ValueError):  # an application may replace or close the stream
        return False


def started(job: Job) -> None:
    _write(f"{job} started attempt {job.attempt}")


def ended(job: Job, outcome: Outcome, seconds: float) -> None:
    _write(f"{job} {ending_of(outcome)} after {seconds:.3f} s")


def ending_of(outcome: Outcome) -> str:
    """Returns the words for an outcome, such as "was postponed". Stored logs use them too."""
    # A workflow that calls `continue_with` is suspended too, under a wait with a reserved name.
    if "wait" in outcome:
        wait_name, _ = outcome["wait"]
        if wait_name == CONTINUE:
            return "continued"
    # A release has the status "postponed" too, but no delay.
    return "was released" if outcome == RELEASED else _ENDINGS[outcome["status"]]


def _write(line: str) -> None:
    """Logs a line, or prints it if logging has no handler and would drop it."""
    if log.hasHandlers():
        log.info("%s", line)
    else:
        print(line, file=sys.stderr)
