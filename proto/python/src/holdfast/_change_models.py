"""What the calls about protected folders return."""

from dataclasses import dataclass
from datetime import datetime


@dataclass(frozen=True)
class ChangeRule:
    """How many people approve a change in `folder`. An empty folder is the whole environment."""

    environment: str
    folder: str
    approvals: int
    exceptions: list[str]


@dataclass(frozen=True)
class ChangeItem:
    """The masked diff of one secret. `reviewed_version` is 0 for a new secret, and `new_version` until it is written."""

    path: str
    action: str
    detail: str
    kind: str
    reviewed_version: int
    new_version: int
    old_bytes: int
    new_bytes: int
    fields_added: list[str]
    fields_removed: list[str]
    fields_changed: list[str]
    warning: str | None


@dataclass(frozen=True)
class ChangeRequest:
    """A change that needs approval. `actions` is what the caller may do with it now.

    `state` is `open`, `approved`, `stale`, `applied`, `rejected`, `cancelled` or `expired`.
    """

    id: int
    kind: str
    environment: str
    summary: str
    reason: str
    state: str
    requested_by: str
    created_at: datetime
    expires_at: datetime
    approved_by: list[str]
    approvals_needed: int
    closed_by: str
    rejection_reason: str
    actions: list[str]
    items: list[ChangeItem]
    rule_before: ChangeRule | None
    rule_after: ChangeRule | None
