"""The manager classes of the Beast design."""

from datetime import UTC, datetime
from typing import Any
from urllib.parse import quote

import holdfast

from ..._wire import milliseconds, parse_time
from .._permissions import is_allowed_in_system, own_principal
from .._versions import live_version
from .backend import HoldfastBackend, find
from .client import Facade
from .events import check_environment, record, record_decision
from .health import HealthIndicator, ReflectiveModule, renamed
from .models import (
    AccessContext,
    AccessEvent,
    AccessScope,
    AccessToken,
    AuthResult,
    FilterCriteria,
    RotationPolicy,
    RotationResult,
    Secret,
    SecretResponse,
    UpdateRequest,
)
from .storage import custom, put, schedule


class SecretsManager(Facade, ReflectiveModule):
    def create_secret(self, secret_request: Secret) -> SecretResponse:
        """Fails with the reason `conflict` if the secret exists."""
        return SecretResponse(secret_request.id, put(self.client, secret_request, if_absent=True))

    def get_secret(self, secret_id: str, context: AccessContext | None = None) -> Secret:
        self._authorize(context, secret_id, "read")
        return HoldfastBackend(self.client).retrieve_secret(secret_id)

    def update_secret(self, secret_id: str, update_request: UpdateRequest) -> SecretResponse:
        if (version := live_version(self.client, secret_id)) is None:
            raise holdfast.SecretNotFoundError(f"{secret_id} does not exist in {self.client.environment}", reason="not-found")
        value, metadata, tags = update_request.value, update_request.metadata, update_request.tags
        if value is None:
            self.client.set_metadata(secret_id, tags=tags, custom=custom(metadata))
        else:
            version = put(self.client, Secret(secret_id, value, metadata=metadata, tags=tags), if_version=version)
        return SecretResponse(secret_id, version)

    def delete_secret(self, secret_id: str, context: AccessContext | None = None) -> bool:
        """Returns False if the secret does not exist."""
        self._authorize(context, secret_id, "delete")
        return HoldfastBackend(self.client).delete_secret(secret_id)

    def list_secrets(self, filter_criteria: FilterCriteria | None = None) -> list[holdfast.SecretInfo]:
        return find(self.client, filter_criteria)

    def get_module_status(self) -> dict[str, Any]:
        """If the cluster does not answer or refuses, the status is `degraded`, `error` says why, and what is unknown is None."""
        status: dict[str, Any] = {
            "service": "holdfast",
            "version": None,
            "status": "degraded",
            "active_secrets": None,
            "pending_rotations": None,
            "backend_status": "unknown",
            "last_health_check": datetime.now(UTC).isoformat(),
        }
        try:
            health = self.client.health()
            status |= {"version": health.version, "backend_status": health.status}
            status["active_secrets"] = len(self.client.list())
            status["pending_rotations"] = sum(one.state not in ("waiting", "grace") for one in self.client.rotation.status())
        except holdfast.SecretsManagementError as error:
            return {**status, "error": str(error)}
        return {**status, "status": "healthy" if _is_healthy(health) else "degraded"}

    def is_healthy(self) -> bool:
        """Whether the cluster answers this client and no indicator fails."""
        try:
            return _is_healthy(self.client.health())
        except holdfast.SecretsManagementError:
            return False

    def get_health_indicators(self) -> list[holdfast.Indicator]:
        """The five indicators of the Beast interface, then the cluster's own."""
        try:
            health = self.client.health()
        except holdfast.SecretsManagementError as error:
            return [HealthIndicator("backend_connectivity", False, str(error)), *renamed([])]
        own = [HealthIndicator(one.name, one.status, one.message) for one in health.indicators]
        return [HealthIndicator("backend_connectivity", health.ready), *renamed(health.indicators), *own]

    def _authorize(self, context: AccessContext | None, path: str, action: str) -> None:
        if context is None:
            return
        check_environment(self.client, context, path, action)
        if context.principal is not None:
            result = AccessManager(self.client).authorize_access(context.principal, path, action, address=context.ip_address)
            if not result.allowed:
                record_decision(self.client, context, path, action, "denied")
                raise holdfast.AccessDeniedError(f"{context.principal} may not {action} {path}: {result.reason}", reason="denied")
        if context != AccessContext(environment=context.environment):
            record_decision(self.client, context, path, action, "allowed")


