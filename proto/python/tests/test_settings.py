import hashlib
import json
import os
import subprocess
import time
from pathlib import Path

import pytest

import holdfast
from holdfast.local import find_server


def principal(**options):
    with holdfast.Client(**options) as client:
        return client.request("GET", "/tokens/self")["principal"]


@pytest.fixture
def token_of(root):
    return lambda name: root.request("POST", "/tokens", json={"principal": name, "policies": ["root"]})["token"]


def write_session(cluster, token, expires_in):
    Path(".holdfast.toml").write_text('environment = "staging"\n')
    name = hashlib.sha256(os.fsencode(os.path.realpath("."))).hexdigest()[:32]
    folder = Path(os.environ["XDG_STATE_HOME"], "holdfast/sessions", name)
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "token").touch(0o600)
    (folder / "token").write_text(token + "\n")
    connection = {"addresses": cluster.addresses, "ca_file": str(cluster.ca_file), "server_name": None}
    session = {"environment": "staging", "expires_at_ms": int(time.time() + expires_in) * 1000, "connection": connection}
    (folder / "session.json").write_text(json.dumps(session))


def test_each_source_of_a_token_wins_over_the_one_before(configured, cluster, root, token_of, monkeypatch, tmp_path):
    assert principal() == "root"
    password = "correct horse battery staple"
    root.request("POST", "/users", json={"name": "cli", "password": password, "grants": {"policies": ["root"], "ttl_ms": 600000}})
    login = [Path(find_server()).with_name("holdfast"), "login", "cli", "--password-file", "-"]
    subprocess.run(login, input=password, text=True, check=True)
    assert principal().endswith("cli")
    monkeypatch.setenv("HOLDFAST_ENV", "staging")
    write_session(cluster, token_of("session"), 600)
    assert principal() == "session"
    (tmp_path / "token").touch(0o600)
    (tmp_path / "token").write_text(token_of("file"))
    monkeypatch.setenv("HOLDFAST_TOKEN_FILE", "token")
    assert principal() == "file"
    monkeypatch.setenv("HOLDFAST_TOKEN", token_of("variable") + "\r\n")
    assert principal() == "variable"
    assert principal(token=token_of("argument")) == "argument"


def test_a_token_file_that_other_users_can_read_is_refused(cluster, tmp_path):
    (tmp_path / "token").write_text(cluster.root_token)
    (tmp_path / "link").symlink_to("token")
    for mode in 0o644, 0o640:
        (tmp_path / "token").chmod(mode)
        with pytest.raises(holdfast.SecretsManagementError, match=f"mode 0{mode:o}.*chmod 600") as raised:
            principal(profile=cluster.profile, token_file="link")
        assert raised.value.reason == "configuration"
    (tmp_path / "token").chmod(0o400)
    assert principal(profile=cluster.profile, token_file="link") == "root"


def test_a_session_applies_below_its_project_to_its_own_cluster_until_it_expires(cluster, relay, token_of, monkeypatch, tmp_path):
    write_session(cluster, token_of("session"), 600)
    (tmp_path / "src").mkdir()
    monkeypatch.chdir("src")
    with holdfast.Client() as client:
        assert (client.environment, client.request("GET", "/tokens/self")["principal"]) == ("staging", "session")
    with pytest.raises(holdfast.AccessDeniedError, match="no token is configured"):
        principal(address=relay.address, ca_file=cluster.ca_file)
    monkeypatch.chdir(tmp_path)
    write_session(cluster, token_of("session"), -5)
    with pytest.raises(holdfast.SecretsManagementError, match=r"holdfast login URL.*holdfast session start"):
        holdfast.Client()


@pytest.mark.parametrize(("encoding", "newline"), [("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-8", "\r")])
def test_files_work_as_editors_save_them(cluster, tmp_path, encoding, newline):
    address = cluster.addresses[0].removeprefix("https://")
    profile = f'# Café\naddr = " {address}/ ,"\nca_file = "ca.pem"\ntoken_file = "token"\nserver_name = "localhost"\n'
    files = {"client.toml": profile, "ca.pem": "# Café\n" + cluster.ca_file.read_text(), "token": cluster.root_token + "\n"}
    for name, text in files.items():
        (tmp_path / name).touch(0o600)
        (tmp_path / name).write_text(text, encoding=encoding, newline=newline)
    assert principal(profile="client.toml") == "root"


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        ("# Café".encode("utf-16-le"), "UTF-16 without a byte-order mark"),
        ("# Cafe".encode("utf-16-be"), "UTF-16 without a byte-order mark"),
        ("\ufeff# Café".encode("utf-32-le"), "UTF-32"),
        ("\ufeff# Café".encode("utf-32-be"), "UTF-32"),
        ("# Café".encode("utf-16")[:-1], "damaged UTF-16"),
        ("# Café".encode("cp1252"), "Windows-1252"),
    ],
)
def test_a_file_in_another_encoding_is_refused_with_the_cause(tmp_path, content, cause):
    (tmp_path / "client.toml").write_bytes(content)
    with pytest.raises(holdfast.SecretsManagementError, match=f"{cause}.*save it as UTF-8"):
        holdfast.Client(profile="client.toml")


@pytest.mark.parametrize(
    ("options", "profile", "message"),
    [
        ({"address": "http://127.0.0.1:1"}, None, "only accepts TLS"),
        ({"address": "127.0.0.1:port"}, None, "invalid address"),
        ({"address": "https://user:canary@127.0.0.1"}, None, "must not contain"),
        ({"address": ""}, None, "address is empty"),
        ({"token": ""}, None, "token is empty"),
        ({"token": "canary\ncanary"}, None, "line breaks"),
        ({"token": "canary", "token_file": "b"}, None, "only one of"),
        ({"login": holdfast.CertificateLogin()}, None, "needs cert_file"),
        ({"ca_file": "missing.pem"}, None, "cannot read the CA file"),
        ({"ca_file": __file__}, None, "no PEM certificate"),
        ({}, 'token = "canary"', "unknown key 'token'"),
        ({}, "addr = 7100", "quoted string"),
        ({}, "addr = a:1", "not valid TOML"),
        ({}, "#" * 2**21, "larger than"),
    ],
    ids=lambda value: str(value)[:30],
)
def test_bad_configuration_is_named(options, profile, message, tmp_path):
    if profile:
        (tmp_path / "client.toml").write_text(profile)
    with pytest.raises(holdfast.SecretsManagementError, match=message) as raised:
        holdfast.Client(**options, profile="client.toml" if profile else None)
    assert raised.value.reason == "configuration" and "canary" not in str(raised.value)


def test_a_cluster_has_no_default_environment(cluster):
    with holdfast.Client(profile=cluster.profile) as client, pytest.raises(holdfast.SecretsManagementError, match="HOLDFAST_ENV"):
        client.get("key")
