"""The outage state of one client, which its in-memory cache and a session's offline cache share.

A read that fails while a cached value is at hand opens the breaker. From then on, reads with such a value do not wait: they
leave their request to one background task, which reconnects and logs in. The first answer closes the breaker.
"""

import logging
import threading
from collections.abc import Awaitable, Callable, Hashable

from ._backoff import Backoff
from ._errors import is_refusal
from ._runtime import Runtime

_log = logging.getLogger("holdfast")
_RETRY_SECONDS = (0.5, 5.0)


class CircuitBreaker:
    def __init__(self, runtime: Runtime) -> None:
        self.is_open = False
        self._runtime = runtime
        self._mutex = threading.Lock()
        # The background task runs exactly while this is not empty.
        self._deferred: dict[Hashable, Callable[[], Awaitable[object]]] = {}

    def open(self, key: Hashable, request: Callable[[], Awaitable[object]]) -> None:
        self.is_open = True
        self.defer(key, request)

    def close(self) -> None:
        self.is_open = False

    def defer(self, key: Hashable, request: Callable[[], Awaitable[object]]) -> None:
        """Repeats the request in the background until it returns or is refused."""
        with self._mutex:
            is_running = bool(self._deferred)
            self._deferred.setdefault(key, request)
        if not is_running:
            self._runtime.spawn(self._retry)

    def is_deferred(self, key: Hashable) -> bool:
        return key in self._deferred

    def after_fork(self) -> None:
        """A worker that starts during an outage does not have to discover it again."""
        self._mutex = threading.Lock()
        if self._deferred:
            self._runtime.spawn(self._retry)

    async def _retry(self) -> None:
        backoff, has_failed = Backoff(*_RETRY_SECONDS), True
        while True:
            await self._runtime.sleep(backoff.next() if has_failed else 0)
            with self._mutex:
                key, request = next(iter(self._deferred.items()))
            try:
                await request()
                has_failed = False
            except Exception as error:
                # A credential function can raise anything, and its message may contain the credential.
                _log.debug("a background retry failed with %s", type(error).__name__)
                has_failed = not is_refusal(error)
            with self._mutex:
                del self._deferred[key]
                if has_failed:
                    # Last in line, so that a secret whose external store is down does not hold up the others.
                    self._deferred[key] = request
                elif not self._deferred:
                    self.close()
                    return
