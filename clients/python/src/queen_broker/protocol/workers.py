"""The reports of workers: what a broker takes, and the list of those that name a queue."""
from collections.abc import Awaitable, Callable
from typing import Any
from urllib.parse import urlencode

_MAX_PAGE = 1000  # the broker's limit


def takes_groups(features: frozenset[str]) -> bool:
    """An older broker would log a warning about the unknown field."""
    return "workerGroups" in features


def takes_labels(features: frozenset[str]) -> bool:
    return "workerLabels" in features


async def list_workers(queue: str, read: Callable[[str], Awaitable[Any]]) -> list[Any]:
    """Returns their reports, also those of workers that are not live. `read` requests a path."""
    reports: list[Any] = []
    while True:
        query = urlencode({"queue": queue, "limit": _MAX_PAGE, "offset": len(reports)})
        page = (await read(f"workers?{query}"))["workers"]
        reports += page
        if len(page) < _MAX_PAGE:
            return reports
