import uuid
from datetime import UTC, datetime, timedelta

import pytest
from testkit import Cluster

import holdfast
from holdfast.compat import beast
from servers import eventually


def test_the_posture_reports_the_findings_of_the_environment(connect):
    client = connect()
    client.put("db/password", uuid.uuid4().hex, owner="orders")
    report = client.posture.report(kinds=["no-rotation"])
    assert [(one.environment, one.subject, one.owner) for one in report.findings] == [
        (client.environment, "db/password", "orders")
    ]
    assert report.findings[0].fix.startswith("holdfast ") and report.counts.by_kind == {"no-rotation": 1}
    assert client.posture.report(skip=["no-rotation"]).findings == []
    roots = client.posture.report(all_environments=True, kinds=["root-token"])
    assert sum(group.count for group in roots.groups) == len(roots.findings)
    assert "administrator" in roots.findings[0].needs
    assert "root-token" in client.posture.report(all_environments=True, kinds=["root-token", "no-drill"]).counts.by_kind
    assert (client.posture.expiry().secrets, client.posture.expiry().overdue) == (1, 0)


def test_an_access_review_names_what_was_not_used(connect, root, policy):
    client, name = connect(), policy("read", "delete")
    root.put("key", "x")
    connect(token=root.request("POST", "/tokens", json={"principal": name, "policies": [name]})["token"], cache_ttl=0).get("key")
    review = client.posture.review_access(policy=name)
    assert [(rule["policy"], rule["capabilities"]) for rule in review.unused[name]] == [(name, ["delete"])]
    assert [rule["capabilities"] for rule in review.proposals[0].proposed_rules] == [["read"]]


def test_maintenance_is_announced_and_cancelled(connect):
    posture, starts_at = connect().posture, datetime.now(UTC).replace(microsecond=0) + timedelta(hours=1)
    window = posture.announce_maintenance("Upgrade", timedelta(minutes=30), starts_at=starts_at)
    assert posture.maintenance() == [
        holdfast.PlannedMaintenance(window.id, "Upgrade", starts_at, starts_at + timedelta(minutes=30))
    ]
    posture.cancel_maintenance(window.id)
    assert posture.maintenance() == []


def test_a_cycle_is_a_dry_run_by_default_and_its_phases_have_an_order(connect):
    pdca = connect().pdca
    planned = pdca.plan()
    assert (planned.dry_run, planned.phase, planned.after) == (True, "plan", None)
    with pytest.raises(holdfast.SecretsManagementError) as refused:
        pdca.act(planned.id)
    assert refused.value.reason == "conflict"
    cycle = pdca.run()
    assert (cycle.phase, cycle.dry_run, cycle.after.findings.by_kind["root-token"] > 0) == ("act", True, True)
    assert pdca.get().id == pdca.list()[0].id == cycle.id


def test_the_participant_fixes_what_is_allowed_and_the_next_cycle_finds_nothing_to_do(tmp_path):
    # A cycle acts on the whole cluster, so it gets one of its own.
    with (
        Cluster(1, f"backup.to={tmp_path}/backups", home=tmp_path) as cluster,
        holdfast.Client(profile=cluster.profile) as client,
    ):
        client.request("PUT", "/policies/app", json={"rules": [{"environment": "*", "path": "app/*", "capabilities": ["read"]}]})
        client.request("POST", "/tokens", json={"principal": "forgotten", "policies": ["app"], "ttl_ms": 3_600_000})
        client.request("PATCH", "/pdca/settings", json={"unused_after_ms": 1000})
        eventually(lambda: client.posture.report(all_environments=True, kinds=["unused-token"]).findings)

        def states(cycle):
            return [task.state for task in cycle.tasks if task.action == "revoke-unused-token"]

        participant = beast.SecretsPDCAParticipant(client, apply=True, allow=["revoke-unused-token"])
        with pytest.raises(beast.SecretsManagementError, match="plan_phase"):
            participant.do_phase()
        assert states(participant.plan_phase()) == ["planned"]
        result = participant.act_phase(participant.check_phase(participant.do_phase()))
        assert (states(result), result.kept) == (["fixed"], ["revoke-unused-token"])
        assert [(one.success, one.improvement.action) for one in result.data] == [(True, "revoke-unused-token")]
        with pytest.raises(ValueError, match="unchanged"):
            participant.do_phase(beast.PDCAPhaseResult("plan", []))
        assert "unused-token" not in result.after.findings.by_kind
        assert states(participant.plan_phase()) == []
