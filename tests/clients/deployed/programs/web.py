"""A WSGI application that enqueues the README's task, also when it is imported."""
import os
from collections.abc import Callable

from tasks import welcome

if os.environ.get("ENQUEUE_ON_IMPORT"):
    welcome.enqueue(to="admin")


def application(request: dict[str, str], respond: Callable[..., object]) -> list[bytes]:
    welcome.enqueue(to=request["PATH_INFO"])
    respond("200 OK", [])
    return [b"ok"]
