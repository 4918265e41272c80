import asyncio
import dataclasses
import types

import pytest

import holdfast
from servers import eventually

CLAIMS = {
    "iss": "https://token.actions.githubusercontent.com",
    "repository_id": "4711",
    "repository": "acme/shop",
    "ref": "refs/tags/v1",
    "sha": "1f" * 20,
    "actor": "ana",
    "run_id": "9",
    "run_attempt": "2",
    "check_run_id": "31",
}


@pytest.fixture
def shop(root, issuer):
    """A pipeline named like the environment, and identity tokens that it accepts."""
    root.put("app/key", "value")
    options = {
        "issuer": "github",
        "jwks": issuer.jwks,
        "repository_id": 4711,
        "bound_claims": {"ref": ["refs/heads/main", "refs/tags/v*"]},
        "read_folders": ["app"],
        "write_folders": ["deploy/"],
        "hold": 600,
    }
    root.pipelines.put(root.environment, **options)
    return types.SimpleNamespace(name=root.environment, options=options, jwt=lambda **claims: issuer.sign(**CLAIMS | claims))


@pytest.fixture
def ci(connect, cluster):
    """A client as a CI job has it: without a token or an environment."""
    return connect(cluster.addresses, profile=None, environment=None, ca_file=cluster.ca_file)


def test_a_pipeline_keeps_its_proxies_and_a_run_says_how_to_use_them(configured, root, cli, ci, shop, caplog):
    assert root.pipelines.put(shop.name, **shop.options).proxies == []
    root.put("vendor/key", "dummy-key-0123456789")
    cli("proxy", "put", "vendor", "-e", shop.name, "--secret", "vendor/key", "--url", "https://127.0.0.1:1", "--allow", "GET /*")
    assert root.pipelines.put(shop.name, **shop.options, proxies=["vendor"]).proxies == ["vendor"]
    ci.pipelines.begin(shop.name, shop.jwt())
    assert "holdfast pipeline run" in caplog.text


def test_a_run_from_its_pipeline_to_the_end_of_its_hold(connect, ci, shop):
    admin = connect()
    pipeline = admin.pipelines.put(shop.name, **shop.options | {"read_folders": ["/", "app"], "ttl": 300})
    assert pipeline in admin.pipelines.list()
    assert (pipeline.read_folders, pipeline.ttl_ms, pipeline.hold_ms) == (["", "app/"], 300_000, 600_000)

    opened = ci.pipelines.begin(shop.name, shop.jwt())
    run = opened.run
    assert opened.token.reveal() not in repr(opened)
    assert (run.state, run.repository, run.actor, opened.write_folders) == ("running", "acme/shop", "ana", ["deploy/"])
    job = connect(token=opened.token.reveal(), cache_ttl=0)
    written = job.put("deploy/key", "new")
    deployed = job.pipelines.record_deployment(run.id, written.index, "verified")
    assert deployed.deployments == [holdfast.Deployment(written.index, "verified")]

    assert job.pipelines.end(run.id, "failed").state == "held"
    assert job.get("app/key").reveal() == "value"
    assert [one.id for one in admin.pipelines.runs(shop.name, open_only=True)] == [run.id]
    released = admin.pipelines.release(run.id)
    assert released == admin.pipelines.get_run(run.id)
    assert admin.pipelines.runs(shop.name, open_only=True) == []
    with pytest.raises(holdfast.AccessDeniedError):
        job.get("app/key")
    assert None not in dataclasses.astuple(pipeline) + dataclasses.astuple(released), "every field is one that the server sends"
    admin.get("deploy/key")
    assert [record.subject for record in admin.audit.query(accessor=run.accessor, operation="secret.read")] == ["app/key"]

    admin.pipelines.delete(shop.name)
    assert shop.name not in [one.name for one in admin.pipelines.list()]


def test_a_block_gets_a_client_of_the_run_and_its_access_ends_with_the_block(connect, ci, shop, root, tmp_path):
    (tmp_path / "jwt").write_text(shop.jwt() + "\n")
    with ci.pipelines.run(shop.name, tmp_path / "jwt") as job:
        assert job.client.environment == root.environment
        assert job.client.get("app/key").reveal() == "value"
        assert job.token.reveal() not in repr(job)
    assert root.pipelines.get_run(job.run.id).outcome == "succeeded"
    with pytest.raises(holdfast.SecretsManagementError, match="closed"):
        job.client.get("app/key")
    with pytest.raises(holdfast.AccessDeniedError):
        connect(token=job.token.reveal(), cache_ttl=0).get("app/key")


