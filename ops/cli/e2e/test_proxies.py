"""Clients behind a forward proxy, and nodes behind HAProxy."""

import base64
import re
import socket

from harness import Case, Cluster, free_ports, until
from proxy_support import BALANCER, ProxyCase
from testkit.proxies import REMOTE_HOST, ForwardProxy, HAProxy, remote_profile


def assert_times_out_with(case, pattern, line, **variables):
    """A client retries until its timeout, and knows a cause only once an attempt has ended. A busy machine gets more time."""
    for seconds in (1, 4, 16, 64):
        done = case.attempt(f"{line} --timeout {seconds}s", **variables)
        case.assertNotEqual(done.returncode, 0)
        if re.search(pattern, done.stderr):
            break
    case.assertRegex(done.stderr, pattern)
    case.assertEqual(done.returncode, 7, done.stderr)
    return done.stderr


class HttpsProxy(Case):
    def setUp(self):
        super().setUp()
        self.proxy = self.enterContext(ForwardProxy(self.cluster.address(1)))
        self.variables["HTTPS_PROXY"] = f"http://ana:hunter%402@{self.proxy.address}"  # holdfast:allow
        self.closed_port = free_ports(1)[0]
        self.reachable, self.firewalled = (
            f"HOLDFAST_CONFIG={remote_profile(self.cluster, self.home, f'https://{REMOTE_HOST}:{port}')} holdfast env list"
            for port in (self.proxy.target[1], self.closed_port)
        )

    def test_the_proxy_gets_its_login_and_reaches_a_node_that_the_client_cannot(self):
        self.sh(self.firewalled)
        self.assertIn(f"CONNECT {REMOTE_HOST}:{self.closed_port} ", self.proxy.requests[0])
        self.assertIn(base64.b64encode(b"ana:hunter@2").decode(), self.proxy.requests[0])

    def test_loopback_and_no_proxy_bypass_it(self):
        self.variables["HOLDFAST_PROXY"] = self.variables["HTTPS_PROXY"]
        self.sh("holdfast env list")
        self.sh(self.reachable, no_proxy=f"example.com, {REMOTE_HOST}")
        self.assertEqual(self.proxy.requests, [])

    def test_a_proxy_that_refuses_hangs_or_is_unusable_does_not_block_a_reachable_node(self):
        for self.proxy.status in (403, 0):
            self.sh(self.reachable, HOLDFAST_PROXY=self.variables["HTTPS_PROXY"])
        for proxy in (f"127.0.0.1:{self.closed_port}", f"socks5://127.0.0.1:{self.closed_port}", "not a URL"):
            self.sh(self.reachable, HOLDFAST_PROXY=proxy)

    def test_a_direct_route_that_never_answers_does_not_block_the_proxy(self):
        self.enterContext(socket.create_server(("127.0.0.1", self.closed_port)))
        self.sh(self.firewalled)

    def test_the_error_names_both_routes_and_no_password(self):
        self.proxy.status = 407
        routes = "through the proxy in HTTPS_PROXY.*requires a valid login.*; directly: nothing listens"
        self.assertNotIn("hunter", assert_times_out_with(self, routes, self.firewalled))


class AccessByAddress(Case):
    """Both routes reach the node, which sees the proxy as 127.0.0.2."""

    def setUp(self) -> None:
        super().setUp()
        self.put("key", "value")
        self.proxy = self.enterContext(ForwardProxy(self.cluster.address(1), source="127.0.0.2"))
        profile = remote_profile(self.cluster, self.home, f"https://{REMOTE_HOST}:{self.proxy.target[1]}")
        self.remote = f"HOLDFAST_CONFIG={profile} HTTPS_PROXY={self.proxy.address} holdfast"
        self.get = f"{self.remote} get $APP/key --token-file token"

    def test_a_token_that_is_bound_to_the_proxy_needs_holdfast_proxy(self) -> None:
        self.sh("holdfast token create $APP --policy root --ttl 1h --bind-cidr 127.0.0.2/32 --out token")
        self.fails(5, "set HOLDFAST_PROXY", self.get)
        self.assertEqual(self.proxy.requests, [])
        self.assertEqual(self.sh(self.get, HOLDFAST_PROXY=self.proxy.address), "value")

    def test_a_rule_for_the_address_of_the_proxy_needs_holdfast_proxy(self) -> None:
        self.sh("holdfast policy put $APP --allow 'development:*:read' --when address=127.0.0.2/32")
        self.sh("holdfast token create $APP --policy $APP --out token")
        self.fails(4, "no rule", self.get)
        self.assertEqual(self.proxy.requests, [])
        self.assertEqual(self.sh(self.get, HOLDFAST_PROXY=self.proxy.address), "value")


