"""The calls that the Beast and FEDzk documents show, with an application's token, in two environments of one cluster."""

import contextlib
import uuid
from dataclasses import replace
from datetime import datetime, timedelta

import pytest
from fedzk.config.secrets_manager import FEDzkSecretsManager, SecretRotationPolicy

import holdfast
from holdfast.compat import beast

DAY = timedelta(days=1)
READER = ("read", "list")
WRITER = (*READER, "create", "update", "metadata", "delete")


@pytest.fixture
def other_root(cluster, root):
    name = f"{root.environment}-other"
    root.request("POST", "/environments", json={"name": name})
    with holdfast.Client(profile=cluster.profile, environment=name, cache_ttl=0) as client:
        yield client


@pytest.fixture
def application(cluster):
    """Creates a client whose token has these capabilities through a role. No call of a test may be denied by surprise."""
    with contextlib.ExitStack() as stack:

        def create(admin, *capabilities, path="app/*", system=(), denials=0):
            name = f"a{uuid.uuid4().hex[:10]}"
            rule = {"environment": admin.environment, "path": path, "capabilities": capabilities}
            system_rules = [{"environment": "*", "path": "*", "capabilities": system}] if system else []
            admin.request("PUT", f"/policies/{name}", json={"rules": [rule, *system_rules]})
            admin.request("PUT", f"/roles/{name}", json={"policies": [name]})
            token = admin.request("POST", "/tokens", json={"principal": name, "roles": [name]})["token"]

            @stack.callback
            def check():
                assert len(admin.audit.query(actor=name, outcome="denied", all_environments=True)) == denials

            client = holdfast.Client(profile=cluster.profile, environment=admin.environment, token=token, push=False)
            return stack.enter_context(client), beast.AccessContext(name, admin.environment, "shop", ip_address="127.0.0.1")

        yield create


def test_fedzk_applications_in_two_environments(root, other_root, application):
    managers = [FEDzkSecretsManager(application(admin, *WRITER, "governance")[0]) for admin in (root, other_root)]
    for secrets in managers:
        assert secrets.store_secret("app/db_password", secrets.client.environment, "Database password")
        assert secrets.store_secret("app/database_config", {"host": "db", "port": 5432}, "Database configuration")
    for secrets in managers:
        assert secrets.retrieve_secret("app/db_password") == secrets.client.environment
        assert secrets.retrieve_secret("app/database_config")["host"] == "db"
        assert secrets.update_secret_metadata("app/db_password", {"description": "Orders"})
        assert secrets.list_secrets()["app/db_password"].description == "Orders"
        assert secrets.delete_secret("app/database_config")
        assert secrets.get_status() == {"provider": "holdfast", "total_secrets": 1, "rotation_active": False}
        for policy in SecretRotationPolicy:
            assert secrets.set_rotation_policy("app/db_password", policy)
            assert secrets.get_status()["rotation_active"] == (policy is not SecretRotationPolicy.NEVER)
        with pytest.raises(holdfast.SecretNotFoundError):
            secrets.retrieve_secret("app/typo")
        assert secrets.get_audit_stats("app/db_password") == {"total_accesses": 3, "successful_accesses": 3, "failed_accesses": 0}
        assert secrets.get_audit_stats("app/typo")["failed_accesses"] == 1
        counts = [len(secrets.audit_log.get_audit_events("app/db_password", "read", datetime.now() + d)) for d in (-DAY, DAY)]
        assert counts == [1, 0]
    assert {event.ip_address for event in FEDzkSecretsManager(root).audit_log.get_audit_events()} == {"127.0.0.1"}


def test_fedzk_backups_need_only_the_cluster_capability_besides(root, other_root, application):
    secrets = FEDzkSecretsManager(application(root, *WRITER, path="*", system=["cluster"])[0])
    for value in "saved", "newer":
        for admin in root, other_root:
            admin.put("key", value)
        if value == "saved":
            secrets.create_backup(root.environment)
    assert secrets.list_backups()[-1]["name"] == root.environment
    assert secrets.restore_backup(root.environment) == {"restored_secrets": 1, "errors": []}
    assert (root.get("key").reveal(), other_root.get("key").reveal()) == ("saved", "newer")
    assert secrets.backup_manager.cleanup_old_backups(keep_days=30) == 0
    root.backups.remove_name(root.environment)


