"""What calls about detection and protection return."""

from dataclasses import dataclass
from datetime import datetime


@dataclass(frozen=True)
class Measure:
    """`action` is `rate-limit`, `suspend`, `rotate` or `seal`. `state` is `active`, `ended` or `lifted`."""

    id: int
    action: str
    rule: str
    principal: str
    environment: str
    state: str
    text: str
    alert: int
    started_at: datetime
    ends_at: datetime
    lifted_by: str


@dataclass(frozen=True)
class DetectionRule:
    """A setting that the rule does not use is None. `actions` are what it does besides the alert."""

    name: str
    enabled: bool
    description: str
    threshold: int | None
    window_ms: int | None
    factor: int | None
    learning_ms: int | None
    actions: list[str]
    duration_ms: int
    reads_per_minute: int
    escalate_after_ms: int
    escalate_actions: list[str]
