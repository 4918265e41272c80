import json
from pathlib import Path

import pytest
from fedzk.config.secrets_manager import get_secrets_manager

import external_stores
import holdfast
from holdfast.local import LocalServer
from servers import eventually


@pytest.fixture(autouse=True)
def new_manager(monkeypatch):
    for name in (
        "VAULT_NAMESPACE",
        "VAULT_CACERT",
        "AWS_SESSION_TOKEN",
        "AWS_ENDPOINT_URL_SECRETS_MANAGER",
        "GOOGLE_CLOUD_PROJECT",
    ):
        monkeypatch.delenv(name, raising=False)
    yield
    if get_secrets_manager.cache_info().currsize:
        get_secrets_manager().client.close()
    get_secrets_manager.cache_clear()


@pytest.fixture(scope="module")
def state_home(tmp_path_factory):
    folder = str(tmp_path_factory.mktemp("state"))
    yield folder
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", folder)
        LocalServer().stop()


@pytest.fixture
def local(state_home, monkeypatch):
    """One local server for all tests of this file."""
    monkeypatch.delenv("HOLDFAST_LOCAL")
    monkeypatch.setenv("XDG_STATE_HOME", state_home)


def variables(kind, facts):
    if kind == "vault":
        return {"VAULT_ADDR": facts["endpoint"], "VAULT_TOKEN": facts["token"], "VAULT_MOUNT_POINT": facts["mount"]}
    if kind == "aws":
        keys = {f"AWS_{name.upper()}": facts[name] for name in ("region", "access_key_id", "secret_access_key")}
        return {"AWS_ENDPOINT_URL": facts["endpoint"], **keys}
    if kind == "azure":
        keys = {f"AZURE_{name.upper()}": facts[name] for name in ("tenant_id", "client_id", "client_secret")}
        return {"AZURE_VAULT_URL": facts["endpoint"], "AZURE_AUTHORITY_HOST": facts["authority"], **keys}
    key = facts["service_account"]
    Path("key.json").write_text(key if isinstance(key, str) else json.dumps(key))
    return {"GOOGLE_APPLICATION_CREDENTIALS": "key.json", "CLOUDSDK_API_ENDPOINT_OVERRIDES_SECRETMANAGER": facts["endpoint"]}


@pytest.mark.parametrize(
    ("provider", "kind"),
    [("hashicorp_vault", "vault"), ("aws_secrets_manager", "aws"), ("azure_key_vault", "azure"), ("gcp_secret_manager", "gcp")],
)
def test_on_the_local_server_a_provider_leads_to_its_store(provider, kind, local, monkeypatch):
    with holdfast.Client() as other_program:
        other_program.put("private", "not for the store")
    with external_stores.start(kind) as store:
        for name, value in {"FEDZK_SECRETS_PROVIDER": provider, **variables(kind, store.facts)}.items():
            monkeypatch.setenv(name, value)
        secrets = get_secrets_manager()
        secrets.store_secret("smtp", {"user": "mail", "port": 587})
        assert json.loads(store.value("smtp")) == secrets.retrieve_secret("smtp") == {"user": "mail", "port": 587}
        assert (secrets.get_status()["provider"], list(secrets.list_secrets())) == (provider, ["smtp"])

        store.put("taken", '{"a":"theirs"}')
        with pytest.raises(holdfast.SecretsManagementError, match="not in sync"):
            secrets.store_secret("taken", {"a": "ours"})
        assert json.loads(store.value("taken")) == {"a": "theirs"}

        # The next start of the program finds its secrets.
        secrets.client.close()
        get_secrets_manager.cache_clear()
        assert get_secrets_manager().delete_secret("smtp")
        eventually(lambda: store.value("smtp") is None)
        assert store.value("private") is None
        get_secrets_manager().client.routes.delete("fedzk")


def test_a_missing_variable_is_named(local, monkeypatch):
    monkeypatch.setenv("FEDZK_SECRETS_PROVIDER", "hashicorp_vault")
    monkeypatch.delenv("VAULT_ADDR", raising=False)
    with pytest.raises(holdfast.SecretsManagementError, match="needs the variable VAULT_ADDR"):
        get_secrets_manager()


def test_on_a_cluster_a_provider_uses_the_route_of_an_operator(configured, root, monkeypatch):
    monkeypatch.setenv("FEDZK_SECRETS_PROVIDER", "aws_secrets_manager")
    with external_stores.start("aws") as store:
        facts = store.facts
        root.put("stores/aws", {name: facts[name] for name in ("access_key_id", "secret_access_key")})
        root.stores.put("aws", kind="aws", endpoint=facts["endpoint"], credential="stores/aws", region=facts["region"])
        root.routes.put("apps", "app/", to="aws")
        get_secrets_manager().store_secret("app/key", "value")
        assert store.value("app/key") == "value"
        with pytest.raises(holdfast.SecretsManagementError, match="its routes cover app/"):
            get_secrets_manager().store_secret("elsewhere", "value")
        assert [info.path for info in root.list()] == ["app/key", "stores/aws"]
        root.routes.delete("apps")
