"""The arguments and results of the Beast interface. As in that interface, a `datetime` without a time zone is UTC."""

from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from datetime import UTC, datetime, timedelta
from enum import Enum, StrEnum
from typing import Any

import holdfast

Principal = str
# The path of a secret.
Resource = str
SecretMetadata = holdfast.SecretInfo
RotationStatus = holdfast.RotationStatus
HealthStatus = holdfast.Health


def aware(moment: datetime) -> datetime:
    return moment if moment.tzinfo else moment.replace(tzinfo=UTC)


def now() -> datetime:
    return datetime.now(UTC)


def word(value: Enum | str) -> str:
    return value.value if isinstance(value, Enum) else value


class Action(StrEnum):
    READ = "read"
    CREATE = "create"
    UPDATE = "update"
    DELETE = "delete"
    LIST = "list"


class SecretType(StrEnum):
    GENERIC = "generic"
    PASSWORD = "password"
    API_KEY = "api-key"
    TOKEN = "token"
    SSH_KEY = "ssh-key"
    TLS = "tls"
    DATABASE = "database"


class Environment(StrEnum):
    DEVELOPMENT = "development"
    STAGING = "staging"
    PRODUCTION = "production"


class RotationStrategy(StrEnum):
    IMMEDIATE = "immediate"
    GRACEFUL = "graceful"
    # Two users of a database or webhook take turns.
    BLUE_GREEN = "two-users"


@dataclass(frozen=True)
class ClientConfig:
    """What is None is discovered as by `holdfast.Client`."""

    base_url: str | None = None
    auth_token: str | None = field(default=None, repr=False)
    environment: Environment | str | None = None
    ca_file: str | None = None


@dataclass(frozen=True)
class AccessPolicy:
    """The Holdfast policies whose holders need a secret. It is not stored unless each allows reading it. This grants nothing."""

    policies: Sequence[str] = ()

    @classmethod
    def default_test_policy(cls) -> "AccessPolicy":
        return cls()


@dataclass(frozen=True)
class Secret:
    """A secret with its value. Its ID is its Holdfast path, and by default its name. The cluster sets the last three times."""

    name: str
    value: str | dict[str, Any] = field(repr=False)
    secret_type: SecretType | str | None = None
    metadata: Mapping[str, Any] | None = None
    tags: Sequence[str] | None = None
    _: KW_ONLY
    id: str = ""
    environment: Environment | str | None = field(default=None, compare=False)
    rotation_policy: "RotationPolicy | None" = field(default=None, compare=False)
    access_policy: AccessPolicy | None = field(default=None, compare=False)
    expires_at: datetime | None = field(default=None, compare=False)
    created_at: datetime | None = field(default=None, compare=False)
    updated_at: datetime | None = field(default=None, compare=False)
    rotation_due_at: datetime | None = field(default=None, compare=False)
    # The members that the caller did not choose. A copy from `dataclasses.replace` does not write them back.
    _derived: Mapping[str, Any] | None = field(default=None, compare=False, repr=False)

    def __post_init__(self) -> None:
        if not self.chosen("id"):
            object.__setattr__(self, "id", self.name)
            object.__setattr__(self, "_derived", {**(self._derived or {}), "id": self.name})

    def chosen(self, member: str) -> Any:
        """A member, or None if it is only a default or what the cluster reported."""
        value = getattr(self, member)
        return None if value == (self._derived or {}).get(member) else value

    def is_expired(self) -> bool:
        return self.expires_at is not None and aware(self.expires_at) < now()

    def needs_rotation(self) -> bool:
        if self.rotation_due_at:
            return aware(self.rotation_due_at) < now()
        return bool(
            self.rotation_policy and self.updated_at and self.rotation_policy.next_rotation_time(aware(self.updated_at)) < now()
        )


SecretRequest = Secret


@dataclass(frozen=True)
class UpdateRequest:
    """What is None stays as it is."""

    value: str | dict[str, Any] | None = field(default=None, repr=False)
    metadata: Mapping[str, Any] | None = None
    tags: Sequence[str] | None = None


