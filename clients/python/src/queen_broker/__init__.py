"""Background jobs and ordered consumers for Queen broker."""
from .app import App, TaskDefaults
from .client.admin import Group, Queue
from .client.groups import DeadLetter, GroupCounts
from .client.handle import JobHandle
from .client.output import LogLine, OutputEntry
from .client.queue_state import FoundJob, ListedJob, QueueCounts, Removal, WorkerInfo
from .client.schedules import Schedules, StoredSchedule
from .client.status import ChildCounts, JobState, JobStatus, UnreadMessage
from .client.task import Task
from .errors import (
    ArgumentError,
    BrokerError,
    BufferFullError,
    ChildFailedError,
    CodeError,
    IdConflictError,
    Interrupted,
    JobFailedError,
    JobNotFoundError,
    LostResultError,
    PartialEnqueueError,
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
from .jobs.batch import Batch
from .jobs.job import Interruption, Job, current_job
from .jobs.notices import FailedJob, InvokedChild
from .jobs.steps.children import ChildOutcome, Children
from .jobs.steps.fork import Winner
from .jobs.steps.waits import ReceivedMessage, Signal
from .jobs.stored_log import JobLogHandler
from .protocol.limits import Limit
from .protocol.message import Call, Debounce, NewJob, Receipt
from .version import __version__
from .worker import Worker

__all__ = [
    "App", "ArgumentError", "Batch", "BrokerError", "BufferFullError", "Call", "ChildCounts",
    "ChildFailedError", "ChildOutcome", "Children", "CodeError", "DeadLetter", "Debounce",
    "FailedJob", "FoundJob", "Group", "GroupCounts", "IdConflictError", "Interrupted",
    "Interruption", "InvokedChild", "Job", "JobFailedError", "JobHandle", "JobLogHandler",
    "JobNotFoundError", "JobState", "JobStatus", "Limit", "ListedJob", "LogLine", "LostResultError",
    "NewJob", "OutputEntry", "PartialEnqueueError", "PermanentError", "Postpone", "QueenError",
    "Queue", "QueueCounts", "Receipt", "ReceivedMessage", "Removal", "Retry", "Schedules", "Signal",
    "StepError", "StepOverrunError", "StepTimeoutError", "StoredSchedule", "Task", "TaskDefaults",
    "Throttled", "UnavailableError", "UnreadMessage", "ValidationError", "WaitTimeoutError",
    "Winner", "Worker", "WorkerInfo", "__version__", "current_job",
]
