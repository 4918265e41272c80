"""The runtime of the async client."""

import asyncio
import contextlib
from collections.abc import Callable, Coroutine
from typing import Any

import httpx2

from .._settings import Settings
from . import Event, Request, Response, T, http


class AsyncioRuntime:
    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._options = http.client_options(settings)
        self._http: httpx2.AsyncClient | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self._inherited: list[object] = []
        self._is_cancelled = False

    def _client(self) -> httpx2.AsyncClient:
        # Connections belong to one event loop, and a module-level client can outlive several calls of asyncio.run.
        loop = asyncio.get_running_loop()
        if self._http is None or loop is not self._loop:
            self._http, self._loop = httpx2.AsyncClient(**self._options), loop
        return self._http

    async def send(self, request: Request) -> tuple[int, bytes, str | None]:
        try:
            response = await self._client().send(http.build(request, self._settings))
        except http.FAILURES as error:
            raise http.network_error(error) from None
        return response.status_code, response.content, response.headers.get("holdfast-leader")

    async def open(self, request: Request) -> Response:
        try:
            return _Response(await self._client().send(http.build(request, self._settings), stream=True))
        except http.FAILURES as error:
            raise http.network_error(error) from None

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def offload(self, function: Callable[[], T]) -> T:
        return await asyncio.to_thread(function)

    def event(self) -> Event:
        return asyncio.Event()

    def spawn(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        if not self._is_cancelled:
            task = asyncio.create_task(work(), name="holdfast")
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    def cancel(self) -> None:
        self._is_cancelled = True
        for task in self._tasks.copy():
            # The task's event loop may be closed already.
            with contextlib.suppress(RuntimeError):
                task.get_loop().call_soon_threadsafe(task.cancel)

    def after_fork(self) -> None:
        self._inherited.append((self._http, self._tasks))
        self._http, self._tasks = None, set()

    async def close(self) -> None:
        self.cancel()
        loop = asyncio.get_running_loop()
        await asyncio.gather(*(task for task in self._tasks if task.get_loop() is loop), return_exceptions=True)
        client, self._http = self._http, None
        if client and loop is self._loop:
            await client.aclose()


class _Response:
    def __init__(self, response: httpx2.Response) -> None:
        self.status = response.status_code
        self._response = response
        self._chunks = response.aiter_bytes()

    async def read(self) -> bytes:
        try:
            return await anext(self._chunks, b"")
        except http.FAILURES as error:
            raise http.network_error(error) from None

    async def close(self) -> None:
        await self._response.aclose()
