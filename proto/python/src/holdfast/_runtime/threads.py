"""The runtime of the sync client: blocking I/O, and daemon threads for background work."""

import contextlib
import socket
import threading
from collections.abc import Callable, Coroutine, Mapping
from typing import Any

import httpx2

from .._settings import Settings
from . import Event, Request, Response, T, http, run_blocking

_JOIN_SECONDS = 1.0


class _Cancelled(BaseException):
    """Unwinds a background thread, as CancelledError does a task."""


class ThreadRuntime:
    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._inherited: list[object] = []
        self._reset()
        self._client()

    def _reset(self) -> None:
        self._http: httpx2.Client | None = None
        self._mutex = threading.Lock()
        self._cancelled = threading.Event()
        self._threads: set[threading.Thread] = set()
        self._streams: dict[_Response, threading.Thread] = {}

    def _client(self) -> httpx2.Client:
        with self._mutex:
            self._http = self._http or httpx2.Client(**http.client_options(self._settings))
            return self._http

    async def send(self, request: Request) -> tuple[int, bytes, Mapping[str, str]]:
        try:
            response = (self._http or self._client()).send(http.build(request, self._settings))
        except http.FAILURES as error:
            raise http.network_error(error) from None
        return response.status_code, response.content, response.headers

    async def open(self, request: Request) -> Response:
        try:
            response = _Response(self._client().send(http.build(request, self._settings), stream=True), self._streams)
        except http.FAILURES as error:
            raise http.network_error(error) from None
        if self._cancelled.is_set() and threading.current_thread() in self._threads:
            await response.close()
            raise _Cancelled
        return response

    async def sleep(self, seconds: float) -> None:
        if threading.current_thread() not in self._threads:
            threading.Event().wait(seconds)
        elif self._cancelled.wait(seconds):
            raise _Cancelled

    async def offload(self, function: Callable[[], T]) -> T:
        return function()

    def event(self) -> Event:
        return _Event()

    def has_changed_loop(self) -> bool:
        return False

    def spawn(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        def run() -> None:
            try:
                with contextlib.suppress(_Cancelled):
                    run_blocking(work())
            finally:
                self._threads.discard(thread)

        if not self._cancelled.is_set():
            thread = threading.Thread(target=run, name="holdfast", daemon=True)
            self._threads.add(thread)
            thread.start()

    def cancel(self) -> None:
        self._cancelled.set()
        for stream, reader in self._streams.copy().items():
            if reader in self._threads:
                stream.interrupt()

    def after_fork(self) -> None:
        # Closing the pool could wait for a lock whose owner exists only in the parent.
        self._inherited.append((self._http, self._streams))
        was_cancelled = self._cancelled.is_set()
        self._reset()
        if was_cancelled:
            self._cancelled.set()

    async def close(self) -> None:
        self.cancel()
        for stream in self._streams.copy():
            stream.interrupt()
        for thread in self._threads.copy():
            if thread.is_alive() and thread is not threading.current_thread():
                thread.join(_JOIN_SECONDS)
        with self._mutex:
            client, self._http = self._http, None
        if client:
            client.close()


class _Response:
    def __init__(self, response: httpx2.Response, streams: "dict[_Response, threading.Thread]") -> None:
        self.status = response.status_code
        self.headers: Mapping[str, str] = response.headers
        self._response = response
        self._chunks = response.iter_bytes()
        self._streams = streams
        streams[self] = threading.current_thread()

    async def read(self) -> bytes:
        try:
            return next(self._chunks, b"")
        except http.FAILURES as error:
            raise http.network_error(error) from None

    async def close(self) -> None:
        self._streams.pop(self, None)
        self._response.close()

    def interrupt(self) -> None:
        """Wakes the thread that is blocked in `read`; closing the socket would not."""
        with contextlib.suppress(OSError):
            # SSLSocket.shutdown would also drop the TLS state under that thread.
            socket.socket.shutdown(self._response.extensions["network_stream"].get_extra_info("socket"), socket.SHUT_RDWR)


class _Event:
    def __init__(self) -> None:
        self._event = threading.Event()

    def set(self) -> None:
        self._event.set()

    async def wait(self, timeout: float | None = None) -> None:
        self._event.wait(timeout)
