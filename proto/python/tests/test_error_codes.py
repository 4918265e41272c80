"""Errors have the server's code and fields, and the client acts on those, not on the message."""

import copy
import json
import pickle

import pytest

import holdfast
from holdfast._errors import from_problem

FIELDS = {"path": "key", "found": 1, "expected": 7}
CONFLICT = {"status": 409, "reason": "conflict", "detail": "reworded", "code": "secret-version", "fields": FIELDS}
UNAVAILABLE = {"status": 503, "reason": "unavailable", "detail": "reworded"}


def answer_with(client, *problems):
    """Replaces the network and the pauses. Returns the list of requests."""
    answers, requests = iter(problems), []

    async def send(request):
        requests.append(request)
        problem = next(answers)
        return problem["status"], json.dumps(problem).encode(), {}

    async def sleep(_seconds):
        pass

    client._api.transport.runtime.send = send
    client._api.transport.runtime.sleep = sleep
    return requests


def test_the_code_and_fields_survive_copying_and_pickling():
    error = from_problem(CONFLICT, None)
    for same in (error, copy.copy(error), pickle.loads(pickle.dumps(error))):
        assert (same.reason, same.code, same.fields) == ("conflict", "secret-version", FIELDS)
        assert repr(same) == "SecretsManagementError('reworded')"


def test_the_code_is_the_reason_if_the_server_sends_none():
    error = from_problem({"status": 409, "reason": "conflict"}, None)
    assert (error.code, error.fields) == ("conflict", {})


def test_a_subclass_keeps_its_own_code():
    class ApplicationError(holdfast.SecretsManagementError):
        code = 17

    assert ApplicationError("failed", reason="invalid").code == 17


@pytest.mark.parametrize(
    ("problem", "is_overload"),
    [
        ({**UNAVAILABLE, "code": "login-overload"}, True),
        ({**UNAVAILABLE, "code": "external-system"}, False),
        (UNAVAILABLE, False),
    ],
)
def test_only_an_overloaded_login_is_retried_on_the_same_connection(connect, cluster, problem, is_overload):
    client = connect(cluster.addresses[0], cache_ttl=0)
    requests = answer_with(client, problem, CONFLICT)
    with pytest.raises(holdfast.SecretsManagementError) as raised:
        client.request("POST", "/login/jwt", json={})
    assert raised.value.code == "secret-version"
    assert ("connection" not in requests[1].headers) == is_overload


def test_the_code_is_kept_when_the_retries_time_out(connect):
    client = connect(cache_ttl=0)
    fields = {"detail": "no leader", "done": 2000, "total": 3000}
    answer_with(client, {**UNAVAILABLE, "code": "partial-transfer", "fields": fields, "retry_after_ms": 3_600_000})
    with pytest.raises(holdfast.BackendUnavailableError) as raised:
        client.put("key", "x")
    assert (raised.value.reason, raised.value.code, raised.value.fields) == ("unavailable", "partial-transfer", fields)
