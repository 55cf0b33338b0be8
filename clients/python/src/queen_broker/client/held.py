"""Sends the jobs that a transaction has held back until its commit."""
import logging
from collections.abc import Callable
from concurrent.futures import Future, wait
from typing import Any

from ..errors import BufferFullError
from ..protocol.message import Message, Receipt

log = logging.getLogger(__name__)

_WAIT = 2  # seconds; a guess


class HeldJobs:
    """What the held jobs of one producer share."""

    def __init__(self, send: Callable[[Message], Future[Receipt]]) -> None:
        self.send = send
        self._overdue: Future[Any] | None = None

    def wait_briefly(self, receipts: list[Future[Receipt]]) -> None:
        """Empties the list. A long wait would delay the transaction's other callbacks."""
        for receipt in receipts:
            if not receipt.done() and (not self._overdue or self._overdue.done()):
                if wait([receipt], _WAIT).not_done:
                    self._overdue = receipt
        receipts.clear()


class HeldJob:
    """The function that `NewJob.after_commit` receives."""

    def __init__(self, jobs: HeldJobs, message: Message) -> None:
        self._jobs = jobs
        self._message = message
        self._unconfirmed: list[Future[Receipt]] = []
        self._waits = True

    def follow(self, previous: "HeldJob") -> None:
        """No other code runs between the two, so this job waits for both, and they can share a
        request.
        """
        previous._waits, self._unconfirmed = False, previous._unconfirmed

    def __call__(self) -> Future[Receipt]:
        """Leaves an error in the result, because raising it would skip the transaction's other
        callbacks.
        """
        try:
            receipt = self._jobs.send(self._message)
        except BufferFullError as error:
            if self._unconfirmed:  # they make room
                self._jobs.wait_briefly(self._unconfirmed)
                return self()
            receipt = Future()
            receipt.set_exception(error)
        receipt.add_done_callback(self._report)
        self._unconfirmed.append(receipt)
        if self._waits:
            self._jobs.wait_briefly(self._unconfirmed)
        return receipt

    def _report(self, receipt: Future[Receipt]) -> None:
        if error := receipt.exception():
            message = self._message
            log.error("job %s of queue %s was not enqueued after its transaction: %s",
                      message.job_id or message.id, message.queue, error)
