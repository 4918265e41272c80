"""What an edit of a configuration object returns."""

from dataclasses import dataclass


@dataclass(frozen=True)
class FieldChange:
    """The old and the new value of a field, or the items that a list has lost and gained."""

    field: str
    removed: list[str]
    added: list[str]


@dataclass(frozen=True)
class AccessChange:
    """Identities that gain and lose the same permissions."""

    identities: str
    gained: list[str]
    lost: list[str]


@dataclass(frozen=True)
class EditReport:
    """The effect of an edit. `risks` are sentences, and `risk_kinds` has the kind of each, as `accept_risks` takes it."""

    applied: bool
    changes: list[FieldChange]
    access: list[AccessChange]
    revoked_tokens: int
    remaining: list[str]
    risks: list[str]
    risk_kinds: list[str]
