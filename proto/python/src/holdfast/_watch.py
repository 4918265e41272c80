"""Follows the change feed without gaps or repeats, across broken connections and failed nodes."""

import time
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import aclosing

from . import _wire
from ._backoff import Backoff
from ._errors import SecretsManagementError, is_refusal
from ._models import Change, parse
from ._transport import Transport

# A node sends a progress event every 10 seconds.
_IDLE_SECONDS = 25.0
_BACKOFF_SECONDS_MIN = 0.02
_BACKOFF_SECONDS_MAX = 5.0


async def follow(
    transport: Transport,
    prefix: str,
    after: int,
    on_access_change: Callable[[], None] = lambda: None,
    on_heartbeat: Callable[[], Awaitable[None]] | None = None,
) -> AsyncGenerator[Change, None]:
    """Waits out outages. Ends when the client is closed, and raises when the cluster refuses the watch."""
    backoff = Backoff(_BACKOFF_SECONDS_MIN, _BACKOFF_SECONDS_MAX)
    switch = transport.timelines.last_switch

    def is_same_timeline() -> bool:
        return switch == transport.timelines.last_switch

    while not transport.is_closed:
        if not is_same_timeline():
            # The new timeline uses the record numbers after its fork again.
            _, fork = switch = transport.timelines.last_switch
            after = min(after, fork)
        target = transport.route("watch") + _wire.query({"prefix": prefix, "after_index": after})
        started = time.monotonic()
        token = None
        try:
            token = await transport.tokens.current()
            async with aclosing(transport.stream("GET", target, None, _IDLE_SECONDS, is_same_timeline)) as events:
                async for event in events:
                    after = event["index"]
                    if event.get("access_changed"):
                        on_access_change()
                    if not event["progress"]:
                        yield parse(Change, event)
                    elif on_heartbeat:
                        await on_heartbeat()
        except SecretsManagementError as error:
            is_transient = error.reason in ("unavailable", "late", "throttled", "closed")
            # A stream ends when its token expires. A new token continues it.
            if not is_transient and not (error.reason == "unauthenticated" and await transport.tokens.discard(token)):
                raise
            if not is_transient and token is None and (is_refusal(error) or transport.tokens.is_rejected):
                # The login itself was refused. Its credential may be replaced, but until then the client has no access.
                on_access_change()
        if time.monotonic() - started >= _BACKOFF_SECONDS_MAX:
            backoff.reset()
        await transport.runtime.sleep(backoff.next())
