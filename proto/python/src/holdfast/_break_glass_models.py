"""What break-glass calls return. A time is None until its step has happened."""

from dataclasses import dataclass, field
from datetime import datetime

from ._access_models import AccessRule
from ._secret import Secret


@dataclass(frozen=True)
class BreakGlassProfile:
    """Who may request which policies, and who approves. `warnings` says what would hinder a request today."""

    name: str
    description: str
    version: int
    requesters: list[str]
    policies: list[str]
    approvers: list[str]
    ssh_keys: dict[str, list[str]]
    approvals: int
    ttl_ms_max: int
    require_mfa: bool
    require_signature: bool
    reviewers: list[str]
    review_within_ms: int
    allow_permission_changes: bool
    allow_lasting_credentials: bool
    warnings: list[str]


@dataclass(frozen=True)
class Approval:
    """One person's approval. `signature`, `signed_text` and `ssh_key` are empty if it was not signed."""

    approver: str
    approved_at: datetime
    comment: str
    mfa: bool
    valid: bool
    signature: str
    signed_text: str
    ssh_key: str


@dataclass(frozen=True)
class BreakGlassRequest:
    """A request for emergency access.

    `kind` is `access`, `drill` or `root`. `state` is `pending`, `approved`, `active`, `ended`, `reviewed`, `denied`, `withdrawn`
    or `expired`. `allowed_actions` lists what the caller can do now.
    """

    id: int
    kind: str
    state: str
    profile: str
    requester: str
    reason: str
    policies: list[str]
    ttl_ms: int
    requested_at: datetime
    expires_at: datetime | None
    approvers: list[str]
    approvals_needed: int
    approvals: list[Approval]
    require_signature: bool
    text_to_sign: str
    activated_at: datetime | None
    ends_at: datetime | None
    closed_at: datetime | None
    closed_by: str
    close_reason: str
    cleaned_up_at: datetime | None
    open_exposures: int
    review_due_at: datetime | None
    review_overdue: bool
    reviewed_at: datetime | None
    reviewed_by: str
    review_notes: str
    allowed_actions: list[str]
    rules: list[AccessRule] = field(default_factory=list[AccessRule])


@dataclass(frozen=True)
class Grant:
    """An activated request. The token is shown only this once; that of a drill is empty."""

    token: Secret
    request: BreakGlassRequest
    warnings: list[str]


@dataclass(frozen=True)
class Exposure:
    """A version that was read under a grant.

    `state` is `exposed`, `rotating`, `needs-replacement`, `rotated`, `replaced` or `signed-off`.
    """

    environment: str
    path: str
    version: int
    current_version: int
    first_read_at: datetime
    reads: int
    record: int
    state: str
    detail: str
    command: str


@dataclass(frozen=True)
class GrantAction:
    """Something that was done or tried under a grant, `count` times. A change may have an `undo_command`."""

    record: int
    at: datetime
    operation: str
    environment: str
    subject: str
    version: int
    outcome: str
    count: int
    undo_command: str
    undo_note: str


@dataclass(frozen=True)
class IncidentReport:
    """What happened under a grant. `allowed_signers` is the file for `ssh-keygen -Y verify -f`."""

    request: BreakGlassRequest
    cluster: str
    generated_at: datetime
    exposures: list[Exposure]
    changes: list[GrantAction]
    other_actions: list[GrantAction]
    omitted: int
    signature_namespace: str
    allowed_signers: str
    audit_tag: str


@dataclass(frozen=True)
class PendingApproval:
    """An item of the inbox. `kind` is `change`, `break-glass`, `break-glass-review`, `promotion` or `emergency-rotation`."""

    kind: str
    id: int
    environment: str
    requester: str
    summary: str
    reason: str
    requested_at: datetime
    expires_at: datetime | None
    approved_by: list[str]
    approvals_needed: int
    actionable: bool
    command: str
    grants: list[str] = field(default_factory=list[str])
