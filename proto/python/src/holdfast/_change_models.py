"""What the calls about protected folders return."""

from dataclasses import dataclass, field
from datetime import datetime

from ._secret import Secret


@dataclass(frozen=True)
class ChangeRule:
    """How many people approve a change in `folder`. An empty folder is the whole environment.

    `covered_secrets` counts up to 1,000 that the caller may see, and is None if they may list nothing there.
    `covered_paths` are the first few. Only `require` returns `warnings`.
    """

    environment: str
    folder: str
    approvals: int
    exceptions: list[str]
    covered_secrets: int | None = field(default=None, compare=False)
    covered_paths: list[str] = field(default_factory=list[str], compare=False)
    warnings: list[str] = field(default_factory=list[str], compare=False)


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
    `expires_at` is the deadline for approving and applying it, not the end of a grant. `approvers` is empty in lists.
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
    consequences: list[str] = field(default_factory=list[str])
    approvers: list[str] = field(default_factory=list[str], compare=False)
    can_reveal: bool = False


@dataclass(frozen=True)
class ChangeValues:
    """The values of one secret in a request. `current` is None if it has no readable version."""

    path: str
    current: Secret | None
    proposed: Secret
