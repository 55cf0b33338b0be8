"""A drain ends when its pops are empty, which they also are while jobs are held back."""
import logging
from time import monotonic
from urllib.parse import urlencode

from ..errors import QueenError
from ..jobs.registry import Subscription
from ..protocol.queues import queue_path
from ..protocol.transport import Transport

log = logging.getLogger(__name__)


async def warn_of_due_jobs(transport: Transport, subscription: Subscription) -> None:
    queue, group = subscription.queue, subscription.group or ""
    path = f"{queue_path(queue)}/depth?{urlencode({'group': group, 'limit': 1})}"
    try:
        depth = await transport.request(path, expect="pending", deadline=monotonic())
    except QueenError as error:
        return log.info("cannot count the jobs that are left in queue %s: %s", queue, error)
    if (due := depth["pending"] - depth.get("delayed", 0)) > 0:
        # A cumulative queue does not count the messages apart that wait for a retry.
        kind = "unfinished message" if group else "due job"
        log.warning("the drain leaves %d %s in queue %s%s; `queenctl why` shows the cause",
                    due, kind if due == 1 else f"{kind}s", queue, group and f" for group {group}")
