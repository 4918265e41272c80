import contextlib
import copy
import json
import logging
import pickle
import random
from datetime import UTC, datetime, timedelta

import pytest

import holdfast
from holdfast import SecretNotFoundError, SecretsManagementError
from holdfast._errors import from_problem
from holdfast._transport import _request


def test_both_clients_have_the_same_methods(cluster):
    def public(thing):
        return {name for name in dir(thing) if not name.startswith("_")}

    with holdfast.Client(profile=cluster.profile) as blocking:
        other = holdfast.AsyncClient(profile=cluster.profile)
        assert public(blocking) == public(other)
        for part in ("rotation", "audit", "backups", "break_glass"):
            assert public(getattr(blocking, part)) == public(getattr(other, part))


def test_every_kind_of_value_comes_back_unchanged(connect):
    client = connect()
    for text in ("", "hunter2", " a\r\nb\u2028\0 é🔑\n", '{"looks": "like JSON"}', "007"):
        client.put("text", text, allow_empty=not text)
        assert client.get("text").reveal() == text
    for content in (random.Random(1).randbytes(1 << 20), b"plain"):
        client.put("bytes", content)
        assert client.get("bytes").reveal_bytes() == content
    fields = {"user": "app", "port": 5432, "big": 2**70, "tls": True, "none": None, "hosts": ["a", {"b": 1.5}]}
    client.put("fields", fields)
    client.put("a@b/c:d=e,f+g~h.i", client.get("fields"))
    secret = client.get("a@b/c:d=e,f+g~h.i")
    assert (secret.reveal_fields(), secret.reveal("user"), secret.reveal("port")) == (fields, "app", "5432")
    secret.reveal_fields()["hosts"].clear()
    assert secret.reveal_fields() == fields


def test_a_value_appears_in_no_text_or_log(connect, cluster, caplog):
    caplog.set_level(logging.DEBUG)
    client = connect()
    client.put("db", {"password": "canary"})
    secret = client.get("db")
    texts = [str(secret), repr([secret]), f"{secret:>40}", str(secret.field("password")), repr(copy.deepcopy(secret))]
    texts += [repr(client), repr(holdfast.PasswordLogin("u", "canary", "canary")), repr(holdfast.JwtLogin("i", "canary"))]
    for leak in (pickle.dumps, json.dumps, vars, holdfast.Secret.reveal, lambda secret: secret.reveal("typo")):
        with pytest.raises((TypeError, SecretsManagementError)) as raised:
            leak(secret)
        texts.append(str(raised.value))
    texts.append(repr(_request("PUT", "/db", {"value": "canary"}, cluster.root_token, 0)))
    everything = "\n".join([*texts, caplog.text])
    assert "canary" not in everything and cluster.root_token not in everything


def test_versions_can_be_written_conditionally_and_brought_back(connect):
    client = connect()
    assert client.put("key", {"a": "1", "b": "2"}, if_absent=True).version == 1
    for condition in ({"if_absent": True}, {"if_version": 7}, {"if_version": 0}):
        with pytest.raises(SecretsManagementError) as raised:
            client.put("key", "x", **condition)
        assert raised.value.reason in ("conflict", "invalid")
        if condition == {"if_version": 7}:
            assert (raised.value.code, raised.value.fields) == ("secret-version", {"path": "key", "found": 1, "expected": 7})
    client.patch("key", {"c": 3}, remove=["a"], if_version=1)
    assert client.get("key").reveal_fields() == {"b": "2", "c": 3}
    assert client.rollback("key", 1).version == 3
    assert client.get("key").fields == ("a", "b")
    client.delete("key")
    with pytest.raises(SecretNotFoundError):
        client.get("key")
    client.undelete("key")
    client.destroy("key", versions=[1, 2])
    assert {one.version: one.state for one in client.history("key")} == {1: "destroyed", 2: "destroyed", 3: "live"}
    with pytest.raises(ValueError):
        client.destroy("key", versions=[])
    assert client.get("key", version=3).reveal("a") == "1"


