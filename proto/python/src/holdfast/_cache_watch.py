"""The cache's watch. It names the cached secrets, so `read` is enough, and is reopened when another one is cached.

With too many names, or behind a proxy that allows only GET, it watches the whole environment. That shows only what the caller may
list, so its heartbeats confirm nothing.
"""

import posixpath
import threading
from collections.abc import Callable, Iterable, Mapping

from ._backoff import Backoff
from ._errors import SecretsManagementError
from ._runtime import Response
from ._transport import Transport
from ._watch import Watch
from ._wire import Json

# The server's limit.
_PATHS_MAX = 1000
# Applications read their secrets in bursts, and each opening costs a connection and an audit record.
_GATHER_SECONDS_MIN = 0.05
_GATHER_SECONDS_MAX = 1.0


class CacheWatch(Watch):
    def __init__(
        self,
        transport: Transport,
        after: int,
        cached: Mapping[str, object],
        invalidate: Callable[[], None],
        confirm: Callable[[Iterable[str]], None],
    ) -> None:
        super().__init__(transport, "", after)
        self._cached = cached
        self._invalidate = invalidate
        self._confirm = confirm
        self._mutex = threading.Lock()
        self._gather = Backoff(_GATHER_SECONDS_MIN, _GATHER_SECONDS_MAX)
        # A changed secret stays here, so that reading it again does not reopen the stream.
        self._paths: set[str] = set()
        # The oldest read that the current stream does not cover.
        self._uncovered: int | None = after
        self._start = after
        self._response: Response | None = None
        self._is_post_refused = False
        self._was_open = False
        # The paths of the current stream. Empty if it watches the environment.
        self.named: list[str] = []

    def add(self, path: str, index: int) -> None:
        """Reports the changes of `path` after the record `index`."""
        with self._mutex:
            if path in self._paths:
                return
            if len(self._paths) >= _PATHS_MAX:
                self._paths = {known for known in self._paths if known in self._cached}
            self._paths.add(path)
            if self._uncovered is not None:
                self._uncovered = min(self._uncovered, index)
            elif self.named or index < self._start:
                self._uncovered = index
                if self._response:
                    self._response.interrupt()

    def advice(self) -> str:
        """What to do if the watch of the environment is denied."""
        with self._mutex:
            folder = posixpath.commonpath([posixpath.dirname(path).lstrip("/") for path in self._paths])
            cause = f"more than {_PATHS_MAX} secrets" if len(self._paths) > _PATHS_MAX else "through a proxy that refuses POST"
        return f"watching {cause} needs a rule such as '{self._transport.environment}:{posixpath.join(folder, '*')}:list'"

    async def _request(self) -> tuple[str, str, Json | None]:
        if not self._is_wanted():
            await self._transport.runtime.sleep(self._gather.next())
        with self._mutex:
            self._start = self._after = min(self._after, self._uncovered or self._after)
            self.named = [] if self._is_post_refused or len(self._paths) > _PATHS_MAX else sorted(self._paths)
            # The next connection may take another route.
            self._uncovered, self._is_post_refused = None, False
        if not self.named:
            return await super()._request()
        return "POST", self._transport.route("watch"), {"paths": self.named, "after_index": self._after}

    def _is_wanted(self) -> bool:
        return self._uncovered is None

    def _on_response(self, response: Response | None) -> None:
        with self._mutex:
            self._response, self._was_open = response, True

    def _on_access_change(self) -> None:
        self._invalidate()

    def _on_heartbeat(self) -> None:
        self._gather.reset()
        self._confirm(self.named)

    async def _recovers(self, error: SecretsManagementError) -> bool:
        # A proxy that allows only GET.
        if self.named and (error.status == 405 or (error.status, error.reason) == (403, "fault")):
            self._is_post_refused = True
            return True
        if error.reason == "limit" and self._was_open:
            # The node may still count the previous stream.
            self._was_open = False
            await self._transport.runtime.sleep(_GATHER_SECONDS_MAX)
            return True
        return await super()._recovers(error)
