"""Decides whether it is too late for a job to start, and how much time a job has.

A job *expires* if it has not started by a deadline, and then becomes a dead letter. The deadline
comes from the handler's option `expires`, or from the payload of a task: `expiresAt` is a time, and
`expiresInMs` counts from the time at which a schedule's job was due. Apart from that, the broker
may *remove* a message that has reached its queue's maximum age.

`Admission` fails the expired jobs. The scheduler and the batches take care not to hold or release
a job in a way that would lose it.
"""
import math
from time import time

from ...jobs.job import Handler, time_in
from .delivery import Delivery, timestamp

_NEAR_REMOVAL = 3600  # seconds before the maximum age; a guess


def expiry_of(job: Delivery, handler: Handler) -> str | None:
    """Returns the text of the error if the job has expired. One that has ever started cannot."""
    # Only the payload of a task is the library's own, so only it can have these two fields.
    has_own = job.task and ("expiresAt" in job.payload or "expiresInMs" in job.payload)
    if handler.expires is None and not has_own:
        return None
    has_ever_started = job.has_started or job.failures or job.has_steps
    if has_ever_started:
        return None
    start = _earliest_start(job)
    if handler.expires is not None and start - timestamp(job._created_at) > handler.expires:
        return f"the job expired, because it did not start within {handler.expires:g} s"
    if not has_own:
        return None
    # `_time_in_payload` converts the field to seconds, and returns None if it is missing or
    # invalid.
    if (at := job._time_in_payload("expiresAt")) is not None and at < start:
        return "the job expired, because it did not start in time"
    within = job._time_in_payload("expiresInMs")
    if within is not None and start - _due_at(job) > within:
        return f"the job expired, because it did not start within {within:g} s of its time"
    return None


def lifetime(job: Delivery, handler: Handler) -> float:
    """Returns the seconds from the job's entry into its queue to its expiry or removal, or inf."""
    limits = [job._settings.max_age, math.inf if handler.expires is None else handler.expires]
    if handler.task:  # `time_in` reads a field of the payload, in seconds
        if (at := time_in(job.payload, "expiresAt")) is not None:
            limits.append(at - timestamp(job._created_at))
        if (within := time_in(job.payload, "expiresInMs")) is not None:
            limits.append(_due_at(job) + within - timestamp(job._created_at))
    return min(limits)


def is_near_removal(job: Delivery) -> bool:
    """Whether the queue's maximum age could remove the message soon, if it had no lease."""
    return job.time_in_queue + _NEAR_REMOVAL >= job._settings.max_age


def _earliest_start(job: Delivery) -> float:
    """Returns the earliest time at which the job may have started: now, in a first delivery.

    The job may have started in an earlier delivery whose lease has expired, and nothing would
    record that. The time of the first delivery therefore counts.
    """
    return time() if job.attempt == 1 else timestamp(job.first_delivered_at or job._created_at)


def _due_at(job: Delivery) -> float:
    """Returns the time at which a schedule's job was due, or else the time of the job's push.

    The id of a schedule's job ends with `@` and that time. After an outage, the message is created
    later than that.
    """
    try:
        return timestamp((job._message_id or "").rpartition("@")[2])
    except ValueError:  # the id does not end with a time, so no schedule has created the job
        return timestamp(job._created_at)
