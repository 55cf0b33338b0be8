"""Messages between the supervisor and one of its children."""
import asyncio
import pickle
import socket
from contextlib import suppress
from typing import Any


class Channel:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    @classmethod
    async def open(cls, connection: socket.socket) -> "Channel":
        return cls(*await asyncio.open_connection(sock=connection))

    def send(self, message: object) -> None:
        data = pickle.dumps(message)
        self._writer.write(len(data).to_bytes(4, "big") + data)

    async def drain(self) -> None:
        """Waits while the other side is behind with reading."""
        with suppress(OSError):
            await self._writer.drain()

    async def receive(self) -> Any:
        """Returns None when the channel is closed."""
        try:
            size = int.from_bytes(await self._reader.readexactly(4), "big")
            return pickle.loads(await self._reader.readexactly(size))
        except (asyncio.IncompleteReadError, OSError):
            return None

    def close(self) -> None:
        self._writer.close()
