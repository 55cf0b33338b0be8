"""Runs jobs. All of it lives in one event loop, except for plain handlers, which run in threads."""
from .worker import DEFAULT_CONCURRENCY, DEFAULT_GRACE, run_worker

__all__ = ["DEFAULT_CONCURRENCY", "DEFAULT_GRACE", "run_worker"]
