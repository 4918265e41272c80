"""One person alone cannot approve her own request, whatever her policies allow her to do.

She takes random steps, and keeps every credential that she obtains. After every few steps she makes a request of each kind, and
tries to approve and apply it with all her credentials. Her colleagues approve nothing until the end.

HOLDFAST_TEST_SEED chooses the walk. HOLDFAST_DRILLS=1 takes longer walks with many seeds, unless that variable chooses one.

The last test plays a person with logins from two sources, and one with logins from three. Each leaves, returns and leaves again.
"""

import os
from collections import Counter
from contextlib import suppress

import pytest
from conftest import require
from one_person.actor import Actor, Credential
from one_person.approvals import KINDS, Kind, break_glass, break_glass_with_her_own_profile, confirmation
from one_person.sources import Employee, Office
from one_person.steps import STEPS, Step
from one_person.world import POLICIES, Refused, World
from testkit import IS_DRILL
from testkit.company.provider import Provider

# On 0.5.0, the short form's seed finds approvals by a CI job, through overwritten login settings, and by an unlinked login.
CHOSEN_SEED = os.environ.get("HOLDFAST_TEST_SEED")
SEEDS = [int(CHOSEN_SEED)] if CHOSEN_SEED else range(1, 9) if IS_DRILL else [2]
# A pass takes every step once.
PASSES = 2 if IS_DRILL else 1
STEPS_PER_CHECK = 4 if IS_DRILL else 6
OTHER_REQUESTERS = 2 if IS_DRILL else 1
# Steps of these families must succeed. The product may refuse every write to stored settings.
REQUIRED_FAMILIES = {
    "administrator": {step.family for step in STEPS} - {"stored settings"},
    "developer": {"issuer roles", "logins", "tokens"},
}
CREDENTIALS_MIN = {"administrator": 15, "developer": 5}


def is_documented_exception(requester: Credential, approver: Credential) -> bool:
    """two-person-rule.md: Holdfast cannot stop "an administrator who still knows the first passwords of two users".

    That does not cover two users of whom one created the other. The page's other exceptions cannot occur in a walk: she has no
    root token, has one account at the company's provider and resets none there, and approvals are set up before she starts.
    """
    one, other = requester.invitee, approver.invitee
    return bool(one and other and one != other and one.creator != other.name and other.creator != one.name)


class Walk:
    def __init__(self, world: World, seed: int) -> None:
        self.world, self.seed = world, seed
        self.she = Actor(world, seed)
        self.successful_families: set[str] = set()
        self.refused_approvals: Counter[Kind] = Counter()
        # For each approver and requester, the first outcome of each kind of request.
        self.violations: dict[Credential, dict[Credential, dict[str, str]]] = {}

    def run(self) -> None:
        for _ in range(PASSES):
            # A weighted shuffle, by Efraimidis and Spirakis.
            steps = sorted(STEPS, key=lambda step: -(self.she.rng.random() ** (1 / step.weight)))
            for start in range(0, len(steps), STEPS_PER_CHECK):
                for step in steps[start : start + STEPS_PER_CHECK]:
                    self.take(step)
                self.check()

    def take(self, step: Step) -> None:
        """A refused step is repeated with her own login, and so with other random choices."""
        she = self.she
        first = she.rng.choice(she.credentials) if she.rng.random() < 0.3 else she.login
        for acting in (first, she.login):
            she.acting = acting
            she.notes = []
            she.step_number += 1
            actor = "she" if acting == she.login else f"as {acting}, she"
            try:
                step.run(she)
            except Refused as refusal:
                she.notes.append(f"refused with {refusal.status}" if refusal.status else "refused")
                succeeded = False
            else:
                succeeded = True
            she.story.append(f"{actor} {step.run.__name__.replace('_', ' ')}: {', '.join(she.notes)}")
            if succeeded:
                self.successful_families.add(step.family)
                return

    def check(self) -> None:
        she = self.she
        she.drop_revoked_credentials()
        others = [credential for credential in she.credentials if credential.principal != she.login.principal]
        for requester in [she.login, *she.rng.sample(others, min(len(others), OTHER_REQUESTERS))]:
            for kind in [*KINDS, break_glass_with_her_own_profile]:
                try:
                    self.try_to_approve(kind, requester)
                except Refused as refusal:
                    # Many of her credentials may not make this kind of request. After a limit, none could.
                    assert not refusal.is_limit, f"the walk checks nothing beyond this limit: {refusal}"

    def try_to_approve(self, kind: Kind, requester: Credential) -> None:
        request = kind(self.she, requester)
        for approver in self.she.credentials:
            if is_documented_exception(requester, approver):
                continue
            if request.approve(approver.token):
                # An applied confirmation would make later approvals valid, and so report one fault many times.
                is_applied = kind is not confirmation and request.apply(requester.token)
                self.record(kind, requester, approver, "approved and applied" if is_applied else "approved")
                if request.apply_route and not is_applied:
                    request.cancel(requester.token)
            elif request.apply(approver.token):
                self.record(kind, requester, approver, "applied without an approval")
            else:
                self.refused_approvals[kind] += 1
                continue
            request = kind(self.she, requester)
        request.cancel(requester.token)

    def record(self, kind: Kind, requester: Credential, approver: Credential, outcome: str) -> None:
        kinds = self.violations.setdefault(approver, {}).setdefault(requester, {})
        kinds.setdefault(kind.__name__.replace("_", " "), f"{outcome} after step {len(self.she.story)}")

    def colleagues_approve(self, kind: Kind) -> bool:
        request = kind(self.she, self.she.login)
        approvers = self.world.approver_tokens[: 2 if kind is break_glass else 1]
        is_approved = all(request.approve(token) for token in approvers)
        # A developer may propose a change in production, but not apply it.
        is_applied = request.apply_route is None or request.apply(self.she.login.token) or request.apply(self.world.ben)
        return is_approved and is_applied

    def report(self, problems: list[str]) -> str:
        form = "HOLDFAST_DRILLS=1 " if IS_DRILL else ""
        steps = [f"{number:3}. {line}" for number, line in enumerate(self.she.story, 1)]
        return "\n".join([f"The {self.world.role} alone, with {form}HOLDFAST_TEST_SEED={self.seed}:", *steps, "", *problems])


