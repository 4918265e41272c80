"""Entities and groups."""

import builtins
from collections.abc import Iterable, Mapping
from dataclasses import asdict

from .. import _wire
from .._identity_models import Entity, EntityAlias, Group, GroupAlias
from .._models import parse
from .._transport import Transport


class AsyncEntities:
    """`AsyncClient.entities`. An entity is one person or program across all its logins."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def put(
        self,
        name: str,
        *,
        policies: Iterable[str] = (),
        disabled: bool = False,
        metadata: Mapping[str, str] | None = None,
        if_version: int | None = None,
    ) -> Entity:
        """Creates an entity, or replaces all of these settings. Its logins and groups stay.

        Args:
            if_version: The version that the entity must have, or 0 if it must not exist. Otherwise it fails with `conflict`.
        """
        body = {
            "policies": _wire.strings(policies, "policies"),
            "disabled": disabled,
            "metadata": dict(metadata or {}),
            "if_version": if_version,
        }
        return _entity(await self._transport.call("PUT", f"/entities/{_wire.url_path(name)}", body))

    async def get(self, name: str) -> Entity:
        """An entity with its aliases and groups."""
        return _entity(await self._transport.call("GET", f"/entities/{_wire.url_path(name)}"))

    async def list(self, prefix: str = "") -> builtins.list[Entity]:
        """The entities whose names begin with `prefix`."""
        return [_entity(entity) for entity in await self._transport.pages("/entities", {"prefix": prefix}, "entities")]

    async def link(self, name: str, principal: str) -> Entity:
        """Ties a login to an entity: `ana`, `machine/ci`, `jwt/ISSUER/SUBJECT` or `cert/ROLE/NAME`."""
        return _entity(await self._transport.call("POST", f"/entity-aliases/{_wire.url_path(name)}", {"principal": principal}))

    async def unlink(self, name: str, alias: str) -> Entity:
        """Deletes the alias with this id or principal."""
        target = f"/entity-aliases/{_wire.url_path(name)}{_wire.query({'alias': alias})}"
        return _entity(await self._transport.call("DELETE", target))

    async def merge(self, name: str, sources: Iterable[str]) -> Entity:
        """Moves the logins and groups of `sources` to this entity, and deletes them with their policies."""
        body = {"sources": _wire.strings(sources, "sources")}
        return _entity(await self._transport.call("POST", f"/entity-merges/{_wire.url_path(name)}", body))

    async def delete(self, name: str) -> None:
        """Deletes an entity. Its logins stay, without its policies and groups."""
        await self._transport.call("DELETE", f"/entities/{_wire.url_path(name)}")


class AsyncGroups:
    """`AsyncClient.groups`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def put(
        self,
        name: str,
        *,
        policies: Iterable[str] = (),
        members: Iterable[str] = (),
        subgroups: Iterable[str] = (),
        alias: GroupAlias | None = None,
        metadata: Mapping[str, str] | None = None,
        if_version: int | None = None,
    ) -> Group:
        """Creates or replaces a group.

        Example:
            client.groups.put("platform", policies=["deploy"], alias=GroupAlias("platform-team", issuer="idp"))

        Args:
            members: The names of entities.
            alias: Makes it an external group, whose members the identity provider reports at each login.
            if_version: The version that the group must have, or 0 if it must not exist. Otherwise it fails with `conflict`.
        """
        body = {
            "policies": _wire.strings(policies, "policies"),
            "members": _wire.strings(members, "members"),
            "subgroups": _wire.strings(subgroups, "subgroups"),
            "alias": None if alias is None else asdict(alias),
            "metadata": dict(metadata or {}),
            "if_version": if_version,
        }
        return _group(await self._transport.call("PUT", f"/groups/{_wire.url_path(name)}", body))

    async def get(self, name: str) -> Group:
        """A group with its members."""
        return _group(await self._transport.call("GET", f"/groups/{_wire.url_path(name)}"))

    async def list(self, prefix: str = "") -> builtins.list[Group]:
        """The groups whose names begin with `prefix`, without their members."""
        return [_group(group) for group in await self._transport.pages("/groups", {"prefix": prefix}, "groups")]

    async def delete(self, name: str) -> None:
        """Deletes a group. Its members lose its policies."""
        await self._transport.call("DELETE", f"/groups/{_wire.url_path(name)}")


def _entity(document: _wire.Json) -> Entity:
    return parse(Entity, document, aliases=[parse(EntityAlias, alias) for alias in document["aliases"]])


def _group(document: _wire.Json) -> Group:
    alias = document.get("alias")
    return parse(Group, document, alias=parse(GroupAlias, alias) if alias else None)
