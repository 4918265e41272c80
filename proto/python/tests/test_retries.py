import contextlib
import socket
import uuid

import pytest
from testkit import Cluster

import holdfast
from servers import eventually


def test_a_write_whose_response_is_lost_is_made_once(connect, root, relay):
    client = connect(relay.address, cache_ttl=0)
    client.put("key", "1")
    relay.drops_next_response = True
    assert client.put("key", "2", if_version=1).version == 2
    assert not relay.drops_next_response
    assert len(root.history("key")) == 2


def test_a_node_that_hangs_or_disconnects_leaves_time_for_the_others(connect, cluster, relay):
    relay.cut()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        client = connect([f"127.0.0.1:{silent.getsockname()[1]}", relay.address, *cluster.addresses], timeout=3)
        client._api.transport.nodes.preferred = 0
        assert client.put("key", "1").version == 1


def test_an_error_says_whether_the_change_may_have_been_made(connect, relay):
    relay.cut()
    with pytest.raises(holdfast.BackendUnavailableError) as raised:
        connect(relay.address, timeout=0.2).put("key", "1")
    assert not raised.value.outcome_unknown
    assert str(uuid.UUID(raised.value.request_id, version=4)) == raised.value.request_id

    relay.is_down = False
    client = connect(relay.address)
    client.health()
    client._api.transport.timeout = 0.2
    relay.is_down = relay.drops_next_response = True
    with pytest.raises(holdfast.BackendUnavailableError, match="may have been made") as raised:
        client.put("key", "1")
    assert raised.value.outcome_unknown


def test_an_untrusted_certificate_is_a_configuration_error(connect, pki):
    with pytest.raises(holdfast.SecretsManagementError, match="HOLDFAST_CA_FILE") as raised:
        connect(ca_file=pki / "ca.pem", timeout=3600).health()
    assert raised.value.reason == "configuration"


def test_throttled_requests_wait_and_a_sealed_node_is_skipped(tmp_path, cluster):
    with (
        Cluster(1, "limits.requests_per_second=5", "limits.burst=1", home=tmp_path) as other,
        holdfast.Client(profile=other.profile, environment="development") as client,
    ):
        admin = client.request("POST", "/tokens", json={"principal": "app", "policies": ["root"]})["token"]
        with holdfast.Client(profile=other.profile, environment="development", token=admin) as app:
            assert [app.put("key", "x").version for _ in range(4)] == [1, 2, 3, 4]
        client.request("POST", "/seal/seal", json={})
        eventually(lambda: client.request("GET", "/seal")["phase"] == "sealed")
        (tmp_path / "both.pem").write_text(other.ca_file.read_text() + cluster.ca_file.read_text())
        with holdfast.Client(other.addresses + cluster.addresses, profile=cluster.profile, ca_file="both.pem") as both:
            both._api.transport.nodes.preferred = 0
            assert both.request("GET", "/tokens/self")["principal"] == "root"


def test_writes_watches_and_the_cache_survive_the_death_of_the_leader(tmp_path):
    with Cluster(3, home=tmp_path, shipped_defaults=True) as cluster, contextlib.ExitStack() as stack:
        leader = cluster.leader()
        options = {"profile": cluster.profile, "environment": "development", "cache_ttl": 3600, "timeout": 30}
        writer, reader = (stack.enter_context(holdfast.Client(**options)) for _ in range(2))
        writer._api.transport.nodes.preferred = reader._api.transport.nodes.preferred = leader - 1
        changes = stack.enter_context(contextlib.closing(reader.watch(after=writer.put("other", "x").index)))
        writer.put("key", "1")
        assert (next(changes).versions, reader.get("key").reveal()) == ([1], "1")
        cluster.kill(leader)
        assert [writer.put("key", value).version for value in "23"] == [2, 3]
        eventually(lambda: reader.get("key").reveal() == "3")
        assert [next(changes).versions for _ in range(2)] == [[2], [3]]
