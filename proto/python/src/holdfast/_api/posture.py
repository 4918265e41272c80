"""The security posture, the access review, expiry and announced maintenance."""

from collections.abc import Sequence
from datetime import datetime

from .. import _wire
from .._models import parse
from .._posture_models import (
    AccessReview,
    ExpiryStatus,
    Finding,
    FindingCounts,
    FindingGroup,
    PlannedMaintenance,
    PolicyProposal,
    PostureReport,
)
from .._transport import Transport
from .._wire import Duration

# Both reports read the audit log or every secret.
_REPORT_SECONDS = 120.0


class AsyncPosture:
    """`AsyncClient.posture`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def report(
        self,
        *,
        all_environments: bool = False,
        owner: str | None = None,
        kinds: Sequence[str] = (),
        skip: Sequence[str] = (),
        unused_after: Duration | None = None,
        limit: int = 1000,
    ) -> PostureReport:
        """The findings that the caller may see, the most severe first.

        It covers the secrets of the client's environment. `all_environments` also adds tokens, users, policies and backups.
        """
        filters = {
            "environment": None if all_environments else self._transport.environment,
            "owner": owner,
            "kinds": _wire.strings(kinds, "kinds") or None,
            "skipped_kinds": _wire.strings(skip, "skip") or None,
            "unused_after_ms": _wire.positive_ms(unused_after, "unused_after"),
            "limit": limit,
        }
        answer = await self._transport.call("GET", f"/posture{_wire.query(filters)}", None, _REPORT_SECONDS)
        findings = [parse(Finding, finding) for finding in answer["findings"]]
        groups = [parse(FindingGroup, group) for group in answer["groups"]]
        return parse(PostureReport, answer, groups=groups, findings=findings, counts=parse(FindingCounts, answer["counts"]))

    async def review_access(
        self, *, policy: str | None = None, principal: str | None = None, within: Duration | None = None
    ) -> AccessReview:
        """The permissions that were not used, by default in 90 days, and proposals for smaller policies. It changes nothing."""
        query = _wire.query({"policy": policy, "principal": principal, "within_ms": _wire.positive_ms(within, "within")})
        answer = await self._transport.call("GET", f"/posture/access-review{query}", None, _REPORT_SECONDS)
        return AccessReview(
            unused={
                one["principal"]: [{**part["rule"], "policy": part["policy"]} for part in one["unused"]]
                for one in answer["principals"]
            },
            proposals=[parse(PolicyProposal, proposal) for proposal in answer["proposals"]],
            omitted=answer["omitted"],
            counted_from=_wire.parse_time(answer["counted_from"]) if "counted_from" in answer else None,
        )

    async def expiry(self, *, all_environments: bool = False) -> ExpiryStatus:
        """Counts the expiring secrets and pending rotations that the caller may list."""
        query = _wire.query({"environment": None if all_environments else self._transport.environment})
        answer = await self._transport.call("GET", f"/expiry{query}")
        return parse(ExpiryStatus, answer)

    async def maintenance(self) -> list[PlannedMaintenance]:
        """The announced maintenance that has not ended, the earliest first."""
        return [parse(PlannedMaintenance, window) for window in (await self._transport.call("GET", "/maintenance"))["windows"]]

    async def announce_maintenance(
        self, text: str, duration: Duration, *, starts_at: datetime | None = None
    ) -> PlannedMaintenance:
        """Tells alert sinks and watchers about planned maintenance. It starts now by default."""
        body = {"text": text, "starts_at": _wire.format_time(starts_at), "duration_ms": _wire.milliseconds(duration)}
        return parse(PlannedMaintenance, await self._transport.call("POST", "/maintenance", body))

    async def cancel_maintenance(self, window_id: int) -> None:
        """Cancels announced maintenance, or ends it early."""
        await self._transport.call("DELETE", f"/maintenance/{window_id:d}")
