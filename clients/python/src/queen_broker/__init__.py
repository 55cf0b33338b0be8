"""Background jobs and ordered consumers for Queen broker."""
from .admin import Group, Queue
from .app import App, TaskDefaults
from .batch import Batch
from .children import ChildOutcome, Children
from .errors import (
    ArgumentError,
    BrokerError,
    BufferFullError,
    ChildFailedError,
    Interrupted,
    JobFailedError,
    JobNotFoundError,
    PermanentError,
    Postpone,
    QueenError,
    Retry,
    StepError,
    StepOverrunError,
    StepTimeoutError,
    Throttled,
    UnavailableError,
    ValidationError,
    WaitTimeoutError,
)
from .groups import DeadLetter, GroupCounts
from .handle import ChildCounts, JobHandle, JobState, JobStatus, UnreadMessage
from .job import Interruption, Job, ReceivedMessage, Signal, current_job
from .limits import Limit
from .message import Call, Debounce, NewJob, Receipt
from .notices import FailedJob, InvokedChild
from .queue_state import FoundJob, ListedJob, QueueCounts, Removal, WorkerInfo
from .races import Winner
from .schedules import Schedules, StoredSchedule
from .task import Task
from .version import __version__
from .worker import Worker

__all__ = [
    "App", "ArgumentError", "Batch", "BrokerError", "BufferFullError", "Call", "ChildCounts",
    "ChildFailedError", "ChildOutcome", "Children", "DeadLetter", "Debounce", "FailedJob",
    "FoundJob", "Group", "GroupCounts", "Interrupted", "Interruption", "InvokedChild", "Job",
    "JobFailedError", "JobHandle", "JobNotFoundError", "JobState", "JobStatus", "Limit",
    "ListedJob", "NewJob", "PermanentError", "Postpone", "QueenError", "Queue", "QueueCounts",
    "Receipt", "ReceivedMessage", "Removal", "Retry", "Schedules", "Signal", "StepError",
    "StepOverrunError", "StepTimeoutError", "StoredSchedule", "Task", "TaskDefaults", "Throttled",
    "UnavailableError", "UnreadMessage", "ValidationError", "WaitTimeoutError", "Winner", "Worker",
    "WorkerInfo", "__version__", "current_job",
]
