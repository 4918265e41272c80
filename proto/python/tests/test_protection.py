import pytest

import holdfast
from servers import eventually


def test_the_reader_of_a_canary_is_suspended_until_the_measure_is_lifted(connect, root, policy):
    protection, name = connect().protection, root.environment
    token = root.request("POST", "/tokens", json={"principal": name, "policies": [policy("read")]})["token"]
    reader = connect(token=token, cache_ttl=0)
    for path in ("bait", "key"):
        root.put(path, "x")
    protection.add_canary("bait")
    assert protection.canaries() == ["bait"]
    assert protection.set_rule("canary", actions=["suspend"], duration=600).duration_ms == 600_000
    try:
        reader.get("bait")
        eventually(protection.measures)
        (measure,) = protection.measures()
        assert (measure.action, measure.principal, measure.rule) == ("suspend", name, "canary") and "bait" in measure.text
        with pytest.raises(holdfast.AccessDeniedError):
            reader.get("key")
        assert protection.lift(measure.id, reason="a drill").state == "lifted"
        assert (reader.get("key").reveal(), protection.measures()) == ("x", [])
        assert protection.measures(include_ended=True)[0].lifted_by == "root"
        assert protection.set_rule("canary", actions=[]).actions == []
    finally:
        protection.set_rule("canary", reset=True)
        protection.remove_canary("bait")
    assert protection.canaries() == []


def test_a_rule_is_silenced_for_one_principal(connect):
    client = connect()
    assert {rule.name: rule for rule in client.protection.rules()}["canary"].threshold is None
    silence = client.protection.silence("denials", principal="ci-*", reason="a migration", duration=60)
    assert [(one["id"], one["principal"]) for one in client.request("GET", "/detection/rules")["silences"]] == [(silence, "ci-*")]
    client.protection.unsilence(silence)
    assert client.request("GET", "/detection/rules")["silences"] == []
    with pytest.raises(ValueError, match="must not be empty"):
        client.protection.silence("denials", principal="", reason="an unset variable")
