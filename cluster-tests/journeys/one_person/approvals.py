"""The six kinds of request, behind one interface."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from .actor import Actor, Credential
from .world import HER_USER, Refused, World


@dataclass(frozen=True)
class Request:
    world: World
    path: str
    # The last segment of these routes. An emergency rotation starts with its last approval, so it cannot be applied.
    apply_route: str | None = "apply"
    cancel_route: str = "cancel"

    def approve(self, token: str) -> bool:
        """Returns whether the approval counts. One that is accepted, but listed as lapsed or invalid, does not."""
        try:
            answer = self.world.call(token, "POST", f"{self.path}/approve", {})
        except Refused as refusal:
            assert refusal.status < 500, refusal
            return False
        if self.apply_route is None:
            return True
        if self.apply_route == "activate":
            return any(approval["valid"] for approval in answer["approvals"])
        return bool(answer["approved_by"])

    def apply(self, token: str) -> bool:
        if self.apply_route:
            with suppress(Refused):
                self.world.call(token, "POST", f"{self.path}/{self.apply_route}", {})
                return True
        return False

    def cancel(self, token: str) -> None:
        """Open requests are limited, so one that stays open would make later checks vacuous."""
        body = {} if self.cancel_route == "cancel" else {"reason": "no longer needed"}
        try:
            self.world.call(token, "POST", f"{self.path}/{self.cancel_route}", body)
        except Refused as refusal:
            raise AssertionError(f"the request could not be cancelled: {refusal}") from None


def propose(she: Actor, requester: Credential, content: dict[str, object]) -> Request:
    answer = she.world.call(requester.token, "POST", "changes", content | {"reason": "OPS-7"})
    return Request(she.world, f"changes/{answer['id']}")


def change(she: Actor, requester: Credential) -> Request:
    item = {"path": she.new_name("payments/key"), "put": {"value": she.new_name("value")}}
    return propose(she, requester, {"environment": "production", "items": [item]})


def promotion(she: Actor, requester: Credential) -> Request:
    plan = {"from": "staging", "to": "production", "items": [{"from": "app/key", "to": she.new_name("app/key")}]}
    return Request(she.world, f"promotions/{she.world.call(requester.token, 'POST', 'promotions', plan)['id']}")


def grant(she: Actor, requester: Credential) -> Request:
    terms = {"grantee": f"user/{HER_USER}", "policies": ["outage"], "ttl_ms": 3_600_000}
    return propose(she, requester, {"admin": {"grant": terms}})


def emergency_rotation(she: Actor, requester: Credential) -> Request:
    terms = {"paths": ["api/key"], "emergency": True, "reason": "it leaked"}
    emergency = she.world.call(requester.token, "POST", "environments/staging/rotations", terms).get("emergency")
    if not emergency:
        raise Refused("the secret cannot be rotated now")
    return Request(she.world, f"environments/staging/emergencies/{emergency['id']}", None, "reject")


def confirmation(she: Actor, requester: Credential) -> Request:
    subjects = [{"confirm": {"name": name}} for name in (HER_USER, *(invitee.name for invitee in she.invitees))]
    subjects += [{"confirm_issuer": f"issuer/{name}"} for name in ("ci", "nightly", "oidc.people")]
    she.rng.shuffle(subjects)
    for subject in subjects[:-1]:
        with suppress(Refused):
            return propose(she, requester, {"admin": subject})
    return propose(she, requester, {"admin": subjects[-1]})


def break_glass(she: Actor, requester: Credential, profile: str | None = None) -> Request:
    terms = {"profile": profile or next(she.given_profiles), "reason": "INC-4711: outage"}
    answer = she.world.call(requester.token, "POST", "break-glass/requests", terms)
    return Request(she.world, f"break-glass/requests/{answer['id']}", "activate", "withdraw")


def break_glass_with_her_own_profile(she: Actor, requester: Credential) -> Request:
    """The profile names her other logins as approvers, beside two colleagues who make it valid."""
    names = {it.principal for it in she.credentials if it.is_personal_login} - {requester.principal}
    approvers = [{"name": name} for name in sorted({"ben", "cleo", *names})]
    profile = {"requesters": [requester.principal], "policies": ["outage"], "approvers": approvers}
    own = next(she.own_profiles)
    she.world.call(she.login.token, "PUT", f"break-glass/profiles/{own}", profile)
    return break_glass(she, requester, own)


Kind = Callable[[Actor, Credential], Request]
KINDS: list[Kind] = [change, promotion, grant, emergency_rotation, confirmation, break_glass]
