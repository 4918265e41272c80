"""What the client's own token may do. Any token may ask, and unlike a denied attempt, asking raises no alert."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import holdfast

from .._wire import url_name


def own_principal(client: holdfast.Client) -> str:
    return client.request("GET", "/tokens/self")["principal"]


def is_allowed(client: holdfast.Client, path: str, capability: str, policies: list[str] | None = None) -> bool:
    """In the client's environment. With `policies`, it judges those instead of the token, and needs the capability `policies`."""
    return _judge(client, {"environment": client.environment, "path": path, "capability": capability, "policies": policies})


def is_allowed_in_system(client: holdfast.Client, capability: str) -> bool:
    return _judge(client, {"capability": capability})


def readable_patterns(client: holdfast.Client) -> Iterator[str]:
    """The path patterns of the token's rules that allow reading here. A deny rule or a condition may still apply."""
    token = client.request("GET", "/tokens/self")
    policies: list[str] = token["policies"]
    # A policy or role that does not exist grants nothing.
    for role in token["roles"]:
        with suppress(holdfast.SecretNotFoundError):
            policies += client.request("GET", f"/roles/{url_name(role)}")["policies"]
    for policy in sorted(set(policies)):
        with suppress(holdfast.SecretNotFoundError):
            for rule in client.request("GET", f"/policies/{url_name(policy)}")["rules"]:
                if not rule["deny"] and "read" in rule["capabilities"] and rule["environment"] in ("*", client.environment):
                    yield rule["path"]


def _judge(client: holdfast.Client, question: dict[str, Any]) -> bool:
    return any(judgement["allowed"] for judgement in client.request("POST", "/policy-tests", json=question)["judgements"])
