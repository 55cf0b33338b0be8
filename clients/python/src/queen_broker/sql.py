"""Stages a message in the caller's transaction. A broker relays it after the commit."""
import inspect
from typing import Any, Protocol


class SqlConnection(Protocol):
    """A psycopg connection or cursor, plain or async, on the broker's database."""

    def execute(self, query: Any, params: Any, /) -> object:
        ...


def stage(connection: SqlConnection, item: str, tenant: str | None) -> None:
    result = _execute(connection, item, tenant)
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError("an async connection needs enqueue_async or push_async")


async def stage_async(connection: SqlConnection, item: str, tenant: str | None) -> None:
    result = _execute(connection, item, tenant)
    if inspect.isawaitable(result):
        await result


def _execute(connection: SqlConnection, item: str, tenant: str | None) -> object:
    items = f"[{item}]"
    if tenant:
        query = "SELECT queen.enqueue_for_tenant(%s::uuid, %s::jsonb)"
        return connection.execute(query, (tenant, items))
    return connection.execute("SELECT queen.enqueue_batch(%s::jsonb)", (items,))
