"""`BeastSecretsClient` and the manager classes of the Beast secrets interface, backed by a Holdfast cluster."""

from holdfast import (
    AccessDeniedError,
    BackendUnavailableError,
    EnvironmentViolationError,
    RotationFailedError,
    SecretNotFoundError,
    SecretsManagementError,
)

from .backend import HoldfastBackend, SecretBackend
from .client import BeastSecretsClient
from .managers import AccessManager, AuditLogger, RotationManager, SecretsManager
from .models import (
    AccessContext,
    AccessScope,
    AccessToken,
    AuditQuery,
    AuthResult,
    ClientConfig,
    Environment,
    FilterCriteria,
    RotationPolicy,
    RotationResult,
    RotationStrategy,
    Secret,
    SecretRequest,
    SecretResponse,
    UpdateRequest,
)
from .pdca import SecretsPDCAParticipant

__all__ = [
    "AccessContext",
    "AccessDeniedError",
    "AccessManager",
    "AccessScope",
    "AccessToken",
    "AuditLogger",
    "AuditQuery",
    "AuthResult",
    "BackendUnavailableError",
    "BeastSecretsClient",
    "ClientConfig",
    "Environment",
    "EnvironmentViolationError",
    "FilterCriteria",
    "HoldfastBackend",
    "RotationFailedError",
    "RotationManager",
    "RotationPolicy",
    "RotationResult",
    "RotationStrategy",
    "Secret",
    "SecretBackend",
    "SecretNotFoundError",
    "SecretRequest",
    "SecretResponse",
    "SecretsManagementError",
    "SecretsManager",
    "SecretsPDCAParticipant",
    "UpdateRequest",
]