def test_an_exception_fails_the_run_and_reaches_the_caller(ci, shop, root):
    with pytest.raises(ZeroDivisionError), ci.pipelines.run(shop.name, shop.jwt) as job:
        raise ZeroDivisionError
    run = root.pipelines.get_run(job.run.id)
    assert (run.state, run.outcome) == ("held", "failed")
    assert root.pipelines.end(run.id, "failed", hold=False).state == "ended"


def test_an_exit_code_an_interrupt_and_a_cancelled_task_decide_the_outcome(cluster, shop, root):
    for error in (SystemExit(0), SystemExit(1), KeyboardInterrupt()):
        with pytest.raises(type(error)), root.pipelines.run(shop.name, shop.jwt):
            raise error

    async def cancelled():
        async with holdfast.AsyncClient(profile=cluster.profile) as client, client.pipelines.run(shop.name, shop.jwt):
            asyncio.current_task().cancel()
            await asyncio.Event().wait()

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(cancelled())
    assert [run.outcome for run in reversed(root.pipelines.runs(shop.name))] == ["succeeded", "failed", "cancelled", "cancelled"]


def test_a_block_renews_its_token_and_survives_the_end_of_its_run(ci, shop, root, caplog, monkeypatch):
    monkeypatch.setattr("holdfast._api.pipelines._RENEWALS_PER_HEARTBEAT", 2400)
    with ci.pipelines.run(shop.name, shop.jwt) as job:
        eventually(lambda: root.audit.query(accessor=job.run.accessor, operation="token.renew", all_environments=True))
        assert root.pipelines.end(job.run.id, "failed", hold=False).state == "ended"
    assert root.pipelines.get_run(job.run.id).outcome == "failed"
    assert "cannot end" not in caplog.text


def test_an_outage_at_the_end_is_logged_and_keeps_the_error_of_the_block(connect, shop, relay, caplog):
    client = connect(relay.address)
    with pytest.raises(ZeroDivisionError), client.pipelines.run(shop.name, shop.jwt) as job:
        client._api.transport.timeout = 0.05
        relay.cut()
        raise ZeroDivisionError
    assert f"cannot end pipeline run {job.run.id}" in caplog.text


def test_a_lost_response_is_retried_but_an_identity_token_opens_only_one_run(connect, ci, shop, relay):
    client, jwt = connect(relay.address), shop.jwt()
    assert client.pipelines.runs(shop.name) == []
    relay.drops_next_response = True
    opened = client.pipelines.begin(shop.name, jwt)
    assert not relay.drops_next_response
    assert connect(token=opened.token.reveal(), cache_ttl=0).get("app/key").reveal() == "value"
    with pytest.raises(holdfast.AccessDeniedError, match=f"already opened run {opened.run.id}"):
        ci.pipelines.begin(shop.name, jwt)
    with pytest.raises(holdfast.AccessDeniedError, match="the claim ref") as refused:
        ci.pipelines.begin(shop.name, shop.jwt(ref="refs/heads/other"))
    assert "HOLDFAST_TOKEN" not in str(refused.value)
    assert client.pipelines.runs(shop.name) == [opened.run]


def test_runs_are_listed_across_pages(shop, root, monkeypatch):
    monkeypatch.setattr("holdfast._api.pipelines._PAGE_RUNS", 2)
    ids = [root.pipelines.begin(shop.name, shop.jwt).run.id for _ in range(4)][::-1]
    for options, expected in (({"limit": None}, ids), ({"limit": 3}, ids[:3]), ({"before": ids[0]}, ids[1:])):
        assert [run.id for run in root.pipelines.runs(shop.name, **options)] == expected


def test_arguments_that_would_widen_a_pipeline_are_refused(root):
    with pytest.raises(ValueError, match="a folder is empty"):
        root.pipelines.put("a", issuer="github", read_folders=[""])
    with pytest.raises(TypeError, match="lists, not strings"):
        root.pipelines.put("a", issuer="github", read_folders="app/")
    with pytest.raises(ValueError, match="repository_id is empty"):
        root.pipelines.put("a", issuer="github", repository_id="")
    with pytest.raises(ValueError, match="ttl must be positive"):
        root.pipelines.put("a", issuer="github", ttl=0)
