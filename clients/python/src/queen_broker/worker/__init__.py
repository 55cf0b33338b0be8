"""The worker, which takes jobs from the broker and runs their handlers.

A job passes through the folders `fetch`, `schedule`, `run` and `report`; clients/README.md has the
diagram. These parts run in the *control loop*, an event loop in a thread of its own. Pops, lease
renewals, acks and timeouts therefore go on even while a handler blocks its thread.
"""
from .common.options import DEFAULT_CONCURRENCY, DEFAULT_GATHER, DEFAULT_GRACE, WorkerOptions
from .worker import Worker

__all__ = ["DEFAULT_CONCURRENCY", "DEFAULT_GATHER", "DEFAULT_GRACE", "Worker", "WorkerOptions"]
