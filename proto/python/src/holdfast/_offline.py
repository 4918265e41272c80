"""The offline cache of a development session.

The command line owns that cache: its encryption, its expiry, the policies that forbid it, and the reports of its use. This module
asks `holdfast session cache` for values during an outage, and otherwise tells it which answers the cluster gave.
"""

import contextlib
import json
import logging
import time
from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from ._errors import SecretsManagementError, is_refusal
from ._runtime import T
from ._secret import Number, Secret, decode
from ._transport import Transport
from ._wire import Json

_log = logging.getLogger("holdfast")
_COMMAND_SECONDS = 60.0
# Each use of the cache starts a process and is reported, so its answers are reused for this long.
_REUSE_SECONDS = 10.0
_SEEN_MAX = 4096


class SecretId(NamedTuple):
    environment: str
    path: str
    # 0 means the newest.
    version: int = 0


class OfflineCache:
    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._session = transport.settings.session
        self._seen: dict[SecretId, int | None] = {}
        self._recent: dict[SecretId, tuple[Secret, float]] = {}

    @property
    def is_offline(self) -> bool:
        """Whether this cache has been needed in the current outage. Reads then do not wait for the cluster."""
        return self._transport.breaker.is_open and self._transport.breaker.is_deferred(self)

    @property
    def exists(self) -> bool:
        return self._session is not None and not self._transport.is_closed and self._session.cache_file.exists()

    async def secrets(
        self, ids: Sequence[SecretId], online: Callable[[], Awaitable[list[Secret]]], *, fallback: bool = True
    ) -> list[Secret]:
        """The result of `online`, or the cached secrets if the cluster is unavailable."""

        async def read_and_note() -> list[Secret]:
            try:
                secrets = await online()
            except SecretsManagementError as error:
                if is_refusal(error) and (error.status in (401, 403, 404, 410) or error.reason == "sealed"):
                    await self._note(dict.fromkeys(ids))
                raise
            await self._note({one: secret.version for one, secret in zip(ids, secrets, strict=True)})
            return secrets

        if not self.exists:
            return await online()
        return await (self._either(read_and_note, lambda: self._load(ids)) if fallback else read_and_note())

    async def paths(self, folder: str, online: Callable[[], Awaitable[list[str]]]) -> list[str]:
        """The result of `online`, or the cached listing if the cluster is unavailable."""
        prefix = f"{folder.strip('/')}/".lstrip("/")

        async def list_and_note() -> list[str]:
            paths = await online()
            await self._refresh({"folder": {"prefix": prefix, "seen": paths}})
            return paths

        async def load() -> list[str]:
            return (await self._ask({"folder": {"prefix": prefix}}))["paths"]

        return await (self._either(list_and_note, load) if self.exists else online())

    async def _either(self, online: Callable[[], Awaitable[T]], offline: Callable[[], Awaitable[T]]) -> T:
        if self.is_offline:
            with contextlib.suppress(SecretsManagementError):
                return await offline()
        try:
            return await online()
        except SecretsManagementError as error:
            if error.reason != "unavailable":
                raise
            try:
                cached = await offline()
            except SecretsManagementError as failure:
                error.args = (f"{error.args[0]}; {failure}",)
                raise error from None
        self._transport.breaker.open(self, self._probe)
        return cached

    async def _probe(self) -> None:
        try:
            await self._transport.call("GET", "/tokens/self")
        except SecretsManagementError as error:
            if error.reason == "unavailable":
                raise
        self._recent = {}

    async def _load(self, ids: Sequence[SecretId]) -> list[Secret]:
        now = time.time()
        recent = {one: entry for one, entry in self._recent.items() if now < entry[1]}
        if missing := {one.path: one for one in ids if one not in recent}:
            entries = (await self._ask({"secrets": [{"id": one._asdict()} for one in missing.values()]}))["secrets"]
            for entry in entries:
                expiry = entry["expires_at_ms"] / 1000
                expires_at = datetime.fromtimestamp(expiry, UTC) if expiry else None
                value = decode(json.loads(entry["json"], parse_float=Number))
                secret = Secret(entry["path"], value, version=entry["version"], expires_at=expires_at)
                recent[missing[secret.path]] = (secret, min(now + _REUSE_SECONDS, expiry or float("inf")))
            age = timedelta(seconds=max(0, int(now - min(entry["read_at_ms"] for entry in entries) / 1000)))
            _log.warning("offline: using secrets cached %s ago; this use is reported when the cluster is reachable", age)
        self._recent = recent
        return [recent[one][0] for one in ids]

    async def _note(self, versions: dict[SecretId, int | None]) -> None:
        """None is a refusal."""
        if news := {one: version for one, version in versions.items() if self._seen.get(one, -1) != version}:
            self._seen, self._recent = {**self._seen, **news} if len(self._seen) < _SEEN_MAX else news, {}
            await self._refresh({"secrets": [{"id": one._asdict(), "seen": version} for one, version in news.items()]})

    async def _refresh(self, request: Json) -> None:
        try:
            await self._ask({"refresh": True, **request})
        except SecretsManagementError as error:
            # A refusal is the one that the caller gets too, and has removed the secret from the cache.
            if error.status not in (401, 403, 404, 409):
                _log.warning("the session's offline cache is not up to date: %s", error)

    async def _ask(self, request: Json) -> Json:
        from ._programs import run_cli

        root = self._session.root if self._session else None
        return await self._transport.runtime.offload(
            lambda: run_cli("session", "cache", stdin=json.dumps(request), cwd=root, timeout=_COMMAND_SECONDS)
        )
