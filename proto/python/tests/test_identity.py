import pytest

from holdfast import GroupAlias, SecretsManagementError


def test_a_login_gets_the_policies_of_its_entity_s_groups(root):
    name = root.environment
    root.request("PUT", f"/policies/{name}", json={"rules": [{"environment": name, "path": "*", "capabilities": ["read"]}]})
    root.request("POST", "/machines", json={"name": name, "grants": {"policies": [name], "ttl_ms": 60_000}})
    root.entities.put(f"{name} a/b", metadata={"team": "orders"})
    root.entities.put(f"{name} temporary")
    root.entities.link(f"{name} temporary", f"machine/{name}")
    group = root.groups.put(name, policies=[name], members=[f"{name} temporary"], if_version=0)
    with pytest.raises(SecretsManagementError) as refused:
        root.groups.put(name, if_version=group.version + 1)
    assert refused.value.code == "object-version"
    assert refused.value.fields == {"object": f"group/{name}", "found": group.version, "expected": group.version + 1}

    entity = root.entities.merge(f"{name} a/b", [f"{name} temporary"])
    assert (entity.groups, entity.effective_policies, entity.aliases[0].principals) == ([name], [name], [f"machine/{name}"])
    assert root.entities.list(f"{name} ") == [root.entities.get(entity.name)]
    assert root.entities.unlink(entity.name, entity.aliases[0].id).aliases == []
    root.entities.delete(entity.name)
    assert root.groups.get(name).members == []
    root.groups.delete(name)
    with pytest.raises(SecretsManagementError) as refused:
        root.groups.get(name)
    assert (refused.value.code, refused.value.fields) == ("missing", {"kind": "group", "name": name})


def test_an_external_group_shows_its_alias(root):
    alias = GroupAlias(f"/{root.environment}/Platform Team", mount="jwt")
    root.groups.put(f"{root.environment}-sso", alias=alias)
    assert [(group.external, group.alias) for group in root.groups.list(f"{root.environment}-sso")] == [(True, alias)]
    root.groups.delete(f"{root.environment}-sso")


def test_offboarding_revokes_what_the_inventory_lists(root, policy):
    name = f"{root.environment}-leaver"
    root.entities.put(name)
    [item] = root.offboarding.get(name).items
    assert item.actions == ["revoke"]
    # The new owner must be able to log in, or the transfer would be invalid for that reason too.
    owner = f"{root.environment}-owner"
    root.request("POST", "/machines", json={"name": owner, "grants": {"policies": [policy("read")], "ttl_ms": 60_000}})
    with pytest.raises(SecretsManagementError) as pause:
        root.offboarding.pause(name, item.id)
    with pytest.raises(SecretsManagementError) as transfer:
        root.offboarding.transfer(name, item.id, to=f"machine/{owner}")
    assert (pause.value.code, transfer.value.code) == ("invalid", "invalid")
    root.offboarding.revoke(name, item.id)
    assert root.entities.get(name).disabled
    assert [(item.active, item.actions) for item in root.offboarding.get(name).items] == [(False, [])]


@pytest.mark.usefixtures("configured")
def test_what_a_leaver_knows_and_whom_they_invited_can_be_signed_off(root, cli, tmp_path):
    name, token = f"{root.environment}-inviter", tmp_path / "token"
    cli("policy", "put", name, "--allow", "*:*:create,identities")
    cli("token", "create", name, "--policy", name, "--out", token)
    cli("--token-file", token, "put", f"{root.environment}:key", "--generate", "32")
    cli("--token-file", token, "user", "invite", f"{name}-guest", "--policy", name)
    root.offboarding.revoke(name, f"tokens:{name}")
    [exposure] = root.offboarding.exposures(name)
    root.offboarding.sign_off(exposure, reason="unused")
    assert [(one.state, one.sign_off_reason) for one in root.offboarding.exposures(name)] == [("signed-off", "unused")]
    root.offboarding.sign_off_account(name, f"account:{name}-guest", reason="checked")
    assert root.offboarding.get(name).items == []
