import asyncio
import gc
import os
import threading
import time
import warnings
from concurrent.futures import ThreadPoolExecutor

import pytest

import holdfast
from holdfast import _cache, _cache_watch
from servers import eventually


@pytest.fixture
def advance(monkeypatch):
    """Moves the cache's clock forward."""
    real, steps = _cache._now, []
    monkeypatch.setattr(_cache, "_now", lambda: real() + sum(steps))
    return steps.append


def fails(read, kind):
    try:
        read()
    except kind:
        return True
    return False


def background_threads():
    return [thread for thread in threading.enumerate() if thread.name == "holdfast"]


def test_a_value_is_cached_refreshed_in_the_background_and_expires(connect, root, reads, advance):
    root.put("key", "1")
    client = connect(cache_ttl=100, push=False)
    client.get("key")
    root.put("key", "2")
    assert (client.get("key").reveal(), reads("key")) == ("1", 1)
    advance(91)
    assert client.get("key").reveal() == "1"
    eventually(lambda: client.get("key").reveal() == "2", 5)
    assert reads("key") == 2
    root.put("key", "3")
    advance(101)
    assert client.get("key").reveal() == "3"
    root.put("key", "4")
    assert client.get("key", cached=False).reveal() == "4"


def with_post_refused(client):
    """As behind a proxy that allows only GET: the node answers 405 to a method that the watch does not have."""
    runtime = client._api.transport.runtime
    real = runtime.open
    runtime.open = lambda request: real(request._replace(method=request.method.replace("POST", "PUT")))
    return client


def open_watch(client, *paths):
    watch = client._api.cache._watch
    eventually(lambda: watch.named == list(paths) and watch._response)
    return watch


@pytest.mark.parametrize("case", ["named", "POST refused", "too many names"])
def test_changes_deletions_and_moves_are_pushed(connect, root, token, case, monkeypatch):
    capabilities = ["read"] if case == "named" else ["read", "list"]
    client = connect(token=token(*capabilities, path="app/*"), cache_ttl=3600)
    if case == "POST refused":
        with_post_refused(client)
    if case == "too many names":
        monkeypatch.setattr(_cache_watch, "_PATHS_MAX", 2)
    for path in ("app/changed", "app/deleted", "app/moved"):
        root.put(path, "1")
        client.get(path)
    root.put("app/changed", "2")
    eventually(lambda: client.get("app/changed").reveal() == "2")
    root.delete("app/deleted")
    eventually(lambda: fails(lambda: client.get("app/deleted"), holdfast.SecretNotFoundError))
    root.request("POST", f"/environments/{root.environment}/move", json={"from": "app/moved", "to": "app/there"})
    eventually(lambda: fails(lambda: client.get("app/moved"), holdfast.SecretNotFoundError))


@pytest.mark.parametrize("options", [{}, {"emergency": True, "reason": "leaked"}], ids=["ordinary", "emergency"])
def test_a_rotation_is_pushed_to_a_client_with_a_long_ttl(connect, root, token, options):
    root.put("key", "first")
    root.rotation.schedule("key", every="never", generate=True)
    client = connect(token=token("read"), cache_ttl=3600)
    assert client.get("key").reveal() == "first"
    eventually(lambda: root.audit.query(operation="secret.watch"))
    assert client.get("key").reveal() == "first"
    assert root.rotation.rotate("key", **options).version == 2
    rotated = root.get("key").reveal()
    assert rotated != "first"
    eventually(lambda: client.get("key").reveal() == rotated)


def test_a_secret_that_is_read_later_joins_the_watch_without_a_gap(connect, root, token, reads, caplog):
    root.put("a", "1"), root.put("b", "1")
    client = connect(token=token("read"), cache_ttl=3600)
    client.get("a")
    open_watch(client, "a")
    client.get("b"), root.put("b", "2")
    eventually(lambda: client.get("b").reveal() == "2", 8)
    assert (client.get("a").reveal(), reads("a"), caplog.text) == ("1", 1, "")
    assert [record.outcome for record in root.audit.query(operation="secret.watch")] == ["done"] * 2


