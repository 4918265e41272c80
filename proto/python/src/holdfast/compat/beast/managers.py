"""The manager classes of the Beast design."""

from datetime import datetime, timezone
from typing import Any
from urllib.parse import quote

import holdfast

from ..._wire import milliseconds, parse_time
from .backend import HoldfastBackend, find, live_version
from .client import Facade, custom, environment_name, put
from .models import (
    AccessContext,
    AccessScope,
    AccessToken,
    AuditQuery,
    AuthResult,
    FilterCriteria,
    RotationPolicy,
    RotationResult,
    RotationStrategy,
    Secret,
    SecretResponse,
    UpdateRequest,
)


class SecretsManager(Facade):
    def create_secret(self, secret_request: Secret) -> SecretResponse:
        """Fails with the reason `conflict` if the secret exists."""
        return SecretResponse(secret_request.name, put(self.client, secret_request, if_absent=True))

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
        health = self.client.health()
        return {
            "service": "holdfast",
            "version": health.version,
            "status": "healthy" if _is_healthy(health) else "degraded",
            "active_secrets": len(self.client.list()),
            "pending_rotations": sum(one.state not in ("waiting", "grace") for one in self.client.rotation.status()),
            "backend_status": health.status,
            "last_health_check": datetime.now(timezone.utc).isoformat(),
        }

    def is_healthy(self) -> bool:
        """Whether the cluster answers and no indicator fails."""
        try:
            return _is_healthy(self.client.health())
        except holdfast.BackendUnavailableError:
            return False

    def get_health_indicators(self) -> list[holdfast.Indicator]:
        return self.client.health().indicators

    def _authorize(self, context: AccessContext | None, path: str, action: str) -> None:
        if context is None:
            return
        environment = environment_name(context.environment)
        if environment not in (None, self.client.environment):
            message = f"a caller in {environment} cannot access {path} in {self.client.environment}"
            raise holdfast.EnvironmentViolationError(message, reason="violation")
        if context.principal is not None:
            result = AccessManager(self.client).authorize_access(context.principal, path, action)
            if not result.allowed:
                raise holdfast.AccessDeniedError(f"{context.principal} may not {action} {path}: {result.reason}", reason="denied")


class RotationManager(Facade):
    def schedule_rotation(self, secret_id: str, rotation_policy: RotationPolicy) -> bool:
        strategy = RotationStrategy(rotation_policy.rotation_strategy).value
        every, grace = rotation_policy.rotation_interval, rotation_policy.grace_period
        self.client.rotation.schedule(secret_id, every=every, strategy=strategy, grace=grace)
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
    def authorize_access(self, principal: str, resource: str, action: str) -> AuthResult:
        """Whether a valid token of the principal has the capability `action`, such as `read`, on the path `resource`."""
        if not principal:
            # The API would judge the client's own token instead.
            raise ValueError("principal must not be empty")
        question = {"principal": principal, "environment": self.client.environment, "path": resource, "capability": action}
        try:
            judgements = self.client.request("POST", "/policy-tests", json=question)["judgements"]
        except holdfast.SecretNotFoundError as error:
            return AuthResult(False, error.args[0])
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


class AuditLogger(Facade):
    def search_audit_logs(self, query: AuditQuery) -> list[holdfast.AuditRecord]:
        """The matching records of the client's environment, newest first. `action` is an operation such as `secret.read`."""
        return self.client.audit.query(
            query.secret_id,
            actor=query.principal,
            operation=query.action,
            since=query.start_time,
            until=query.end_time,
            limit=query.limit,
        )


def _is_healthy(health: holdfast.Health) -> bool:
    return health.ready and health.status != "fail"


def _result(status: holdfast.RotationStatus) -> RotationResult:
    return RotationResult(status.path, status.version, status.grace_ends_at)
