"""Background jobs and ordered consumers for Queen broker."""
from .app import App
from .errors import (
    BrokerError,
    BufferFullError,
    PermanentError,
    Postpone,
    QueenError,
    UnavailableError,
)
from .job import Interruption, Job, current_job
from .message import Receipt
from .task import Task

__all__ = [
    "App",
    "BrokerError",
    "BufferFullError",
    "Interruption",
    "Job",
    "PermanentError",
    "Postpone",
    "QueenError",
    "Receipt",
    "Task",
    "UnavailableError",
    "current_job",
]
