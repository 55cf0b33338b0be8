"""Checks the private names of other packages, which any release of those packages may change.

clients/README.md lists each name, and what the library does without it.
"""
import inspect
import logging
from functools import cache
from typing import Any

log = logging.getLogger(__name__)


@cache
def warn_of_change(name: str, consequence: str) -> None:
    """Logs once that a private name is missing or has another shape."""
    log.warning("%s is missing or has changed, so %s; a newer queen-broker may support this "
                "version", name, consequence)


def takes(function: Any, arguments: int) -> bool:
    """Whether `function` can be called with so many positional arguments."""
    try:
        inspect.signature(function).bind(*[None] * arguments)
    except TypeError:
        return False
    except ValueError:  # a function in native code need not publish its signature
        pass
    return True
