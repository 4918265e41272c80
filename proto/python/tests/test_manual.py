import doctest
import os
from pathlib import Path

import pytest
from fedzk.config.secrets_manager import get_secrets_manager

import external_stores
import holdfast
from manual import examples


@pytest.fixture(scope="module")
def aws():
    with external_stores.start("aws") as store:
        yield store.facts


@pytest.mark.parametrize("page", ["python.md", "python-compat.md"])
def test_the_examples_of_a_page_run_in_order(page, configured, cluster, root, issuer, aws, monkeypatch):
    name = root.environment
    root.request("POST", "/machines", json={"name": name, "grants": {"policies": ["root"], "ttl_ms": 600_000}})
    issued = root.request("POST", f"/machines/{name}/secret-ids", json={})
    Path("secret-id").write_text(issued["secret_id"])
    jwt = issuer.sign(iss="https://gitlab.com", project_id="815", ref_protected="true")
    keys = {"KEY_ID": aws["access_key_id"], "SECRET_KEY": aws["secret_access_key"]}
    monkeypatch.setattr(os, "environ", {**os.environ, **keys, "ROLE_ID": issued["role_id"], "HOLDFAST_ID_TOKEN": jwt})
    if page == "python.md":
        root.put("service/database-url", "postgres://db/shop")
        Path(".holdfast.toml").write_text(f'version = 3\nenvironment = "{name}"\nfolder = "service/"\n')
    names = {"__name__": "manual"}
    try:
        assert examples(page)
        for example in examples(page):
            example = example.replace("https://holdfast.example.com:7100", cluster.addresses[0]).replace("production", name)
            example = example.replace('issuer="gitlab"', f'issuer="gitlab", jwks={issuer.jwks!r}')
            example = example.replace('region="eu-west-1"', f"region={aws['region']!r}, endpoint={aws['endpoint']!r}")
            exec(example.replace("/etc/holdfast/ca.pem", str(cluster.ca_file)).replace("/run/secrets/", ""), names)
    finally:
        for route in root.routes.list():
            root.routes.delete(route.name)
        for value in names.values():
            if isinstance(client := getattr(value, "client", value), holdfast.Client):
                client.close()
        get_secrets_manager.cache_clear()


def test_the_examples_in_docstrings_run():
    result = doctest.testmod(holdfast._secret)
    assert result.attempted and not result.failed
