"""Python client for the Holdfast secrets manager.

import holdfast

with holdfast.Client() as client:
    client.put("db/password", "hunter2")
    password = client.get("db/password").reveal()

In a repository with a `.holdfast.toml`, `holdfast.load_env()` sets the variables that `holdfast run` would set.
"""

from importlib import import_module
from typing import TYPE_CHECKING

from ._auth import CertificateLogin, CloudLogin, JwtLogin, KubernetesLogin, Login, MachineLogin, PasswordLogin
from ._client import AsyncClient, Client
from ._errors import (
    AccessDeniedError,
    BackendUnavailableError,
    EnvironmentViolationError,
    RotationFailedError,
    SecretNotFoundError,
    SecretsManagementError,
)
from ._load_env import load_env, variable
from ._models import (
    AuditRecord,
    Backup,
    Change,
    Health,
    Indicator,
    Restorable,
    Restored,
    RotationStatus,
    SecretInfo,
    Source,
    Totals,
    Version,
    Written,
)
from ._risks import accept_risks
from ._secret import Secret

if TYPE_CHECKING:
    from ._access_models import AccessEntry, AccessRule
    from ._audit_models import (
        AuditKeys,
        AuditList,
        AuditRetention,
        AuditStream,
        AuditSummary,
        Checkpoint,
        Coverage,
        CoverageGap,
        SecretReads,
    )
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
    from ._change_models import ChangeItem, ChangeRequest, ChangeRule, ChangeValues
    from ._edit_models import AccessChange, EditReport, FieldChange
    from ._identity_models import Entity, EntityAlias, ExposedValue, Group, GroupAlias, Inventory, InventoryItem
    from ._pipeline_models import Deployment, OpenedRun, Pipeline, PipelineJob, PipelineRun
    from ._posture_models import (
        AccessReview,
        ExpiryStatus,
        Finding,
        FindingCounts,
        FindingGroup,
        PdcaCycle,
        PdcaMeasurement,
        PdcaTask,
        PlannedMaintenance,
        PolicyProposal,
        PostureReport,
    )
    from ._protection_models import DetectionRule, Measure
    from ._store_models import (
        PlannedCopy,
        Route,
        RoutePlan,
        RouteStatus,
        Store,
        StoreAccess,
        StoreCheck,
        StoreCopy,
        StoreProgress,
    )
else:
    # These models are loaded on first use, which keeps `import holdfast` fast.
    _LAZY_MODULES = (
        "_access_models",
        "_audit_models",
        "_break_glass_models",
        "_change_models",
        "_edit_models",
        "_identity_models",
        "_pipeline_models",
        "_posture_models",
        "_protection_models",
        "_store_models",
    )

    def __getattr__(name: str) -> object:
        for module in _LAZY_MODULES if name in __all__ else ():
            if name in (members := vars(import_module(f".{module}", __name__))):
                return globals().setdefault(name, members[name])
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

    def __dir__() -> list[str]:
        return sorted({*globals(), *__all__})


__all__ = [
    "AccessChange",
    "AccessDeniedError",
    "AccessEntry",
    "AccessReview",
    "AccessRule",
    "Approval",
    "AsyncClient",
    "AuditKeys",
    "AuditList",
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
    "ChangeItem",
    "ChangeRequest",
    "ChangeRule",
    "ChangeValues",
    "Checkpoint",
    "Client",
    "CloudLogin",
    "Coverage",
    "CoverageGap",
    "Deployment",
    "DetectionRule",
    "EditReport",
    "Entity",
    "EntityAlias",
    "EnvironmentViolationError",
    "ExpiryStatus",
    "ExposedValue",
    "Exposure",
    "FieldChange",
    "Finding",
    "FindingCounts",
    "FindingGroup",
    "Grant",
    "GrantAction",
    "Group",
    "GroupAlias",
    "Health",
    "IncidentReport",
    "Indicator",
    "Inventory",
    "InventoryItem",
    "JwtLogin",
    "KubernetesLogin",
    "Login",
    "MachineLogin",
    "Measure",
    "OpenedRun",
    "PasswordLogin",
    "PdcaCycle",
    "PdcaMeasurement",
    "PdcaTask",
    "PendingApproval",
    "Pipeline",
    "PipelineJob",
    "PipelineRun",
    "PlannedCopy",
    "PlannedMaintenance",
    "PolicyProposal",
    "PostureReport",
    "Restorable",
    "Restored",
    "RotationFailedError",
    "RotationStatus",
    "Route",
    "RoutePlan",
    "RouteStatus",
    "Secret",
    "SecretInfo",
    "SecretNotFoundError",
    "SecretReads",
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
    "accept_risks",
    "load_env",
    "variable",
]
