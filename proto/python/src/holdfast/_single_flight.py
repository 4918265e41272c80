"""Lets concurrent callers share one request, so that a cold cache or an expired token causes no stampede."""

from collections.abc import Awaitable, Callable
from typing import Generic

from ._runtime import Event, Runtime, T


class _Flight(Generic[T]):
    def __init__(self, done: Event) -> None:
        self.done = done
        self.result: T | None = None
        self.error: Exception | None = None


class SingleFlight(Generic[T]):
    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._flights: dict[str, _Flight[T]] = {}

    async def run(self, key: str, work: Callable[[], Awaitable[T]]) -> T:
        own = _Flight[T](self._runtime.event())
        while (flight := self._flights.setdefault(key, own)) is not own:
            await flight.done.wait()
            if flight.error is not None:
                raise flight.error
            if flight.result is not None:
                return flight.result
            # Its caller was cancelled, so one of those who waited takes over.
        try:
            own.result = await work()
            return own.result
        except Exception as error:
            own.error = error
            raise
        finally:
            if self._flights.get(key) is own:
                self._flights.pop(key, None)
            own.done.set()

    def forget(self, key: str | None = None) -> None:
        """Makes later callers start a new request, for one key or for all."""
        if key is None:
            self._flights.clear()
        else:
            self._flights.pop(key, None)
