"""What calls about entities, groups and offboarding return."""

from dataclasses import dataclass
from datetime import datetime


@dataclass(frozen=True)
class EntityAlias:
    """The name by which an auth mount knows an entity, and the principals that log in under it."""

    id: str
    mount: str
    name: str
    principals: list[str]


@dataclass(frozen=True)
class Entity:
    """One person or program across all its logins. `effective_policies` includes the policies of its groups."""

    name: str
    id: str
    policies: list[str]
    disabled: bool
    metadata: dict[str, str]
    aliases: list[EntityAlias]
    groups: list[str]
    effective_policies: list[str]
    version: int
    created_at: datetime
    updated_at: datetime
    # The person behind an OIDC or LDAP login, such as `ana@example.org (oidc)`.
    display_name: str | None = None


@dataclass(frozen=True)
class GroupAlias:
    """A group at an identity provider, which is either an `issuer` or an auth `mount`."""

    name: str
    issuer: str = ""
    mount: str = ""


@dataclass(frozen=True)
class Group:
    """A group of entities. In a list, `members` is empty."""

    name: str
    id: str
    policies: list[str]
    metadata: dict[str, str]
    members: list[str]
    member_count: int
    subgroups: list[str]
    parents: list[str]
    external: bool
    alias: GroupAlias | None
    version: int
    created_at: datetime
    updated_at: datetime


@dataclass(frozen=True)
class InventoryItem:
    """One thing that a person holds or has set up. `actions` has those of `revoke`, `pause` and `transfer` that apply now."""

    id: str
    kind: str
    active: bool
    detail: str
    actions: list[str]


@dataclass(frozen=True)
class Inventory:
    """A person's items. `omitted` counts those that are not listed. `unknown_owner` has older objects that may be theirs."""

    name: str
    principals: list[str]
    items: list[InventoryItem]
    omitted: int
    unknown_owner: list[str]


@dataclass(frozen=True)
class ExposedValue:
    """`state` is `open`, `rotating`, `signed-off`, `replaced`, `deleted`, or `known` before a person leaves.

    `revoked` is true if Holdfast recorded the revocation of the old value. Otherwise a replaced or deleted value may still work.
    `environment` and `path` are empty in the entry for secrets that no longer exist.
    """

    environment: str
    path: str
    version: int
    cause: str
    detail: str
    state: str
    manual_reason: str
    signed_off_by: str
    sign_off_reason: str
    revoked: bool = False