def test_losing_one_secret_does_not_end_the_pushes_of_another(connect, root, policy):
    root.put("a", "1"), root.put("b", "1")
    name = policy("read")
    client = connect(
        token=root.request("POST", "/tokens", json={"principal": "app", "policies": [name]})["token"], cache_ttl=3600
    )
    client.get("a"), client.get("b")
    open_watch(client, "a", "b")
    root.request(
        "PUT", f"/policies/{name}", json={"rules": [{"environment": root.environment, "path": "a", "capabilities": ["read"]}]}
    )
    eventually(lambda: fails(lambda: client.get("b"), holdfast.AccessDeniedError))
    eventually(lambda: client.get("a") and (watch := client._api.cache._watch) and watch.named == ["a"])
    root.put("a", "2")
    eventually(lambda: client.get("a").reveal() == "2")


def test_without_post_the_watch_needs_list_and_a_warning_names_the_folder(connect, root, token, advance, caplog):
    root.put("app/key", "1")
    client = with_post_refused(connect(token=token("read")))
    client.get("app/key")
    eventually(lambda: "push invalidation is off" in caplog.text)
    assert f"'{root.environment}:app/*:list'" in caplog.text
    for value in "23":
        root.put("app/key", value)
        advance(61)
        assert client.get("app/key").reveal() == value
    assert len(root.audit.query(operation="secret.watch")) == 1


def test_an_outage_is_bridged_for_max_stale_only(connect, root, relay, advance, caplog):
    root.put("key", "1")
    client = connect(relay.address, cache_ttl=100, max_stale=200, push=False)
    client.get("key")
    relay.cut()
    client._api.transport.timeout = 0.1
    advance(250)
    assert client.get("key").reveal() == client.get("key").reveal() == "1"
    assert caplog.text.count("serving key from the cache") == 1
    advance(51)
    with pytest.raises(holdfast.BackendUnavailableError, match=relay.address):
        client.get("key")


def test_an_outage_costs_one_short_wait_even_if_the_login_hangs(connect, root, policy, advance, monkeypatch):
    root.request(
        "POST", "/machines", json={"name": root.environment, "grants": {"policies": [policy("read")], "ttl_ms": 600_000}}
    )
    issued = root.request("POST", f"/machines/{root.environment}/secret-ids", json={})
    (is_up := threading.Event()).set()
    client = connect(login=holdfast.MachineLogin(issued["role_id"], lambda: is_up.wait(30) and issued["secret_id"]), push=False)
    for path in "abcd":
        root.put(path, "1"), client.get(path), root.put(path, "2")
    is_up.clear()
    token = client._api.transport.tokens._token
    token.valid_until, token.is_renewable = 0, False
    advance(61)
    started = time.monotonic()
    for path, wait in zip("abcd", (0.05, 30, 30, 30), strict=True):
        monkeypatch.setattr(_cache, "_STALE_WAIT_SECONDS", wait)
        assert client.get(path).reveal() == "1"
    assert time.monotonic() - started < 10
    is_up.set()
    eventually(lambda: {client.get(path).reveal() for path in "abcd"} == {"2"})


def test_a_child_inherits_an_outage_and_finds_its_end(configured, root, relay, advance):
    root.put("key", "1")
    with holdfast.Client(relay.address, push=False) as client:
        client.get("key"), root.put("key", "2"), relay.cut(), advance(61)
        client._api.transport.timeout = 0.1
        client.get("key")
        client._api.transport.timeout = 10
        with client._api.transport.breaker._mutex:
            if (child := os.fork()) == 0:
                code = 1
                try:
                    assert client.get("key").reveal() == "1"
                    eventually(lambda: client.get("key").reveal() == "2")
                    code = 0
                finally:
                    os._exit(code)
        relay.is_down = False
        assert os.waitpid(child, 0)[1] == 0


def test_no_answer_of_a_proxy_drops_a_value(connect, root, advance):
    async def proxy(_request):
        return answer, b'{"reason": "NotFound"}' if answer == 404 else b"<html>", {}

    root.put("key", "1")
    client = connect(push=False)
    client.get("key")
    client._api.transport.runtime.send, client._api.transport.timeout = proxy, 0.02
    advance(61)
    for answer in (404, 200, 302, 401, 403, 429, 500):
        with pytest.raises(holdfast.BackendUnavailableError if answer == 404 else holdfast.SecretsManagementError):
            client.get("key", cached=False)
        assert client.get("key").reveal() == "1"