class RotationManager(Facade):
    def schedule_rotation(self, secret_id: str, rotation_policy: RotationPolicy) -> bool:
        schedule(self.client, secret_id, rotation_policy)
        return True

    def execute_rotation(self, secret_id: str) -> RotationResult:
        """Rotates a secret that has a schedule, and waits for the new value."""
        return _result(self.client.rotation.rotate(secret_id))

    def get_rotation_status(self, secret_id: str) -> holdfast.RotationStatus:
        for status in self.client.rotation.status(secret_id):
            if status.path == secret_id:
                return status
        raise holdfast.SecretNotFoundError(f"{secret_id} does not exist or has no rotation schedule", reason="not-found")

    def emergency_rotation(self, secret_id: str, reason: str) -> RotationResult:
        """As `execute_rotation`, without a grace period and with an alert."""
        return _result(self.client.rotation.rotate(secret_id, emergency=True, reason=reason))


class AccessManager(Facade):
    def authorize_access(self, principal: str, resource: str, action: str, *, address: str | None = None) -> AuthResult:
        """Whether a valid token of the principal has the capability `action`, such as `read`, on the path `resource`.

        Any token may ask about its own principal. Asking about another one needs the capability `policies`.
        """
        if not principal:
            # The API would judge the client's own token instead.
            raise ValueError("principal must not be empty")
        question = {"environment": self.client.environment, "path": resource, "capability": action}
        if principal != own_principal(self.client) or is_allowed_in_system(self.client, "policies"):
            question["principal"] = principal
        try:
            judgements = self.client.request("POST", "/policy-tests", json={**question, "address": address})["judgements"]
        except holdfast.SecretNotFoundError as error:
            return AuthResult(False, error.args[0])
        except holdfast.AccessDeniedError as error:
            if error.status != 403 or "principal" not in question:
                raise
            # The server's advice, a rule with `policies`, would let the application write policies.
            message = (
                f"this token is of {own_principal(self.client)}, and may not check the permissions of {principal}. "
                "Pass the token's own principal, or use a client with the caller's token"
            )
            raise holdfast.AccessDeniedError(
                message, reason=error.reason, code=error.code, fields=error.fields, status=403, request_id=error.request_id
            ) from None
        results = [AuthResult(judgement["allowed"], judgement["why"]) for judgement in judgements]
        return max(results, key=bool, default=AuthResult(False, f"{principal} has no valid token"))

    def create_access_token(self, principal: str, scope: AccessScope) -> AccessToken:
        if not scope.ttl:
            # The API would create a token that never expires.
            raise ValueError("scope.ttl must be positive")
        body = {
            "principal": principal,
            "policies": list(scope.policies),
            "ttl_ms": milliseconds(scope.ttl),
            "environments": [self.client.environment],
        }
        answer = self.client.request("POST", "/tokens", json=body)
        return AccessToken(answer["details"]["accessor"], answer["token"], parse_time(answer["details"]["expires_at"]))

    def revoke_access(self, token_id: str) -> bool:
        """Returns False if there is no such token."""
        if not token_id.isalnum() or token_id == "self":
            raise ValueError("token_id must be the token_id of an AccessToken, not the token itself")
        try:
            self.client.request("DELETE", f"/tokens/{quote(token_id)}")
        except holdfast.SecretNotFoundError:
            return False
        return True

    def audit_access(self, access_event: AccessEvent) -> None:
        """Adds the event to the cluster's audit log, as `AuditLogger.log_event` does."""
        record(self.client, access_event)


def _is_healthy(health: holdfast.Health) -> bool:
    return health.ready and health.status != "fail"


def _result(status: holdfast.RotationStatus) -> RotationResult:
    return RotationResult(status.path, status.version, status.grace_ends_at)
