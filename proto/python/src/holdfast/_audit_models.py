"""Checkpoints, streams and summaries of the journal (audit log)."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import datetime
from typing import TypeVar

from ._wire import Json, parse_time

_Item = TypeVar("_Item")


@dataclass(frozen=True)
class CoverageGap:
    """Why an answer may be incomplete: `limit`, `archived`, `missing`, `restore` or `move`. A time is None if it is open."""

    kind: str
    since: datetime | None
    until: datetime | None
    seq: int
    text: str


@dataclass(frozen=True)
class Coverage:
    """What an answer from the audit log is based on. An empty answer means "nobody" only if it is `complete`."""

    complete: bool
    since: datetime | None
    until: datetime | None
    gaps: list[CoverageGap]
    notes: list[str]


def parse_coverage(document: Json | None) -> Coverage:
    """Without a document, as after a stream that ended early, the answer is not complete."""

    def period(of: Json) -> tuple[datetime | None, datetime | None]:
        return parse_time(of["from"]) if "from" in of else None, parse_time(of["to"]) if "to" in of else None

    if document is None:
        return Coverage(False, None, None, [], ["the server did not state whether this answer is complete"])
    gaps = [CoverageGap(gap["kind"], *period(gap), gap["seq"], gap["text"]) for gap in document["gaps"]]
    return Coverage(document["complete"], *period(document), gaps, document["notes"])


class AuditList(list[_Item]):
    """A list from the audit log, with its `coverage`."""

    def __init__(self, items: Iterable[_Item] = (), coverage: Json | None = None) -> None:
        super().__init__(items)
        self.coverage = parse_coverage(coverage)


@dataclass(frozen=True)
class SecretReads:
    """How often a principal has read one version of a secret, or has used it through a credential proxy."""

    principal: str
    environment: str
    path: str
    version: int
    count: int
    last_at: datetime
    # The person behind an OIDC or LDAP principal, such as `ana@example.org (oidc)`.
    display_name: str | None = None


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
    coverage: Coverage = field(default_factory=lambda: parse_coverage(None))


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
