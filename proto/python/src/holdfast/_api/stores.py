"""External secret stores: Vault or OpenBao, AWS Secrets Manager, Azure Key Vault and Google Secret Manager."""

import builtins
from typing import Literal, TypeAlias

from .. import _wire
from .._models import parse
from .._store_models import Store, StoreAccess, StoreCheck
from .._transport import Transport
from .._wire import Duration

StoreKind: TypeAlias = Literal[
    "vault", "aws", "azure", "gcp", "hashicorp_vault", "openbao", "aws_secrets_manager", "azure_key_vault", "gcp_secret_manager"
]


class AsyncStores:
    """`AsyncClient.stores`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def put(
        self,
        name: str,
        *,
        kind: StoreKind,
        endpoint: str | None = None,
        credential: str | None = None,
        node_identity: bool = False,
        **options: str | bool | None,
    ) -> Store:
        """Creates or replaces a store in the client's environment, without contacting it.

            client.stores.put("aws-eu", kind="aws", credential="stores/aws", region="eu-west-1", kms_key="alias/app")

        Args:
            endpoint: The store's URL. Required for Vault and Azure.
            credential: The path of the secret with which Holdfast logs in, not its value.
            node_identity: Log in with the platform identity of the nodes.
            options: The other flags of `holdfast store put`, with `_` for `-`. `ca_cert` is PEM text. Unknown ones are refused.
        """
        given = {option.replace("_", "-"): value for option, value in options.items() if value is not None and value is not False}
        body = {
            "kind": kind,
            "endpoint": endpoint,
            "credential": credential,
            "node_identity": node_identity,
            "options": {option: "true" if value is True else value for option, value in given.items()},
        }
        return parse(Store, await self._transport.call("PUT", self._route(name), body))

    async def list(self) -> builtins.list[Store]:
        """The stores of the client's environment on which the caller has `governance`."""
        return [parse(Store, store) for store in (await self._transport.call("GET", self._transport.route("stores")))["stores"]]

    async def check(self, name: str, *, prefix: str = "", timeout: Duration = 60) -> StoreCheck:
        """Logs in to the store and tests its permissions: those of its routes, or for the names that start with `prefix`."""
        answer = await self._transport.call("POST", f"{self._route(name)}/check", {"prefix": prefix}, _wire.seconds(timeout))
        return parse(StoreCheck, answer, access=[parse(StoreAccess, access) for access in answer["access"]])

    async def delete(self, name: str) -> None:
        """Deletes a store that no route uses. Nothing in the store itself is changed."""
        await self._transport.call("DELETE", self._route(name))

    def _route(self, name: str) -> str:
        return f"{self._transport.route('stores')}/{_wire.url_name(name)}"
