"""Routes, which push secrets to an external store or pull them from it."""

import builtins
from collections.abc import Sequence
from typing import Literal, TypedDict, Unpack

from .. import _wire
from .._errors import BackendUnavailableError, RotationFailedError, SecretNotFoundError, SecretsManagementError
from .._models import parse
from .._store_models import PlannedCopy, Route, RoutePlan, RouteStatus, StoreCopy, StoreProgress
from .._wire import Duration, Json
from .polling import Poll
from .secrets import Secrets

# A plan lists the store.
_PLAN_SECONDS = 120.0


class RouteOptions(TypedDict, total=False):
    to: str
    from_: str
    backup: str
    type: str
    tags: Sequence[str]
    remote_prefix: str
    field: str
    every: Duration
    stale_max: Duration
    on_drift: Literal["stop", "overwrite"]
    on_delete: Literal["keep", "remove"]


class AsyncRoutes:
    """`AsyncClient.routes`."""

    def __init__(self, secrets: Secrets) -> None:
        self._secrets = secrets
        self._transport = secrets.transport

    async def put(self, name: str, prefix: str, **options: Unpack[RouteOptions]) -> Route:
        """Creates or replaces a route for a folder. `/` is the whole environment. The leader syncs it in the background.

            client.routes.put("apps", "app/", to="bao")

        Args:
            to: The store to push to. Pass either this or `from_`, the store to pull from.
            backup: Push: a second store that is always written too. Pull: the store that is read while the first is down.
            type: Push only secrets of this type. `tags` and `field` likewise select secrets, and one field of each value.
            remote_prefix: Replaces the folder in the store's names. `/` means nothing.
            every: The time between two scans of the store.
            stale_max: Pull: refuse reads of a value that the store has not confirmed for this long.
            on_drift: What a foreign edit leads to. The losing value is kept as a version in any case.
            on_delete: Push: what happens to the copy of a deleted secret.
        """
        return parse(Route, await self._transport.call("PUT", self._route(name), _body(prefix, options)))

    async def plan(self, name: str, prefix: str, **options: Unpack[RouteOptions]) -> RoutePlan:
        """What `put` would lead to with these arguments. Nothing is changed."""
        answer = await self._transport.call("POST", f"{self._route(name)}/plan", _body(prefix, options), _PLAN_SECONDS)
        items = [parse(PlannedCopy, item) for item in answer["items"]]
        return parse(RoutePlan, answer, items=items)

    async def list(self) -> builtins.list[Route]:
        """The routes of the client's environment on which the caller has `governance`."""
        return [parse(Route, route) for route in (await self._transport.call("GET", self._transport.route("routes")))["routes"]]

    async def status(self, name: str | None = None) -> builtins.list[RouteStatus]:
        """Lag, drift, failures and circuit breakers of one route, or of all."""
        answer = await self._transport.call("GET", self._transport.route("route-status") + _wire.query({"name": name}))
        return [_status(status) for status in answer["routes"]]

    async def check(self, name: str, *, timeout: Duration = 120) -> RouteStatus:
        """Scans the store now, and waits for the scan and all pushes. Drift and failed secrets are in the result.

        Raises `BackendUnavailableError` if that does not finish in time.
        """
        poll = Poll(self._transport, timeout)
        requested = await self._transport.call("POST", f"{self._route(name)}/check", {})
        while True:
            (status,) = await self.status(name)
            # A pull route needs only its active store.
            scanned = [
                one
                for one in status.stores
                if status.route.direction == "push" or one.store == status.active_store or one.breaker == "closed"
            ]
            if all(one.scanned_index >= requested["index"] and not one.pending for one in scanned):
                self._secrets.cache.invalidate()
                return status
            if status.state == "paused":
                raise SecretsManagementError(f"the route {name} or its store is paused", reason="conflict")
            if not await poll.again():
                causes = "".join(f"; {one.store}: {one.last_error}" for one in status.stores if one.last_error)
                raise BackendUnavailableError(f"the scan of route {name} has not finished in time{causes}", reason="late")

    async def pause(self, name: str) -> Route:
        """Stops all work of a route."""
        return parse(Route, await self._transport.call("POST", f"{self._route(name)}/pause", {}))

    async def resume(self, name: str) -> Route:
        """Continues a paused route."""
        return parse(Route, await self._transport.call("POST", f"{self._route(name)}/resume", {}))

    async def delete(self, name: str, *, remove_copies: bool = False) -> None:
        """Deletes a route. With `remove_copies`, it first deletes its unchanged copies in the background."""
        await self._transport.call("DELETE", self._route(name) + _wire.query({"remove_copies": remove_copies}))

    async def copies(self, prefix: str = "", *, state: str | None = None) -> builtins.list[StoreCopy]:
        """The copies of the secrets whose path starts with `prefix`. It needs only `list`."""
        copies = await self._transport.pages(self._transport.route("store-copies"), {"prefix": prefix, "state": state}, "copies")
        return [parse(StoreCopy, copy) for copy in copies]

    async def wait(self, path: str, version: int, *, store: str, timeout: Duration = 60) -> StoreCopy:
        """Waits until a store has this version of a pushed secret, or a later one.

        Raises with the reason `drift` or `failed` if the push stops, and `BackendUnavailableError` if it is late.
        """
        poll = Poll(self._transport, timeout)
        while True:
            copy = await self._copy(path, store)
            if copy and copy.state == "synced" and copy.version >= version:
                return copy
            # A failure may be that of an earlier version, so it gets the full time.
            if (copy and copy.state == "drift" and not copy.resolving) or not await poll.again():
                raise _not_synced(path, store, copy)

    async def resolve(
        self, path: str, *, keep: Literal["ours", "theirs"], store: str | None = None, timeout: Duration = 120
    ) -> None:
        """Settles the drift of a secret, and waits for it. The losing value is kept as a version.

        `store` is required if the secret has drifted in several.
        """
        poll = Poll(self._transport, timeout)
        body = {"path": path, "keep": keep, "store": store}
        store_name: str = (await self._transport.call("POST", self._transport.route("store-copies/resolve"), body))["store"]
        try:
            while (copy := await self._copy(path, store_name)) and (copy.resolving or copy.state not in ("synced", "kept")):
                if (copy.state == "drift" and not copy.resolving) or not await poll.again():
                    raise _not_synced(path, store_name, copy)
        finally:
            self._secrets.cache.invalidate(path)

    async def rotate(self, path: str, *, timeout: Duration = 120) -> StoreCopy:
        """Asks the store to rotate a pulled secret, and waits until Holdfast has the new version."""
        poll = Poll(self._transport, timeout)
        before = parse(
            StoreCopy, await self._transport.call("POST", self._transport.route("store-copies/rotate"), {"path": path})
        )
        while (copy := await self._copy(path, before.store)) and copy.rotating:
            if not await poll.again():
                raise RotationFailedError(f"{before.store} has not rotated {path} in time", reason="late", outcome_unknown=True)
        if copy is None:
            raise SecretNotFoundError(f"{path} is no longer pulled from {before.store}", reason="not-found")
        if copy.version <= before.version:
            raise RotationFailedError(f"{before.store} did not rotate {path}: {copy.rotation_error}", reason="failed")
        self._secrets.cache.invalidate(path)
        return copy

    async def schedule_rotation(self, path: str, every: Duration | None) -> None:
        """Has the store rotate a pulled secret at this interval. None removes the schedule."""
        body = {"path": path, "every_ms": _wire.positive_ms(every, "every") or 0}
        await self._transport.call("POST", self._transport.route("store-copies/rotate"), body)

    async def _copy(self, path: str, store: str) -> StoreCopy | None:
        return next((copy for copy in await self.copies(path) if (copy.path, copy.store) == (path, store)), None)

    def _route(self, name: str) -> str:
        return f"{self._transport.route('routes')}/{_wire.url_name(name)}"


