"""Hosts that the SDK of 0.3.0 has set up, and on which today's continues."""

import http.client
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from testkit import BIN, REPOSITORY, OpenBao
from testkit.cluster import TRUST_STORE

FEDZK = "from fedzk.config.secrets_manager import get_secrets_manager; assert get_secrets_manager()"
STOP = "import holdfast.local; holdfast.local.LocalServer().stop()"


@dataclass
class Host:
    """It has a local server of its own."""

    home: Path

    def run(self, checkout: Path, code: str, **settings: str) -> str:
        """Runs a program with the SDK of that checkout, and returns its warnings."""
        variables = {
            **{
                name: os.environ[name]
                for name in ("PATH", "PYTHONPYCACHEPREFIX", "PYTHONDONTWRITEBYTECODE")
                if name in os.environ
            },
            "HOME": str(self.home),
            "HOLDFAST_BIN": str(BIN),
            "HOLDFAST_LOCAL": "on",
            "SSL_CERT_FILE": TRUST_STORE,
            "PYTHONPATH": f"{checkout}/proto/python/src:{checkout}/proto/python/fedzk-compat/src",
            **settings,
        }
        done = subprocess.run([sys.executable, "-c", code], cwd=self.home, env=variables, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stderr


@pytest.fixture(scope="module")
def old(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("sdk")
    subprocess.run(["tar", "-xf", Path(__file__).parent / "fixtures/sdk-0.3.0.tar.gz"], cwd=folder, check=True)
    # It sets up the hosts with today's server, which needs "/" for a route of a whole environment. The stored route is the same.
    routes = folder / "proto/python/src/holdfast/_api/routes.py"
    routes.write_text(routes.read_text().replace('"" if prefix == "/" else prefix', "prefix"))
    return folder


@pytest.fixture(scope="module")
def hosts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Host]]:
    """0.3.0 creates the local server of the first."""
    both = [Host(tmp_path_factory.mktemp("host")) for _ in range(2)]
    yield both
    for host in both:
        host.run(REPOSITORY, STOP)


@pytest.fixture(scope="module")
def bao() -> Iterator[OpenBao]:
    with OpenBao() as server:
        yield server


def call(bao: OpenBao, path: str, **body: object) -> Any:
    with closing(http.client.HTTPConnection("127.0.0.1", bao.port, timeout=60)) as connection:
        connection.request("POST" if body else "GET", f"/v1/{path}", json.dumps(body), {"X-Vault-Token": bao.token})
        response = connection.getresponse()
        assert response.status < 300, response.read()
        return json.loads(response.read() or "{}")


def value(bao: OpenBao, name: str) -> str:
    return call(bao, f"secret/data/{name}")["data"]["data"]["value"]


def test_an_upgraded_writer_is_told_how_its_consumers_get_the_new_value(old: Path, hosts: list[Host], bao: OpenBao) -> None:
    def store(sdk: Path, text: str, **settings: str) -> str:
        vault = {"FEDZK_SECRETS_PROVIDER": "hashicorp_vault", "VAULT_ADDR": bao.url, "VAULT_TOKEN": bao.token}
        return hosts[0].run(sdk, f"{FEDZK}.store_secret('db', '{text}')", HOLDFAST_ENV="production", **vault, **settings)

    store(old, "first")
    warning = store(REPOSITORY, "second")
    assert "holdfast-env/production/db" in warning and "HOLDFAST_PLAIN_NAMES=production" in warning
    assert (value(bao, "db"), value(bao, "holdfast-env/production/db")) == ("first", "second")
    assert "differs from holdfast-env/production/db" in store(REPOSITORY, "third", HOLDFAST_PLAIN_NAMES="production")
    assert value(bao, "db") == "third"


def test_another_host_updates_a_secret_with_a_token_for_only_that_name(old: Path, hosts: list[Host], bao: OpenBao) -> None:
    rules = {
        "secret/+/job": {"capabilities": ["create", "read", "update", "patch"]},
        "secret/metadata/": {"capabilities": ["list"]},
    }
    call(bao, "sys/policies/acl/job", policy=json.dumps({"path": rules}))
    token = call(bao, "auth/token/create", policies=["job"])["auth"]["client_token"]
    adapter = f"from holdfast.compat.beast import *; adapter = VaultAdapter(VaultConfig('{bao.url}')); assert adapter"
    hosts[0].run(old, f"{adapter}.store_secret(Secret('job', 'first', environment='production'))", VAULT_TOKEN=token)
    refused = f"{adapter}.update_secret('job', Secret('job', 'other', environment='development'))"
    with pytest.raises(AssertionError, match="may belong to another environment"):
        hosts[1].run(REPOSITORY, refused, VAULT_TOKEN=token)
    assert value(bao, "job") == "first"
    update = f"{adapter}.update_secret('job', Secret('job', 'second'))"
    warnings = hosts[1].run(REPOSITORY, f"{update}; assert adapter.retrieve_secret('job').value == 'second'", VAULT_TOKEN=token)
    assert value(bao, "job") == "second" and "outdated" not in warnings


def test_a_host_that_keeps_production_on_its_local_server_is_told_how_to_continue(old: Path, hosts: list[Host]) -> None:
    hosts[0].run(old, "import holdfast; holdfast.Client().put('shop/key', 'kept')", HOLDFAST_ENV="production")
    read = "import holdfast; assert holdfast.Client().get('shop/key').reveal() == 'kept'"
    with pytest.raises(AssertionError, match="set HOLDFAST_LOCAL=on"):
        hosts[0].run(REPOSITORY, read, HOLDFAST_ENV="production", HOLDFAST_LOCAL="")
    hosts[0].run(REPOSITORY, read, HOLDFAST_ENV="production")


def test_one_programs_master_key_does_not_lock_out_the_others_after_a_reboot(old: Path, hosts: list[Host]) -> None:
    host = hosts[0]
    host.run(old, "import holdfast; holdfast.Client().put('shop/key', 'kept')")
    warning = host.run(REPOSITORY, f"{FEDZK}.store_secret('own', 'x'); {STOP}", FEDZK_ENCRYPTION_MASTER_KEY="the master key")
    host.run(REPOSITORY, "import holdfast; assert holdfast.Client().get('shop/key').reveal() == 'kept'")
    assert "python -m holdfast.local seal" in warning