@pytest.mark.parametrize("is_refused", [False, True], ids=["named", "POST refused"])
def test_only_heartbeats_that_a_quorum_confirms_restart_max_stale(connect, root, relay, advance, is_refused):
    root.put("key", "1")
    client = with_post_refused(connect(relay.address)) if is_refused else connect(relay.address)
    client.get("key")
    watch = open_watch(client) if is_refused else open_watch(client, "key")
    for _ in range(3):
        advance(200)
        watch._on_heartbeat()
    relay.cut()
    client._api.transport.timeout = 0.05
    assert fails(lambda: client.get("key"), holdfast.BackendUnavailableError) == is_refused
    advance(300)
    assert fails(lambda: client.get("key"), holdfast.BackendUnavailableError)


def test_the_cache_catches_up_after_an_outage(connect, root, relay, advance):
    root.put("key", "1")
    client = connect(relay.address, cache_ttl=100, max_stale=3600, push=False)
    client.get("key")
    relay.cut()
    client._api.transport.timeout = 0.1
    root.put("key", "2")
    advance(101)
    assert client.get("key").reveal() == "1"
    relay.is_down = False
    client._api.transport.timeout = 10
    advance(2)
    eventually(lambda: client.get("key").reveal() == "2")


def test_a_stale_value_does_not_hide_a_sealed_environment_or_an_expired_version(connect, root, advance):
    root.put("short", "1", ttl=1000)
    root.put("key", "1")
    client = connect(cache_ttl=2000, max_stale=9000, push=False)
    client.get("short"), client.get("key")
    root.request("POST", f"/environments/{root.environment}/seal", json={})
    for path in ("short", "key"):
        advance(1001)
        with pytest.raises(holdfast.BackendUnavailableError) as refused:
            client.get(path)
        assert (refused.value.code, refused.value.fields) == ("sealed-environment", {"environment": root.environment})
    root.request("POST", f"/environments/{root.environment}/unseal", json={})


def test_revoking_the_token_empties_the_cache(connect, root, token):
    root.put("key", "1")
    client = connect(token=token("read", "list"), cache_ttl=3600)
    client.get("key")
    eventually(lambda: root.audit.query(operation="secret.watch"))
    client.request("DELETE", "/tokens/self")
    eventually(lambda: fails(lambda: client.get("key"), holdfast.AccessDeniedError))


@pytest.mark.parametrize("is_watching", [True, False])
def test_a_deny_rule_empties_the_cache_although_list_stays_allowed(connect, root, policy, is_watching):
    root.put("key", "1")
    name = policy("read", "list")
    token = root.request("POST", "/tokens", json={"principal": "app", "policies": [name]})["token"]
    client = connect(token=token, cache_ttl=3600)
    client.get("key")
    if is_watching:
        eventually(lambda: root.audit.query(operation="secret.watch"))
    rule = {"environment": root.environment, "path": "*", "capabilities": ["read", "list"]}
    root.request("PUT", f"/policies/{name}", json={"rules": [rule, {**rule, "capabilities": ["read"], "deny": True}]})
    eventually(lambda: fails(lambda: client.get("key"), holdfast.AccessDeniedError))


def test_concurrent_misses_share_one_request(connect, root, reads):
    root.put("key", "1")
    client = connect()
    with ThreadPoolExecutor(16) as pool:
        assert set(pool.map(lambda _: client.get("key").reveal(), range(64))) == {"1"}
    assert reads("key") == 1


def test_a_writer_reads_its_own_write_while_others_fill_the_cache(connect):
    client, done = connect(push=False), threading.Event()
    client.put("key", "0")

    def read():
        while not done.wait(0.001):
            client.invalidate("key")
            client.get("key")

    with ThreadPoolExecutor(3) as pool:
        readers = [pool.submit(read) for _ in range(3)]
        try:
            for _ in range(25):
                assert client.put("key", "x").version == client.get("key").version
        finally:
            done.set()
    assert [reader.result() for reader in readers] == [None] * 3


