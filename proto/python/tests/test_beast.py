import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
from testkit import Cluster

import holdfast
from holdfast.compat import beast
from servers import eventually


def test_the_client_creates_caches_and_refreshes(cluster, root, reads, monkeypatch):
    monkeypatch.setenv("HOLDFAST_CA_FILE", str(cluster.ca_file))
    config = beast.ClientConfig(base_url=cluster.addresses[0], auth_token=cluster.root_token, environment=root.environment)
    with beast.BeastSecretsClient(config) as client:
        assert client.create_secret("api-key", "one", metadata={"team": "pay", "tier": 1}) is True
        assert client.create_secret("api-key", "two") is False
        assert root.info("api-key").custom == {"team": "pay", "tier": "1"}
        assert (client.get_secret("api-key"), client.get_secret("api-key"), reads("api-key")) == ("one", "one", 1)
        root.put("api-key", {"a": 1})
        eventually(lambda: client.get_secret("api-key") == json.dumps({"a": 1}))
        with pytest.raises(beast.SecretNotFoundError):
            client.get_secret("missing")
    assert cluster.root_token not in repr(config)


def test_a_secret_context_cleans_up_after_an_exception(root):
    root.put("a", "1")
    root.put("b", "2")
    with pytest.raises(KeyError), beast.BeastSecretsClient(root).secret_context(["a", "b"]) as values:
        assert values == {"a": "1", "b": "2"}
        raise KeyError
    assert values == {}


def test_the_secrets_manager(root, token):
    manager = beast.SecretsManager(root)
    assert manager.create_secret(beast.SecretRequest("db", "one", tags=["pci"])).version == 1
    assert manager.update_secret("db", beast.UpdateRequest(value="two")).version == 2
    assert manager.update_secret("db", beast.UpdateRequest(metadata={"team": "pay"})).version == 2
    token("read")
    context = beast.AccessContext(principal="app", environment=root.environment)
    assert manager.get_secret("db", context) == beast.Secret("db", "two", "generic", {"team": "pay"}, ["pci"])
    with pytest.raises(beast.AccessDeniedError):
        manager.delete_secret("db", context)
    with pytest.raises(beast.EnvironmentViolationError):
        manager.get_secret("db", beast.AccessContext(environment=beast.Environment.PRODUCTION))
    assert [one.path for one in manager.list_secrets(beast.FilterCriteria(tags=["pci"]))] == ["db"]
    assert manager.list_secrets(beast.FilterCriteria(tags=["other"])) == []
    status = manager.get_module_status()
    assert (status["status"], status["active_secrets"], manager.is_healthy()) == ("healthy", 1, True)
    assert "keys" in [indicator.name for indicator in manager.get_health_indicators()]
    assert (manager.delete_secret("db"), manager.delete_secret("db")) == (True, False)
    with pytest.raises(beast.SecretNotFoundError):
        manager.update_secret("db", beast.UpdateRequest(value="three"))


def test_a_cluster_that_does_not_answer_is_not_healthy(cluster, relay):
    relay.cut()
    with holdfast.Client(relay.address, profile=cluster.profile, timeout=0.1) as client:
        assert beast.SecretsManager(client).is_healthy() is False


def test_the_rotation_manager(root):
    root.put("key", "first")
    manager = beast.RotationManager(root)
    with pytest.raises(beast.RotationFailedError):
        manager.execute_rotation("key")
    assert manager.schedule_rotation("key", beast.RotationPolicy(timedelta(days=30), grace_period=timedelta(hours=2)))
    assert manager.get_rotation_status("key").state == "waiting"
    assert manager.execute_rotation("key").version == 2
    assert manager.emergency_rotation("key", "leaked").version == 3

    def is_unreadable():
        return {one.version: one for one in root.history("key")}[2].state != "live"

    eventually(is_unreadable)


