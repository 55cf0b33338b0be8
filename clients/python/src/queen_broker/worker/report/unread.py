"""Warns when a job has completed without receiving all the messages that were sent to it.

Such messages expire with the job, which their sender probably does not expect. `Acks` calls this
for a job whose outcome has `has_mail`.
"""
from contextlib import suppress
from time import monotonic

from ...errors import QueenError
from ...protocol.message import job_path
from ...protocol.transport import Transport
from ..common.delivery import Delivery
from ..common.logs import worker_logger

log = worker_logger("unread")

_TIMEOUT = 2  # seconds; a guess


async def warn_of_unread(transport: Transport, job: Delivery) -> None:
    """Reads the job's status, and warns of unread messages. A failed request is ignored.

    Call it after the job's ack, because a message can arrive until then.
    """
    with suppress(QueenError):
        status = await transport.request(job_path(job.queue, job.job_id or ""), expect="state",
                                         deadline=monotonic() + _TIMEOUT)
        # An *entity* is a job that has been sent a message with `start`. It loses no messages,
        # because they pass to the next job with its id.
        has_unread = status["state"] == "completed" and status.get("unreadMessages")
        if has_unread and not status["entity"]:
            log.warning("%s has completed with %d unread messages, which expire with it; send them "
                        "with `start`, so that another job receives them", job,
                        status["unreadMessages"])
