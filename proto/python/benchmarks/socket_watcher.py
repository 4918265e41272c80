"""A minimal watcher on plain TLS sockets. It makes the same requests as the SDK with a small part of the CPU time."""

import asyncio
import json
import random
import ssl
from collections.abc import AsyncGenerator
from typing import Any

_Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]
_FAILURES = (OSError, asyncio.IncompleteReadError)


class SocketWatcher:
    def __init__(self, addresses: list[str], context: ssl.SSLContext, token: str) -> None:
        self._ports = [int(address.rpartition(":")[2]) for address in addresses]
        self._node = random.randrange(len(addresses))
        self._context = context
        self._token = token
        self._reads: _Connection | None = None

    async def versions(self, prefix: str, after: int) -> AsyncGenerator[int, None]:
        while True:
            connection = None
            try:
                connection = await self._connect()
                await self._request(connection, f"watch?prefix={prefix}&after_index={after}")
                # The other lines belong to the chunked encoding.
                async for line in connection[0]:
                    if line.startswith(b"{"):
                        event = json.loads(line)
                        if "problem" in event:
                            break
                        after = event["index"]
                        for version in event["versions"]:
                            yield version
            except _FAILURES:
                pass
            finally:
                if connection:
                    connection[1].transport.abort()
            await self._fail_over()

    async def read(self, path: str) -> tuple[int, str]:
        while True:
            try:
                self._reads = self._reads or await self._connect()
                await self._request(self._reads, f"secrets/{path}")
                answer: dict[str, Any] = json.loads(await self._reads[0].readuntil(b"\n"))
                return answer["version"]["version"], answer["value"]
            except _FAILURES:
                await self.close()
                await self._fail_over()

    async def close(self) -> None:
        if self._reads:
            self._reads[1].transport.abort()
        self._reads = None

    async def _connect(self) -> _Connection:
        return await asyncio.open_connection("127.0.0.1", self._ports[self._node], ssl=self._context)

    async def _request(self, connection: _Connection, target: str) -> None:
        headers = f"host: localhost\r\nauthorization: Bearer {self._token}"
        connection[1].write(f"GET /api/v1/environments/development/{target} HTTP/1.1\r\n{headers}\r\n\r\n".encode())
        if not (await connection[0].readuntil(b"\r\n\r\n")).startswith(b"HTTP/1.1 200"):
            raise ConnectionError

    async def _fail_over(self) -> None:
        self._node = (self._node + 1) % len(self._ports)
        await asyncio.sleep(0.02 * random.random())