@dataclass(frozen=True)
class SecretResponse:
    secret_id: str
    version: int


@dataclass(frozen=True)
class FilterCriteria:
    prefix: str = ""
    tags: Sequence[str] = ()
    secret_type: str | None = None


@dataclass(frozen=True)
class AccessContext:
    """On whose behalf a call is made. The principal must be authorized in addition to the client's own token."""

    principal: Principal | None = None
    environment: Environment | str | None = None
    service_name: str | None = None
    request_id: str | None = None
    ip_address: str | None = None
    user_agent: str | None = None
    timestamp: datetime | None = None

    def to_audit_event(self, action: Action | str, result: str) -> "AuditEvent":
        resource = f"secret/{word(self.environment)}" if self.environment else "secret"
        metadata = {"service": self.service_name, "ip": self.ip_address, "request_id": self.request_id}
        return AuditEvent(self.principal, action, resource, result, self.timestamp, metadata)


@dataclass(frozen=True)
class AuditEvent:
    """Something that the application did with the secret `resource`. It is recorded permanently, so it must contain no secret."""

    principal: Principal | None
    action: Action | str
    resource: Resource
    result: str
    timestamp: datetime | None = None
    metadata: Mapping[str, Any] | None = None


AccessEvent = AuditEvent


@dataclass(frozen=True, init=False)
class RotationPolicy:
    """`connection` names the database or webhook that gets each new value. By default, a secret keeps the one that it has.

    The cluster has its own rules for retries and alerts, so `max_retries` and `notification_threshold` only log a warning.
    """

    rotation_interval: timedelta
    grace_period: timedelta | None
    max_retries: int | None
    notification_threshold: timedelta | None
    rotation_strategy: RotationStrategy
    connection: str | None

    def __init__(
        self,
        rotation_interval: timedelta,
        grace_period: timedelta | None = None,
        *others: int | timedelta | RotationStrategy | None,
        max_retries: int | None = None,
        notification_threshold: timedelta | None = None,
        rotation_strategy: RotationStrategy | None = None,
        connection: str | None = None,
    ) -> None:
        """`others` are `max_retries`, `notification_threshold` and `rotation_strategy` in this order, or only the strategy."""
        members: dict[str, object] = {
            "max_retries": max_retries,
            "notification_threshold": notification_threshold,
            "rotation_strategy": rotation_strategy,
        }
        names = ["rotation_strategy"] if others and isinstance(others[0], str) else [*members]
        if len(others) > len(names):
            raise TypeError(f"RotationPolicy got too many positional arguments after {names[-1]}")
        for name, value in zip(names, others, strict=False):
            if members[name] is not None:
                raise TypeError(f"RotationPolicy got multiple values for {name}")
            members[name] = value
        members["rotation_strategy"] = members["rotation_strategy"] or RotationStrategy.GRACEFUL
        vars(self).update(members, rotation_interval=rotation_interval, grace_period=grace_period, connection=connection)

    def next_rotation_time(self, last_rotation: datetime) -> datetime:
        return last_rotation + self.rotation_interval

    def is_in_grace_period(self, rotation_time: datetime) -> bool:
        return now() < aware(rotation_time) + (self.grace_period or timedelta())


@dataclass(frozen=True)
class RotationResult:
    """A finished rotation. A failed one raises `RotationFailedError`."""

    secret_id: str
    version: int
    grace_ends_at: datetime | None


@dataclass(frozen=True)
class AuthResult:
    allowed: bool
    reason: str

    def __bool__(self) -> bool:
        return self.allowed


@dataclass(frozen=True)
class AccessScope:
    """The token has these policies, and is valid only in the client's environment."""

    policies: Sequence[str]
    ttl: timedelta = timedelta(hours=1)


@dataclass(frozen=True)
class AccessToken:
    token_id: str
    token: str = field(repr=False)
    expires_at: datetime


@dataclass(frozen=True)
class AuditQuery:
    """Here, a `datetime` without a time zone is local time."""

    secret_id: str | None = None
    principal: str | None = None
    action: str | None = None
    start_time: datetime | None = None
    end_time: datetime | None = None
    limit: int | None = 1000
