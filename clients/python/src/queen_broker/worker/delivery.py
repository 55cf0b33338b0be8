"""A leased message."""
from typing import Any

from ..job import Job
from .lease import Lease


class Delivery(Job):
    """Adds what the worker needs to what handlers see."""

    def __init__(self, queue: str, message: dict[str, Any], lease: Lease) -> None:
        super().__init__(
            message["transactionId"],
            queue,
            message["partition"],
            message["data"],
            message.get("headers", {}),
            message["deliveryAttempt"],
        )
        self.partition_id: str = message["partitionId"]
        self.offset: int = message["offset"]
        self.last_delivery: bool = message.get("lastDelivery", False)
        self.lease = lease
