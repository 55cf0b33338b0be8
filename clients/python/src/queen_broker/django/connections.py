"""The hook that gives every job working database connections."""
from collections.abc import Iterator
from typing import Any

from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.db import connections

from ..jobs.job import Job


class CheckedConnections:
    """Treats a job as Django treats a request, and also replaces connections that have broken."""

    def __init__(self, job: Job) -> None:
        self._own_thread = ThreadSensitiveContext()

    def __enter__(self) -> None:
        for connection in _open_connections():
            connection.close_if_unusable_or_obsolete()
            if connection.connection is not None and not connection.is_usable():
                connection.close()

    def __exit__(self, *_: object) -> None:
        for connection in _open_connections():
            connection.queries_log.clear()
            connection.close_if_unusable_or_obsolete()

    async def __aenter__(self) -> None:
        """The queries of an async job get a thread, and so a connection, that ends with it."""
        await self._own_thread.__aenter__()

    async def __aexit__(self, *error: Any) -> None:
        try:
            await sync_to_async(_close_all)()
        finally:
            await self._own_thread.__aexit__(*error)


def _close_all() -> None:
    for connection in _open_connections():
        connection.close()


def _open_connections() -> Iterator[Any]:
    """Omits those in a transaction, which belongs to a test that runs the job."""
    return (each for each in connections.all()
            if each.connection is not None and not each.in_atomic_block)
