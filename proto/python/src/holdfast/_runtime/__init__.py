"""The only place where the sync and the async client differ.

All logic is written once, as coroutines that do their I/O through a `Runtime`. With `asyncio.py` they suspend as usual.
With `threads.py` every operation blocks instead, so a coroutine never suspends and `run_blocking` needs no event loop.
"""

from collections.abc import Callable, Coroutine, Mapping
from typing import Any, NamedTuple, Protocol, TypeVar

T = TypeVar("T")


class Request(NamedTuple):
    method: str
    url: str
    headers: dict[str, str]
    body: bytes | None
    timeout: float

    def __repr__(self) -> str:
        """Without the token and the body: test runners and error trackers print the arguments of a traceback."""
        return f"<Request {self.method} {self.url}>"


class NetworkError(Exception):
    """One attempt failed below HTTP."""

    def __init__(self, message: str, *, maybe_sent: bool = True, is_untrusted: bool = False) -> None:
        super().__init__(message)
        self.maybe_sent = maybe_sent
        self.is_untrusted = is_untrusted


class Response(Protocol):
    status: int
    headers: Mapping[str, str]

    async def read(self) -> bytes:
        """The next chunk of the body; empty at its end."""
        ...

    def interrupt(self) -> None:
        """Ends a `read`, from any thread."""

    async def close(self) -> None: ...


class Event(Protocol):
    def set(self) -> None: ...

    async def wait(self, timeout: float | None = None) -> None: ...


class Runtime(Protocol):
    async def send(self, request: Request) -> tuple[int, bytes, Mapping[str, str]]:
        """The status, the body, and the headers."""
        ...

    async def open(self, request: Request) -> Response: ...

    async def sleep(self, seconds: float) -> None: ...

    async def offload(self, function: Callable[[], T]) -> T:
        """Calls a function that may block."""
        ...

    def event(self) -> Event: ...

    def has_changed_loop(self) -> bool:
        """Whether this thread ran another event loop when it last asked."""
        ...

    def spawn(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Runs a background task until it returns or `cancel` is called."""

    def cancel(self) -> None:
        """Ends the background tasks without waiting. Takes no lock, because the garbage collector calls it."""

    def after_fork(self) -> None:
        """Forgets the parent's connections and tasks without disturbing them."""

    async def close(self) -> None: ...


def run_blocking(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as done:
        return done.value
    coroutine.close()
    raise AssertionError("a coroutine suspended although its runtime blocks")
