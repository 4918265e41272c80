"""Python client for the Holdfast secrets manager.

import holdfast

with holdfast.Client() as client:
    client.put("db/password", "hunter2")
    password = client.get("db/password").reveal()
"""

from ._audit_models import AuditKeys, AuditRetention, AuditStream, AuditSummary, Checkpoint
from ._auth import CertificateLogin, JwtLogin, KubernetesLogin, Login, MachineLogin, PasswordLogin
from ._break_glass_models import (
    Approval,
    BreakGlassProfile,
    BreakGlassRequest,
    Exposure,
    Grant,
    GrantAction,
    IncidentReport,
    PendingApproval,
)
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
    Source,
    Totals,
    Version,
    Written,
)
from ._pipeline_models import Deployment, OpenedRun, Pipeline, PipelineJob, PipelineRun
from ._secret import Secret
from ._store_models import PlannedCopy, Route, RoutePlan, RouteStatus, Store, StoreAccess, StoreCheck, StoreCopy, StoreProgress

__all__ = [
    "AccessDeniedError",
    "Approval",
    "AsyncClient",
    "AuditKeys",
    "AuditRecord",
    "AuditRetention",
    "AuditStream",
    "AuditSummary",
    "BackendUnavailableError",
    "Backup",
    "BreakGlassProfile",
    "BreakGlassRequest",
    "CertificateLogin",
    "Change",
    "Checkpoint",
    "Client",
    "Deployment",
    "EnvironmentViolationError",
    "Exposure",
    "Grant",
    "GrantAction",
    "Health",
    "IncidentReport",
    "Indicator",
    "JwtLogin",
    "KubernetesLogin",
    "Login",
    "MachineLogin",
    "OpenedRun",
    "PasswordLogin",
    "PendingApproval",
    "Pipeline",
    "PipelineJob",
    "PipelineRun",
    "PlannedCopy",
    "Restored",
    "RotationFailedError",
    "RotationStatus",
    "Route",
    "RoutePlan",
    "RouteStatus",
    "Secret",
    "SecretInfo",
    "SecretNotFoundError",
    "SecretsManagementError",
    "Source",
    "Store",
    "StoreAccess",
    "StoreCheck",
    "StoreCopy",
    "StoreProgress",
    "Totals",
    "Version",
    "Written",
]