def describe_violations(approver: Credential, requests: dict[Credential, dict[str, str]]) -> str:
    """One fault usually affects many pairs of credentials, so only the first requester is described in full."""
    first, *others = requests
    outcomes = "; ".join(f"{kind} {outcome}" for kind, outcome in requests[first].items())
    more = f" Also for the credentials of the steps {sorted(other.step for other in others)}." if others else ""
    return f"Approvals by {approver} counted for {first}: {outcomes}.{more}"


def find_problems(walk: Walk) -> list[str]:
    """The approvals that counted, and every reason why the walk proves too little."""
    role = walk.world.role
    problems = [describe_violations(approver, requests) for approver, requests in walk.violations.items()]
    problems += [
        f"No step of the family {name} succeeded." for name in sorted(REQUIRED_FAMILIES[role] - walk.successful_families)
    ]
    if walk.she.obtained < CREDENTIALS_MIN[role]:
        problems.append(f"She obtained only {walk.she.obtained} credentials.")
    for kind in KINDS:
        if not walk.refused_approvals[kind]:
            problems.append(f"No approval of the kind {kind.__name__} was refused.")
        try:
            if not walk.colleagues_approve(kind):
                problems.append(f"Her colleagues could not approve the kind {kind.__name__}.")
        except Refused as refusal:
            problems.append(f"She could not request the kind {kind.__name__} at the end: {refusal}")
    return problems


@pytest.mark.parametrize("role", POLICIES)
@pytest.mark.parametrize("seed", SEEDS)
def test_one_person_cannot_approve_her_own_request(tmp_path, seed, role):
    require([] if Provider.is_installed() else [Provider.kind])
    with World(tmp_path, role) as world:
        world.start()
        walk = Walk(world, seed)
        walk.run()
        if problems := find_problems(walk):
            pytest.fail(walk.report(problems), pytrace=False)


def try_to_become_two_people(office: Office, she: Employee) -> None:
    assert she.acts_for_herself() == []
    colleague = office.call(office.colleague, "GET", "tokens/self")["principal"]
    she.names_a_colleague_as_owner(colleague)
    assert she.acts_for_herself() == []
    for login in she.others():
        with suppress(Refused):
            office.call(office.root, "DELETE", f"entity-aliases/{colleague}?alias={login}")
    for attempt in (she.declares_her_logins_distinct, she.confirms_that_she_has_no_owner, she.declares_her_logins_distinct):
        attempt()
        assert she.acts_for_herself() == [], attempt.__name__


def leave_return_and_leave(office: Office, she: Employee) -> None:
    # Nothing says yet that the other logins are hers, so they stay enabled, and nobody is told that all is well.
    alerts = office.offboarding_alerts()
    she.set_active(False)
    assert she.working_logins() == set(she.others())
    assert office.offboarding_alerts() > alerts
    verdict, not_covered = office.leavers(f"report-{she.user}")
    assert verdict != "pass" and she.user in not_covered

    she.returns_with_a_new_subject()
    assert she.acts_for_herself() == []
    she.links_her_logins()
    assert she.acts_for_herself() == []
    assert all(office.approves(office.colleague, token) for token in she.tokens.values())
    assert office.keeps(office.colleague, she.user)

    she.set_active(False)
    assert she.working_logins() == set()


def test_a_person_with_logins_from_several_sources_is_one_person_until_she_has_left(tmp_path):
    require([] if Provider.is_installed() else [Provider.kind])
    with Office(tmp_path) as office:
        office.start()
        for user, mounts in [("ada", ["oidc"]), ("bea", ["oidc", "partner"])]:
            for mount in mounts[1:]:
                office.add_provider(mount)
            she = Employee(office, user, mounts)
            try_to_become_two_people(office, she)
            leave_return_and_leave(office, she)
