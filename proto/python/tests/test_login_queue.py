"""Pods behind one address log in together, while their Kubernetes API is slow or sheds load."""

import base64
import http.client
import json
import ssl
import subprocess
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from testkit import Cluster

import holdfast

ACCOUNT, SLOTS = "system:serviceaccount:shop:web", 64
PARTS = ({"alg": "RS256"}, {"sub": ACCOUNT, "exp": int(time.time()) + 86400}, "signature")
JWT = ".".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") for part in PARTS)


class Review(BaseHTTPRequestHandler):
    protocol_version, wbufsize = "HTTP/1.1", -1

    def do_POST(self):
        api = self.server
        self.rfile.read(int(self.headers["content-length"]))
        api.connections.add(self.client_address)
        if self.client_address in api.dropped:
            return
        api.arrived.release()
        api.answers.wait()
        status = api.failures.pop() if api.failures else 201
        if status == "disconnect":
            self.close_connection = True
            return
        body = json.dumps({"status": {"authenticated": True, "user": {"username": ACCOUNT, "uid": "1"}}}).encode()
        self.send_response_only(status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Api(ThreadingHTTPServer):
    """A Kubernetes API that accepts every token, and its mount."""

    request_queue_size = 256

    def __init__(self, cluster):
        super().__init__(("127.0.0.1", 0), Review)
        self.cluster, self.mount, self.connections, self.failures = cluster, f"k{self.server_port}", set(), []
        self.dropped = set()
        self.arrived, self.answers = threading.Semaphore(0), threading.Event()
        self.answers.set()
        self.trust = ssl.create_default_context(cafile=cluster.ca_file)
        self.ca, key = (cluster.home / f"{self.mount}.{kind}" for kind in ("pem", "key"))
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=api"
        command += " -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
        subprocess.run([*command.split(), "-out", self.ca, "-keyout", key], check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.ca, key)
        self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        self.write(f"sys/auth/{self.mount}", type="kubernetes")
        self.configure(self.server_port, self.ca)
        self.write(f"auth/{self.mount}/role/web", bound_service_account_names="web", bound_service_account_namespaces="shop")

    def post(self, path, body, headers):
        connection = http.client.HTTPSConnection(self.cluster.address(1), context=self.trust, timeout=60)
        try:
            connection.request("POST", f"/v1/{path}", json.dumps(body), headers)
            return connection.getresponse().status
        finally:
            connection.close()

    def write(self, path, **body):
        assert self.post(path, body, {"x-vault-token": self.cluster.root_token}) < 300

    def configure(self, port, ca):
        host = f"https://127.0.0.1:{port}"
        self.write(f"auth/{self.mount}/config", kubernetes_host=host, kubernetes_ca_cert=ca.read_text(), token_reviewer_jwt=JWT)

    def log_in(self, jwt=JWT):
        return self.post(f"auth/{self.mount}/login", {"role": "web", "jwt": jwt}, {})

    def log_in_by_cli(self, *flags):
        out = self.cluster.home / f"{self.mount}.token"
        self.cluster.run("login", "--issuer", f"{self.mount}.web", "--jwt-file", "-", "--out", out, *flags, stdin=JWT)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """These tests depend on the node's budget of refused logins."""
    with Cluster(1, home=tmp_path_factory.mktemp("pods")) as cluster:
        yield cluster


@pytest.fixture
def api(cluster):
    with Api(cluster) as api:
        yield api
        api.answers.set()
        api.shutdown()


@pytest.fixture
def other(cluster):
    with Api(cluster) as api:
        yield api
        api.shutdown()


def test_pods_wait_for_a_slow_api_and_share_connections(api, other, cluster):
    api.answers.clear()
    with ThreadPoolExecutor(167) as pods:
        statuses = pods.map(api.log_in, [JWT] * 167)
        assert all(api.arrived.acquire(timeout=20) for _ in range(SLOTS))
        assert other.log_in() == 200
        with pytest.raises(RuntimeError):
            api.log_in_by_cli("--timeout", "3s")
        assert len(api.connections) == SLOTS
        api.answers.set()
        assert Counter(statuses) == {200: 167}
    # A request may open a connection just before another one becomes idle.
    assert len(api.connections) < 2 * SLOTS
    assert "deadline passed in the queue" in cluster.log(1).read_text()


def test_an_overloaded_api_causes_no_failed_login(api, cluster):
    api.failures = [429, 503] * 30
    with ThreadPoolExecutor(60) as pods:
        assert Counter(pods.map(api.log_in, [JWT] * 60)) == {503: 60}
    assert api.log_in("invalid") == 400, "it would get 429 if the budget were used up"
    assert "429 Too Many Requests" in cluster.log(1).read_text()
    api.failures = [429, 503]
    api.log_in_by_cli()


@pytest.mark.parametrize("nodes", [1, 3])
def test_the_sdk_keeps_its_connection_and_waits_in_the_queue(api, cluster, relay, nodes):
    login, timeouts = holdfast.JwtLogin(f"{api.mount}.web", JWT), []
    with holdfast.Client([relay.address] * nodes, ca_file=cluster.ca_file, login=login, timeout=30) as client:
        transport = client._api.transport
        send, node = transport.runtime.send, transport.nodes.preferred
        transport.runtime.send = lambda request: timeouts.append(request.timeout) or send(request)
        api.failures = [429, 503]
        client.request("GET", "/tokens/self")
        assert (len(relay._sockets), transport.nodes.preferred, api.failures) == (2, node, [])
        assert timeouts[0] == pytest.approx(30 if nodes == 1 else 20, abs=2)


def test_a_connection_is_reused_until_it_breaks_or_the_mount_changes(api, other):
    assert [api.log_in(), api.log_in(), len(api.connections)] == [200, 200, 1]
    api.failures = ["disconnect"]
    assert api.log_in() == 200
    api.configure(api.server_port, other.ca)
    assert api.log_in() == 503
    api.configure(other.server_port, other.ca)
    assert api.log_in() == 200 and other.connections


def test_a_silently_dropped_connection_fails_no_login(api):
    assert api.log_in() == 200
    api.dropped = set(api.connections)
    assert [api.log_in(), api.log_in(), len(api.connections)] == [200, 200, 2]
