import pytest

from holdfast import SecretsManagementError, accept_risks


def test_the_warnings_of_a_write_are_logged(root, caplog):
    rule = {"environment": "production", "path": "*", "capabilities": ["read"]}
    root.request("PUT", f"/policies/{root.environment}", json={"rules": [rule]})
    assert "no environment" not in caplog.text
    root.request("PUT", f"/policies/{root.environment}", json={"rules": [{**rule, "environment": "prod"}]})
    assert caplog.text.count("there is no environment prod,") == 1


def test_one_field_of_an_object_is_updated_after_a_dry_run(root):
    name = root.environment
    root.request("PUT", f"/policies/{name}", json={"rules": [{"environment": name, "path": "*", "capabilities": ["read"]}]})
    grants = {"policies": [name], "ttl_ms": 60_000, "networks": ["10.0.0.0/8"]}
    root.request("POST", "/machines", json={"name": name, "grants": grants})
    preview = root.objects.update("machine", name, unset=["grants.networks"], dry_run=True)
    assert (preview.applied, preview.access[0].gained, len(preview.risks)) == (False, [f"read on {name}:*"], 1)
    report = root.objects.update("machine", name, {"grants.ttl_ms": 30_000}, add={"grants.networks": "192.0.2.0/24"})
    assert (report.applied, [change.field for change in report.changes]) == (True, ["grants.networks", "grants.ttl_ms"])
    machine = next(one for one in root.request("GET", "/machines")["machines"] if one["name"] == name)
    assert machine["grants"]["networks"] == ["10.0.0.0/8", "192.0.2.0/24"]


def test_a_risky_edit_is_refused_outside_a_block_that_accepts_its_risks(root):
    name = root.environment
    root.request("PUT", f"/policies/{name}", json={"rules": [{"environment": name, "path": "*", "capabilities": ["read"]}]})
    grants = {"policies": [name], "ttl_ms": 60_000, "networks": ["10.0.0.0/8"], "environments": [name]}
    root.request("POST", "/machines", json={"name": name, "grants": grants})
    with accept_risks("restriction"):
        assert root.objects.update("machine", name, unset=["grants.networks"]).risk_kinds == ["restriction"]
    with pytest.raises(SecretsManagementError, match=r'accept_risks\("restriction"\)') as refused:
        root.objects.update("machine", name, unset=["grants.environments"])
    assert (refused.value.code, refused.value.fields["kinds"]) == ("unaccepted-risk", "restriction")
