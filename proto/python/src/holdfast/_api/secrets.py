"""Reading, writing, listing and watching secrets."""

import builtins
from collections.abc import AsyncGenerator, Collection, Iterable, Mapping, Sequence
from contextlib import aclosing
from typing import Any, Literal, TypeAlias

from .. import _wire
from .._cache import Cache
from .._errors import SecretsManagementError
from .._models import Change, Health, Indicator, SecretInfo, Source, Version, Written, parse
from .._offline import OfflineCache, SecretId
from .._read_folders import Folders, Listing
from .._reference import parse_reference
from .._secret import VALUE_DECODER, Secret, Value, decode, encode
from .._transport import Transport
from .._watch import Watch
from .._wire import Duration, Json

Versions: TypeAlias = Literal["newest", "all"] | Sequence[int]

_BATCH_MAX = 256


class Secrets:
    def __init__(self, transport: Transport, cache_ttl: float, max_stale: float, push: bool) -> None:
        self.transport = transport
        self.cache = Cache(transport, self._read, cache_ttl, max_stale, push)
        self.offline = OfflineCache(transport)
        self._folders = Folders(transport)
        self._is_cached = cache_ttl > 0

    async def get(self, path: str, *, version: int | None = None, cached: bool = True) -> Secret:
        """Reads a secret. The newest version comes from the cache, unless `cached` is false."""
        is_cached = cached and version is None and self._is_cached
        try:
            if not self.offline.exists:
                return await (self.cache.get(path) if is_cached else self._fresh(path, version))

            async def online() -> builtins.list[Secret]:
                return [await (self.cache.get(path) if is_cached else self._fresh(path, version))]

            secret_id = SecretId(self.transport.environment, path, version or 0)
            return (await self.offline.secrets([secret_id], online, fallback=cached))[0]
        except SecretsManagementError as error:
            if self.transport.settings.project and "/" not in path and error.reason in ("not-found", "denied"):
                advice = f"; `get` takes a full path. To read a variable of the project, call variable({path!r})"
                # Concurrent readers of one path share an error.
                error.args = (error.args[0].removesuffix(advice) + advice,)
            raise

    async def get_many(self, paths: Iterable[str]) -> dict[str, Secret]:
        """Reads secrets from the cluster, 256 in each request. Raises the error of the first one that cannot be read."""
        return await self.read_listed(_wire.strings(paths, "paths"), {})

    async def read_folders(self, prefixes: Sequence[str], hidden: Collection[str] | None) -> builtins.list[Listing] | None:
        """See `Folders.read`. A session's offline cache is updated by separate listings and reads."""
        return None if self.offline.exists else await self._folders.read(prefixes, hidden)

    async def read_listed(self, paths: Sequence[str], results: Mapping[str, Json]) -> dict[str, Secret]:
        """Like `get_many`, but does not request the secrets for which `read_folders` gave `results`."""
        ids = [SecretId(self.transport.environment, path) for path in paths]
        return dict(zip(paths, await self.offline.secrets(ids, lambda: self._read_many(paths, results)), strict=True))

    async def resolve(self, reference: str) -> Secret:
        """Reads `holdfast://ENVIRONMENT/PATH`, optionally with `#FIELD` and `?version=N`, from the cluster.

        `holdfast:///PATH` is in the client's environment. The field's name is percent-decoded.
        """
        environment, path, field, version = parse_reference(reference)

        async def online() -> builtins.list[Secret]:
            return [(await self._read(path, None, version, environment))[0]]

        (secret,) = await self.offline.secrets([SecretId(environment or self.transport.environment, path, version or 0)], online)
        return secret.field(field) if field else secret

    async def variable(self, name: str, *, optional: Iterable[str] = (), all_secrets: bool = False) -> Secret:
        """Reads one variable of the project, with the value that `holdfast run` gives it. It does not use the cache."""
        from .._project.environment import read_variable

        return await read_variable(self, name, _wire.strings(optional, "optional"), all_secrets=all_secrets)

    async def load_env(
        self, *, preserve_env: bool = False, allow: Iterable[str] = (), optional: Iterable[str] = (), all_secrets: bool = False
    ) -> dict[str, str]:
        """Sets the project's variables in `os.environ`, and returns them. Unlike `holdfast.load_env`, it always reads them."""
        from .._project.environment import load_env

        allowed, folders = _wire.strings(allow, "allow"), _wire.strings(optional, "optional")
        return await load_env(self, allowed, folders, preserve_env=preserve_env, all_secrets=all_secrets)

    async def put(
        self,
        path: str,
        value: Value,
        *,
        if_version: int | None = None,
        if_absent: bool = False,
        description: str | None = None,
        owner: str | None = None,
        type: str | None = None,
        tags: Iterable[str] | None = None,
        custom: Mapping[str, str] | None = None,
        ttl: Duration | None = None,
        allow_empty: bool = False,
    ) -> Written:
        """Writes a new version: text, bytes, or a mapping of fields. Metadata that is left out stays as it is.

        `if_version` and `if_absent` make the write conditional; it then fails with the reason `conflict`.
        After `ttl` (seconds or a timedelta), this version and later ones can no longer be read.
        An empty value or field usually comes from an unset variable, and is refused without `allow_empty`.
        """
        metadata = _metadata(description, owner, type, tags, custom, ttl)
        body: Json = {"value": encode(value), "expect": _expect(if_version, if_absent), "metadata": metadata or None}
        body |= allow_empty_field(allow_empty)
        return parse(Written, await self._change("PUT", "secrets", path, body))

    async def patch(
        self,
        path: str,
        fields: Mapping[str, Any] | None = None,
        *,
        remove: Iterable[str] = (),
        if_version: int | None = None,
        allow_empty: bool = False,
    ) -> Written:
        """Sets and removes fields of a structured secret, as a new version. An empty field needs `allow_empty`."""
        body = {"set": dict(fields or {}), "remove": _wire.strings(remove, "remove"), "expect": _expect(if_version, False)}
        return parse(Written, await self._change("PATCH", "secrets", path, {**body, **allow_empty_field(allow_empty)}))

    async def rollback(self, path: str, version: int) -> Written:
        """Writes the value of an older version as a new version."""
        return parse(Written, await self._change("POST", "rollback", path, {"to_version": version}))

    async def delete(self, path: str, *, versions: Versions = "newest") -> None:
        """Hides versions of a secret: `"newest"`, `"all"` or a list of numbers. `undelete` brings them back."""
        await self._change("DELETE", "secrets", path, None, _wire.query(_versions(versions)))

    async def undelete(self, path: str, *, versions: Versions = "newest") -> None:
        """Makes deleted versions readable again."""
        await self._change("POST", "undelete", path, _versions(versions))

    async def destroy(self, path: str, *, versions: Versions) -> builtins.list[str]:
        """Erases versions permanently. Returns one sentence for each known copy that remains, such as in an external store."""
        return (await self._change("POST", "destroy", path, _versions(versions)))["copies"]

    async def set_metadata(
        self,
        path: str,
        *,
        description: str | None = None,
        owner: str | None = None,
        type: str | None = None,
        tags: Iterable[str] | None = None,
        custom: Mapping[str, str] | None = None,
        ttl: Duration | None = None,
    ) -> None:
        """Changes metadata without writing a version. What is left out stays as it is."""
        await self._change("PUT", "metadata", path, _metadata(description, owner, type, tags, custom, ttl))

    async def info(self, path: str) -> SecretInfo:
        """The metadata of a secret."""
        return parse(SecretInfo, (await self.transport.call("GET", self.transport.route("history", path)))["secret"])

    async def history(self, path: str) -> builtins.list[Version]:
        """The versions of a secret, without their values."""
        answer = await self.transport.call("GET", self.transport.route("history", path))
        return [parse(Version, version) for version in answer["versions"]]

    async def list(
        self,
        prefix: str = "",
        *,
        tags: Iterable[str] = (),
        owner: str | None = None,
        type: str | None = None,
        include_deleted: bool = False,
    ) -> builtins.list[SecretInfo]:
        """All secrets below a folder, at any depth, that match the filters."""
        filters = _wire.present({"tags": _wire.strings(tags, "tags") or None, "owner": owner, "type": type})
        if filters and include_deleted:
            raise ValueError("include_deleted cannot be combined with filters")
        route = self.transport.route("search" if filters else "secrets")
        entries = await self.transport.pages(
            route, {"prefix": prefix, **(filters or {"recursive": True, "include_deleted": include_deleted or None})}, "entries"
        )
        return [parse(SecretInfo, entry["secret"]) for entry in entries]

    async def paths(self, prefix: str = "") -> builtins.list[str]:
        """The paths of all secrets below a folder. Unlike `list`, it works offline in a development session."""

        async def online() -> builtins.list[str]:
            return [info.path for info in await self.list(prefix)]

        return await self.offline.paths(prefix, online)

    async def watch(self, prefix: str = "", *, after: int = 0) -> AsyncGenerator[Change, None]:
        """Yields each change below a folder once and in order, and reconnects by itself.

        It starts after the record `after`, or else when the iteration starts.
        """
        async with aclosing(Watch(self.transport, prefix, after).changes()) as changes:
            async for change in changes:
                # The caller is likely to read the secret now, perhaps before the cache's own watch has seen the change.
                self.cache.invalidate(None if change.change == "move" else change.path, change.index)
                yield change

    async def members(self) -> builtins.list[int]:
        """The node ids of all members, also while the cluster is sealed or has no quorum."""
        return (await self.transport.call("GET", "/seal/members"))["member_ids"]

    async def health(self, node: int | None = None) -> Health:
        """The health of one of the `members`, or of whichever node answers."""
        target = "/cluster/health"
        answer = await (self.transport.call("GET", target) if node is None else self.transport.get_from(node, target))
        return parse(Health, answer, indicators=[parse(Indicator, one, message=one["says"]) for one in answer["indicators"]])

    async def request(
        self, method: str, path: str, *, params: Mapping[str, Any] | None = None, json: Mapping[str, Any] | None = None
    ) -> dict[str, Any]:
        """Calls any REST operation that is not a stream, with authentication and retries. `path` starts after `/api/v1`.

        The result is plain JSON, so secret values in it are not hidden.
        """
        if not path.startswith("/"):
            raise ValueError("path must start with '/', as in '/tokens/self'")
        return await self.transport.call(method.upper(), path + _wire.query(params or {}), json)

    async def _read(
        self, path: str, timeout: float | None, version: int | None = None, environment: str | None = None
    ) -> tuple[Secret, int]:
        target = self.transport.route("secrets", path, environment)
        target += "" if version is None else f"?version={version:d}"
        answer = await self.transport.call("GET", target, None, timeout, decoder=VALUE_DECODER)
        return _secret(path, answer), answer["index"]

    async def _fresh(self, path: str, version: int | None) -> Secret:
        if version is not None:
            return (await self._read(path, None, version))[0]
        try:
            secret, index = await self._read(path, None)
        except SecretsManagementError as error:
            self.cache.note_failure(path, error)
            raise
        self.cache.note_read(path, secret, index)
        return secret

    async def _read_many(self, paths: Sequence[str], known: Mapping[str, Json]) -> builtins.list[Secret]:
        secrets: builtins.list[Secret] = []
        for start in range(0, len(paths), _BATCH_MAX):
            batch = paths[start : start + _BATCH_MAX]
            results = dict(known)
            if unread := [path for path in batch if path not in known]:
                body = {"items": [{"path": path} for path in unread]}
                answer = await self.transport.call("POST", self.transport.route("read"), body, decoder=VALUE_DECODER)
                results.update(zip(unread, answer["results"], strict=True))
            for path in batch:
                result = results[path]
                # A refused item has no reason. Read alone, it raises the exact error with its code and request ID.
                secrets.append(_secret(path, result["found"]) if "found" in result else await self._fresh(path, None))
        return secrets

    async def _change(self, method: str, resource: str, path: str, body: Json | None, query: str = "") -> Json:
        failure = None
        try:
            return await self.transport.call(method, self.transport.route(resource, path) + query, body)
        except SecretsManagementError as error:
            failure = error.reason
            self.cache.note_failure(path, error)
            raise
        finally:
            # Also after a cancellation: the change may have been made.
            if failure is None:
                self.cache.invalidate(path)
                self.transport.breaker.close()


