"""Converts a task's arguments for each attempt, and reports conversions that are not repeatable.

A job with steps *wakes* after each wait or retry: its handler runs again from the top, and its
arguments are converted from JSON again. A validator or default that depends on the time or on
chance can then fail, or give other values than before. `App` creates one `Arguments` for each task.
"""
import logging
from contextlib import suppress
from copy import deepcopy
from typing import Any

from ..base.arguments import Signature, to_json
from ..errors import ArgumentError
from .job import Job

log = logging.getLogger(__name__)

_MAX_COMPARED = 100  # how often a process checks the arguments of one workflow; a guess


class Arguments:
    """Converts the arguments of one task's jobs."""

    def __init__(self, signature: Signature, is_workflow: bool) -> None:
        self._signature = signature
        self._comparisons = _MAX_COMPARED if is_workflow else 0
        """How many more times the arguments are converted twice, to compare the results."""

    def of(self, job: Job) -> dict[str, Any]:
        """Returns the keyword arguments for the task's function. Raises ArgumentError."""
        given = job.payload["args"]
        if not job.has_steps:  # the job has saved nothing that depends on an earlier conversion
            return self._signature.arguments(given)
        # The second conversion gets a copy, in case a validator changes `given` during the first.
        copy = deepcopy(given) if self._comparisons > 0 else None
        try:
            arguments = self._signature.arguments(given)
        except ArgumentError as error:
            # `_raised` has the class names of the errors that the validators have raised.
            cause = f" ({', '.join(dict.fromkeys(error._raised))})" if error._raised else ""
            raise ArgumentError(
                f"{error}{cause}; the arguments are converted again whenever the job wakes, so "
                "move any check that depends on the time or on other data into a step") from None
        if copy is not None:
            self._compare(job, arguments, copy)
        return arguments

    def _compare(self, job: Job, first: dict[str, Any], given: dict[str, Any]) -> None:
        """Converts the arguments a second time, and warns once if the result is not `first`."""
        self._comparisons -= 1
        with suppress(Exception):  # the values cannot be compared
            second = self._signature.arguments(given)
            if names := [name for name in first if to_json(first[name]) != to_json(second[name])]:
                self._comparisons = 0
                log.warning("the arguments of workflow %s convert differently each time (%s), so a "
                            "job sees other values when it wakes; create random values and times "
                            "in the producer or in a step", job.task, ", ".join(names))
