"""The in-memory cache of newest versions.

The age of an entry decides what a read does:

    up to about 80 % of the TTL    returns it
    up to the TTL                  returns it, and refreshes it in the background
    up to the TTL + max_stale      asks the cluster, and returns the entry only if the cluster is unavailable
    older                          asks the cluster

A watch drops entries as soon as they change, and all of them when the token's access or the cluster's timeline does.
The TTL still applies, so a watch that is denied or cut off only costs time.
"""

import logging
import math
import random
import threading
import time
from collections.abc import Awaitable, Callable
from contextlib import aclosing
from dataclasses import dataclass

from ._errors import SecretsManagementError
from ._secret import Secret
from ._single_flight import SingleFlight
from ._transport import Transport
from ._watch import follow

_log = logging.getLogger("holdfast")
_ENTRIES_MAX = 4096
# How long a caller waits for the cluster while a stale value is at hand.
_STALE_WAIT_SECONDS = 2.0
_REFRESH_PAUSE_SECONDS = 1.0
# A refused watch is a record in the audit log, so it is not repeated often.
_WATCH_PAUSE_SECONDS = 600.0

# Linux's monotonic clock stops while a laptop is suspended, and cached values must age then too.
_BOOT_CLOCK: int | None = getattr(time, "CLOCK_BOOTTIME", None)


def _now() -> float:
    return time.monotonic() if _BOOT_CLOCK is None else time.clock_gettime(_BOOT_CLOCK)


@dataclass(slots=True)
class _Entry:
    secret: Secret
    index: int
    refresh_at: float
    fresh_until: float
    stale_until: float