class ProxyProtocol(ProxyCase):
    def balancer(self, option, source=BALANCER):
        self.require(HAProxy.is_installed(), "haproxy is not installed")
        # HAProxy reports every client as 192.0.2.7.
        server = f"server node {self.cluster.address(1)} source {source} {option}"
        return self.enterContext(HAProxy("tcp-request connection set-src ipv4(192.0.2.7)", server)).url

    def test_records_have_the_address_that_a_listed_balancer_sends(self):
        self.put("key", "a")
        for option, expected in (
            ("send-proxy", "192.0.2.7"),
            ("", BALANCER),
            ("send-proxy-v2 proxy-v2-options crc32c", "192.0.2.7"),
        ):
            self.sh(f"holdfast get key --addr {self.balancer(option)}")
            records = self.send("GET audit/records?environment=$APP&operation=secret.read")
            self.assertIn(expected, max(records, key=lambda record: record["seq"])["source"], option)

    def test_only_a_listed_balancer_satisfies_a_network_condition(self):
        token = self.json("holdfast token create $APP --policy root --ttl 1h --bind-cidr 192.0.2.0/24")["token"]
        curl = f"curl -s -o /dev/null -w '%{{http_code}}' --cacert {self.cluster.ca_file} -H 'X-Vault-Token: {token}'"
        for url, status in (
            (self.balancer("send-proxy-v2"), "200"),
            (self.balancer("send-proxy-v2", source="127.0.0.1"), "000"),
            (f"-H 'X-Forwarded-For: 192.0.2.7' {self.balancer('')}", "403"),
        ):
            self.assertEqual(self.attempt(f"{curl} {url}/v1/auth/token/lookup-self").stdout, status, url)
        until("the log names the setting", lambda: "add it to http.proxy_protocol_from" in self.cluster.log(1).read_text())


class GatewayErrors(Case):
    def start_cluster(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.stop)
        return cluster

    def balancer(self, *rules):
        self.require(HAProxy.is_installed(), "haproxy is not installed")
        self.sh(f"cd {self.cluster.kit}/node1/tls && (cat client.pem; openssl pkey -in client.key) > ~/edge.pem")
        server = f"server node {self.cluster.address(1)} ssl ca-file {self.cluster.ca_file} alpn h2"
        lines = ("mode http", "retries 0", "log stdout format raw daemon", 'log-format "%ST %HP"', *rules, server)
        return self.enterContext(HAProxy(*lines, bind=f"ssl crt {self.home}/edge.pem alpn h2"))

    def test_an_error_page_is_no_success_for_commands_that_use_the_vault_api(self):
        balancer = self.balancer("http-request deny deny_status 503 if { path_beg /v1/ }")
        self.write("password", "hunter2")
        login = "holdfast login --method ldap --user ana --password-file password"
        self.fails(7, "HTTP status 503", login, HOLDFAST_ADDR=balancer.url)

    def test_calls_and_streams_outlast_a_crash_of_the_node_behind_a_balancer(self):
        balancer = self.balancer()
        self.variables["HOLDFAST_TIMEOUT"] = "5m"
        self.put("first", "before")
        self.spawn("holdfast watch $APP/ --after-seq 1", HOLDFAST_ADDR=balancer.url)
        self.spawn(
            "holdfast run --watch --prefix $APP/ -- sh -c 'echo $FIRST > seen; exec sleep 600'", HOLDFAST_ADDR=balancer.url
        )
        self.expect("log", "/first")
        self.expect("seen", "before")

        self.cluster.kill(1)
        read = self.spawn("holdfast get $APP/first", HOLDFAST_ADDR=balancer.url)
        until("the read gets an error page", lambda: "503 /holdfast.v1.Secrets/Get" in self.requests(balancer))
        assert_times_out_with(self, "HTTP 503", "holdfast watch $APP/", HOLDFAST_ADDR=balancer.url)
        self.cluster.start()
        self.assertEqual(read.wait(), 0, self.read("log"))
        self.put("first", "after")
        self.expect("log", "/first v2")
        self.expect("seen", "after")

    def test_a_session_outlasts_every_answer_of_a_proxy_but_not_its_revocation(self):
        grpc = "200 content-type application/grpc string x hdr server envoy hdr grpc-status"
        page = "content-type text/html string page"
        answers = ["401", "403", f"404 {page}", "410", "500", f"200 {page}", f"{grpc} 7", f"{grpc} 12", f"{grpc} 16"]
        balancer = self.balancer(
            "http-request set-var(proc.answer) query if { path /choose }",
            *(f"http-request return status {text} if {{ var(proc.answer) -m str {n} }}" for n, text in enumerate(answers)),
            "http-response set-header server envoy",
        )
        choose = f"curl -s --cacert {self.cluster.ca_file} {balancer.url}/choose?"
        self.put("key", "cached")
        self.write(".holdfast.toml", 'environment = "development"\nprefixes = ["$APP"]\n')
        token = self.token("development:*:read,list", "vault:token/create:tokens")
        self.variables |= {"HOLDFAST_ADDR": balancer.url, "HOLDFAST_TOKEN": token}
        self.addCleanup(self.attempt, "holdfast session end --timeout 1s")
        self.sh("holdfast session start")
        in_session = "HOLDFAST_TOKEN= holdfast run"
        for number, answer in enumerate(answers):
            self.attempt(f"{choose}{number}")
            self.assertEqual(self.sh(f"{in_session} --timeout 300ms -- printenv KEY"), "cached\n", answer)
            if answer.startswith("404"):
                assert_times_out_with(self, "instead of Holdfast .HTTP 404", "holdfast get $APP/key")

        self.sh(f"{choose}none")
        self.fails(4, "", "holdfast get $APP/key -e production")
        self.sh("holdfast token revoke --self")
        self.fails(5, "cache are wiped", f"{in_session} -- true")

    def requests(self, balancer):
        return (balancer.home / "log").read_text().replace(balancer.url, "")
