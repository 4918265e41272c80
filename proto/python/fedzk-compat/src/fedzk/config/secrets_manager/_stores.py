"""Providers that name an external store. Holdfast keeps the secrets, and a route copies them to that store."""

import hashlib
import json
import os
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

import holdfast

Kind = Literal["vault", "aws", "azure", "gcp"]

KINDS: dict[str, Kind] = {
    "hashicorp_vault": "vault",
    "aws_secrets_manager": "aws",
    "azure_key_vault": "azure",
    "gcp_secret_manager": "gcp",
}
# The name of the store and route on the local server, and the tag that selects their secrets.
NAME = "fedzk"
CREDENTIAL = f"stores/{NAME}"


@dataclass(frozen=True)
class ExternalStore:
    """The routes that lead to the provider's kind of store, and the tags that a secret needs for them."""

    routes: list[holdfast.Route]
    tags: list[str] | None = None

    def store_of(self, path: str) -> str:
        """The store that gets this secret. The narrowest route wins."""
        covering = [route for route in self.routes if path.startswith(route.prefix)]
        if not covering:
            folders = ", ".join(route.prefix for route in self.routes)
            raise misconfigured(f"no route leads {path} to the store of FEDZK_SECRETS_PROVIDER; its routes cover {folders}")
        return max(covering, key=lambda route: len(route.prefix)).store


@dataclass(frozen=True)
class _Target:
    credential: dict[str, Any] = field(repr=False)
    # What tells two accounts at one address apart.
    account: str
    # Arguments of `stores.put`. Empty ones are left out.
    settings: dict[str, Any]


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


def set_up_route(local: holdfast.Client, provider: str) -> tuple[holdfast.Client, ExternalStore]:
    """Creates a store and a route on the local server, from the vendor's usual variables.

    All programs of a user share that server, so each store gets an environment of its own, and no other secret reaches it.
    """
    kind = KINDS[provider]
    target = _TARGETS[kind]()
    settings = {name: value for name, value in target.settings.items() if value}
    place = json.dumps([target.account, {name: value for name, value in settings.items() if name != "ca_cert"}], sort_keys=True)
    environment = f"{local.environment}-{kind}-{hashlib.sha256(place.encode()).hexdigest()[:8]}"
    try:
        local.request("POST", "/environments", json={"name": environment, "description": f"Copied to {provider}"})
    except holdfast.SecretsManagementError as error:
        if error.reason not in ("conflict", "exists"):
            raise
    client = holdfast.Client(environment=environment)
    try:
        client.put(CREDENTIAL, target.credential)
        client.stores.put(NAME, kind=kind, credential=CREDENTIAL, **settings)
        return client, ExternalStore([client.routes.put(NAME, "/", to=NAME, tags=[NAME], on_delete="remove")], [NAME])
    except BaseException:
        client.close()
        raise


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


def _vault() -> _Target:
    settings = {
        "endpoint": _required("VAULT_ADDR").rstrip("/"),
        "mount": variable("VAULT_MOUNT_POINT").strip("/"),
        "namespace": variable("VAULT_NAMESPACE"),
        "ca_cert": variable("VAULT_CACERT") and _file("VAULT_CACERT").decode("utf-8-sig", "replace"),
    }
    return _Target({"token": _required("VAULT_TOKEN")}, "", settings)


def _aws() -> _Target:
    settings = {
        "region": variable("AWS_REGION") or variable("AWS_DEFAULT_REGION") or _required("AWS_REGION"),
        "endpoint": variable("AWS_ENDPOINT_URL_SECRETS_MANAGER") or variable("AWS_ENDPOINT_URL"),
    }
    credential = {"access_key_id": _required("AWS_ACCESS_KEY_ID"), "secret_access_key": _required("AWS_SECRET_ACCESS_KEY")}
    if token := variable("AWS_SESSION_TOKEN"):
        credential["session_token"] = token
    # A key does not name its account, and keys change.
    return _Target(credential, variable("AWS_ACCOUNT_ID"), settings)


def _azure() -> _Target:
    settings = {"endpoint": _required("AZURE_VAULT_URL").rstrip("/"), "auth_endpoint": variable("AZURE_AUTHORITY_HOST")}
    return _Target(
        {name: _required(f"AZURE_{name.upper()}") for name in ("tenant_id", "client_id", "client_secret")}, "", settings
    )


def _gcp() -> _Target:
    try:
        key: dict[str, Any] = {**json.loads(_file("GOOGLE_APPLICATION_CREDENTIALS"))}
    except (ValueError, TypeError):
        raise misconfigured("the file that GOOGLE_APPLICATION_CREDENTIALS names is not a service account key in JSON") from None
    settings = {
        "project": variable("GOOGLE_CLOUD_PROJECT") or key.get("project_id"),
        "endpoint": variable("CLOUDSDK_API_ENDPOINT_OVERRIDES_SECRETMANAGER").rstrip("/"),
    }
    return _Target(key, "", settings)


_TARGETS: dict[Kind, Callable[[], _Target]] = {"vault": _vault, "aws": _aws, "azure": _azure, "gcp": _gcp}
