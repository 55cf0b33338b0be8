"""Runs jobs.

The control loop has a thread of its own, so pops, renewals, acks and timeouts do not depend on what
handlers do. It passes each job to a runner: `local` has threads and the caller's event loop, and
`processes` has child processes, each with a local runner.
"""
from .host import Worker
from .options import DEFAULT_CONCURRENCY, DEFAULT_GATHER, DEFAULT_GRACE, WorkerOptions

__all__ = ["DEFAULT_CONCURRENCY", "DEFAULT_GATHER", "DEFAULT_GRACE", "Worker", "WorkerOptions"]
