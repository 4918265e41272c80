"""The runtime of the async client.

Connections and background tasks belong to one event loop, but a host such as Flask runs each request in a new loop, several at
once. So they live on a private loop in a daemon thread, and callers await their results from any loop.
"""

import asyncio
import contextlib
import selectors
import socket
import threading
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from concurrent.futures import Future
from typing import Any

import httpx2

from .._settings import Settings
from . import Event, NetworkError, Request, Response, T, http

_CLOSED = "the client is closed"


class AsyncioRuntime:
    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._options = http.client_options(settings)
        self._inherited: list[object] = []
        self._is_cancelled = self._is_closed = False
        self._caller = threading.local()
        self._reset()

    def _reset(self) -> None:
        self._mutex = threading.Lock()
        self._io: _IoThread | None = None
        self._tasks: set[asyncio.Task[None]] = set()

    async def call(self, work: Callable[[httpx2.AsyncClient], Awaitable[T]]) -> T:
        """Runs network I/O on the private loop."""

        async def run() -> T:
            # If the caller has been cancelled, nothing else retrieves an exception, and asyncio would log it.
            if task := asyncio.current_task():
                task.add_done_callback(lambda done: done.cancelled() or done.exception())
            try:
                return await work(io.client)
            except http.FAILURES as error:
                raise http.network_error(error) from None
            except asyncio.CancelledError:
                if self._is_closed:
                    raise NetworkError(_CLOSED) from None
                raise

        with self._mutex:
            if self._is_closed:
                raise NetworkError(_CLOSED, maybe_sent=False)
            io = self._io = self._io or _IoThread(self, self._options)
            result = asyncio.run_coroutine_threadsafe(run(), io.loop)
        return await asyncio.wrap_future(result)

    async def send(self, request: Request) -> tuple[int, bytes, Mapping[str, str]]:
        response = await self.call(lambda client: client.send(http.build(request, self._settings)))
        return response.status_code, response.content, response.headers

    async def open(self, request: Request) -> Response:
        async def send(client: httpx2.AsyncClient) -> Response:
            return _Response(self, await client.send(http.build(request, self._settings), stream=True))

        return await self.call(send)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def offload(self, function: Callable[[], T]) -> T:
        return await asyncio.to_thread(function)

    def event(self) -> Event:
        return _Event()

    def has_changed_loop(self) -> bool:
        loop = asyncio.get_running_loop()
        last, self._caller.loop = getattr(self._caller, "loop", loop), loop
        return last is not loop

    def spawn(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        def start() -> None:
            if not self._is_cancelled:
                task = asyncio.create_task(work(), name="holdfast")
                self._tasks.add(task)
                task.add_done_callback(self._tasks.discard)

        with self._mutex:
            if not self._is_cancelled:
                self._io = self._io or _IoThread(self, self._options)
                self._io.loop.call_soon_threadsafe(start)

    def cancel(self) -> None:
        self._is_cancelled = True
        if self._io:
            # The loop may be closed already.
            with contextlib.suppress(RuntimeError):
                self._io.loop.call_soon_threadsafe(lambda: [task.cancel() for task in self._tasks])

    def after_fork(self) -> None:
        if self._io:
            self._io.stop.detach()
        self._inherited.append((self._io, self._tasks))
        self._reset()

    async def close(self) -> None:
        with self._mutex:
            self._is_cancelled = self._is_closed = True
        if self._io:
            self._io.stop()
            await self._io.stopped.wait()


class _IoThread:
    """Runs until `stop` is called, or its owner is garbage."""

    def __init__(self, owner: object, options: dict[str, Any]) -> None:
        self.client = httpx2.AsyncClient(**options)
        # Unlike epoll, poll has no state in the kernel that a forked child would share.
        self.loop = asyncio.SelectorEventLoop(getattr(selectors, "PollSelector", selectors.SelectSelector)())
        self.stopped = _Event()
        stopping = asyncio.Event()
        self.stop = weakref.finalize(owner, self.loop.call_soon_threadsafe, stopping.set)
        self.stop.atexit = False
        threading.Thread(target=self._run, args=(stopping,), name="holdfast-io", daemon=True).start()

    def _run(self, stopping: asyncio.Event) -> None:
        try:
            self.loop.run_until_complete(self._serve(stopping))
            self.loop.close()
        finally:
            self.stopped.set()

    async def _serve(self, stopping: asyncio.Event) -> None:
        await stopping.wait()
        while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
            for task in tasks:
                task.cancel()
            # A cancellation is lost if it coincides with the end of a connection attempt, so it is repeated.
            await asyncio.wait(tasks, timeout=1)
        await self.client.aclose()
        await self.loop.shutdown_asyncgens()


class _Response:
    def __init__(self, runtime: AsyncioRuntime, response: httpx2.Response) -> None:
        self.status = response.status_code
        self.headers: Mapping[str, str] = response.headers
        self._runtime = runtime
        self._response = response
        self._chunks = response.aiter_bytes()
        self._loop = asyncio.get_running_loop()

    async def read(self) -> bytes:
        return await self._runtime.call(lambda _: anext(self._chunks, b""))

    def interrupt(self) -> None:
        def shut_down() -> None:
            with contextlib.suppress(OSError):
                if not self._response.is_closed and (raw := self._response.extensions["network_stream"].get_extra_info("socket")):
                    raw.shutdown(socket.SHUT_RDWR)

        # The loop may be closed already.
        with contextlib.suppress(RuntimeError):
            self._loop.call_soon_threadsafe(shut_down)

    async def close(self) -> None:
        with contextlib.suppress(NetworkError):
            await self._runtime.call(lambda _: self._response.aclose())


class _Event:
    """Unlike `asyncio.Event`, it can be set and awaited in different loops."""

    def __init__(self) -> None:
        self._future = Future[None]()
        # A running future cannot be cancelled, so a cancelled waiter does not affect the others.
        self._future.set_running_or_notify_cancel()

    def set(self) -> None:
        self._future.set_result(None)

    async def wait(self, timeout: float | None = None) -> None:
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(asyncio.wrap_future(self._future), timeout)
