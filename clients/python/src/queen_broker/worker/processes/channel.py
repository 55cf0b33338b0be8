"""Carries messages between the supervisor and one of its child processes, over a socket pair.

A message is any Python object. It is sent as a pickle, after its length in four bytes. `supervisor`
describes the messages.
"""
import asyncio
import pickle
import socket
from contextlib import suppress
from typing import Any


class Channel:
    """One end of the connection. Use it only in the event loop that has opened it."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    @classmethod
    async def open(cls, connection: socket.socket) -> "Channel":
        return cls(*await asyncio.open_connection(sock=connection))

    def send(self, message: object) -> None:
        """Buffers a message, and returns at once."""
        data = pickle.dumps(message)
        self._writer.write(len(data).to_bytes(4, "big") + data)

    @property
    def is_behind(self) -> bool:
        """Whether earlier messages still wait in this process."""
        return self._writer.transport.get_write_buffer_size() > 0

    async def drain(self) -> None:
        """Waits while the other side is behind with reading."""
        with suppress(OSError):
            await self._writer.drain()

    async def receive(self) -> Any:
        """Returns the next message, or None when the channel is closed."""
        try:
            size = int.from_bytes(await self._reader.readexactly(4), "big")
            return pickle.loads(await self._reader.readexactly(size))
        except (asyncio.IncompleteReadError, OSError):
            return None

    def close(self) -> None:
        self._writer.close()
