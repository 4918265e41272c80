import json
from datetime import UTC, datetime, timedelta

import pytest

import external_stores
import holdfast
from servers import eventually


@pytest.fixture(scope="module")
def server():
    with external_stores.start("aws") as server:
        yield server


@pytest.fixture
def aws(server, root):
    """The store `aws` in root's environment."""
    facts = server.facts
    root.put("stores/aws", {name: facts[name] for name in ("access_key_id", "secret_access_key")})
    root.stores.put(
        "aws", kind="aws_secrets_manager", endpoint=facts["endpoint"], credential="stores/aws", region=facts["region"]
    )
    yield server
    server.control("DELETE", "/faults")
    for route in root.routes.list():
        root.routes.delete(route.name)


def test_a_store_is_checked_listed_and_deleted(connect, aws):
    client = connect()
    (store,) = client.stores.list()
    assert (store.name, store.kind, store.breaker, store.options["region"]) == ("aws", "aws", "closed", aws.facts["region"])
    assert client.stores.check("aws").ok
    aws.control("POST", "/faults", kind="deny", operations=["GetSecretValue"], count=100)
    check = client.stores.check("aws", prefix="app/")
    assert (check.ok, check.access[0].missing) == (False, ["secretsmanager:GetSecretValue"])
    assert "app/" in check.access[0].policy
    settings = {"kind": "aws", "endpoint": store.address, "credential": "stores/aws", "region": "eu-west-1"}
    with pytest.raises(holdfast.SecretsManagementError) as refused:
        client.stores.put("typo", **settings, kms_keys="a")
    assert (refused.value.status, refused.value.code) == (400, "invalid")
    # Only the option's name was wrong.
    client.stores.put("typo", **settings, kms_key="a")
    client.stores.delete("typo")
    with pytest.raises(holdfast.SecretsManagementError, match="must not contain '/'"):
        client.stores.delete("aws/check")
    client.stores.delete("aws")
    assert client.stores.list() == []


def test_a_push_route_is_planned_and_synced_and_its_drift_is_resolved(connect, aws):
    client = connect()
    options, remote = {"to": "aws", "remote_prefix": f"{client.environment}/"}, f"{client.environment}/db"
    written = client.put("app/db", "ours")
    plan = client.routes.plan("apps", "app/", **options)
    assert ([(one.path, one.remote_name, one.action) for one in plan.items], client.routes.list()) == (
        [("app/db", remote, "create")],
        [],
    )
    assert client.routes.put("apps", "app/", every=timedelta(hours=1), **options).every_ms == 3_600_000
    assert client.routes.wait("app/db", written.version, store="aws").synced_at is not None
    assert (aws.value(remote), client.get("app/db").source) == ("ours", None)

    aws.put(remote, "theirs")
    status = client.routes.check("apps")
    assert (status.state, [(one.path, one.drift) for one in status.problems]) == ("drift", [("app/db", "edited")])
    with pytest.raises(holdfast.SecretsManagementError) as stopped:
        client.routes.wait("app/db", written.version, store="aws")
    assert stopped.value.reason == "drift"
    client.routes.resolve("app/db", keep="theirs")
    assert (client.get("app/db").reveal(), client.get("app/db", version=1).reveal()) == ("theirs", "ours")
    assert [one.state for one in client.routes.copies("app/")] == ["synced"]

    assert client.routes.pause("apps").state == "paused"
    written = client.put("app/db", "later")
    with pytest.raises(holdfast.BackendUnavailableError, match="not yet in sync"):
        client.routes.wait("app/db", written.version, store="aws", timeout=0.1)
    client.routes.resume("apps")
    client.routes.wait("app/db", written.version, store="aws")
    assert aws.value(remote) == "later"
    client.routes.delete("apps", remove_copies=True)
    eventually(lambda: not client.routes.list())
    assert aws.value(remote) is None


def test_a_pulled_value_names_its_store_and_becomes_stale(connect, aws):
    client, started = connect(cache_ttl=0), datetime.now(UTC) - timedelta(seconds=1)
    aws.put(f"{client.environment}/main", json.dumps({"password": "first"}))
    options = {"from_": "aws", "remote_prefix": f"{client.environment}/"}
    client.routes.put("rds", "rds/", every=3600, **options)
    assert client.routes.check("rds").state == "in-sync"
    for secret in (client.get("rds/main").field("password"), client.get_many(["rds/main"])["rds/main"]):
        assert (secret.source.store, secret.source.stale) == ("aws", False) and secret.source.confirmed_at >= started
    with pytest.raises(holdfast.SecretsManagementError) as refused:
        client.put("rds/main", "local")
    assert refused.value.reason == "conflict"
    # The fake, like AWS, has no rotation function for this secret.
    with pytest.raises(holdfast.RotationFailedError, match="did not rotate"):
        client.routes.rotate("rds/main")

    aws.control("POST", "/faults", kind="error", count=10_000)
    client.routes.put("rds", "rds/", every=1, **options)
    eventually(lambda: client.get("rds/main").source.stale, 90)
    assert client.get("rds/main").reveal("password") == "first"


def test_a_store_rotates_a_pulled_secret(connect, aws):
    client = connect()
    remote = f"{client.environment}/main"
    aws.put(remote, "first")
    aws.control("POST", "/rotation", name=remote)
    client.routes.put("rds", "rds/", from_="aws", remote_prefix=f"{client.environment}/")
    client.routes.check("rds")
    assert client.get("rds/main").reveal() == "first"
    assert client.routes.rotate("rds/main").version == 2
    assert client.get("rds/main").reveal() == aws.value(remote) != "first"
    for every, expected in ((timedelta(days=1), 86_400_000), (None, 0)):
        client.routes.schedule_rotation("rds/main", every)
        assert (
            client.request("GET", f"/environments/{client.environment}/store-copies")["copies"][0]["rotate_every_ms"] == expected
        )


@pytest.mark.parametrize(
    ("prefix", "options", "error"),
    [
        ("", {}, ValueError),
        ("app/", {"type": ""}, ValueError),
        ("app/", {"tags": "pci"}, TypeError),
        ("app/", {"tag": ["pci"]}, TypeError),
        ("app/", {"stale_max": 0}, ValueError),
    ],
)
def test_a_mistake_never_widens_a_route(cluster, prefix, options, error):
    with holdfast.Client(profile=cluster.profile, environment="development") as client, pytest.raises(error):
        client.routes.put("apps", prefix, to="aws", **options)
