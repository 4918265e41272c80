"""The six public exceptions, and which of them a problem document (RFC 9457) of the server becomes."""

from collections.abc import Mapping
from functools import cached_property
from pathlib import Path
from typing import Any


class SecretsManagementError(Exception):
    """Base class of all errors. Raised itself for invalid input, conflicts, limits and bad configuration.

    Attributes:
        reason: A stable word for programs, such as `conflict` or `configuration`.
        code: A stable word that may be more specific than `reason`, such as `secret-version`. Otherwise it equals `reason`.
        fields: The details that belong to the code, such as `{"path": "db", "found": 3, "expected": 2}`. May be empty.
        status: The HTTP status, or None if the error did not come from a server.
        request_id: Finds the request in the audit log.
        outcome_unknown: True if a change may have been made despite the error.
    """

    def __init__(
        self,
        message: str,
        *,
        reason: str = "",
        status: int | None = None,
        request_id: str | None = None,
        outcome_unknown: bool = False,
        code: str = "",
        fields: Mapping[str, Any] | None = None,
    ) -> None:
        super().__init__(message)
        self.reason = reason
        self.status = status
        self.request_id = request_id
        self.outcome_unknown = outcome_unknown
        if code:
            self.code = code
        if fields:
            self.fields = dict(fields)

    # The defaults are not assigned above, so that a subclass keeps its own attribute with one of these names.
    @cached_property
    def code(self) -> str:
        return self.reason

    @cached_property
    def fields(self) -> dict[str, Any]:
        return {}

    def __str__(self) -> str:
        message = super().__str__()
        return f"{message} (request {self.request_id})" if self.request_id else message


class SecretNotFoundError(SecretsManagementError):
    """The secret, version or field does not exist, or is deleted, destroyed or expired."""


class AccessDeniedError(SecretsManagementError):
    """Authentication failed (status 401), or no policy allows the request (status 403)."""


class EnvironmentViolationError(SecretsManagementError):
    """The caller has no access to this environment."""


class RotationFailedError(SecretsManagementError):
    """A rotation was refused, failed, or did not finish in time. Readers still get the previous value."""


class BackendUnavailableError(SecretsManagementError):
    """No node answered before the timeout, or the cluster or environment is sealed."""


_BY_STATUS: dict[int, type[SecretsManagementError]] = {
    401: AccessDeniedError,
    403: AccessDeniedError,
    404: SecretNotFoundError,
    410: SecretNotFoundError,
    502: BackendUnavailableError,
    503: BackendUnavailableError,
    504: BackendUnavailableError,
}
# A refused item of a batch read has a status and no reason.
_REASONS = {401: "unauthenticated", 403: "denied", 404: "not-found", 410: "not-readable"}


def from_problem(problem: Mapping[str, Any], request_id: str | None, advice: str = "") -> SecretsManagementError:
    status: int = problem["status"]
    reason: str = problem.get("reason") or _REASONS.get(status, "")
    kind = EnvironmentViolationError if reason == "violation" else _BY_STATUS.get(status, SecretsManagementError)
    # A server that does not have a method gives no detail.
    unexplained = "the server does not support this call; upgrade it" if status == 501 else f"HTTP status {status} ({reason})"
    hint = problem.get("hint")
    if problem.get("code") == "unaccepted-risk":
        kinds = ", ".join(f'"{word}"' for word in problem["fields"]["kinds"].split(","))
        hint = f"if this is intended, make the call inside `with holdfast.accept_risks({kinds}):`"
    message = "; ".join(part for part in (problem.get("detail") or unexplained, hint, advice) if part)
    return kind(
        message,
        reason=reason,
        code=problem.get("code", ""),
        fields=problem.get("fields"),
        status=status,
        request_id=request_id,
        outcome_unknown=problem.get("outcome") == "unknown",
    )


def is_refusal(error: Exception) -> bool:
    """Whether Holdfast itself refused. A failure of a node, a proxy, a cloud or this machine says nothing about access."""
    failures = ("unavailable", "late", "throttled", "rules-moved", "fault")
    return isinstance(error, SecretsManagementError) and error.status is not None and error.reason not in failures


def misconfigured(message: str) -> SecretsManagementError:
    return SecretsManagementError(message, reason="configuration")


def cannot_use(path: Path, why: str) -> SecretsManagementError:
    return misconfigured(f"cannot use {path}: {why}")


def invalid(message: str) -> SecretsManagementError:
    return SecretsManagementError(message, reason="invalid")
