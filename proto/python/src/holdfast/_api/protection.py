"""Detection rules, canaries, and the protective measures that rules impose."""

from collections.abc import Sequence
from typing import Literal, TypeAlias

from .. import _wire
from .._models import parse
from .._protection_models import DetectionRule, Measure
from .._transport import Transport
from .._wire import Duration

Action: TypeAlias = Literal["rate-limit", "suspend", "rotate", "seal"]


class AsyncProtection:
    """`AsyncClient.protection`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def measures(self, *, include_ended: bool = False) -> list[Measure]:
        """The active measures of the whole cluster, newest first."""
        answer = await self._transport.call("GET", f"/protection/measures{_wire.query({'include_ended': include_ended})}")
        return [parse(Measure, measure) for measure in answer["measures"]]

    async def lift(self, measure_id: int, *, reason: str = "") -> Measure:
        """Ends a measure now."""
        return parse(Measure, await self._transport.call("POST", f"/protection/measures/{measure_id:d}/lift", {"reason": reason}))

    async def rules(self) -> list[DetectionRule]:
        """All detection rules."""
        return [parse(DetectionRule, rule) for rule in (await self._transport.call("GET", "/detection/rules"))["rules"]]

    async def set_rule(
        self,
        name: str,
        *,
        enabled: bool | None = None,
        threshold: int | None = None,
        window: Duration | None = None,
        factor: int | None = None,
        learning: Duration | None = None,
        actions: Sequence[Action] | None = None,
        duration: Duration | None = None,
        reads_per_minute: int | None = None,
        escalate_after: Duration | None = None,
        escalate_actions: Sequence[Action] | None = None,
        reset: bool = False,
    ) -> DetectionRule:
        """Changes a rule for the whole cluster. What is left out stays as it is, or with `reset` returns to its default.

        An empty list of actions leaves only the alert. `duration` is that of a measure. `escalate_after=0` means never.
        """
        body = {
            "enabled": enabled,
            "threshold": threshold,
            "window_ms": _wire.milliseconds(window),
            "factor": factor,
            "learning_ms": _wire.milliseconds(learning),
            "actions": _actions(actions),
            "duration_ms": _wire.milliseconds(duration),
            "reads_per_minute": reads_per_minute,
            "escalate_after_ms": _wire.milliseconds(escalate_after),
            "escalate_actions": _actions(escalate_actions),
            "reset": reset,
        }
        return parse(DetectionRule, await self._transport.call("PATCH", f"/detection/rules/{_wire.url_name(name)}", body))

    async def silence(
        self, rule: str, *, reason: str, principal: str = "*", secrets: str | None = None, duration: Duration | None = None
    ) -> int:
        """Exempts principals, or secrets (`ENVIRONMENT:PATH`), from a rule, by default for a day. Returns the silence's id.

        In both patterns, `*` stands for any text.
        """
        # Empty text usually comes from an unset variable, and must not exempt everything.
        if "" in (principal, secrets):
            raise ValueError("principal and secrets must not be empty; '*' matches all")
        body = {"rule": rule, "reason": reason, "principal": principal, "secrets": secrets}
        answer = await self._transport.call(
            "POST", "/detection/silences", {**body, "duration_ms": _wire.positive_ms(duration, "duration")}
        )
        return answer["id"]

    async def unsilence(self, silence_id: int) -> None:
        """Ends a silence early."""
        await self._transport.call("DELETE", f"/detection/silences/{silence_id:d}")

    async def add_canary(self, path: str) -> None:
        """Makes an existing secret a canary: every read of it raises an alert."""
        await self._transport.call("PUT", self._transport.route("canaries", path), {})

    async def remove_canary(self, path: str) -> None:
        """Makes a canary an ordinary secret again."""
        await self._transport.call("DELETE", self._transport.route("canaries", path))

    async def canaries(self) -> list[str]:
        """The paths of the canaries in the client's environment."""
        canaries = (await self._transport.call("GET", "/detection/canaries"))["canaries"]
        return [canary["path"] for canary in canaries if canary["environment"] == self._transport.environment]


def _actions(actions: Sequence[str] | None) -> list[str] | None:
    # The API takes an empty list for "unchanged".
    return None if actions is None else _wire.strings(actions, "actions") or ["alert"]
