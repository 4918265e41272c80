"""Checkpoints, streams and summaries of the journal (audit log)."""

from dataclasses import dataclass
from datetime import datetime


@dataclass(frozen=True)
class Checkpoint:
    """One hash of the records `first_seq` to `last_seq`, signed by a majority of the nodes. Store `text` as it is."""

    text: str
    origin: str
    first_seq: int
    last_seq: int
    signers: list[int]
    voters: int
    signed_at: datetime
    published: list[str]


@dataclass(frozen=True)
class AuditKeys:
    """The key file that verifiers read, and its SHA-256 to compare over a second channel."""

    text: str
    fingerprint: str
    missing_nodes: list[int]


@dataclass(frozen=True)
class AuditSummary:
    """The number of records by operation and outcome. Records before `oldest_seq` cannot be read, and are not counted."""

    counts: dict[tuple[str, str], int]
    oldest_seq: int


@dataclass(frozen=True)
class AuditStream:
    """A stream to a SIEM. All records up to `delivered_seq` have arrived. `last_error` is empty while delivery works."""

    name: str
    kind: str
    address: str
    description: str
    delivered_seq: int
    lag_records: int
    oldest_pending_at: datetime | None
    last_error: str


@dataclass(frozen=True)
class AuditRetention:
    """How long records stay on the nodes before they are archived (0: for ever), and the minimum of each environment."""

    keep_ms: int
    environments: dict[str, int]
