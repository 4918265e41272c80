"""The upgrade of Vault policies that earlier releases translated into native rules."""

from collections.abc import Iterable

from .. import _wire
from .._models import parse
from .._policy_models import PolicyDifference, PolicyUpgrade
from .._transport import Transport

# Both calls read the text of every policy that they concern.
_UPGRADE_SECONDS = 120.0


class AsyncPolicies:
    """`AsyncClient.policies`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def check_upgrade(self) -> PolicyUpgrade:
        """Lists what changes when stored Vault policies are evaluated as Vault does. It changes nothing."""
        answer = await self._transport.call("GET", "/policy-upgrade", None, _UPGRADE_SECONDS)
        return parse(PolicyUpgrade, answer, differences=[parse(PolicyDifference, one) for one in answer["differences"]])

    async def confirm_upgrade(self, policies: Iterable[str]) -> list[str]:
        """Evaluates these policies as Vault does from now on, and returns those that were waiting for it.

        Example:
            client.policies.confirm_upgrade(["app", "deploy"])
        """
        body = {"policies": _wire.strings(policies, "policies")}
        return list((await self._transport.call("POST", "/policy-upgrade", body, _UPGRADE_SECONDS))["confirmed"])