def test_a_fedzk_reader_gets_its_status(root, application):
    root.put("app/key", "value")
    secrets = FEDzkSecretsManager(application(root, *READER)[0])
    for every, is_active in ("never", False), ("daily", True):
        root.rotation.schedule("app/key", every=every, generate=True)
        assert secrets.get_status() == {"provider": "holdfast", "total_secrets": 1, "rotation_active": is_active}


def test_beast_applications_in_two_environments(root, other_root, application):
    policy = beast.RotationPolicy(30 * DAY, DAY, None, None, beast.RotationStrategy.GRACEFUL)
    for admin, other in (root, other_root), (other_root, root):
        client, context = application(admin, *WRITER, "governance")
        manager, rotations = beast.SecretsManager(client), beast.RotationManager(client)
        secret = replace(beast.SecretTestFactory.create_test_secret(admin.environment), id="app/key", expires_at=None)
        assert manager.create_secret(secret).version == 1
        assert manager.update_secret("app/key", beast.UpdateRequest(admin.environment)).version == 2
        assert manager.get_secret("app/key", context).value == admin.environment
        with pytest.raises(beast.EnvironmentViolationError):
            manager.get_secret("app/key", replace(context, environment=other.environment))
        assert beast.BeastSecretsClient(client).create_secret("app/api-key", "abc", {"team": "pay"})
        with beast.BeastSecretsClient(client).secret_context(["app/api-key"]) as values:
            assert values == {"app/api-key": "abc"}
        assert manager.delete_secret("app/api-key", context)
        assert [one.path for one in manager.list_secrets(beast.FilterCriteria())] == ["app/key"]
        assert manager.get_module_status()["active_secrets"] == 1 and manager.get_health_indicators()[0].healthy
        assert rotations.schedule_rotation("app/key", policy) and rotations.get_rotation_status("app/key").version == 2
        assert manager.get_secret("app/key").rotation_policy == policy
        assert (rotations.execute_rotation("app/key").version, rotations.emergency_rotation("app/key", "leak").version) == (3, 4)


@pytest.mark.parametrize("path", ["app/*", "app/key", "+/key"])
def test_read_is_enough_to_get_a_secret_and_log_an_event(root, application, path):
    root.put("app/key", "value")
    client, context = application(root, "read", path=path)
    assert beast.SecretsManager(client).get_secret("app/key", context).value == "value"
    assert not beast.AccessManager(client).authorize_access(context.principal, "app/key", beast.Action.DELETE)
    event = context.to_audit_event("export", "success")
    assert beast.AuditLogger(client).log_event(event)
    beast.AccessManager(client).audit_access(event)
    found = beast.AuditLogger(root).search_audit_logs(beast.AuditQuery(event.resource))
    assert [(one.resource, one.metadata) for one in found] == [(event.resource, {"service": "shop", "ip": "127.0.0.1"})] * 2


def test_an_application_cannot_vouch_for_others_or_report_on_what_it_cannot_read(root, application):
    root.put("app/key", "value")
    client, context = application(root, *READER, denials=2)
    with pytest.raises(beast.AccessDeniedError, match="may not check the permissions of ana"):
        beast.SecretsManager(client).get_secret("app/key", replace(context, principal="ana"))
    with pytest.raises(beast.AccessDeniedError):
        beast.AuditLogger(client).log_event(beast.AuditEvent("ana", "export", "db/key", "success"))
    beast.AuditLogger(client).log_event(beast.AuditEvent("ana", "export", "app/key", "success", None, {"beast-resource": "db"}))
    assert [one.resource for one in beast.AuditLogger(root).search_audit_logs(beast.AuditQuery(action="export"))] == ["app/key"]