def _body(prefix: str, options: RouteOptions) -> Json:
    if unknown := [name for name in options if name not in RouteOptions.__annotations__]:
        raise TypeError(f"unknown route option {unknown[0]!r}; use {', '.join(RouteOptions.__annotations__)}")
    # Empty text usually comes from an unset variable, and must not send the whole environment to a store.
    if not prefix or options.get("type") == "" or options.get("field") == "":
        raise ValueError("prefix, type and field must not be empty; the prefix '/' is the whole environment")
    tags: Sequence[str] = options.get("tags") or []
    if isinstance(tags, str):
        raise TypeError("tags takes a list of strings, not one string")
    return {
        **{name: options.get(name) for name in ("to", "backup", "type", "remote_prefix", "field", "on_drift", "on_delete")},
        "from": options.get("from_"),
        "prefix": prefix,
        "tags": [*tags],
        "every_ms": _wire.positive_ms(options.get("every"), "every"),
        "stale_max_ms": _wire.positive_ms(options.get("stale_max"), "stale_max"),
    }


def _status(status: Json) -> RouteStatus:
    return parse(
        RouteStatus,
        status,
        route=parse(Route, status["route"]),
        stores=[parse(StoreProgress, store) for store in status["stores"]],
        problems=[parse(StoreCopy, copy) for copy in status["problems"]],
    )


def _not_synced(path: str, store: str, copy: StoreCopy | None) -> SecretsManagementError:
    if copy and copy.state in ("drift", "failed") and not copy.resolving:
        return SecretsManagementError(f"{path} is not in sync with {store}: {copy.detail or copy.error}", reason=copy.state)
    cause = "no route has copied it" if copy is None else copy.error or "Holdfast keeps trying"
    return BackendUnavailableError(f"{path} is not yet in sync with {store}: {cause}", reason="late", outcome_unknown=True)
