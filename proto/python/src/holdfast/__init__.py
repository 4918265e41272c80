"""Python client for the Holdfast secrets manager.

import holdfast

with holdfast.Client() as client:
    client.put("db/password", "hunter2")
    password = client.get("db/password").reveal()
"""

from ._auth import CertificateLogin, JwtLogin, KubernetesLogin, Login, MachineLogin, PasswordLogin
from ._client import AsyncClient, Client
from ._errors import (
    AccessDeniedError,
    BackendUnavailableError,
    EnvironmentViolationError,
    RotationFailedError,
    SecretNotFoundError,
    SecretsManagementError,
)
from ._models import (
    AuditRecord,
    Backup,
    Change,
    Health,
    Indicator,
    Restored,
    RotationStatus,
    SecretInfo,
    Totals,
    Version,
    Written,
)
from ._secret import Secret

__all__ = [
    "AccessDeniedError",
    "AsyncClient",
    "AuditRecord",
    "BackendUnavailableError",
    "Backup",
    "CertificateLogin",
    "Change",
    "Client",
    "EnvironmentViolationError",
    "Health",
    "Indicator",
    "JwtLogin",
    "KubernetesLogin",
    "Login",
    "MachineLogin",
    "PasswordLogin",
    "Restored",
    "RotationFailedError",
    "RotationStatus",
    "Secret",
    "SecretInfo",
    "SecretNotFoundError",
    "SecretsManagementError",
    "Totals",
    "Version",
    "Written",
]
