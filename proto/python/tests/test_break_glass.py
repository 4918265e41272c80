import dataclasses
import types

import pytest

import holdfast
from servers import eventually

PASSWORD = "correct horse battery staple"


@pytest.fixture
def team(connect, root, policy):
    """A profile named like the environment, and clients of its requester and its two approvers."""
    names = {person: f"{person}-{root.environment}" for person in ("ana", "ben", "cleo")}
    grants = {"policies": [policy("list")], "ttl_ms": 600_000}
    for name in names.values():
        root.request("POST", "/users", json={"name": name, "password": PASSWORD, "grants": grants})
    profile = connect().break_glass.put_profile(
        root.environment,
        requesters=[names["ana"]],
        policies=[policy("read", "update")],
        approvers=[names["ben"], names["cleo"]],
        max_ttl=300,
    )
    clients = {person: connect(login=holdfast.PasswordLogin(name, PASSWORD)).break_glass for person, name in names.items()}
    return types.SimpleNamespace(profile=profile, **clients)


def unset(model):
    return [field.name for field in dataclasses.fields(model) if getattr(model, field.name) is None]


def test_an_incident_from_request_to_review(team, connect, root):
    root.put("db/password", "old")
    assert team.ana.profiles() == [team.profile]
    request = team.ana.request(team.profile.name, "orders are failing", ttl=120)
    with pytest.raises(holdfast.SecretsManagementError) as late:
        team.ana.wait(request.id, timeout=0)
    assert late.value.reason == "late"
    (waiting,) = team.ben.inbox(mine=True)
    assert (waiting.kind, waiting.id, waiting.reason) == ("break-glass", request.id, "orders are failing")
    assert team.ben.approve(request.id, comment="by phone").state == "pending"
    team.cleo.approve(request.id)
    assert team.ana.wait(request.id).approvals[0].comment == "by phone"

    grant = team.ana.activate(request.id)
    assert grant.token.reveal() not in repr(grant)
    emergency = connect(token=grant.token.reveal(), cache_ttl=0)
    assert emergency.get("db/password").reveal() == "old"
    emergency.put("db/password", "typed under the grant")
    assert team.ana.end(request.id).state == "ended"
    with pytest.raises(holdfast.AccessDeniedError):
        emergency.get("db/password")

    eventually(lambda: team.ben.get(request.id).cleaned_up_at)
    assert team.ben.review(request.id, "justified").state == "reviewed"
    report = team.cleo.report(request.id)
    assert ("db/password", 1) in [(exposure.path, exposure.version) for exposure in report.exposures]
    assert [(change.operation, change.version) for change in report.changes] == [("secret.put", 2)]
    models = (team.profile, waiting, report, report.request, *report.request.approvals, *report.exposures, *report.changes)
    assert {name for model in models for name in unset(model)} <= {"expires_at"}, "every field is one that the server sends"

    denied = team.ana.request(team.profile.name, "again")
    team.ben.deny(denied.id, "use the replica")
    with pytest.raises(holdfast.AccessDeniedError, match="use the replica"):
        team.ana.wait(denied.id)
    drill = team.ana.withdraw(team.ana.request(team.profile.name, "rehearsal", drill=True).id)
    assert [(one.id, one.state) for one in team.ana.list(limit=2)] == [(drill.id, "withdrawn"), (denied.id, "denied")]
    connect().break_glass.delete_profile(team.profile.name)
    assert team.ana.profiles() == []


def test_arguments_that_would_mean_something_else_are_refused(root):
    with pytest.raises(ValueError, match="ttl must be positive"):
        root.break_glass.request("a", "b", ttl=0)
    with pytest.raises(TypeError, match="lists, not strings"):
        root.break_glass.put_profile("a", requesters="ana", policies=["p"], approvers=["b", "c"])
    with pytest.raises(ValueError, match="names dan"):
        root.break_glass.put_profile("a", requesters=["a"], policies=["p"], approvers=["b", "c"], ssh_keys={"dan": []})
