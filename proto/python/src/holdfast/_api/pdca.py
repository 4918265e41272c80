"""The plan-do-check-act cycle, which fixes the findings of the posture that an operator has allowed."""

import builtins
from collections.abc import Sequence
from typing import Literal, TypeAlias

from .. import _wire
from .._models import parse
from .._posture_models import FindingCounts, PdcaCycle, PdcaMeasurement, PdcaTask
from .._transport import Transport
from .._wire import Duration, Json
from .polling import Poll

PdcaAction: TypeAlias = Literal["rotate-overdue", "rotate-exposed", "retry-rotation", "revoke-unused-token", "save-snapshot"]

_CYCLES = "/pdca/cycles"
# A phase measures the whole cluster, or saves a snapshot.
_PHASE_SECONDS = 120.0


class AsyncPdca:
    """`AsyncClient.pdca`. A cycle covers all environments. A phase out of order fails with the reason `conflict`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def run(self, *, apply: bool = False, allow: Sequence[PdcaAction] = (), timeout: Duration = 60) -> PdcaCycle:
        """All four phases. The arguments are those of `plan` and `check`."""
        cycle_id = (await self.plan(apply=apply, allow=allow)).id
        await self.do(cycle_id)
        await self.check(cycle_id, timeout=timeout)
        return await self.act(cycle_id)

    async def plan(self, *, apply: bool = False, allow: Sequence[PdcaAction] = ()) -> PdcaCycle:
        """Opens a cycle: measures the cluster, and lists the tasks that would fix findings. Without `apply` it is a dry run.

        `allow` adds to the actions that the cluster's settings and standing rules allow.
        """
        body = {"apply": apply, "allow": _wire.strings(allow, "allow")}
        return _cycle(await self._transport.call("POST", _CYCLES, body, _PHASE_SECONDS))

    async def do(self, cycle_id: int) -> PdcaCycle:
        """Starts the tasks that are allowed and still needed."""
        return await self._phase(cycle_id, "do")

    async def check(self, cycle_id: int, *, timeout: Duration = 60) -> PdcaCycle:
        """Waits for the tasks, and measures again. Tasks that take longer than `timeout` are returned as `pending`."""
        poll = Poll(self._transport, timeout)
        while (cycle := await self._phase(cycle_id, "check")).task_counts.get("pending") and await poll.again():
            pass
        return cycle

    async def act(self, cycle_id: int) -> PdcaCycle:
        """Keeps the actions that helped as standing rules, undoes rotations that fail, and raises an alert for the rest."""
        return await self._phase(cycle_id, "act")

    async def get(self, cycle_id: int | None = None) -> PdcaCycle:
        """One cycle, by default the newest."""
        return _cycle(await self._transport.call("GET", f"{_CYCLES}/{cycle_id or 0:d}"))

    async def list(self) -> builtins.list[PdcaCycle]:
        """The cycles that the cluster keeps, newest first, without their tasks."""
        return [_cycle(cycle) for cycle in (await self._transport.call("GET", _CYCLES))["cycles"]]

    async def _phase(self, cycle_id: int, phase: str) -> PdcaCycle:
        return _cycle(await self._transport.call("POST", f"{_CYCLES}/{cycle_id:d}/{phase}", {}, _PHASE_SECONDS))


def _cycle(cycle: Json) -> PdcaCycle:
    after = _measurement(cycle["after"]) if "after" in cycle else None
    tasks = [parse(PdcaTask, task) for task in cycle["tasks"]]
    return parse(PdcaCycle, cycle, before=_measurement(cycle["before"]), after=after, tasks=tasks)


def _measurement(measurement: Json) -> PdcaMeasurement:
    return parse(PdcaMeasurement, measurement, findings=parse(FindingCounts, measurement["findings"]))
