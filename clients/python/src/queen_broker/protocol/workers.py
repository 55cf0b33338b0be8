"""Lists the reports of the workers that name a queue."""
from collections.abc import Awaitable, Callable
from typing import Any
from urllib.parse import urlencode

_MAX_PAGE = 1000  # the broker's limit


async def list_workers(queue: str, read: Callable[[str], Awaitable[Any]]) -> list[Any]:
    """Returns their reports, also those of workers that are not live. `read` requests a path."""
    reports: list[Any] = []
    while True:
        query = urlencode({"queue": queue, "limit": _MAX_PAGE, "offset": len(reports)})
        page = (await read(f"workers?{query}"))["workers"]
        reports += page
        if len(page) < _MAX_PAGE:
            return reports
