import os
import signal
import socket
import stat
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from fedzk.config.secrets_manager import get_secrets_manager

import holdfast
from holdfast.local import LocalServer, _main
from servers import eventually


@pytest.fixture
def server(monkeypatch, tmp_path):
    monkeypatch.delenv("HOLDFAST_LOCAL")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "état 'with' spaces"))
    server = LocalServer()
    yield server
    server.stop()


def read():
    with holdfast.Client() as client:
        assert client.is_local
        return client.get("key").reveal()


def test_the_local_server_is_shared_private_and_survives_what_happens_on_a_laptop(server, monkeypatch, server_environments):
    monkeypatch.setenv("APP_PASSWORD", "canary")
    with ThreadPoolExecutor(4) as pool:
        clients = list(pool.map(lambda _: holdfast.Client(), range(4)))
    assert [client.put("key", "canary").version for client in clients] == [1, 2, 3, 4]
    for client in clients:
        client.close()
    assert stat.S_IMODE(server.directory.stat().st_mode) == 0o700
    (environment,) = server_environments
    assert "canary" not in environment.values()

    # It crashes, another program takes its port, and its certificate grows old.
    os.kill(server.pid, signal.SIGKILL)
    eventually(lambda: server.pid is None)
    # Searched only now, because a running server renames its files.
    files = [path for path in server.directory.rglob("*") if path.is_file()]
    assert not [path for path in files if b"canary" in path.read_bytes()]
    certificate = server.directory / "kit/node1/tls/client.pem"
    old = certificate.read_text()
    os.utime(certificate, (0, 0))
    with socket.create_server(("127.0.0.1", int((server.directory / "port").read_text()))):
        assert read() == "canary"
    assert certificate.read_text() != old


def test_only_development_uses_it_unasked(server, monkeypatch, caplog):
    with pytest.raises(holdfast.SecretsManagementError, match="HOLDFAST_LOCAL=on"):
        holdfast.Client(environment="staging")
    monkeypatch.setenv("HOLDFAST_ENV", "production")
    for connect in holdfast.Client, holdfast.AsyncClient, get_secrets_manager.__wrapped__:
        with pytest.raises(holdfast.SecretsManagementError, match="no cluster is configured for the environment production"):
            connect()
    assert not server.directory.exists()

    with holdfast.Client(environment="development") as client:
        client.put("key", "development's")
    monkeypatch.setenv("HOLDFAST_LOCAL", "on")
    with holdfast.Client() as client:
        client.put("key", "production's")
    assert read() == "production's" and not caplog.text


def test_a_named_profile_without_an_address_does_not_lead_to_it(server, monkeypatch, tmp_path):
    (tmp_path / "client.toml").touch()
    monkeypatch.setenv("HOLDFAST_CONFIG", "client.toml")
    with holdfast.Client() as client:
        assert not client.is_local


def test_its_keys_stay_out_of_git(server, tmp_path):
    subprocess.run(["git", "init", "--quiet"], check=True)
    server.start().stop()
    untracked = subprocess.check_output(["git", "ls-files", "--others", "--exclude-standard"], text=True)
    assert "client.toml" in untracked and "root-token" not in untracked and "seal.key" not in untracked


def test_it_can_be_turned_off():
    with pytest.raises(holdfast.SecretsManagementError, match="HOLDFAST_LOCAL is off"):
        read()


def test_a_server_that_cannot_start_says_why(server):
    server.start().stop()
    (server.directory / "kit/node1/holdfast.toml").write_text("[nonsense]")
    with pytest.raises(holdfast.BackendUnavailableError, match="nonsense"):
        read()


def test_a_master_key_replaces_the_key_file_and_is_needed_from_then_on(server, monkeypatch, server_environments):
    def refusal(key):
        monkeypatch.setenv("FEDZK_ENCRYPTION_MASTER_KEY", key)
        with pytest.raises(holdfast.SecretsManagementError) as error:
            read()
        assert error.value.reason == "configuration"
        return str(error.value)

    with holdfast.Client() as client:
        client.put("key", "value")
    old_key = (server.directory / "kit/node1/seal.key").read_bytes().strip()
    monkeypatch.setenv("FEDZK_ENCRYPTION_MASTER_KEY", "the master key")
    with (secrets := get_secrets_manager.__wrapped__()).client:
        assert secrets.retrieve_secret("key") == "value"
    assert "is not the key" in refusal("a typo")
    assert stat.S_IMODE((server.directory / "master-key.check").stat().st_mode) == 0o600
    server.stop()
    files = [path.read_bytes() for path in server.directory.rglob("*") if path.is_file()]
    assert not any(key in content for content in files for key in (old_key, b"the master key"))

    os.utime(server.directory / "kit/node1/tls/client.pem", (0, 0))
    assert "master encryption key not found" in refusal("")
    assert "does not unseal" in refusal("a typo")
    monkeypatch.setenv("FEDZK_ENCRYPTION_MASTER_KEY", "the master key")
    assert read() == "value"
    assert "the master key" not in str(server_environments)


def test_a_server_of_an_earlier_release_is_sealed_only_by_the_command(
    server: LocalServer, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    with holdfast.Client() as client:
        client.put("key", "value")
    (server.directory / "kit/sealable").unlink(missing_ok=True)
    key_file = server.directory / "kit/node1/seal.key"
    monkeypatch.setattr("sys.argv", ["holdfast.local", "seal"])
    assert _main() == 1
    monkeypatch.setenv("FEDZK_ENCRYPTION_MASTER_KEY", "the master key")
    assert read() == read() == "value" and key_file.exists()
    assert caplog.text.count("python -m holdfast.local seal") == 1 and "the master key" not in caplog.text
    assert _main() == 0 and not key_file.exists()
    server.stop()
    assert read() == "value"
