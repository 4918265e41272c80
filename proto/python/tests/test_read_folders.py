"""`ReadFolders` has the permissions and records of a listing and a batch read, and the SDK loads folders with it."""

import os
import uuid
from pathlib import Path

import pytest

import holdfast
from holdfast import config
from holdfast._transport import Transport


@pytest.fixture
def app(cluster, root):
    """Creates the client of a new token. Each rule is a path with its capabilities."""
    clients = []

    def create(rules, **options):
        name = f"p{uuid.uuid4().hex[:10]}"
        rules = [{"environment": root.environment, "path": path, "capabilities": words.split()} for path, words in rules.items()]
        root.request("PUT", f"/policies/{name}", json={"rules": rules})
        token = root.request("POST", "/tokens", json={"principal": "app", "policies": [name], **options})["token"]
        clients.append(holdfast.Client(profile=cluster.profile, environment=root.environment, token=token, cache_ttl=0))
        return clients[-1]

    yield create
    for client in clients:
        client.close()


@pytest.fixture
def recorded(root):
    """The application's records since the last call, oldest first, and the number of their requests."""
    seen = set()

    def new():
        records = [record for record in reversed(root.audit.query(actor="app")) if record.seq not in seen]
        seen.update(record.seq for record in records)
        records = [record for record in records if record.operation in ("secret.list", "secret.read")]
        facts = [(record.operation, record.subject, record.version, record.outcome, record.reason) for record in records]
        return facts, len({record.request_id for record in records})

    return new


def fill(root, secrets):
    items = [{"path": path, "put": {"value": value}} for path, value in secrets.items()]
    for start in range(0, len(items), 128):
        root.request("POST", f"/environments/{root.environment}/transactions", json={"items": items[start : start + 128]})


def read_folders(client, *folders, **options):
    body = {"folders": [{"prefix": one} if isinstance(one, str) else one for one in folders], **options}
    return client.request("POST", f"/environments/{client.environment}/read-folders", json=body)["folders"]


def outcomes(*pages):
    return {entry["path"]: next(iter(entry.get("result", ["unread"]))) for page in pages for entry in page["entries"]}


def paths_read(facts):
    return sorted(fact[1] for fact in facts if fact[0] == "secret.read")


@pytest.mark.parametrize(
    ("rules", "expected"),
    [
        ({"a/*": "list read"}, {"a/one": "found", "a/sub/two": "found"}),
        ({"a/*": "list"}, {"a/one": "refused", "a/sub/two": "refused"}),
        ({"a/*": "list", "a/one": "read"}, {"a/one": "found", "a/sub/two": "refused"}),
        ({"a/*": "read", "a/sub/*": "list"}, {"a/sub/two": "found"}),
    ],
)
def test_results_and_records_equal_those_of_the_two_calls(root, app, recorded, rules, expected):
    fill(root, dict.fromkeys(["a/one", "a/sub/two", "a/deleted", "ab/outside"], "v"))
    root.delete("a/deleted")
    client = app(rules)
    items = [{"path": path} for path in client.paths("a")]
    results = client.request("POST", f"/environments/{root.environment}/read", json={"items": items})["results"]
    separate, _ = recorded()
    (page,) = read_folders(client, "a")
    assert (outcomes(page), page["next_cursor"], recorded()) == (expected, "", (separate, 1))
    for entry, result in zip(page["entries"], results, strict=True):
        assert entry["result"].get("found", {}).get("value") == result.get("found", {}).get("value")
        assert entry["result"].get("refused") == result.get("refused")


def test_a_refused_listing_reads_nothing(root, app, recorded):
    fill(root, {"a/one": "v", "b/one": "v"})
    client = app({"*": "read", "b/*": "list"})
    for folders in ("a",), ("a", "b"), ("b", "a"):
        with pytest.raises(holdfast.AccessDeniedError):
            read_folders(client, *folders)
        facts, _ = recorded()
        assert (paths_read(facts), facts[-1][3]) == ([], "denied")
    for folders in (), ("b",) * 17:
        with pytest.raises(holdfast.SecretsManagementError, match="1 to 16 folders"):
            read_folders(client, *folders)


