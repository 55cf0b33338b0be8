"""Converts a task's arguments for each attempt, and reports conversions that are not repeatable.

A job with steps *wakes* after each wait or retry: its handler runs again from the top, and its
arguments are converted from JSON again. A validator that depends on the time or on chance can then
fail, or give other values than before. `App` creates one `Arguments` for each task.
"""
import inspect
import json
import logging
from collections.abc import Callable
from contextlib import suppress
from copy import deepcopy
from typing import Any

from ..base.arguments import Signature, to_json
from ..base.greenlets import running_loop
from ..base.round_trip import RoundTrip
from ..errors import ArgumentError
from .defaults import DEFAULTS, Default, filled, generated, restored, with_defaults
from .job import Job
from .steps.misuse import await_correction

log = logging.getLogger(__name__)

_MAX_COMPARED = 100  # how often a process checks the arguments of one workflow; a guess


class Arguments:
    """Converts the arguments of one task's jobs."""

    def __init__(self, signature: Signature, is_workflow: bool) -> None:
        self._signature = signature
        self._is_workflow = is_workflow
        self._comparisons = _MAX_COMPARED if is_workflow else 0
        """How many more times the arguments are converted twice, to compare the results."""

    def pass_to(self, function: Callable[..., Any], job: Job) -> Any:
        """Calls the task's function. Raises ArgumentError."""
        given = job.payload["args"]
        defaults: list[Default] = []
        if not (job.has_steps and job._tracked().journal.stored(DEFAULTS)):
            arguments = self._convert(job, given)
            if not (self._is_workflow and (defaults := self._generated(given, arguments))):
                return function(**self._compared(job, given, arguments))

        def call(saved: list[Default]) -> Any:
            merged = with_defaults(given, saved)
            return function(**self._compared(job, merged, self._convert(job, merged)))

        async def call_async() -> Any:
            result = call(await job.step_async(DEFAULTS, lambda: defaults))
            return await result if inspect.isawaitable(result) else result

        return call_async() if running_loop() else call(job.step(DEFAULTS, lambda: defaults))

    def _convert(self, job: Job, given: dict[str, Any]) -> dict[str, Any]:
        if not (job.has_steps and job._attempt):  # the job has no earlier conversion to repeat
            return self._signature.arguments(given)
        try:
            # A validator may change its input, which a second conversion needs.
            return self._signature.arguments(deepcopy(given) if self._comparisons > 0 else given)
        except ArgumentError as error:
            # `_raised` has the class names of the errors that the validators have raised.
            cause = f" ({', '.join(dict.fromkeys(error._raised))})" if error._raised else ""
            problem = f"{error}{cause}"
        await_correction(job._attempt, (
            f"{problem}; the arguments are converted again whenever the job wakes, so give a new "
            "one a default, and move any check that depends on the time or on other data into a "
            "step"))

    def _generated(self, given: dict[str, Any], arguments: dict[str, Any]) -> list[Default]:
        """Returns the defaults in `arguments` that a later conversion may not repeat."""
        def defaults_in(converted: dict[str, Any]) -> list[Default]:
            return list(filled(given, json.loads(to_json(converted))))

        with suppress(Exception):  # the values are not JSON, or are not valid as input
            if arguments is not given and (first := defaults_in(arguments)):
                if found := generated(first, defaults_in(self._signature.arguments(given))):
                    RoundTrip("", self._signature).check(arguments)  # JSON would lose a time zone
                    again = self._signature.arguments(with_defaults(given, found))
                    return restored(found, defaults_in(again))
        return []

    def _compared(self, job: Job, given: dict[str, Any], first: dict[str, Any]) -> dict[str, Any]:
        """Returns `first`, and warns once if a second conversion for a woken job differs."""
        if not job.has_steps or self._comparisons <= 0:
            return first
        self._comparisons -= 1
        with suppress(Exception):  # the values cannot be compared
            second = self._signature.arguments(given)
            if names := [name for name in first if to_json(first[name]) != to_json(second[name])]:
                self._comparisons = 0
                log.warning("the arguments of workflow %s convert differently each time (%s), so a "
                            "job sees other values when it wakes; create random values and times "
                            "in the producer or in a step", job.task, ", ".join(names))
        return first
