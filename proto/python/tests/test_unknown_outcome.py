"""An attempt without an answer may still arrive, so only a final refusal says that nothing was changed."""

import pytest

import holdfast
from holdfast._runtime import NetworkError

# What happens to the first attempt, and whether a node may have received it.
FAILURES = {
    "timeout": (NetworkError("timed out"), True),
    "proxy": ((503, b"upstream reset", {}), True),
    "lost-leader": ((503, b'{"reason": "unavailable", "outcome": "unknown"}', {}), True),
    "not-connected": (NetworkError("connection refused", maybe_sent=False), False),
    "sealed-node": ((503, b'{"reason": "unavailable"}', {}), False),
}


def fail_once(client, failure, meanwhile=lambda: None):
    runtime = client._api.transport.runtime
    send = runtime.send

    async def fail(_request):
        runtime.send = send
        meanwhile()
        if isinstance(failure, Exception):
            raise failure
        return failure

    runtime.send = fail


def error_of(call, *arguments, **options):
    with pytest.raises(holdfast.SecretsManagementError) as raised:
        call(*arguments, **options)
    return raised.value


@pytest.mark.parametrize(("failure", "is_unknown"), FAILURES.values(), ids=FAILURES)
def test_a_refused_retry_is_unknown_unless_the_refusal_is_final(connect, token, failure, is_unknown):
    client = connect(token=token("read", "create", "update", path="app/*"), cache_ttl=0)
    for path, options in [("app/key", {"if_version": 7}), ("denied", {})]:
        fail_once(client, failure)
        assert error_of(client.put, path, "x", **options).outcome_unknown is False
    # A refusal that is not marked as final.
    fail_once(client, failure, lambda: fail_once(client, (412, b'{"reason": "conflict"}', {})))
    assert error_of(client.put, "app/key", "x", if_version=7).outcome_unknown == is_unknown
    fail_once(client, failure)
    assert not error_of(client.get, "app/key").outcome_unknown
    fail_once(client, failure)
    assert client.put("app/key", "x").version == 1


@pytest.mark.parametrize("has_next_token", [True, False])
def test_the_outcome_stays_unknown_across_a_new_token(connect, root, token, tmp_path, has_next_token):
    (file := tmp_path / "token").touch(0o600)
    file.write_text(token("create"))
    client = connect(token_file=file, cache_ttl=0)
    accessor = client.request("GET", "/tokens/self")["accessor"]

    def replace_token():
        root.request("DELETE", f"/tokens/{accessor}")
        file.write_text(token("read") if has_next_token else "")

    fail_once(client, NetworkError("timed out"), replace_token)
    assert error_of(client.put, "key", "x").outcome_unknown


def test_a_write_whose_answer_is_lost_with_its_token_is_not_repeated(connect, root, token, tmp_path):
    async def lose_answer(request):
        runtime.send = send
        await send(request)
        root.request("DELETE", f"/tokens/{accessor}")
        file.write_text(token("create", "update"))
        raise NetworkError("timed out")

    (file := tmp_path / "token").touch(0o600)
    file.write_text(token("create"))
    client = connect(token_file=file, cache_ttl=0)
    accessor, runtime = client.request("GET", "/tokens/self")["accessor"], client._api.transport.runtime
    send, runtime.send = runtime.send, lose_answer
    error = error_of(client.put, "key", "x")
    assert error.outcome_unknown and "token was replaced" in str(error)
    assert len(root.history("key")) == 1