class Cache:
    def __init__(
        self,
        transport: Transport,
        read: Callable[[str, float | None], Awaitable[tuple[Secret, int]]],
        ttl: float,
        max_stale: float,
        push: bool,
    ) -> None:
        self._transport = transport
        self._read = read
        self._ttl = ttl
        self._max_stale = max_stale
        self._push = push
        self._entries: dict[str, _Entry] = {}
        self._reset()
        transport.timelines.on_switch = self.invalidate

    def _reset(self) -> None:
        self._mutex = threading.Lock()
        self._flights = SingleFlight[Secret](self._transport.runtime)
        # A read may store its result only while its marker is here. An invalidation removes the marker.
        self._reads: dict[str, object] = {}
        self._watch_at = 0.0 if self._push else math.inf

    async def get(self, path: str) -> Secret:
        # Scripts and test suites that call asyncio.run again expect to see what was written in between.
        if self._transport.runtime.has_changed_loop():
            self._expire()
        entry, now = self._entries.get(path), _now()
        if entry and now < entry.fresh_until:
            if now >= entry.refresh_at:
                self._refresh_in_background(path, entry)
            return entry.secret
        has_stale = entry is not None and now < entry.stale_until
        try:
            return await self._fetch(path, min(self._transport.timeout, _STALE_WAIT_SECONDS) if has_stale else None)
        except SecretsManagementError as error:
            entry = self._entries.get(path)
            if entry is None or _now() >= entry.stale_until:
                raise
            _log.warning("serving %s from the cache for up to %.0f s: %s", path, entry.stale_until - _now(), error)
            # During the outage callers do not wait: the background refresh finds its end.
            entry.fresh_until, entry.refresh_at = entry.stale_until, _now() + _REFRESH_PAUSE_SECONDS
            return entry.secret

    def invalidate(self, path: str | None = None, index: float = math.inf) -> None:
        """Drops one entry if it was read before the record `index`, or drops all."""
        with self._mutex:
            self._flights.forget(path)
            if path is None:
                self._entries.clear()
                self._reads.clear()
                return
            self._reads.pop(path, None)
            if (entry := self._entries.get(path)) and entry.index < index:
                del self._entries[path]

    def note_read(self, path: str, secret: Secret, index: int) -> None:
        """After a read past the cache, an entry must neither go back to an older value nor be lost for an outage."""
        with self._mutex:
            self._flights.forget(path)
            self._reads.pop(path, None)
            if (old := self._entries.get(path)) and old.index < index:
                entry = self._entry(secret, index, _now())
                entry.fresh_until = min(entry.fresh_until, old.fresh_until)
                self._entries[path] = entry

    def note_failure(self, path: str, error: SecretsManagementError) -> None:
        """A refusal drops an entry, and a rejected token all of them. An outage drops none."""
        if error.reason not in ("unavailable", "throttled"):
            self.invalidate(None if error.reason == "unauthenticated" else path)
        elif error.outcome_unknown:
            self.invalidate(path, index=0)
            if entry := self._entries.get(path):
                entry.fresh_until = 0

    def after_fork(self) -> None:
        self._reset()
        self._expire()

    def _expire(self) -> None:
        """Keeps the entries only for an outage."""
        for entry in self._entries.copy().values():
            entry.fresh_until = 0

    async def _fetch(self, path: str, timeout: float | None) -> Secret:
        async def read_and_store() -> Secret:
            marker, started = object(), _now()
            self._reads[path] = marker
            try:
                secret, index = await self._read(path, timeout)
                self._store(path, marker, self._entry(secret, index, started))
                return secret
            except SecretsManagementError as error:
                self.note_failure(path, error)
                raise
            finally:
                with self._mutex:
                    if self._reads.get(path) is marker:
                        del self._reads[path]

        return await self._flights.run(path, read_and_store)

    def _entry(self, secret: Secret, index: int, started: float) -> _Entry:
        expiry = _now() + secret.expires_at.timestamp() - time.time() if secret.expires_at else math.inf
        fresh_until = min(started + self._ttl, expiry)
        refresh_at = started + self._ttl * random.uniform(0.7, 0.9)
        return _Entry(secret, index, refresh_at, fresh_until, min(fresh_until + self._max_stale, expiry))

    def _store(self, path: str, marker: object, entry: _Entry) -> None:
        with self._mutex:
            if self._reads.get(path) is not marker or self._transport.is_closed:
                return
            self._entries.pop(path, None)
            if len(self._entries) >= _ENTRIES_MAX:
                self._entries.pop(next(iter(self._entries.copy())), None)
            self._entries[path] = entry
            if _now() < self._watch_at:
                # The next watch would miss the changes before its start.
                entry.fresh_until = min(entry.fresh_until, self._watch_at)
                return
            self._watch_at = math.inf
            # The watch starts at this read. Other reads in flight may be older, and it would miss their changes.
            self._reads.clear()
        self._transport.runtime.spawn(lambda: self._watch(entry.index))

    def _refresh_in_background(self, path: str, entry: _Entry) -> None:
        async def refresh() -> None:
            try:
                await self._fetch(path, None)
            except SecretsManagementError as error:
                _log.debug("cannot refresh %s: %s", path, error)
            finally:
                entry.refresh_at = _now() + _REFRESH_PAUSE_SECONDS

        with self._mutex:
            if entry.refresh_at == math.inf:
                return
            entry.refresh_at = math.inf
        self._transport.runtime.spawn(refresh)

    async def _watch(self, after: int) -> None:
        pause = 0.0
        try:
            async with aclosing(follow(self._transport, "", after, self.invalidate)) as changes:
                async for change in changes:
                    # A move names only one of its two paths.
                    self.invalidate(None if change.change == "move" else change.path, change.index)
        except SecretsManagementError as error:
            if error.reason in ("denied", "limit"):
                pause = _WATCH_PAUSE_SECONDS
                _log.warning("push invalidation is off, so cached secrets can be %g s old: %s", self._ttl, error)
            else:
                pause = _REFRESH_PAUSE_SECONDS
                self.invalidate()
        finally:
            self._watch_at = _now() + pause
            self._expire()