def test_a_cancelled_read_does_not_fail_those_that_wait_for_it(configured, root):
    async def run():
        async with holdfast.AsyncClient() as client:
            first, second = asyncio.create_task(client.get("key")), asyncio.create_task(client.get("key"))
            await asyncio.sleep(0)
            first.cancel()
            return await second

    root.put("key", "1")
    assert asyncio.run(run()).reveal() == "1"


def test_an_async_client_works_in_one_event_loop_after_another(configured, root):
    client = holdfast.AsyncClient(cache_ttl=3600, push=False)
    for value in "12":
        root.put("key", value)
        assert asyncio.run(client.get("key")).reveal() == value
    asyncio.run(client.close())


def test_parent_and_child_both_get_pushes_after_a_fork(configured, root):
    root.put("key", "1")
    with holdfast.Client(cache_ttl=3600) as client:
        client.get("key")
        eventually(lambda: root.audit.query(operation="secret.watch"))
        # As if another thread held the lock at the moment of the fork.
        client._api.cache._mutex.acquire()
        if (child := os.fork()) == 0:
            code = 1
            try:
                assert client.get("key").reveal() == "1"
                root.put("key", "2")
                eventually(lambda: client.get("key").reveal() == "2")
                client.close()
                code = 0
            finally:
                os._exit(code)
        client._api.cache._mutex.release()
        assert os.waitpid(child, 0)[1] == 0
        root.put("key", "3")
        eventually(lambda: client.get("key").reveal() == "3")
    assert len(root.audit.query(operation="secret.watch")) == 2


def test_closing_or_dropping_a_client_ends_its_threads(configured, root):
    root.put("key", "1")
    with holdfast.Client() as client:
        client.get("key")
        eventually(lambda: root.audit.query(operation="secret.watch"))
        assert background_threads()
    eventually(lambda: not background_threads(), 5)
    with pytest.raises(holdfast.SecretsManagementError, match="closed"):
        client.get("key")
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", ResourceWarning)
        holdfast.Client().get("key")
        eventually(lambda: not background_threads(), 5)
        gc.collect()


def test_closing_a_client_ends_a_watch_in_another_thread(configured, root):
    with ThreadPoolExecutor(1) as pool:
        with holdfast.Client() as client:
            changes = pool.submit(list, client.watch())
            eventually(lambda: client._api.transport.runtime._streams)
        assert changes.result(5) == []


def test_uncached_reads_and_failed_writes_leave_the_fallback_for_an_outage(connect, root, relay):
    root.put("key", "1")
    client = connect(relay.address, push=False)
    client.get("key")
    root.put("key", "2")
    assert client.get("key", cached=False).reveal() == "2"
    relay.cut()
    client._api.transport.timeout = 0.1
    for call in (lambda: client.get("key", cached=False), lambda: client.put("key", "3")):
        assert fails(call, holdfast.BackendUnavailableError)
        assert client.get("key").reveal() == "2"


def test_a_refused_uncached_read_drops_the_cached_value(connect, root):
    root.put("key", "1")
    client = connect(push=False)
    client.get("key")
    root.delete("key")
    assert [
        fails(lambda cached=cached: client.get("key", cached=cached), holdfast.SecretNotFoundError) for cached in (False, True)
    ] == [True, True]


def test_closing_or_dropping_an_async_client_ends_its_thread(configured, root):
    root.put("key", "1")
    for is_closed in (True, False):
        before, client = set(threading.enumerate()), holdfast.AsyncClient()
        asyncio.run(client.get("key"))
        (thread,) = (one for one in set(threading.enumerate()) - before if one.name == "holdfast-io")
        if is_closed:
            asyncio.run(client.close())
        else:
            del client
        eventually(lambda thread=thread: gc.collect() >= 0 and not thread.is_alive())


def test_closing_an_async_client_ends_a_watch_in_another_task(configured, root):
    async def run():
        async with holdfast.AsyncClient() as client:
            change = asyncio.ensure_future(anext(client.watch(), None))
            await asyncio.to_thread(eventually, lambda: root.audit.query(operation="secret.watch"))
        return await change

    assert asyncio.run(run()) is None
