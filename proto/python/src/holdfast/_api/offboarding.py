"""Offboarding a person."""

from .. import _wire
from .._audit_models import AuditList
from .._identity_models import ExposedValue, Inventory, InventoryItem
from .._models import parse
from .._transport import Transport


class AsyncOffboarding:
    """`AsyncClient.offboarding`. `name` is a user, another principal or an entity, and `item` is an id from `get`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def get(self, name: str) -> Inventory:
        """What the person holds and has set up, in all environments."""
        document = await self._transport.call("GET", f"/offboarding/{_wire.url_path(name)}")
        return parse(Inventory, document, items=[parse(InventoryItem, item) for item in document["items"]])

    async def revoke(self, name: str, item: str) -> None:
        """Revokes a credential, or disables a user or an entity. Other items can end with it, so call `get` again.

        Example:
            while items := [item for item in client.offboarding.get("ana").items if "revoke" in item.actions]:
                client.offboarding.revoke("ana", items[0].id)
        """
        await self._apply(name, item=item, action="revoke")

    async def pause(self, name: str, item: str) -> None:
        """Pauses a route, store, connection, pipeline or proxy."""
        await self._apply(name, item=item, action="pause")

    async def transfer(self, name: str, item: str, *, to: str) -> None:
        """Gives a route, store, connection, schedule, pipeline or proxy a new owner."""
        await self._apply(name, item=item, action="transfer", new_owner=to)

    async def exposures(self, name: str | None = None) -> AuditList[ExposedValue]:
        """The values that the person has read or entered. Without a name, all exposed values that are in use."""
        answer = await self._transport.call("GET", f"/exposures{_wire.query({'person': name})}")
        values = (parse(ExposedValue, one) for one in answer["exposures"])
        return AuditList(values, answer.get("coverage"))

    async def sign_off(self, exposure: ExposedValue, *, reason: str) -> None:
        """Accepts that an exposed value stays in use. Fails if the secret has changed since it was listed."""
        url = f"/environments/{_wire.url_name(exposure.environment)}/exposures/sign-off/{_wire.url_path(exposure.path)}"
        await self._transport.call("POST", url, {"version": exposure.version, "causes": [exposure.cause], "reason": reason})

    async def sign_off_account(self, name: str, item: str, *, reason: str) -> None:
        """Confirms that the person cannot use an `account` that they created or reset."""
        body = {"principals": (await self.get(name)).principals, "reason": reason}
        await self._transport.call("POST", f"/users/{_wire.url_name(item.removeprefix('account:'))}/sign-off", body)

    async def _apply(self, name: str, **body: str) -> None:
        await self._transport.call("POST", f"/offboarding/{_wire.url_path(name)}", body)
