"""Gives the worker's modules their loggers."""
import logging

_WORKER = __package__.rpartition(".")[0]


def worker_logger(name: str) -> logging.Logger:
    """Returns the logger `queen_broker.worker.NAME`.

    Programs configure loggers by name, so a name stays the same when its code moves to another
    file. Assign the result to `log`, where `enable_own_loggers` finds it.
    """
    return logging.getLogger(f"{_WORKER}.{name}")
