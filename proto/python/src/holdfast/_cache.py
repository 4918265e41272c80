"""The in-memory cache of newest versions.

The age of an entry decides what a read does:

    up to about 80 % of the TTL    returns it
    up to the TTL                  returns it, and refreshes it in the background
    up to the TTL + max_stale      asks the cluster, and returns the entry only if the cluster is unavailable
    older                          asks the cluster

While the circuit breaker is open, the third case does not ask. Each heartbeat of the watch confirms the entries that it covers,
so `max_stale` counts from the start of an outage, also for a secret that was last read hours ago. A node sends one only
after a quorum has confirmed that it is up to date.

A watch drops entries as soon as they change, and all of them when the token's access or the cluster's timeline does.
The TTL still applies, so a watch that is denied or cut off only costs time.
"""

import logging
import math
import random
import threading
import time
from collections.abc import Awaitable, Callable, Iterable
from contextlib import aclosing
from dataclasses import dataclass

from ._cache_watch import CacheWatch
from ._errors import BackendUnavailableError, SecretsManagementError, is_refusal
from ._secret import Secret
from ._single_flight import SingleFlight
from ._transport import Transport

_log = logging.getLogger("holdfast")
_ENTRIES_MAX = 4096
# How long a caller waits for the cluster while a stale value is at hand, including a login. The manual promises 2 s.
_STALE_WAIT_SECONDS = 1.8
# A node uses one confirmation of the quorum for all heartbeats of this time.
_HEARTBEAT_AGE_SECONDS = 1.0
_WATCH_RESTART_SECONDS = 1.0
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
    expiry: float
    is_refreshing: bool = False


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
        self._breaker = transport.breaker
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
        self._watch: CacheWatch | None = None

    async def get(self, path: str) -> Secret:
        # Scripts and test suites that call asyncio.run again expect to see what was written in between.
        if self._transport.runtime.has_changed_loop():
            self._expire()
        entry, now = self._entries.get(path), _now()
        if entry and now < entry.fresh_until:
            if now >= entry.refresh_at:
                self._refresh_in_background(path, entry)
            return entry.secret
        if entry is None or now >= entry.stale_until:
            return await self._fetch(path, None)
        if self._defers(path):
            return entry.secret
        try:
            return await self._fetch_briefly(path)
        except SecretsManagementError as error:
            if entry := self._fall_back(path, error):
                return entry.secret
            raise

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
        self._breaker.close()
        with self._mutex:
            self._flights.forget(path)
            self._reads.pop(path, None)
            if (old := self._entries.get(path)) and old.index < index:
                entry = self._entry(secret, index, _now())
                entry.fresh_until = min(entry.fresh_until, old.fresh_until)
                self._entries[path] = entry

    def note_failure(self, path: str, error: SecretsManagementError) -> None:
        """A refusal drops an entry, and a rejected token all of them. An outage drops none."""
        if self._has_lost_access(error):
            self.invalidate()
        elif is_refusal(error):
            self.invalidate(path)
        elif error.outcome_unknown or error.reason == "fault":
            self.invalidate(path, index=0)
            if entry := self._entries.get(path):
                entry.fresh_until = 0

    def after_fork(self) -> None:
        self._reset()
        self._expire()

    def _has_lost_access(self, error: SecretsManagementError) -> bool:
        if is_refusal(error):
            return error.status == 401
        # The token was rejected, and there is no credential for another one.
        return self._transport.tokens.is_rejected and error.reason in ("configuration", "unauthenticated")

    def _usable(self, path: str) -> _Entry | None:
        entry = self._entries.get(path)
        return entry if entry and _now() < entry.stale_until else None

    def _defers(self, path: str) -> bool:
        """During an outage, leaves the read to the breaker's task."""
        if self._breaker.is_open:
            self._breaker.defer(path, lambda: self._retry(path))
        return self._breaker.is_deferred(path)

    def _fall_back(self, path: str, error: SecretsManagementError) -> _Entry | None:
        """Opens the breaker if a failed read has left an entry to answer with."""
        if is_refusal(error) or (entry := self._usable(path)) is None:
            return None
        if not self._breaker.is_open:
            _log.warning(
                "serving %s from the cache for up to %.0f s, and others too: %s", path, entry.stale_until - _now(), error
            )
        self._breaker.open(path, lambda: self._retry(path))
        return entry

    async def _retry(self, path: str) -> None:
        entry = self._usable(path)
        # A slow read may have succeeded after its caller stopped waiting.
        if entry and _now() >= min(entry.refresh_at, entry.fresh_until):
            await self._fetch(path, None)

    async def _fetch_briefly(self, path: str) -> Secret:
        """Reads in the background, because a login, a DNS lookup or another caller's read can outlast a request's timeout."""
        done, timeout = self._transport.runtime.event(), min(self._transport.timeout, _STALE_WAIT_SECONDS)
        results: list[Secret | Exception] = []

        async def fetch() -> None:
            try:
                results.append(await self._fetch(path, timeout))
            except Exception as error:
                results.append(error)
            finally:
                done.set()

        self._transport.runtime.spawn(fetch)
        await done.wait(_STALE_WAIT_SECONDS)
        if not results:
            if self._usable(path) is None:
                return await self._fetch(path, None)
            raise BackendUnavailableError(f"the cluster did not answer within {_STALE_WAIT_SECONDS} s", reason="unavailable")
        if isinstance(result := results[0], Exception):
            raise result
        return result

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
                self._breaker.close()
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
        return _Entry(secret, index, refresh_at, fresh_until, min(fresh_until + self._max_stale, expiry), expiry)

    def _store(self, path: str, marker: object, entry: _Entry) -> None:
        with self._mutex:
            if self._reads.get(path) is not marker or self._transport.is_closed:
                return
            self._entries.pop(path, None)
            if len(self._entries) >= _ENTRIES_MAX:
                self._entries.pop(next(iter(self._entries.copy())), None)
            self._entries[path] = entry
            if self._watch:
                self._watch.add(path, entry.index)
                return
            if _now() < self._watch_at:
                # The next watch would miss the changes before its start.
                entry.fresh_until = min(entry.fresh_until, self._watch_at)
                return
            watch = self._watch = CacheWatch(self._transport, entry.index, self._entries, self.invalidate, self._confirm)
            watch.add(path, entry.index)
        self._transport.runtime.spawn(lambda: self._follow(watch))

    def _refresh_in_background(self, path: str, entry: _Entry) -> None:
        async def refresh() -> None:
            try:
                await self._fetch(path, None)
            except SecretsManagementError as error:
                self._fall_back(path, error)

        with self._mutex:
            if entry.is_refreshing:
                return
            entry.is_refreshing = True
        if not self._defers(path):
            self._transport.runtime.spawn(refresh)

    def _confirm(self, paths: Iterable[str]) -> None:
        """A heartbeat says that these have not changed, so each can bridge an outage that starts now."""
        until = _now() - _HEARTBEAT_AGE_SECONDS + self._max_stale
        for path in paths:
            # A pulled secret can change in its external store without an event.
            if (entry := self._usable(path)) and not entry.secret.source:
                entry.stale_until = max(entry.stale_until, min(until, entry.expiry))

    async def _follow(self, watch: CacheWatch) -> None:
        pause = 0.0
        try:
            async with aclosing(watch.changes()) as changes:
                async for change in changes:
                    # A move may name only one of its two paths.
                    self.invalidate(None if change.change == "move" else change.path, change.index)
        except SecretsManagementError as error:
            if error.reason == "limit" or (error.reason == "denied" and not watch.named):
                pause = _WATCH_PAUSE_SECONDS
                cause = watch.advice() if error.reason == "denied" else error
                _log.warning("push invalidation is off, so cached secrets can be %g s old: %s", self._ttl, cause)
            else:
                pause = _WATCH_RESTART_SECONDS
                if is_refusal(error) or self._has_lost_access(error):
                    self.invalidate()
        finally:
            with self._mutex:
                self._watch, self._watch_at = None, _now() + pause
                self._expire()
