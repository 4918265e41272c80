"""Writes and reads the Beast model of a secret."""

import json
import logging
from collections.abc import Mapping
from dataclasses import replace
from datetime import timedelta
from typing import Any

import holdfast

from .._permissions import is_allowed
from .._schedules import interval_of, schedules, set_schedule
from .events import check_environment
from .models import AccessContext, Environment, RotationPolicy, RotationStrategy, Secret, SecretType, aware, now

_log = logging.getLogger("holdfast")
# The key in the custom metadata for a name that differs from the ID.
_NAME = "beast-name"


def put(client: holdfast.Client, secret: Secret, *, if_absent: bool = False, if_version: int | None = None) -> int:
    check_environment(client, AccessContext(environment=secret.chosen("environment")), secret.id, "write")
    for policy in secret.access_policy.policies if secret.access_policy else ():
        if not is_allowed(client, secret.id, "read", policies=[policy]):
            raise holdfast.SecretsManagementError(f"the policy {policy} does not allow reading {secret.id}", reason="invalid")
    expires_at = secret.chosen("expires_at")
    if expires_at and secret.is_expired():
        raise ValueError("expires_at is in the past; a datetime without a time zone is UTC")
    written = client.put(
        secret.id,
        secret.value,
        if_absent=if_absent,
        if_version=if_version,
        type=secret.secret_type,
        tags=secret.tags,
        custom=custom(secret.metadata if secret.name == secret.id else {**(secret.metadata or {}), _NAME: secret.name}),
        ttl=aware(expires_at) - now() if expires_at else None,
    )
    if policy := secret.chosen("rotation_policy"):
        try:
            schedule(client, secret.id, policy)
        except holdfast.SecretsManagementError as error:
            message = f"{secret.id} is stored, but its rotation is not scheduled: {error}"
            raise holdfast.RotationFailedError(message, reason="no-schedule") from error
    return written.version


def create(client: holdfast.Client, secret: Secret) -> bool:
    try:
        put(client, secret, if_absent=True)
    except holdfast.SecretsManagementError as error:
        if error.reason in ("conflict", "exists"):
            return False
        raise
    return True


def read(client: holdfast.Client, path: str) -> Secret:
    secret = client.get(path)
    value = secret.reveal() if secret.fields is None else secret.reveal_fields()
    derived: dict[str, Any] = {"environment": _environment(client.environment), "expires_at": secret.expires_at}
    try:
        if not is_allowed(client, path, "list"):
            return Secret(path, value, **derived, _derived=derived)
        info = client.info(path)
        status = next((one for one in client.rotation.status(path) if one.path == path), None)
        derived["rotation_policy"] = status and _rotation_policy(client, path)
    except holdfast.BackendUnavailableError as error:
        if error.reason != "unavailable":
            raise
        _log.warning("serving %s from the cache, without its metadata: %s", path, error)
        return Secret(path, value, **derived, _derived=derived)
    name = info.custom.pop(_NAME, None)
    return Secret(
        name or path,
        value,
        next((kind for kind in SecretType if kind == info.type), info.type),
        info.custom,
        info.tags,
        id=path if name else "",
        created_at=info.created_at,
        updated_at=info.updated_at,
        rotation_due_at=status.due_at if status else info.rotation_due_at,
        **derived,
        _derived=derived,
    )


def in_environment(secret: Secret, name: str | None) -> Secret:
    """A secret that was read, with another environment as the one that the backend reported."""
    environment = name and _environment(name)
    derived = {**(secret._derived or {}), "environment": environment}  # pyright: ignore[reportPrivateUsage]
    return replace(secret, environment=environment, _derived=derived)


def schedule(client: holdfast.Client, path: str, policy: RotationPolicy) -> None:
    strategy = RotationStrategy(policy.rotation_strategy).value
    grace = None if strategy == "immediate" and not policy.grace_period else policy.grace_period
    set_schedule(client, path, policy.rotation_interval, strategy=strategy, grace=grace, connection=policy.connection)
    if policy.max_retries is not None or policy.notification_threshold is not None:
        _log.warning("%s: max_retries and notification_threshold have no effect; the cluster decides on retries and alerts", path)


def custom(metadata: Mapping[str, Any] | None) -> dict[str, str] | None:
    """Custom metadata is text, so other values are stored as JSON."""
    if metadata is None:
        return None
    return {key: value if isinstance(value, str) else json.dumps(value) for key, value in metadata.items()}


def _environment(name: str) -> Environment | str:
    return next((one for one in Environment if one == name), name)


def _rotation_policy(client: holdfast.Client, path: str) -> RotationPolicy | None:
    """The secret's own schedule, if it is an interval. The permission is tested first, because denials raise alerts."""
    if not is_allowed(client, path, "governance"):
        return None
    for one in schedules(client):
        if one["path"] == path and (interval := interval_of(one)):
            grace = timedelta(milliseconds=one["grace_ms_min"]) or None
            return RotationPolicy(interval, grace, RotationStrategy(one["strategy"]), connection=one["connection"] or None)
    return None
