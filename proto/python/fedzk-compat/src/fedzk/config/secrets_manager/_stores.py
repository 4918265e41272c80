"""Providers that name an external store: an operator's routes on a cluster, or the vendor's variables on the local server."""

import json
import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import holdfast
from holdfast._files import decode_text
from holdfast.compat.shared_store import Kind, Target, aws_target, azure_target

KINDS: dict[str, Kind] = {
    "hashicorp_vault": "vault",
    "aws_secrets_manager": "aws",
    "azure_key_vault": "azure",
    "gcp_secret_manager": "gcp",
}


@dataclass(frozen=True)
class ExternalStore:
    """The routes that lead to the provider's kind of store."""

    routes: list[holdfast.Route]

    def store_of(self, path: str) -> str:
        """The store that gets this secret. The narrowest route wins."""
        covering = [route for route in self.routes if path.startswith(route.prefix)]
        if not covering:
            folders = ", ".join(route.prefix for route in self.routes)
            raise misconfigured(f"no route leads {path} to the store of FEDZK_SECRETS_PROVIDER; its routes cover {folders}")
        return max(covering, key=lambda route: len(route.prefix)).store


def find_routes(client: holdfast.Client, provider: str) -> ExternalStore:
    """On a cluster, an operator decides what leaves it: an application's variables never create a route."""
    kind = KINDS[provider]
    try:
        stores = {store.name for store in client.stores.list() if store.kind == kind}
        routes = [route for route in client.routes.list() if route.store in stores and not route.type and not route.tags]
    except holdfast.AccessDeniedError as error:
        if error.status != 403:
            raise
        routes = []
    if not routes:
        raise misconfigured(
            f"FEDZK_SECRETS_PROVIDER is {provider}, but {client.environment} has no such route that this token may see. "
            f"Create one with `holdfast store put NAME --kind {kind}` and `holdfast route put`, or unset the variable: "
            "routes apply without it"
        )
    return ExternalStore(routes)


def target_of(provider: str) -> Target:
    return _TARGETS[KINDS[provider]]()


def variable(name: str) -> str:
    return os.environ.get(name, "").strip()


def misconfigured(message: str) -> holdfast.SecretsManagementError:
    return holdfast.SecretsManagementError(message, reason="configuration")


def _required(name: str) -> str:
    if not (value := variable(name)):
        raise misconfigured(f"FEDZK_SECRETS_PROVIDER={variable('FEDZK_SECRETS_PROVIDER')} needs the variable {name}")
    return value


def _file(name: str) -> bytes:
    try:
        return Path(_required(name)).read_bytes()
    except OSError as error:
        # The variable may hold the key itself by mistake, so it is not quoted.
        raise misconfigured(f"cannot read the file that {name} names: {error.strerror}") from None


def _vault() -> Target:
    settings = {
        "endpoint": _required("VAULT_ADDR").rstrip("/"),
        "mount": variable("VAULT_MOUNT_POINT").strip("/"),
        "namespace": variable("VAULT_NAMESPACE"),
        "ca_cert": variable("VAULT_CACERT") and decode_text(_file("VAULT_CACERT"), "the file that VAULT_CACERT names"),
    }
    return Target("vault", {"token": _required("VAULT_TOKEN")}, settings)


def _azure() -> Target:
    url = _required("AZURE_VAULT_URL")
    credential = {name: _required(f"AZURE_{name.upper()}") for name in ("tenant_id", "client_id", "client_secret")}
    return azure_target(url, credential, variable("AZURE_AUTHORITY_HOST"))


def _gcp() -> Target:
    try:
        key: dict[str, Any] = {**json.loads(_file("GOOGLE_APPLICATION_CREDENTIALS"))}
    except (ValueError, TypeError):
        raise misconfigured("the file that GOOGLE_APPLICATION_CREDENTIALS names is not a service account key in JSON") from None
    settings = {
        "project": variable("GOOGLE_CLOUD_PROJECT") or key.get("project_id"),
        "endpoint": variable("CLOUDSDK_API_ENDPOINT_OVERRIDES_SECRETMANAGER").rstrip("/"),
    }
    return Target("gcp", key, settings)


_TARGETS: dict[Kind, Callable[[], Target]] = {"vault": _vault, "aws": aws_target, "azure": _azure, "gcp": _gcp}
