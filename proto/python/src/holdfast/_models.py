"""What calls return. None of these contains a secret value. Times are aware datetimes in UTC."""

from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import TYPE_CHECKING, Any, TypeVar

from ._wire import Json, parse_time

if TYPE_CHECKING:
    from _typeshed import DataclassInstance

_Model = TypeVar("_Model", bound="DataclassInstance")


def parse(model: type[_Model], document: Json, **others: Any) -> _Model:
    """Builds a model from the members of the same names. Members that a newer server adds are ignored."""
    for name in (one.name for one in fields(model) if one.name not in others):
        value = document.get(name)
        others[name] = parse_time(value) if value and (name.endswith("_at") or name == "stamp") else value
    return model(**others)


@dataclass(frozen=True)
class Written:
    """The result of a write. `index` is its record in the audit log; `watch(after=index)` continues from there."""

    version: int
    index: int


@dataclass(frozen=True)
class Source:
    """The external store that a value was pulled from, and when that store had last confirmed it at the time of the read."""

    store: str
    confirmed_at: datetime | None
    stale: bool


@dataclass(frozen=True)
class SecretInfo:
    """The metadata of a secret."""

    path: str
    newest_version: int
    description: str
    owner: str
    type: str
    tags: list[str]
    custom: dict[str, str]
    created_at: datetime
    updated_at: datetime
    expires_at: datetime | None
    rotation_due_at: datetime | None


@dataclass(frozen=True)
class Version:
    """One version in a secret's history. `state` is `live`, `deleted` or `destroyed`."""

    version: int
    state: str
    created_at: datetime
    created_by: str
    expires_at: datetime | None
    size_bytes: int


@dataclass(frozen=True)
class Change:
    """An event of a watch. `change` is `put`, `metadata`, `delete`, `undelete`, `destroy` or `move`."""

    index: int
    stamp: datetime
    path: str
    change: str
    versions: list[int]


@dataclass(frozen=True)
class RotationStatus:
    """`state` is `waiting`, `due`, `running`, `failed`, `undoing`, `grace`, `ending` or `paused`.

    `skipped` says why its schedule does not rotate it. After an emergency `rotate`, `warnings` says where the old value remains.
    """

    path: str
    state: str
    version: int
    is_late: bool
    due_at: datetime | None
    grace_ends_at: datetime | None
    failures: int
    last_failure: str
    skipped: str = ""
    warnings: tuple[str, ...] = ()
    # The path, folder or type of the schedule that applies, and the connection to its rotation target. Empty if there is none.
    schedule: str = ""
    connection: str = ""


@dataclass(frozen=True)
class AuditRecord:
    """One record of the journal (audit log). `outcome` is `done`, `denied`, `refused` or `violation`."""

    seq: int
    stamp: datetime
    actor: str
    source: str
    operation: str
    environment: str
    subject: str
    version: int
    outcome: str
    reason: str
    request_id: str
    program: str | None = None
    # A JSON object that says what was changed, issued or reported.
    detail: str | None = None
    # The person behind an OIDC or LDAP actor, such as `ana@example.org (oidc)`.
    actor_name: str | None = None
    # The error code of a refusal, such as `no-rule`. Empty in other records.
    reason_code: str = ""
    # Who is behind a subject such as `entity/entity_9f3c…`: `entity of ana@example.org (oidc)`.
    subject_name: str | None = None


@dataclass(frozen=True)
class Totals:
    """How often a secret was read, changed and refused, and how often it was used through a credential proxy."""

    path: str
    read: int
    changed: int
    refused: int
    used: int = 0


@dataclass(frozen=True)
class Backup:
    """A snapshot of the whole cluster in its backup store. `kind` is `full` or `increment`."""

    file: str
    place: str
    kind: str
    revision: int
    created_at: datetime
    secrets: int
    size_bytes: int


@dataclass(frozen=True)
class Restorable:
    """The newest record that the backup store restores (0 if none), its time, and why later ones cannot be restored."""

    revision: int
    stamp: datetime | None
    known_revision: int
    problem: str | None


@dataclass(frozen=True)
class Restored:
    """The paths that a restore wrote, or would write in a dry run, and the newer ones that it leaves alone."""

    paths: list[str]
    newer: list[str]
    destroyed: list[str] = field(default_factory=list[str])
    """The paths whose saved value was destroyed since."""


@dataclass(frozen=True)
class Indicator:
    """One health check. `status` is `pass`, `warn`, `fail` or `unknown`."""

    name: str
    status: str
    message: str


@dataclass(frozen=True)
class Health:
    """The health of the node that answered. `status` is the worst of its indicators."""

    status: str
    ready: bool
    node_id: int
    role: str
    version: str
    indicators: list[Indicator]
