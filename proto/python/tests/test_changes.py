import pytest

import holdfast

PASSWORD = "correct horse battery staple"


@pytest.fixture
def person(connect, root, policy):
    def log_in(name, *capabilities):
        name = f"{name}-{root.environment}"
        grants = {"policies": [policy(*capabilities)], "ttl_ms": 600_000}
        root.request("POST", "/users", json={"name": name, "password": PASSWORD, "grants": grants})
        return connect(login=holdfast.PasswordLogin(name, PASSWORD))

    return log_in


def test_a_caller_who_may_only_apply_does_not_learn_whether_a_value_is_the_same(root, person):
    ana, writer = person("ana", "read", "create", "update", "governance").changes, person("cy", "create", "update").changes
    for name in "ab":
        root.put(f"pay/{name}", "old")
    ana.require("pay/")
    request = ana.propose({"pay/a": "old", "pay/b": "other", "pay/c": "first"})
    assert [item.kind for item in request.items] == ["same", "changed", "new"]
    for shown in (writer.get(request.id), *writer.list()):
        assert [item.kind for item in shown.items] == ["changed", "changed", "new"]
    ana.cancel(request.id)


def test_a_protected_folder_changes_only_through_approved_requests(root, policy, person):
    ana, ben = person("ana", "read", "create", "update", "delete", "destroy", "governance"), person("ben", "approve").changes
    for name in "abcdefg":
        root.put(f"pay/{name}", {"key": "old"})
    root.delete("pay/c")
    assert [ana.changes.require("pay/")] == ana.changes.rules()
    with pytest.raises(holdfast.SecretsManagementError) as refused:
        ana.put("pay/a", "new")
    assert refused.value.reason == "approval-required"
    with pytest.raises(holdfast.SecretsManagementError) as refused:
        ana.changes.propose({"pay/a": "new"}, if_versions={"pay/a": 7})
    assert (refused.value.code, refused.value.fields) == ("secret-version", {"path": "pay/a", "found": 1, "expected": 7})
    for mistake in ({"destroy": {"pay/a": []}}, {"if_versions": {"pay/typo": 1}}):
        with pytest.raises(ValueError, match="names"):
            ana.changes.propose(**mistake)

    request = ana.changes.propose(
        {"pay/a": {"key": "new"}},
        patch={"pay/g": {"more": 1}},
        delete=["pay/b"],
        undelete=["pay/c"],
        rollback={"pay/d": 1},
        move={"pay/e": "pay/moved"},
        destroy={"pay/f": [1]},
    )
    assert [item.action for item in request.items] == ["put", "patch", "delete", "undelete", "rollback", "move", "destroy"]
    assert (request.actions, ben.get(request.id).items[0].fields_changed) == (["cancel"], ["key"])
    assert not ben.get(request.id).can_reveal
    assert [(one.current.reveal_fields(), one.proposed.reveal_fields()) for one in root.changes.reveal(request.id)] == [
        ({"key": "old"}, proposed) for proposed in ({"key": "new"}, {"key": "old", "more": 1}, {"key": "old"})
    ]
    assert ben.approve(request.id).state == "approved"
    assert ana.get("pay/a").version == 1
    assert ana.changes.apply(request.id).state == "applied"
    assert ana.get("pay/a").version == 2

    weaker = ana.changes.propose_rule("pay/", approvals=1, exceptions=[request.requested_by])
    assert weaker.rule_after.exceptions == [request.requested_by]
    assert ben.reject(weaker.id, "no").rejection_reason == "no"
    assert ana.changes.cancel(ana.changes.propose_rule_removal("pay/").id).rule_after is None
    assert ben.list(open_only=True) == []
    assert ben.cancel(ben.propose_grant([policy("list")], ttl=3600).id).kind == "grant"
