"""The settings of `[http]`, and the session cookies of the web UI."""

import random
import shlex

from harness import until
from proxy_support import PASSWORD, PROXY, PUBLIC_URL, ProxyCase


class ReverseProxy(ProxyCase):
    def recorded_source(self, source, forwarded):
        self.send("GET environments/$APP/secrets/key", source=source, headers={"x-forwarded-for": forwarded})
        records = self.send("GET audit/records?environment=$APP&operation=secret.read")
        return max(records, key=lambda record: record["seq"])["source"]

    def test_only_a_trusted_proxy_can_name_the_client(self):
        self.put("key", "a")
        generator = random.Random(64)
        noise = ["".join(generator.choices('0123456789af.:,[] "\xe9', k=40)) for _ in range(10)]
        for source, forwarded, expected in (
            ("127.0.0.1", "192.0.2.7", "127.0.0.1"),
            ("127.0.0.1", f"192.0.2.7, {PROXY}", "127.0.0.1"),
            (PROXY, "192.0.2.7", "192.0.2.7"),
            (PROXY, "198.51.100.1, 192.0.2.7:4711, 10.9.0.1", "192.0.2.7"),
            (PROXY, "[2001:db8::7]:4711", "2001:db8::7"),
            (PROXY, "192.0.2.7, unknown", PROXY),
            *((PROXY, f"x{forged}, 192.0.2.7", "192.0.2.7") for forged in noise),
        ):
            self.assertIn(expected, self.recorded_source(source, forwarded), forwarded)

    def test_a_token_is_bound_to_the_address_of_the_client_in_both_http_apis(self):
        token = self.json("holdfast token create $APP --policy root --ttl 1h --bind-cidr 192.0.2.0/24")["token"]
        inside, outside = {"x-forwarded-for": "192.0.2.7"}, {"x-forwarded-for": "192.0.2.7, 198.51.100.1"}
        for line, denied in (("GET tokens/self", 401), ("GET /v1/auth/token/lookup-self", 403)):
            self.send(line, token=token, source=PROXY, headers=inside)
            self.send(line, token=token, source=PROXY, headers=outside, status=denied)
            self.send(line, token=token, headers=inside, status=denied)

    def test_paths_work_with_and_without_the_prefix(self):
        for path in ("/", "/ui", "/secrets", "/secrets/", "/secrets/ui"):
            self.send(f"GET {path}", headers={"accept": "text/html"}, status=307)
            self.assertEqual(self.headers["location"], "/secrets/ui/")
        self.assertEqual(len(self.send("GET /secrets/api/v1/audit/records?limit=1")), 1)
        self.assertEqual(self.send("GET /secrets/ui/session")["public_url"], PUBLIC_URL)
        self.send("GET /secretsui/", status=404)

    def test_unusable_settings_are_refused(self):
        for setting, cause in (
            ("public_url=http://holdfast.example", "must start with https://"),
            ("public_url=https://holdfast.example/a?b", "without a user name, query"),
            ("public_url=https://holdfast.example/a/ui/", "leave out /ui"),
            ("public_url=https://holdfast.example/v1", "cannot start with"),
            ("trusted_proxies=nginx", "not an IP address"),
            ("trusted_proxies=0.0.0.0/0", "every client"),
            ("proxy_protocol_from=::/0", "every client"),
        ):
            done = self.attempt(f"holdfastd server --config {self.cluster.config(1)} --check --set http.{shlex.quote(setting)}")
            self.assertTrue(done.returncode != 0 and cause in done.stderr, done.stderr)

    def test_approvers_get_a_link_and_the_grant_stays_with_its_requester(self):
        received, cookies = {"/webhook": [], "/slack": [], "/pagerduty": []}, {}

        def sink(_method, path, body):
            received[path].append(body)
            return 202, {}

        def browse(line, token="", status=200, use="1"):
            headers = {"x-holdfast-ui": use, "cookie": "; ".join(f"{name}={value}" for name, value in cookies.items())}
            answer = self.send(line, token=token, status=status, headers=headers)
            cookies.update(header.split(";")[0].split("=") for header in self.headers.get_all("set-cookie", []))
            return answer

        url = self.serve(sink)
        for kind, more in (("webhook", {}), ("slack", {}), ("pagerduty", {"routing_key": "a" * 32})):
            self.send(f"PUT alert-sinks/{kind}", {kind: {"url": f"{url}/{kind}", **more}, "kinds": ["break-glass"]})
            self.addCleanup(self.send, f"DELETE alert-sinks/{kind}", headers={"holdfast-accept-risks": "safeguard"})
        self.put("key", "a")
        self.sh("holdfast policy put daily --allow $APP:*:list && holdfast policy put $APP --allow $APP:*:read")
        for name in ("ana", "ben", "cleo"):
            self.sh(f"holdfast user create {name} --policy daily --password-file -", PASSWORD)
        ana, ben, cleo = (self.log_in(name)["token"] for name in ("ana", "ben", "cleo"))
        self.sh("holdfast break-glass profile put $APP --requester ana --policy $APP --approver ben,cleo")
        number = self.send("POST break-glass/requests", {"profile": self.app, "reason": "orders are failing"}, token=ana)["id"]
        link = f"{PUBLIC_URL}/ui/#/approvals/break-glass/{number}"
        expected = {"/webhook": f"'url': '{link}'", "/slack": f"<{link}|", "/pagerduty": f"'href': '{link}'"}
        until("every sink has the link", lambda: all(text in str(received[path]) for path, text in expected.items()))

        for approver in (ben, cleo):
            self.send(f"POST break-glass/requests/{number}/approve", {}, token=approver)
        grant = self.send(f"POST break-glass/requests/{number}/activate", {}, token=ana)["token"]
        read = "GET environments/$APP/secrets/key"
        browse("POST /ui/session", ana)
        browse("PUT /ui/session/grant", ana, 403)
        browse("PUT /ui/session/grant", grant)
        browse(read, status=403)
        browse(read, use="grant")
        self.assertIsNone(browse("POST /ui/session", ben)["grant"])
        browse(read, use="grant", status=401)
        self.assertEqual(browse("POST /ui/session", self.log_in("ana")["token"])["grant"]["id"], number)
        self.send(f"POST break-glass/requests/{number}/end", {}, token=ana)
        self.assertIsNone(browse("GET /ui/session")["grant"])
        browse("DELETE /ui/session")
        self.assertEqual(list(cookies.values()), ["", ""])
