"""Puts the application's own decisions into the cluster's audit log."""

import json
import logging
import re
import weakref
from collections.abc import Iterator
from dataclasses import replace

import holdfast

from .._permissions import is_allowed, readable_patterns
from .models import AccessContext, AuditEvent, aware, word

_log = logging.getLogger("holdfast")
# A context's texts come from the application's callers. Long ones must not make a record too large to be accepted.
_CONTEXT_CHARACTERS_MAX = 128
# The key in an event's details for a resource that differs from the path of its record.
RESOURCE = "beast-resource"
_event_paths: "weakref.WeakKeyDictionary[holdfast.Client, str]" = weakref.WeakKeyDictionary()


def is_whole_environment(resource: object, environment: str) -> bool:
    """Whether it is a resource from `AccessContext.to_audit_event`, which names no secret."""
    return resource in ("secret", f"secret/{environment}")


def record(client: holdfast.Client, event: AuditEvent) -> None:
    details = {name: value for name, value in (event.metadata or {}).items() if value is not None}
    if event.timestamp:
        details["timestamp"] = aware(event.timestamp).isoformat()
    path = event.resource
    if is_whole_environment(path, client.environment) and (path := _event_path(client, path)) != event.resource:
        details[RESOURCE] = event.resource
    text = json.dumps(details, default=str) if details else ""
    client.audit.record_event(path, word(event.action), event.result, principal=event.principal or "", details=text)


def _event_path(client: holdfast.Client, resource: str) -> str:
    """The cluster accepts an event only on a path that its reporter may read, such as `app/application-events` for `app/*`."""

    def candidates() -> Iterator[str]:
        yield from filter(None, (_event_paths.get(client), resource))
        for pattern in readable_patterns(client):
            yield re.sub(r"\*$|(?<![^/])\+(?![^/])", "application-events", pattern)

    path = next((path for path in candidates() if is_allowed(client, path, "read")), resource)
    if path != resource:
        _event_paths[client] = path
    return path


def record_decision(client: holdfast.Client, context: AccessContext, path: str, action: str, result: str) -> None:
    """The decision holds even if it cannot be recorded."""
    event = replace(context.to_audit_event(action, result), resource=path)
    texts = {
        **(event.metadata or {}),
        "user_agent": context.user_agent,
        "from": context.environment and word(context.environment),
    }
    metadata = {name: str(text)[:_CONTEXT_CHARACTERS_MAX] for name, text in texts.items() if text}
    try:
        try:
            record(client, replace(event, metadata=metadata))
        except holdfast.SecretsManagementError as error:
            if error.reason != "invalid":
                raise
            record(client, replace(event, metadata={"omitted": "the cluster refused the context"}))
    except holdfast.SecretsManagementError as error:
        _log.warning("cannot record that the attempt to %s %s ended as %s: %s", action, path, result, error)


def check_environment(client: holdfast.Client, context: AccessContext, path: str, action: str, own: str = "") -> None:
    """`own` is the environment of the secret, if the client's has another name."""
    own = own or client.environment
    if context.environment is not None and word(context.environment) != own:
        record_decision(client, context, path, action, "violation")
        message = f"a caller in {word(context.environment)} cannot access {path} in {own}"
        raise holdfast.EnvironmentViolationError(message, reason="violation")
