import json
from datetime import datetime, timedelta

import pytest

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
