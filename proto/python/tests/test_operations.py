from datetime import datetime, timedelta

import pytest

from holdfast import RotationFailedError


def test_a_rotation_returns_when_readers_get_the_new_value(connect):
    client = connect(push=False)
    client.put("key", "first")
    assert client.get("key").reveal() == "first"
    with pytest.raises(RotationFailedError, match="schedule"):
        client.rotation.rotate("key")
    client.rotation.schedule("key", every=timedelta(days=2), grace=3600)
    status = client.rotation.rotate("key")
    assert (status.state, status.version) == ("grace", 2)
    assert client.get("key").reveal() != "first"
    assert client.get("key", version=1).reveal() == "first"
    assert client.rotation.rotate("key", emergency=True, reason="leaked").version == 3


def test_schedules_of_folders_can_be_set_and_removed(root):
    root.put("keys/a", "x")
    for when in ({"every": "weekly"}, {"cron": "0 3 * * 1"}):
        root.rotation.schedule("keys/", **when)
        assert [(one.path, one.due_at is not None) for one in root.rotation.status()] == [("keys/a", True)]
    root.rotation.unschedule("keys/")
    assert root.rotation.status() == []


def test_an_emergency_that_awaits_approval_is_not_reported_as_done(root):
    root.put("key", "x")
    root.rotation.schedule("key", every="never")
    root.request("PATCH", f"/environments/{root.environment}", json={"emergency_approvals": 1})
    with pytest.raises(RotationFailedError) as raised:
        root.rotation.rotate("key", emergency=True, reason="leaked")
    assert (raised.value.reason, root.get("key").version) == ("approval-required", 1)


def test_a_rotation_that_the_outside_system_rejects_fails(root, relay):
    relay.cut()
    connection = {"kind": "webhook", "address": relay.address, "unchecked": True}
    root.request("PUT", f"/environments/{root.environment}/connections/hook", json=connection)
    root.put("key", {"username": "app", "password": "first"})
    root.rotation.schedule("key", every="never", connection="hook")
    with pytest.raises(RotationFailedError) as raised:
        root.rotation.rotate("key")
    assert (raised.value.reason, root.get("key").reveal("password")) == ("failed", "first")


def test_audit_records_are_filtered_and_counted(connect):
    client = connect(cache_ttl=0)
    client.put("app/a", "x")
    client.get("app/a")
    client.get("app/a")
    hour_ago = datetime.now() - timedelta(hours=1)
    assert [one.operation for one in client.audit.query("app/a", since=hour_ago)] == ["secret.read", "secret.read", "secret.put"]
    assert client.audit.query("app/a", until=hour_ago) == []
    assert [(one.path, one.read, one.changed) for one in client.audit.totals("app")] == [("app/a", 2, 1)]


def test_a_backup_restores_a_secret_or_an_environment(connect):
    client = connect(push=False)
    client.put("a", "then")
    client.put("dir/b", "then")
    backup = client.backups.create()
    assert backup in client.backups.list()
    for path in ("a", "dir/b", "new"):
        client.put(path, "now")
    preview = client.backups.restore(backup, dry_run=True)
    assert (preview.paths, preview.newer, client.get("a").reveal()) == (["a", "dir/b"], ["new"], "now")
    assert client.backups.restore(backup, "dir/").paths == ["dir/b"]
    assert client.backups.restore(backup).paths == ["a"]
    assert client.get("a").reveal() == "then"
    assert client.backups.prune(timedelta(days=1)) == []


def test_health_lists_indicators(connect):
    health = connect().health()
    assert health.ready and {"quorum", "keys", "rotation"} <= {indicator.name for indicator in health.indicators}
