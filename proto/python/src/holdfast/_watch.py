"""Follows the change feed without gaps or repeats, across broken connections and failed nodes."""

import time
from collections.abc import AsyncGenerator
from contextlib import aclosing

from . import _wire
from ._backoff import Backoff
from ._errors import SecretsManagementError, is_refusal
from ._models import Change, parse
from ._runtime import Response
from ._transport import Transport
from ._wire import Json

# A node sends a progress event every 10 seconds.
_IDLE_SECONDS = 25.0
_BACKOFF_SECONDS_MIN = 0.02
_BACKOFF_SECONDS_MAX = 5.0


class Watch:
    """The watch of a folder. `CacheWatch` overrides the request and the hooks."""

    def __init__(self, transport: Transport, prefix: str, after: int) -> None:
        self._transport = transport
        self._prefix = prefix
        self._after = after

    async def changes(self) -> AsyncGenerator[Change, None]:
        """Waits out outages. Ends when the client is closed, and raises when the cluster refuses the watch."""
        transport, backoff = self._transport, Backoff(_BACKOFF_SECONDS_MIN, _BACKOFF_SECONDS_MAX)
        switch = transport.timelines.last_switch

        def is_wanted() -> bool:
            return switch == transport.timelines.last_switch and self._is_wanted()

        while not transport.is_closed:
            if switch != transport.timelines.last_switch:
                # The new timeline uses the record numbers after its fork again.
                _, fork = switch = transport.timelines.last_switch
                self._after = min(self._after, fork)
            request = await self._request()
            started = time.monotonic()
            token = None
            try:
                token = await transport.tokens.current()
                async with aclosing(transport.stream(*request, _IDLE_SECONDS, is_wanted, self._on_response)) as events:
                    async for event in events:
                        self._after = event["index"]
                        if not event["progress"]:
                            yield parse(Change, event)
                        elif event.get("cut_off"):
                            # The node may be missing changes. It refuses a new watch, so the next one is on another node.
                            break
                        elif event.get("access_changed"):
                            self._on_access_change()
                        elif not event.get("maintenance"):
                            self._on_heartbeat()
                if not self._is_wanted():
                    continue
            except SecretsManagementError as error:
                if not await self._recovers(error):
                    # A stream ends when its token expires. A new token continues it.
                    if not (error.reason == "unauthenticated" and await transport.tokens.discard(token)):
                        raise
                    if token is None and (is_refusal(error) or transport.tokens.is_rejected):
                        # The login itself was refused. Its credential may be replaced, but until then the client has no access.
                        self._on_access_change()
            if time.monotonic() - started >= _BACKOFF_SECONDS_MAX:
                backoff.reset()
            await transport.runtime.sleep(backoff.next())

    async def _request(self) -> tuple[str, str, Json | None]:
        return "GET", self._transport.route("watch") + _wire.query({"prefix": self._prefix, "after_index": self._after}), None

    async def _recovers(self, error: SecretsManagementError) -> bool:
        return error.reason in ("unavailable", "late", "throttled", "closed")

    def _is_wanted(self) -> bool:
        """Whether the last request is still the right one."""
        return True

    def _on_response(self, response: Response | None) -> None:
        """A stream has opened, or with None, is about to close."""

    def _on_access_change(self) -> None:
        """The caller's permission to read may have changed."""

    def _on_heartbeat(self) -> None:
        """The node has no further change to report."""
