"""The arguments and results of the Beast interface."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from enum import Enum
from typing import Any


class Environment(str, Enum):
    DEVELOPMENT = "development"
    STAGING = "staging"
    PRODUCTION = "production"


class RotationStrategy(str, Enum):
    IMMEDIATE = "immediate"
    GRACEFUL = "graceful"


@dataclass(frozen=True)
class ClientConfig:
    """What is None is discovered as by `holdfast.Client`."""

    base_url: str | None = None
    auth_token: str | None = field(default=None, repr=False)
    environment: Environment | str | None = None
    ca_file: str | None = None


@dataclass(frozen=True)
class Secret:
    """A secret with its value. Its ID is its name, which is a Holdfast path."""

    name: str
    value: str | dict[str, Any] = field(repr=False)
    secret_type: str | None = None
    metadata: Mapping[str, Any] | None = None
    tags: Sequence[str] | None = None

    @property
    def id(self) -> str:
        return self.name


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

    principal: str | None = None
    environment: Environment | str | None = None


@dataclass(frozen=True)
class RotationPolicy:
    rotation_interval: timedelta
    grace_period: timedelta | None = None
    rotation_strategy: RotationStrategy = RotationStrategy.GRACEFUL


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
    secret_id: str | None = None
    principal: str | None = None
    action: str | None = None
    start_time: datetime | None = None
    end_time: datetime | None = None
    limit: int | None = 1000
