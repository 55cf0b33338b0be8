"""Stages messages in the caller's transaction. A broker relays it after the commit.

Drivers are recognized by the names of their classes, so the library imports none of them.
"""
import inspect
import re
import sys
from collections.abc import Callable, Mapping
from contextlib import suppress
from time import time
from typing import Any, NamedTuple

SqlConnection = object
"""A connection of psycopg, asyncpg, SQLAlchemy or Django, or a function of (sql, params)."""

IDENTITY = "extract(epoch FROM pg_postmaster_start_time())::text || '/' || current_database()"
"""Tells a database from its copies. A broker reports the same of its own."""

_NOT_IN_JSONB = re.compile(r"(?<!\\)(?:\\\\)*\\u(?:0000|d[89a-f])")
_POOLS = ("Pool", "Engine", "AsyncEngine", "ConnectionPool", "AsyncConnectionPool",
          "AbstractConnectionPool", "sessionmaker", "async_sessionmaker")


class Staged(NamedTuple):
    at: float
    """The Unix time on the database's clock."""
    database: str | None = None
    """Its `IDENTITY`, unless the connection has returned no result."""


def check(connection: SqlConnection, item: str) -> None:
    """Finds the errors that would abort the caller's transaction, or bypass it."""
    if any(each.__name__ in _POOLS for each in type(connection).__mro__):
        raise TypeError(f"{type(connection).__name__} is not in a transaction; "
                        "pass one of its connections or sessions")
    if _NOT_IN_JSONB.search(item):
        raise ValueError("a job with a NUL character or a lone surrogate cannot be enqueued in a "
                         "transaction, because PostgreSQL's jsonb cannot hold one")


async def stage(
    connection: SqlConnection, items: str, tenant: str | None, is_async: bool
) -> Staged:
    """`items` are separated by commas."""
    result = _execute(connection, items, tenant)
    if not inspect.isawaitable(result):
        return _read(result)
    if is_async:
        return _read(await result)
    if inspect.iscoroutine(result):
        result.close()
    raise TypeError("an async connection needs enqueue_async or push_async")


def _execute(connection: Any, items: str, tenant: str | None) -> object:
    params = (tenant, f"[{items}]") if tenant else (f"[{items}]",)

    def query(placeholder: Callable[[int], str] = lambda _: "%s") -> str:
        # The parameters are declared as text, so that no driver encodes the JSON again.
        first, last = (f"CAST({placeholder(n)} AS text)" for n in (1, len(params)))
        call = f"enqueue_for_tenant({first}::uuid, " if tenant else "enqueue_batch("
        return (f"SELECT extract(epoch FROM clock_timestamp())::text || ' ' || {IDENTITY} "
                f"FROM queen.{call}{last}::jsonb)")

    packages = {each.__module__.partition(".")[0] for each in type(connection).__mro__}
    if "sqlalchemy" in packages:
        text = sys.modules["sqlalchemy"].text(query(":p{}".format))
        return connection.scalar(text, {f"p{n}": each for n, each in enumerate(params, 1)})
    if "asyncpg" in packages:
        return connection.fetchval(query("${}".format), *params)
    if hasattr(connection, "fetchone") and hasattr(connection, "connection"):
        connection = connection.connection  # the caller may still be reading from its cursor
    if hasattr(connection, "execute"):
        return connection.execute(query(), params)
    if hasattr(connection, "cursor"):
        with connection.cursor() as cursor:
            cursor.execute(query(), params)
            return cursor.fetchone()
    if callable(connection):
        return connection(query(), params)
    raise TypeError(f"{type(connection).__name__} is not a known kind of connection; "
                    "pass a function of (sql, params) that runs a statement on it")


def _read(result: Any) -> Staged:
    """Bypasses the caller's row factory. A pipeline or a function may have no result."""
    if raw := getattr(result, "pgresult", None):
        result = raw.get_value(0, 0)
    elif isinstance(result, (Mapping, tuple, list)):
        result = next(iter(result.values() if isinstance(result, Mapping) else result), None)
    with suppress(ValueError):
        if isinstance(result, (str, bytes)):
            at, database = (result if isinstance(result, str) else result.decode()).split(" ", 1)
            return Staged(float(at), database)
    return Staged(time())
