"""Entries of the access inventory."""

from dataclasses import dataclass, field
from datetime import datetime

from ._models import parse
from ._wire import Json, parse_time


@dataclass(frozen=True)
class AccessRule:
    """A rule, and `via` what its holder has it. If `language` is `vault`, path and capabilities are those of the Vault API."""

    policy: str
    via: list[str]
    language: str
    environment: str
    path: str
    capabilities: list[str]
    deny: bool
    condition: str
    text: str


@dataclass(frozen=True)
class AccessEntry:
    """One way to reach secrets, such as a `user`, `machine`, `pipeline` or `token`. Only a period has `since` and `until`."""

    kind: str
    name: str
    accessor: str
    policies: list[str]
    roles: list[str]
    groups: list[str]
    rules: list[AccessRule]
    capabilities: list[str]
    conditions: list[str]
    blocked: str
    second_factor: str
    root: bool
    administrator: bool
    created_at: datetime | None
    created_by: str
    expires_at: datetime | None
    secret_ids: int
    since: datetime | None
    until: datetime | None
    # With the capability `use`: the credential proxies through which it can use the secret.
    proxies: list[str] = field(default_factory=list[str])


def parse_rules(document: Json) -> list[AccessRule]:
    return [parse(AccessRule, rule) for rule in document.get("rules", [])]


def parse_entry(document: Json) -> AccessEntry:
    since, until = (parse_time(document[name]) if name in document else None for name in ("from", "to"))
    return parse(AccessEntry, document, rules=parse_rules(document), since=since, until=until)
