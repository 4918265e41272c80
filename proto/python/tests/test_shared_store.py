"""Two hosts, each with its own local server, share secrets through an external store."""

import contextlib
import os
from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest
from fedzk.config.secrets_manager import get_secrets_manager

import external_stores
import holdfast
from holdfast.compat import beast
from holdfast.local import LocalServer
from servers import eventually
from test_fedzk_stores import variables


@pytest.fixture(scope="module")
def aws():
    with external_stores.start("aws") as store:
        yield store


@pytest.fixture(scope="module")
def homes(tmp_path_factory):
    folders = [tmp_path_factory.mktemp("host") for _ in range(2)]
    yield folders
    for folder in folders:
        LocalServer(folder / "holdfast/local").stop()


@pytest.fixture
def on_both_hosts(homes, aws, monkeypatch, server_environments):
    """Calls a constructor once on each host, with these variables. The hosts' instance role is that of the fake."""
    for name in [name for name in os.environ if name.startswith(("AWS_", "VAULT_", "GOOGLE_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOLDFAST_LOCAL", "on")
    monkeypatch.setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", aws.facts["metadata_endpoint"])
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", os.devnull)
    monkeypatch.setenv("AWS_CONFIG_FILE", os.devnull)
    monkeypatch.setenv("no_proxy", "*")

    def create(constructor, **settings):
        for home in homes:
            for name, value in {**settings, "XDG_STATE_HOME": str(home)}.items():
                monkeypatch.setenv(name, value)
            LocalServer().start()
            # Without this variable, the server would ask the real metadata service.
            assert all("AWS_EC2_METADATA_SERVICE_ENDPOINT" in environment for environment in server_environments)
            created = constructor()
            stack.callback(created.client.close)
            yield created

    with contextlib.ExitStack() as stack:
        yield create


@pytest.mark.parametrize(
    ("provider", "kind"), [("hashicorp_vault", "vault"), ("azure_key_vault", "azure"), ("gcp_secret_manager", "gcp")]
)
def test_fedzk_hosts_see_each_others_writes(provider, kind, on_both_hosts):
    with external_stores.start(kind) as store:
        job, app = on_both_hosts(get_secrets_manager.__wrapped__, FEDZK_SECRETS_PROVIDER=provider, **variables(kind, store.facts))
        for value in "first", {"port": 587}:
            job.store_secret("db/Login_1", value)
            assert app.retrieve_secret("db/Login_1") == value
        app.store_secret("db/Login_1", "third")
        assert job.retrieve_secret("db/Login_1") == "third"


def test_fedzk_hosts_list_overwrite_and_delete_with_an_iam_role(aws, on_both_hosts, monkeypatch, caplog):
    settings = {"AWS_ENDPOINT_URL": aws.facts["endpoint"], "AWS_REGION": aws.facts["region"]}
    job, app = on_both_hosts(get_secrets_manager.__wrapped__, FEDZK_SECRETS_PROVIDER="aws_secrets_manager", **settings)
    for name in "read", "unread":
        job.store_secret(name, "first")
    assert {"read", "unread"} <= set(app.list_secrets())
    app.store_secret("unread", "second")
    assert (aws.value("unread"), app.retrieve_secret("read")) == ("second", "first")
    for name in "read", "unread":
        with pytest.raises(holdfast.SecretsManagementError, match="only the host that created it"):
            app.delete_secret(name)

    aws.control("POST", "/faults", kind="deny", operations=["list"])
    for read in lambda: app.retrieve_secret("unknown"), app.list_secrets:
        with pytest.raises(holdfast.BackendUnavailableError):
            read()
    aws.control("POST", "/faults", kind="deny", name="read")
    assert app.retrieve_secret("read") == "first" and "may be outdated" in caplog.text
    aws.control("DELETE", "/faults")

    assert (job.delete_secret("read"), job.delete_secret("read"), app.delete_secret("read")) == (True, False, False)
    with pytest.raises(holdfast.SecretNotFoundError):
        app.retrieve_secret("read")
    monkeypatch.setenv("AWS_PROFILE", "another")
    with pytest.raises(holdfast.SecretsManagementError, match="another role"):
        get_secrets_manager.__wrapped__()


def test_the_vault_adapter(on_both_hosts, caplog):
    with external_stores.start("vault") as vault:
        config = beast.VaultConfig(vault.facts["endpoint"], mount_point=vault.facts["mount"], token=vault.facts["token"])
        one, other = on_both_hosts(lambda: beast.VaultAdapter(config))
        secret = beast.Secret("app/key", "first", tags=["pci"], environment=beast.Environment.STAGING)
        assert (one.store_secret(secret), other.store_secret(secret)) == (True, False)
        assert one.update_secret("app/key", replace(secret, value="second"))
        assert (other.retrieve_secret("app/key").value, one.retrieve_secret("app/key").tags) == ("second", ["pci"])
        assert (other.list_secrets(beast.FilterCriteria("app")), other.health_check().status) == (["app/key"], "pass")
        assert one.setup_rotation("app/key", beast.VaultRotationConfig(timedelta(days=1)))
        one.client.rotation.rotate("app/key")
        eventually(lambda: other.retrieve_secret("app/key").value == one.client.get("app/key").reveal() != "second")
        assert (one.delete_secret("app/key"), other.list_secrets()) == (True, [])

        for name in "open/key", "closed/key":
            vault.put(name, '{"value": "theirs"}')
        vault.control("POST", "/faults", kind="deny", name="closed")
        assert other.retrieve_secret("open/key").value == "theirs" and "cannot be found" in caplog.text
        for name, error in ("open/typo", holdfast.SecretNotFoundError), ("closed/key", holdfast.BackendUnavailableError):
            with pytest.raises(error):
                other.retrieve_secret(name)


def test_the_aws_adapter_hands_rotation_to_aws(aws, on_both_hosts):
    config = beast.AWSConfig(aws.facts["region"], endpoint_url=aws.facts["endpoint"])
    adapter = next(on_both_hosts(lambda: beast.AWSAdapter(config), **variables("aws", aws.facts)))
    assert adapter.store_secret(beast.Secret("rotated", "first")) and aws.value("rotated") == "first"
    assert adapter.setup_automatic_rotation("rotated", aws.facts["rotation_lambda_arn"])
    assert "RotateSecret" in str(aws.control("GET", "/requests"))
    aws.put("rotated", "second")
    assert adapter.retrieve_secret("rotated").value == "second"


@pytest.fixture
def fedzk_on_aws(aws, homes, on_both_hosts, monkeypatch):
    """The manager of a host (0 or 1) with this HOLDFAST_ENV."""

    def on(host):
        monkeypatch.setenv("XDG_STATE_HOME", str(homes[host]))
        return get_secrets_manager.__wrapped__()

    def create(environment, host=0):
        settings = {"FEDZK_SECRETS_PROVIDER": "aws_secrets_manager", "HOLDFAST_ENV": environment, **variables("aws", aws.facts)}
        return next(on_both_hosts(lambda: on(host), **settings))

    return create


def test_a_write_in_one_environment_changes_no_other(aws, fedzk_on_aws):
    unnamed, development, production = fedzk_on_aws(""), fedzk_on_aws("development"), fedzk_on_aws("production")
    for manager, value in (production, "production's"), (development, "development's"), (unnamed, "plain"):
        manager.store_secret("password", value)
    assert [aws.value(f"{folder}password") for folder in ("holdfast-env/production/", "holdfast-env/development/", "")] == [
        "production's",
        "development's",
        "plain",
    ]
    assert fedzk_on_aws("production", host=1).retrieve_secret("password") == "production's"
    for attempt in development.retrieve_secret, lambda name: unnamed.store_secret(name, "value"):
        with pytest.raises(holdfast.SecretsManagementError, match="reserved"):
            attempt("holdfast-env/production/password")


def test_values_of_release_0_3_stay_readable_and_move_to_their_environment(aws, fedzk_on_aws, caplog):
    staging = fedzk_on_aws("staging")
    # What that release did on this host.
    staging.client.routes.put("fedzk", "/", to="fedzk", tags=["fedzk"], on_delete="remove")
    for name in "own", "outdated":
        staging.client.routes.wait(name, staging.client.put(name, "old", tags=["fedzk"]).version, store="fedzk")
    aws.put("outdated", "newer")

    staging = fedzk_on_aws("staging")
    assert [staging.retrieve_secret(name) for name in ("own", "outdated")] == ["old", "newer"]
    assert "outdated has no value in staging" in caplog.text
    assert [aws.value(f"holdfast-env/staging/{name}") for name in ("own", "outdated")] == ["old", None]
    staging.store_secret("outdated", "staging's")
    assert "go to holdfast-env/staging/own" in caplog.text
    assert staging.delete_secret("own") and "only holdfast-env/staging/own is deleted" in caplog.text
    with pytest.raises(holdfast.SecretNotFoundError):
        staging.retrieve_secret("own")
    assert [name for name in staging.list_secrets() if name.endswith(("own", "outdated"))] == ["outdated"]
    assert (aws.value("own"), aws.value("outdated")) == ("old", "newer")


def test_a_writer_is_told_of_a_stale_plain_name_and_can_return_to_it(
    aws: external_stores.ExternalStore,
    fedzk_on_aws: Callable[..., Any],
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    fedzk_on_aws("", host=1).store_secret("consumed", "first")
    monkeypatch.setenv("HOLDFAST_PLAIN_NAMES", "another")
    manager = fedzk_on_aws("live")
    for name in "fresh", "consumed", "consumed":
        manager.store_secret(name, "second")
    (warning,) = [message for message in caplog.messages if "HOLDFAST_PLAIN_NAMES=live" in message]
    assert "holdfast-env/live/consumed" in warning and "read consumed" in warning and aws.value("consumed") == "first"

    monkeypatch.setenv("HOLDFAST_PLAIN_NAMES", "live")
    manager = fedzk_on_aws("live")
    manager.store_secret("consumed", "third")
    assert (aws.value("consumed"), aws.value("fresh")) == ("third", "second")
    assert "read holdfast-env/live/consumed keep the old value" in caplog.text
    assert fedzk_on_aws("live", host=1).retrieve_secret("consumed") == "third"
    assert manager.delete_secret("fresh") and "fresh" not in manager.list_secrets()


def test_azure_adapters_keep_environments_apart_whose_names_it_would_spell_alike(on_both_hosts):
    with external_stores.start("azure") as azure:
        environments = iter(["prod", "prod-eu"])
        prod, europe = on_both_hosts(lambda: beast.AzureAdapter(None, next(environments)), **variables("azure", azure.facts))
        assert prod.store_secret(beast.Secret("eu/key", "one")) and europe.store_secret(beast.Secret("key", "two"))
        assert (prod.list_secrets(), europe.list_secrets()) == (["eu/key"], ["key"])
        secret = prod.retrieve_secret("eu/key")
        assert (secret.value, secret.environment) == ("one", "prod")
        with pytest.raises(beast.EnvironmentViolationError):
            europe.update_secret("key", beast.Secret("key", "three", environment="prod"))


def test_an_adapter_without_an_environment_does_not_overwrite_the_value_of_another(aws, on_both_hosts):
    config = beast.AWSConfig(aws.facts["region"], endpoint_url=aws.facts["endpoint"])
    one, other = on_both_hosts(lambda: beast.AWSAdapter(config), **variables("aws", aws.facts))
    assert one.store_secret(beast.Secret("guarded", "production's", environment=beast.Environment.PRODUCTION))
    for adapter in one, other:
        with pytest.raises(beast.EnvironmentViolationError, match="HOLDFAST_ENV"):
            adapter.update_secret("guarded", beast.Secret("guarded", "other", environment=beast.Environment.DEVELOPMENT))
    assert aws.value("guarded") == "production's"


def test_a_value_of_an_unknown_environment_is_not_overwritten_for_a_named_one(on_both_hosts: Callable[..., Any]) -> None:
    with external_stores.start("azure") as azure:
        one, other = on_both_hosts(beast.AzureAdapter, **variables("azure", azure.facts))
        secret = beast.Secret("key", "first", environment="production")
        assert one.store_secret(secret) and other.update_secret("key", replace(secret, value="second"))
        assert other.list_secrets() == ["key"]

        secret = beast.Secret("reused", "first", environment="production")
        assert one.store_secret(secret) and one.delete_secret("reused")
        assert one.store_secret(replace(secret, environment=None))
        with pytest.raises(beast.EnvironmentViolationError, match="may belong to another environment than staging"):
            other.update_secret("reused", replace(secret, value="second", environment="staging"))
        assert one.retrieve_secret("reused").value == "first"
        assert other.update_secret("reused", replace(secret, value="second", environment=None))


def test_production_does_not_fall_back_to_a_plain_name_that_development_wrote(aws, on_both_hosts):
    config = beast.AWSConfig(aws.facts["region"], endpoint_url=aws.facts["endpoint"])
    environments = iter([None, "production"])
    laptop, server = on_both_hosts(lambda: beast.AWSAdapter(config, next(environments)), **variables("aws", aws.facts))
    for name in "development", "production":
        assert laptop.store_secret(beast.Secret(f"of-{name}", name, environment=name))
    assert server.retrieve_secret("of-production").value == "production"
    with pytest.raises(holdfast.SecretNotFoundError):
        server.retrieve_secret("of-development")


def test_the_local_adapter_uses_the_local_server_beside_a_cluster(on_both_hosts, configured, root):
    production, staging = (next(on_both_hosts(lambda name=name: beast.LocalAdapter(name))) for name in ("production", "staging"))
    assert production.store_secret(beast.SecretTestFactory.create_test_secret(beast.Environment.PRODUCTION))
    assert (len(production.list_secrets()), staging.list_secrets(), root.list()) == (1, [], [])


def test_a_restore_keeps_the_current_credential_of_the_store(aws, fedzk_on_aws):
    manager = fedzk_on_aws("production")
    manager.store_secret("restored", "saved")
    current = manager.client.get("stores/fedzk").reveal_fields()
    manager.client.put("stores/fedzk", {**current, "session_token": "expired"})
    backup = manager.create_backup()
    manager = fedzk_on_aws("production")
    manager.store_secret("restored", "newer")
    assert manager.restore_backup(backup) == {"restored_secrets": 1, "errors": []}
    assert (manager.client.get("stores/fedzk").reveal_fields(), aws.value("holdfast-env/production/restored")) == (
        current,
        "saved",
    )
