"""Background jobs and ordered consumers for Queen broker."""
from .app import App
from .errors import (
    BrokerError,
    BufferFullError,
    JobFailedError,
    JobNotFoundError,
    PermanentError,
    Postpone,
    QueenError,
    StepError,
    StepTimeoutError,
    UnavailableError,
    ValidationError,
    WaitTimeoutError,
)
from .handle import JobHandle, JobState, JobStatus
from .job import Interruption, Job, current_job
from .message import Call, Debounce, NewJob, Receipt
from .steps import ChildOutcome, Children
from .task import Task
from .version import __version__ as __version__
from .worker import Worker

__all__ = [
    "App", "BrokerError", "BufferFullError", "Call", "ChildOutcome", "Children", "Debounce",
    "Interruption", "Job", "JobFailedError", "JobHandle", "JobNotFoundError", "JobState",
    "JobStatus", "NewJob", "PermanentError", "Postpone", "QueenError", "Receipt", "StepError",
    "StepTimeoutError", "Task", "UnavailableError", "ValidationError", "WaitTimeoutError",
    "Worker", "current_job",
]
