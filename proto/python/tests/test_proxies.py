import subprocess

import httpx2
import pytest
from testkit.proxies import REMOTE_HOST, ForwardProxy, HAProxy, remote_profile

from holdfast._runtime.http import is_direct, network_error


@pytest.fixture
def proxy(cluster, monkeypatch):
    with ForwardProxy(cluster.addresses[0]) as proxy:
        monkeypatch.setenv("https_proxy", proxy.address)
        monkeypatch.setenv("no_proxy", "example.com")
        yield proxy


def test_https_proxy_applies_to_all_addresses_but_loopback(connect, cluster, proxy, tmp_path):
    remote = f"https://{REMOTE_HOST}:{proxy.target[1]}"
    connect(profile=remote_profile(cluster, tmp_path, remote)).put("key", "1")
    assert proxy.requests[0].startswith(f"CONNECT {REMOTE_HOST}:")
    proxy.status = 403
    assert connect(profile=remote_profile(cluster, tmp_path, remote, *cluster.addresses)).put("key", "2").version == 2


def test_a_request_that_the_proxy_refused_was_not_sent():
    error = network_error(httpx2.ProxyError("403 Forbidden"))
    assert "NO_PROXY" in str(error)
    assert not error.maybe_sent


def test_no_proxy_can_list_networks(monkeypatch):
    monkeypatch.setenv("no_proxy", "example.com, 192.0.2.0/24,2001:db8::/32")
    assert all(map(is_direct, ["192.0.2.7", "2001:db8::7", "127.0.0.2"]))
    assert not any(map(is_direct, ["198.51.100.7", "example.org"]))


def test_calls_and_streams_retry_the_error_pages_of_a_balancer(connect, cluster, tmp_path):
    script = f"(cat client.pem; openssl pkey -in client.key) > {tmp_path}/edge.pem"
    subprocess.run(["sh", "-c", script], cwd=cluster.kit / "node1/tls", check=True)
    lines = [
        "mode http",
        "http-request set-var(proc.turn) var(proc.turn,0),add(1),mod(3)",
        "http-request deny deny_status 502 if { var(proc.turn) -m int 1 }",
        "http-request deny deny_status 503 if { var(proc.turn) -m int 2 }",
        f"server node {cluster.address(1)} ssl ca-file {cluster.ca_file}",
    ]
    with HAProxy(*lines, bind=f"ssl crt {tmp_path}/edge.pem") as balancer:
        client = connect(balancer.url, cache_ttl=0, timeout=60)
        assert client.put("key", "1").version == 1
        assert client.audit.query("key")
