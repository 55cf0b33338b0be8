"""Background jobs and ordered consumers for Queen broker."""
from .app import App
from .children import ChildOutcome, Children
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
from .handle import ChildCounts, JobHandle, JobState, JobStatus
from .job import Interruption, Job, Signal, current_job
from .message import Call, Debounce, NewJob, Receipt
from .task import Task
from .version import __version__
from .worker import Worker

__all__ = [
    "App", "BrokerError", "BufferFullError", "Call", "ChildCounts", "ChildOutcome", "Children",
    "Debounce", "Interruption", "Job", "JobFailedError", "JobHandle", "JobNotFoundError",
    "JobState", "JobStatus", "NewJob", "PermanentError", "Postpone", "QueenError", "Receipt",
    "Signal", "StepError", "StepTimeoutError", "Task", "UnavailableError", "ValidationError",
    "WaitTimeoutError", "Worker", "__version__", "current_job",
]