def test_pages_are_bounded_and_record_only_what_they_return(root, app, recorded):
    secrets = {f"many/{number:03}": "v" for number in range(260)} | {f"big/{number}": "v" * 100_000 for number in range(3)}
    fill(root, secrets)
    client = app({"*": "list read"})
    folders, sizes, found = [{"prefix": "big"}, {"prefix": "many"}], [], {}
    while folders:
        pages = read_folders(client, *folders)
        assert paths_read(recorded()[0]) == sorted(outcomes(*pages))
        sizes.append([len(page["entries"]) for page in pages])
        found |= outcomes(*pages)
        cursors = [page["next_cursor"] for page in pages]
        folders = [{**folder, "cursor": cursor} for folder, cursor in zip(folders, cursors, strict=True) if cursor]
    assert (sizes, found) == ([[0, 256], [2, 4], [1]], dict.fromkeys(secrets, "found"))
    assert list(outcomes(*read_folders(client, "big", list_rest=True)).values()) == ["found", "found", "unread"]
    assert paths_read(recorded()[0]) == ["big/0", "big/1"]
    # One use for the listing, and one for the reads.
    assert len(config.load("big", client=app({"*": "list read"}, uses_max=2))) == 3


def test_skipped_and_overridden_secrets_are_listed_but_not_read(root, app, recorded):
    fill(root, {"top/db": {"user": "u"}, "top/key": "v", "low/db-user": "v", "low/KEY": "v", "low/api/id": "v", "low/x": "v"})
    pages = read_folders(app({"*": "list read"}), "low", "top", skip_names=["API_ID"], skip_overridden=True)
    assert (len(outcomes(*pages)), paths_read(recorded()[0])) == (6, ["low/x", "top/db", "top/key"])


def test_a_retry_with_the_same_request_id_reads_again(root, app, recorded, monkeypatch):
    fill(root, {"a/one": "v", "b/one": "v"})
    client = app({"*": "list read"})
    request_id = str(uuid.uuid4())
    with monkeypatch.context() as patch:
        patch.setattr("holdfast._transport._request_id", lambda: request_id)
        assert outcomes(*read_folders(client, "a", "b")) == outcomes(*read_folders(client, "a", "b"))
    facts, requests = recorded()
    assert (paths_read(facts), requests) == (["a/one", "a/one", "b/one", "b/one"], 1)


@pytest.fixture
def requests(monkeypatch):
    """The last segment of each request's URL."""
    sent = []
    exchange = Transport._exchange

    async def count(self, request, *args, **options):
        sent.append(request.url.partition("?")[0].rpartition("/")[2])
        return await exchange(self, request, *args, **options)

    monkeypatch.setattr(Transport, "_exchange", count)
    monkeypatch.setattr(os, "environ", dict(os.environ))
    return sent


def test_a_project_is_loaded_in_one_request(root, connect, requests, reads):
    fill(root, {"api/key": "own", "shared/key": "hidden", "shared/host": "h"})
    Path(".holdfast.toml").write_text(f'version = 3\nenvironment = "{root.environment}"\nfolder = "api/"\nshared = ["shared/"]\n')
    client = connect()
    requests.clear()
    assert (client.load_env(), requests) == ({"KEY": "own", "HOST": "h"}, ["read-folders"])
    assert reads("shared/key") == 0


def test_a_folder_is_loaded_in_one_request(root, requests):
    fill(root, {"shop/key": "v"})
    requests.clear()
    assert (config.load("shop", client=root)["KEY"].reveal(), requests) == ("v", ["read-folders"])


def test_a_missing_environment_fails_after_one_request(cluster, requests):
    with holdfast.Client(profile=cluster.profile, environment="missing") as client, pytest.raises(holdfast.SecretNotFoundError):
        config.load("shop", client=client)
    assert requests == ["read-folders"]
