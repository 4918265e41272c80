"""Emergency access that other people approve, and the inbox of approvals."""

import builtins
import time
from collections.abc import Mapping, Sequence

from .. import _wire
from .._access_models import parse_rules
from .._break_glass_models import (
    Approval,
    BreakGlassProfile,
    BreakGlassRequest,
    Exposure,
    Grant,
    GrantAction,
    IncidentReport,
    PendingApproval,
)
from .._errors import AccessDeniedError, BackendUnavailableError, SecretsManagementError
from .._models import parse
from .._secret import Secret
from .._transport import Transport
from .._wire import Duration, Json

_PROFILES = "/break-glass/profiles"
_REQUESTS = "/break-glass/requests"
# Each poll is an audit record.
_POLL_SECONDS = 2.0


class AsyncBreakGlass:
    """`AsyncClient.break_glass`. Requesters, approvers and reviewers must use their own login, such as `PasswordLogin`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def request(self, profile: str, reason: str, *, ttl: Duration | None = None, drill: bool = False) -> BreakGlassRequest:
        """Requests access for `ttl` (by default the profile's maximum), and notifies the approvers. A drill grants nothing."""
        body = {"profile": profile, "reason": reason, "ttl_ms": _wire.positive_ms(ttl, "ttl"), "drill": drill}
        return _request(await self._transport.call("POST", _REQUESTS, body))

    async def wait(self, request_id: int, *, timeout: Duration = 3600) -> BreakGlassRequest:
        """Waits until a request is approved, also through an outage of the cluster.

        Raises AccessDeniedError if it is denied, withdrawn or expires. After `timeout` it raises SecretsManagementError with
        the reason `late`, and the request stays open.
        """
        deadline = time.monotonic() + _wire.seconds(timeout)
        while True:
            try:
                request = await self.get(request_id)
            except BackendUnavailableError:
                if time.monotonic() >= deadline:
                    raise
            else:
                if request.state in ("denied", "withdrawn", "expired"):
                    details = "".join(f": {part}" for part in (request.closed_by, request.close_reason) if part)
                    raise AccessDeniedError(f"break-glass request {request_id} is {request.state}{details}", reason=request.state)
                if request.state != "pending":
                    return request
                if time.monotonic() >= deadline:
                    raise SecretsManagementError(f"break-glass request {request_id} is still waiting for approval", reason="late")
            await self._transport.runtime.sleep(max(0.0, min(_POLL_SECONDS, deadline - time.monotonic())))

    async def activate(self, request_id: int) -> Grant:
        """Starts an approved grant, once. Use it with `Client(token=grant.token.reveal(), cache_ttl=0)`."""
        answer = await self._transport.call("POST", f"{_REQUESTS}/{request_id:d}/activate", {})
        return Grant(Secret(f"break-glass/{request_id}", answer["token"]), _request(answer["request"]), answer["warnings"])

    async def approve(self, request_id: int, *, comment: str = "", signature: str = "") -> BreakGlassRequest:
        """Approves a request. `signature` is what `ssh-keygen -Y sign -n approval@holdfast` makes of its `text_to_sign`."""
        return await self._act(request_id, "approve", {"comment": comment, "signature": signature})

    async def deny(self, request_id: int, reason: str = "") -> BreakGlassRequest:
        """Denies a request. One denial is final."""
        return await self._act(request_id, "deny", {"reason": reason})

    async def withdraw(self, request_id: int, reason: str = "") -> BreakGlassRequest:
        """Withdraws the caller's own request."""
        return await self._act(request_id, "withdraw", {"reason": reason})

    async def end(self, request_id: int, reason: str = "") -> BreakGlassRequest:
        """Ends an active grant early, which starts the clean-up."""
        return await self._act(request_id, "end", {"reason": reason})

    async def review(self, request_id: int, notes: str) -> BreakGlassRequest:
        """Signs off the review of another person's access."""
        return await self._act(request_id, "review", {"notes": notes})

    async def get(self, request_id: int) -> BreakGlassRequest:
        """One request."""
        return _request(await self._transport.call("GET", f"{_REQUESTS}/{request_id:d}"))

    async def list(
        self, *, open_only: bool = False, profile: str | None = None, limit: int = 100
    ) -> builtins.list[BreakGlassRequest]:
        """The newest `limit` requests that the caller may see, the newest first."""
        answer = await self._transport.call(
            "GET", _REQUESTS + _wire.query({"open_only": open_only, "profile": profile, "limit": limit})
        )
        return [_request(request) for request in answer["requests"]]

    async def report(self, request_id: int) -> IncidentReport:
        """What was read and changed under a grant, and how far the clean-up is."""
        answer = await self._transport.call("GET", f"{_REQUESTS}/{request_id:d}/report")
        return parse(
            IncidentReport,
            answer,
            request=_request(answer["request"]),
            exposures=[parse(Exposure, exposure) for exposure in answer["exposures"]],
            changes=[_action(action) for action in answer["changes"]],
            other_actions=[_action(action) for action in answer["other_actions"]],
        )

    async def inbox(self, *, mine: bool = False) -> builtins.list[PendingApproval]:
        """Open break-glass requests and reviews, promotions and emergency rotations; with `mine`, those the caller can act on."""
        answer = await self._transport.call("GET", "/approvals" + _wire.query({"actionable_only": mine}))
        return [parse(PendingApproval, item) for item in answer["items"]]

    async def put_profile(
        self,
        name: str,
        *,
        requesters: Sequence[str],
        policies: Sequence[str],
        approvers: Sequence[str],
        approvals: int = 2,
        max_ttl: Duration | None = None,
        require_mfa: bool = False,
        require_signature: bool = False,
        ssh_keys: Mapping[str, Sequence[str]] | None = None,
        reviewers: Sequence[str] = (),
        review_within: Duration | None = None,
        allow_permission_changes: bool = False,
        allow_lasting_credentials: bool = False,
        description: str = "",
    ) -> BreakGlassProfile:
        """Creates or replaces a profile, which ends its open requests and grants. `ssh_keys` maps approvers to public keys."""
        keys = ssh_keys or {}
        if any(isinstance(names, str) for names in (requesters, policies, approvers, reviewers, *keys.values())):
            raise TypeError("requesters, policies, approvers, reviewers and the values of ssh_keys are lists, not strings")
        if unknown := sorted(set(keys) - set(approvers)):
            raise ValueError(f"ssh_keys names {', '.join(unknown)}, who are not among the approvers")
        body = {
            "description": description,
            "requesters": [*requesters],
            "policies": [*policies],
            "approvers": [{"name": approver, "ssh_keys": [*keys.get(approver, ())]} for approver in approvers],
            "approvals": approvals,
            "ttl_ms_max": _wire.positive_ms(max_ttl, "max_ttl"),
            "require_mfa": require_mfa,
            "require_signature": require_signature,
            "reviewers": [*reviewers],
            "review_within_ms": _wire.positive_ms(review_within, "review_within"),
            "allow_permission_changes": allow_permission_changes,
            "allow_lasting_credentials": allow_lasting_credentials,
        }
        return _profile(await self._transport.call("PUT", f"{_PROFILES}/{_wire.url_path(name)}", body))

    async def profiles(self) -> builtins.list[BreakGlassProfile]:
        """The profiles that the caller may see."""
        return [_profile(profile) for profile in (await self._transport.call("GET", _PROFILES))["profiles"]]

    async def delete_profile(self, name: str) -> None:
        """Deletes a profile, which ends its open requests and grants."""
        await self._transport.call("DELETE", f"{_PROFILES}/{_wire.url_path(name)}")

    async def _act(self, request_id: int, action: str, body: Json) -> BreakGlassRequest:
        return _request(await self._transport.call("POST", f"{_REQUESTS}/{request_id:d}/{action}", body))


def _request(document: Json) -> BreakGlassRequest:
    approvals = [parse(Approval, approval) for approval in document["approvals"]]
    return parse(BreakGlassRequest, document, approvals=approvals, rules=parse_rules(document))


def _action(document: Json) -> GrantAction:
    return parse(GrantAction, document, at=_wire.parse_time(document["at"]))


def _profile(document: Json) -> BreakGlassProfile:
    keys = {approver["name"]: approver["ssh_keys"] for approver in document["approvers"]}
    return parse(BreakGlassProfile, document, approvers=[*keys], ssh_keys=keys)
