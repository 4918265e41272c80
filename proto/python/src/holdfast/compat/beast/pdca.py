"""Holdfast's part in a plan-do-check-act cycle that another system drives."""

from collections.abc import Sequence

import holdfast

from ..._api.pdca import PdcaAction
from .client import Facade
from .models import ClientConfig


class SecretsPDCAParticipant(Facade):
    """Runs the phases of one cycle after another. It is a dry run unless `apply` is true.

        participant = SecretsPDCAParticipant(config, apply=True, allow=["rotate-overdue"])
        plan = participant.plan_phase()
        result = participant.act_phase(participant.check_phase(participant.do_phase(plan)))

    Each phase takes the result of the one before. Without an argument, it continues the cycle that this object planned last.
    """

    def __init__(
        self, config: ClientConfig | holdfast.Client | None = None, *, apply: bool = False, allow: Sequence[PdcaAction] = ()
    ) -> None:
        super().__init__(config)
        self._apply = apply
        self._allow = allow
        self._planned: holdfast.PdcaCycle | None = None

    def plan_phase(self) -> holdfast.PdcaCycle:
        """Measures posture, health and metrics, and lists the tasks that would fix findings."""
        self._planned = self.client.pdca.plan(apply=self._apply, allow=self._allow)
        return self._planned

    def do_phase(self, plan: holdfast.PdcaCycle | None = None) -> holdfast.PdcaCycle:
        """Starts the allowed tasks."""
        return self.client.pdca.do(self._id_of(plan))

    def check_phase(self, execution: holdfast.PdcaCycle | None = None) -> holdfast.PdcaCycle:
        """Waits up to a minute for the tasks, and measures again."""
        return self.client.pdca.check(self._id_of(execution))

    def act_phase(self, validation: holdfast.PdcaCycle | None = None) -> holdfast.PdcaCycle:
        """Keeps what helped as a standing rule, and undoes or escalates the rest."""
        return self.client.pdca.act(self._id_of(validation))

    def _id_of(self, cycle: holdfast.PdcaCycle | None) -> int:
        if (cycle := cycle or self._planned) is None:
            raise holdfast.SecretsManagementError("no cycle is planned; call plan_phase() first", reason="conflict")
        return cycle.id