def allow_empty_field(allow_empty: bool) -> Json:
    """The member of a request that accepts an empty value."""
    return {"allow_empty": True} if allow_empty else {}


def _secret(path: str, answer: Json) -> Secret:
    version = answer["version"]
    expires_at = _wire.parse_time(version["expires_at"]) if "expires_at" in version else None
    source = parse(Source, answer["source"]) if "source" in answer else None
    return Secret(path, decode(answer["value"]), version=version["version"], expires_at=expires_at, source=source)


def _versions(versions: Versions) -> Json:
    if versions in ("newest", "all"):
        return {"all": versions == "all"}
    if isinstance(versions, str) or not versions:
        # The API would take an empty list for the newest version.
        raise ValueError("versions must be 'newest', 'all' or a list with at least one version number")
    return {"versions": list(versions)}


def _expect(if_version: int | None, if_absent: bool) -> Json | None:
    if if_absent and if_version is not None:
        raise ValueError("pass either if_version or if_absent, not both")
    return {"absent": True} if if_absent else None if if_version is None else {"version": if_version}


def _metadata(
    description: str | None,
    owner: str | None,
    kind: str | None,
    tags: Iterable[str] | None,
    custom: Mapping[str, str] | None,
    ttl: Duration | None,
) -> Json:
    return _wire.present(
        {
            "description": description,
            "owner": owner,
            "type": kind,
            "tags": None if tags is None else _wire.strings(tags, "tags"),
            "custom": None if custom is None else dict(custom),
            "ttl_ms": _wire.milliseconds(ttl),
        }
    )
