"""What calls about posture, expiry, maintenance and the plan-do-check-act cycle return."""

from dataclasses import dataclass, field
from datetime import datetime
from typing import Any


@dataclass(frozen=True)
class Finding:
    """`severity` is `note`, `warning` or `critical`. `fix` is a command. `action` is the PDCA action that fixes it, if any."""

    kind: str
    severity: str
    environment: str
    subject: str
    owner: str
    detail: str
    fix: str
    action: str
    needs: str = ""
    """What a person has to supply or do besides running `fix`."""
    due_at: datetime | None = None


@dataclass(frozen=True)
class FindingGroup:
    """Findings that are fixed in the same way, with the first five subjects. `fix` fixes them all, or lists the fix of each."""

    kind: str
    severity: str
    count: int
    subjects: list[str]
    detail: str
    fix: str


@dataclass(frozen=True)
class FindingCounts:
    """The number of findings by severity, and by kind."""

    critical: int
    warning: int
    note: int
    by_kind: dict[str, int]


@dataclass(frozen=True)
class PostureReport:
    """`counts` also covers the `omitted` findings. `not_checked` names what the caller may not see."""

    findings: list[Finding]
    counts: FindingCounts
    omitted: int
    checked: list[str]
    not_checked: list[str]
    groups: list[FindingGroup] = field(default_factory=list[FindingGroup])


@dataclass(frozen=True)
class PolicyProposal:
    """A smaller policy. The rules are JSON objects, as `PUT /policies/NAME` takes them."""

    policy: str
    version: int
    current_rules: list[dict[str, Any]]
    proposed_rules: list[dict[str, Any]]
    holders: int
    warnings: list[str]


@dataclass(frozen=True)
class AccessReview:
    """`unused` has for each principal the unused part of each rule, as a JSON object that also names its `policy`."""

    unused: dict[str, list[dict[str, Any]]]
    proposals: list[PolicyProposal]
    omitted: int
    counted_from: datetime | None


@dataclass(frozen=True)
class ExpiryStatus:
    """Numbers of secrets."""

    secrets: int
    scheduled: int
    expiring: int
    overdue: int
    pending_rotations: int
    failing_rotations: int


@dataclass(frozen=True)
class PlannedMaintenance:
    """Announced maintenance."""

    id: int
    text: str
    starts_at: datetime
    ends_at: datetime


@dataclass(frozen=True)
class PdcaMeasurement:
    """The findings of the whole cluster, the health indicators that do not pass, and some metrics."""

    findings: FindingCounts
    health: dict[str, str]
    metrics: dict[str, int]


@dataclass(frozen=True)
class PdcaTask:
    """`state` is `not-allowed`, `planned`, `dry-run`, `skipped`, `pending`, `fixed`, `failed` or `undone`."""

    action: str
    environment: str
    subject: str
    state: str
    note: str


@dataclass(frozen=True)
class PdcaCycle:
    """`phase` is the last one recorded. `after` is None before the check. `kept` and `dropped` are standing rules."""

    id: int
    phase: str
    dry_run: bool
    started_by: str
    before: PdcaMeasurement
    after: PdcaMeasurement | None
    tasks: list[PdcaTask]
    task_counts: dict[str, int]
    omitted_tasks: int
    kept: list[str]
    dropped: list[str]
    escalation: str