def test_the_access_manager(root, policy):
    manager, name = beast.AccessManager(root), root.environment
    assert not manager.authorize_access(name, "app/db", "read")
    token = manager.create_access_token(name, beast.AccessScope([policy("read", path="app/*")]))
    assert manager.authorize_access(name, "app/db", "read").allowed
    assert not manager.authorize_access(name, "other", "read")
    assert token.token not in repr(token)
    assert (manager.revoke_access(token.token_id), manager.revoke_access(token.token_id)) == (True, False)
    assert not manager.authorize_access(name, "app/db", "read")


def test_the_audit_logger(root):
    root.put("key", "x")
    root.get("key")
    query = beast.AuditQuery(secret_id="key", action="secret.read", start_time=datetime.now() - timedelta(hours=1))
    assert [(one.actor, one.outcome) for one in beast.AuditLogger(root).search_audit_logs(query)] == [("root", "done")]


def test_the_backend(root):
    with pytest.raises(TypeError, match="abstract"):
        beast.SecretBackend()
    backend, secret = beast.HoldfastBackend(root), beast.Secret("db", {"user": "app"})
    assert (backend.update_secret("db", secret), backend.store_secret(secret), backend.store_secret(secret)) == (
        False,
        True,
        False,
    )
    assert backend.update_secret("db", beast.Secret("db", "text"))
    assert (backend.retrieve_secret("db").value, backend.list_secrets(), backend.health_check().ready) == ("text", ["db"], True)
    assert (backend.delete_secret("db"), backend.list_secrets(), backend.store_secret(secret)) == (True, [], True)


def test_in_an_outage_the_status_is_degraded_and_cached_secrets_are_served(cluster, root, relay):
    root.put("key", "value")
    with holdfast.Client(relay.address, profile=cluster.profile, environment=root.environment) as client:
        manager = beast.SecretsManager(client)
        assert [one.name for one in manager.get_health_indicators()[:5] if not one.healthy] == []
        manager.get_secret("key")
        relay.cut()
        client._api.transport.timeout = 0.1
        status = manager.get_module_status()
        assert (status["status"], status["active_secrets"]) == ("degraded", None)
        assert [one.healthy for one in manager.get_health_indicators()] == [False] * 5
        assert manager.get_secret("key").value == "value"


def test_a_secret_is_stored_with_its_id_expiry_and_policies(root, policy, caplog):
    manager, day = beast.SecretsManager(root), timedelta(days=1)
    rotation = beast.RotationPolicy(30 * day, day, max_retries=3, notification_threshold=day)
    secret = replace(beast.SecretTestFactory.create_test_secret(root.environment), id="app/key", rotation_policy=rotation)
    with pytest.raises(beast.SecretsManagementError, match="does not allow reading"):
        manager.create_secret(replace(secret, access_policy=beast.AccessPolicy([policy("read", path="other")])))
    with pytest.raises(beast.EnvironmentViolationError):
        manager.create_secret(replace(secret, environment=beast.Environment.PRODUCTION))
    assert manager.create_secret(replace(secret, access_policy=beast.AccessPolicy([policy("read")]))).secret_id == "app/key"
    assert "have no effect" in caplog.text
    stored = manager.get_secret("app/key")
    assert (stored.id, stored.name, stored.secret_type) == ("app/key", secret.name, beast.SecretType.GENERIC)
    assert stored.rotation_policy == beast.RotationPolicy(30 * day, day)
    assert abs(stored.expires_at - secret.expires_at) < timedelta(minutes=5) and not stored.is_expired()


def test_a_renamed_copy_of_a_secret_does_not_take_its_id_or_schedule(root):
    backend = beast.HoldfastBackend(root)
    backend.store_secret(beast.Secret("key", "value", rotation_policy=beast.RotationPolicy(timedelta(days=30))))
    assert not backend.retrieve_secret("key").needs_rotation()
    assert backend.store_secret(replace(backend.retrieve_secret("key"), name="copy"))
    assert (root.get("copy").reveal(), root.rotation.status("copy")) == ("value", [])