def test_metadata_is_stored_and_searched(connect):
    client = connect()
    client.put("app/db/a", "x", description="Orders", tags=["pci", "eu"], custom={"team": "pay"}, ttl=timedelta(days=1))
    client.put("app/b", "x", tags=["eu"])
    client.put("other", "x", tags=["eu", "pci"])
    client.set_metadata("app/db/a", owner="ops")
    info = client.info("app/db/a")
    assert (info.description, info.owner, info.custom) == ("Orders", "ops", {"team": "pay"})
    assert abs(info.expires_at - datetime.now(UTC) - timedelta(days=1)) < timedelta(minutes=1)
    assert [one.path for one in client.list("app")] == ["app/b", "app/db/a"]
    assert [one.path for one in client.list("app", tags=["eu", "pci"])] == ["app/db/a"]
    with pytest.raises(TypeError):
        client.put("other", "x", tags="eu")


def test_listings_batches_and_audit_queries_go_beyond_one_page(root):
    paths = [f"many/{n:04}" for n in range(1024)]
    for start in range(0, len(paths), 128):
        items = [{"path": path, "put": {"value": path}} for path in paths[start : start + 128]]
        root.request("POST", f"/environments/{root.environment}/transactions", json={"items": items})
    assert [one.path for one in root.list("many")] == paths
    assert [secret.reveal() for secret in root.get_many(paths).values()] == paths
    assert sorted(record.subject for record in root.audit.query("many/", operation="secret.read", limit=None)) == paths
    with pytest.raises(SecretNotFoundError) as refused:
        root.get_many([paths[0], "many/typo"])
    assert (refused.value.code, refused.value.fields) == ("missing", {"kind": "secret", "name": "many/typo"})


def test_references_name_an_environment_a_field_and_a_version(root):
    root.put("db", {"user": "old"})
    root.put("db", {"user": "new"})
    base = f"holdfast://{root.environment}/db"
    references = [f"{base}#user", "holdfast:///db#user", f"{base}#user?version=1", f"{base}?version=1#user"]
    assert [root.resolve(reference).reveal() for reference in references] == ["new", "new", "old", "old"]
    with pytest.raises(SecretsManagementError, match="invalid reference"):
        root.resolve(f"{base}?verison=1")


@pytest.mark.parametrize("path", ["", "/a", "a/", "a/../b", "../../../tokens/self", "a?version=1", "a#b", "a b", "%61", "a\n"])
def test_a_path_cannot_address_anything_else(root, path):
    root.put("a", "x")
    with pytest.raises(SecretsManagementError) as raised:
        root.get(path)
    assert raised.value.reason == "invalid"


def test_errors_have_a_class_and_lead_to_their_audit_record(connect, root, token):
    reader = token("read", path="app/*")
    for options, path, kind, status in [
        ({}, "app/missing", SecretNotFoundError, 404),
        ({}, "other", holdfast.AccessDeniedError, 403),
        ({"environment": "production"}, "app/a", holdfast.EnvironmentViolationError, 403),
    ]:
        with pytest.raises(kind) as raised:
            connect(token=reader, **options).get(path)
        error = pickle.loads(pickle.dumps(raised.value))
        assert (type(error), error.status, str(error)) == (kind, status, str(raised.value))
        assert path in [record.subject for record in root.audit.query(request_id=error.request_id, all_environments=True)]


@pytest.mark.parametrize(("status", "words"), [(501, "does not support this call"), (409, "HTTP status 409")])
def test_an_error_without_detail_still_says_something(status, words):
    assert words in str(from_problem({"status": status, "reason": "fault", "detail": ""}, None))


def test_a_watch_resumes_after_a_broken_connection(connect, root, relay):
    start = root.put("app/before", "x").index
    with contextlib.closing(connect(relay.address).watch("app", after=start)) as changes:
        root.put("app/one", "x")
        assert next(changes).path == "app/one"
        relay.cut()
        root.put("elsewhere", "x")
        root.put("app/two", "x")
        root.delete("app/one")
        relay.is_down = False
        seen = [next(changes), next(changes)]
    assert [(change.path, change.change) for change in seen] == [("app/two", "put"), ("app/one", "delete")]
