"""Protected folders, and change requests that other people approve."""

import builtins
from collections.abc import Iterable, Mapping
from typing import Any

from .. import _wire
from .._cache import Cache
from .._change_models import ChangeItem, ChangeRequest, ChangeRule, ChangeValues
from .._models import parse
from .._secret import Secret, Value, decode, encode
from .._transport import Transport
from .._wire import Duration, Json
from .secrets import allow_empty_field


class AsyncChanges:
    """`AsyncClient.changes`. A direct write in a protected folder fails with the reason `approval-required`."""

    def __init__(self, transport: Transport, cache: Cache) -> None:
        self._transport = transport
        self._cache = cache

    async def propose(
        self,
        put: Mapping[str, Value] | None = None,
        *,
        patch: Mapping[str, Mapping[str, Any]] | None = None,
        delete: Iterable[str] = (),
        undelete: Iterable[str] = (),
        rollback: Mapping[str, int] | None = None,
        destroy: Mapping[str, Iterable[int]] | None = None,
        move: Mapping[str, str] | None = None,
        if_versions: Mapping[str, int] | None = None,
        reason: str = "",
        allow_empty: bool = False,
    ) -> ChangeRequest:
        """Creates one request for all these changes, by path, and notifies its approvers.

        For example, `propose({"payments/key": value}, rollback={"payments/url": 3}, reason="OPS-7")`.
        `if_versions` names the versions that the changes are based on. An empty value or field needs `allow_empty`.
        """
        empty = allow_empty_field(allow_empty)
        items: list[Json] = [{"path": path, "put": {"value": encode(value), **empty}} for path, value in (put or {}).items()]
        items += [{"path": path, "patch": {"set": dict(fields), **empty}} for path, fields in (patch or {}).items()]
        items += [{"path": path, "delete": {}} for path in _wire.strings(delete, "delete")]
        items += [{"path": path, "undelete": {}} for path in _wire.strings(undelete, "undelete")]
        items += [{"path": path, "rollback_to": version} for path, version in (rollback or {}).items()]
        items += [{"path": path, "move_to": target} for path, target in (move or {}).items()]
        for path, versions in (destroy or {}).items():
            # The API reads an empty list as the newest version.
            if not (numbers := list(versions)):
                raise ValueError(f"destroy names no version of {path}")
            items.append({"path": path, "destroy": {"versions": numbers}})
        by_path = {item["path"]: item for item in items}
        for path, version in (if_versions or {}).items():
            if path not in by_path:
                raise ValueError(f"if_versions names {path}, which the request does not change")
            by_path[path]["expect"] = {"version": version}
        return await self._propose({"items": items}, reason)

    async def get(self, request_id: int) -> ChangeRequest:
        """A request with its masked diff."""
        return _request(await self._transport.call("GET", f"/changes/{request_id:d}"))

    async def reveal(self, request_id: int) -> builtins.list[ChangeValues]:
        """The current and proposed values. It needs `approve` and `read`, and is recorded as a read."""
        answer = await self._transport.call("POST", f"/changes/{request_id:d}/reveal", {})
        return [_values(item) for item in answer["items"]]

    async def list(self, *, open_only: bool = False) -> builtins.list[ChangeRequest]:
        """The requests that the caller may see, in all environments, oldest first."""
        answer = await self._transport.call("GET", "/changes" + _wire.query({"open_only": open_only}))
        return [_request(one) for one in answer["requests"]]

    async def approve(self, request_id: int) -> ChangeRequest:
        """Approves another person's request. This does not apply it."""
        return await self._act(request_id, "approve", {})

    async def reject(self, request_id: int, reason: str = "") -> ChangeRequest:
        """Closes a request, and destroys its pending values."""
        return await self._act(request_id, "reject", {"reason": reason})

    async def cancel(self, request_id: int) -> ChangeRequest:
        """Withdraws the caller's own request."""
        return await self._act(request_id, "cancel", {})

    async def apply(self, request_id: int) -> ChangeRequest:
        """Makes an approved change, once, unless what was reviewed has changed."""
        request = await self._act(request_id, "apply", {})
        for item in request.items:
            self._cache.invalidate(item.path)
        return request

    async def require(self, folder: str, *, approvals: int = 1, exceptions: Iterable[str] = ()) -> ChangeRule:
        """Protects a folder, or makes its rule stricter. `propose_rule` weakens it."""
        answer = await self._transport.call("POST", self._transport.route("change-rules"), _rule(folder, approvals, exceptions))
        return _parse_rule(answer["rule"], answer["warnings"])

    async def propose_rule(
        self, folder: str, *, approvals: int, exceptions: Iterable[str] = (), reason: str = ""
    ) -> ChangeRequest:
        """Requests to replace the rule of a folder."""
        return await self._propose({"rule": _rule(folder, approvals, exceptions)}, reason)

    async def propose_rule_removal(self, folder: str, *, reason: str = "") -> ChangeRequest:
        """Requests to remove the rule of a folder."""
        return await self._propose({"rule": {"folder": folder, "remove": True}}, reason)

    async def propose_grant(
        self, policies: Iterable[str], *, to: str = "", ttl: Duration | None = None, reason: str = ""
    ) -> ChangeRequest:
        """Requests policies for the caller, or for a grantee such as `machine/billing`. They are removed again after `ttl`."""
        grant = {"grantee": to, "policies": _wire.strings(policies, "policies"), "ttl_ms": _wire.positive_ms(ttl, "ttl")}
        return _request(
            await self._transport.call("POST", "/changes", {"admin": {"grant": _wire.present(grant)}, "reason": reason})
        )

    async def rules(self) -> builtins.list[ChangeRule]:
        """The rules of the client's environment."""
        answer = await self._transport.call("GET", "/change-rules" + _wire.query({"environment": self._transport.environment}))
        return [_parse_rule(rule) for rule in answer["rules"]]

    async def _propose(self, change: Json, reason: str) -> ChangeRequest:
        body = {"environment": self._transport.environment, "reason": reason, **change}
        return _request(await self._transport.call("POST", "/changes", body))

    async def _act(self, request_id: int, verb: str, body: Json) -> ChangeRequest:
        return _request(await self._transport.call("POST", f"/changes/{request_id:d}/{verb}", body))


def _rule(folder: str, approvals: int, exceptions: Iterable[str]) -> Json:
    return {"folder": folder, "approvals": approvals, "exceptions": _wire.strings(exceptions, "exceptions")}


def _parse_rule(document: Json, warnings: Iterable[str] = ()) -> ChangeRule:
    coverage: Json = document.get("coverage") or {}
    count, paths = coverage.get("secrets"), coverage.get("paths", [])
    return parse(ChangeRule, document, covered_secrets=count, covered_paths=paths, warnings=list(warnings))


def _values(item: Json) -> ChangeValues:
    path, current = item["path"], item.get("current")
    return ChangeValues(path, None if current is None else Secret(path, decode(current)), Secret(path, decode(item["proposed"])))


def _request(document: Json) -> ChangeRequest:
    rules = {name: _parse_rule(document[name]) for name in ("rule_before", "rule_after") if document.get(name)}
    actions = [one["action"] for one in document["actions"] if one["allowed"]]
    return parse(ChangeRequest, document, actions=actions, items=[parse(ChangeItem, one) for one in document["items"]], **rules)