def test_the_models_compute_with_naive_utc_times():
    hour, now = timedelta(hours=1), datetime.now(UTC).replace(tzinfo=None)
    rotation = beast.RotationPolicy(hour, hour)
    old = beast.Secret("key", "value", expires_at=now - hour, updated_at=now - 2 * hour, rotation_policy=rotation)
    assert old.is_expired() and old.needs_rotation() and not replace(old, updated_at=now).needs_rotation()
    assert rotation.is_in_grace_period(now) and not rotation.is_in_grace_period(now - 2 * hour)
    assert beast.EnvironmentConfig(beast.Environment.STAGING).get_secret_path("key") == "staging/key"


@pytest.mark.parametrize("user_agent", ["curl", "\N{SNOWMAN}" * 5000, "hf_0123456789abcdef"], ids=["plain", "long", "token"])
def test_a_cross_environment_attempt_is_recorded_and_raises_an_alert(cluster, root, token, user_agent):
    context = beast.AccessContext("ana", beast.Environment.STAGING, service_name="shop", user_agent=user_agent)
    with (
        holdfast.Client(profile=cluster.profile, environment=root.environment, token=token("read")) as client,
        pytest.raises(beast.EnvironmentViolationError),
    ):
        beast.SecretsManager(client).get_secret("key", context)
    (event,) = beast.AuditLogger(root).search_audit_logs(beast.AuditQuery(principal="ana"))
    assert (event.actor, event.action, event.resource, event.result) == ("app", "read", "key", "violation")
    assert f"ana tried to read key in {root.environment}" in str(root.request("GET", "/alerts"))


def test_logged_events_are_found_again(root):
    logger, context = beast.AuditLogger(root), beast.AccessContext("ana", root.environment, service_name="shop")
    assert logger.log_event(context.to_audit_event("export", "success"))
    beast.AccessManager(root).audit_access(beast.AccessEvent("ben", beast.Action.READ, "key", "success"))
    with pytest.raises(beast.AccessDeniedError):
        beast.SecretsManager(root).get_secret("key", replace(context, principal=root.environment, ip_address="127.0.0.1"))
    assert [one.metadata for one in logger.search_audit_logs(beast.AuditQuery(action="export"))] == [{"service": "shop"}]
    reads = logger.search_audit_logs(beast.AuditQuery("key", action="read"))
    assert [(one.principal, one.result) for one in reads] == [(root.environment, "denied"), ("ben", "success")]


def test_reports_and_archiving(root, tmp_path):
    assert not beast.AuditLogger(root).archive_logs(beast.RetentionPolicy(90))
    settings = (f"backup.to={tmp_path}/backups", f"journal.keep_ms={30 * 86_400_000}")
    with Cluster(1, *settings, home=tmp_path) as own, holdfast.Client(profile=own.profile, environment="staging") as client:
        logger = beast.AuditLogger(client)
        assert [logger.archive_logs(beast.RetentionPolicy(days)) for days in (90, 7)] == [True, False]
        assert client.audit.retention().environments == {"staging": 90 * 86_400_000}
        criteria = beast.ReportCriteria("pci", datetime.now(UTC) - timedelta(days=1), output_directory="report")
        report = logger.generate_compliance_report(criteria)
        assert report.data["totals"]["records"] > 0 and "PCI DSS" in report.html
        own.run("audit", "verify", "--report", "report", "--keys", "report/keys.txt")


def test_a_logged_event_does_not_pass_for_an_operation_of_the_cluster(root):
    logger = beast.AuditLogger(root)
    logger.log_event(beast.AuditEvent("ana", "secret.destroy", "key", "done"))
    assert logger.search_audit_logs(beast.AuditQuery(action="secret.destroy")) == []
    assert [one.actor for one in logger.search_audit_logs(beast.AuditQuery(action="application:secret.destroy"))] == ["root"]
