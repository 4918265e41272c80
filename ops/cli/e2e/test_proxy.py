"""The credential proxy as programs meet it. cluster-tests/clients has gh and the vendors' SDKs."""

import base64
import gzip
import json
import os
import random
import shlex
import ssl
import subprocess
import sys
from urllib.parse import quote

from harness import Cluster, until
from testkit.upstream import HOST, Reply, Upstream, event_reply
from upstream_support import CALLS_MAX, OTHER_HOST, UpstreamCase, shared_vendor

SEED = int(os.environ.get("HOLDFAST_TEST_SEED", "1"))
OK = (200, None)
NO_RULE = (403, "proxy-rule")
UPSTREAM_FAILED = (502, "upstream-failed")
URLLIB = """import json, os, pathlib, urllib.request
for line in urllib.request.urlopen(os.environ["BASE"] + "/stream"):
    print(line.decode())
    pathlib.Path("seen").touch()
url = os.environ["BASE"] + "/pages"
while url:
    response = urllib.request.urlopen(url)
    print(json.load(response)[0]["name"])
    url = response.headers.get("link", "").partition(">")[0][1:]"""


class Programs(UpstreamCase):
    def setUp(self):
        super().setUp()
        self.vendor.routes["/stream"] = lambda _: event_reply(self.stream_after("seen", ["Hello"], ["world"]))

    def assert_each_call_has_the_key_and_a_record(self, authorization):
        self.assertEqual(
            {tuple(request.headers.get_all("authorization")) for request in self.vendor.requests}, {(authorization,)}
        )
        self.assertEqual(len(self.uses()), len(self.vendor.requests))
        self.assertEqual(self.vendor.dead_end.requests, [])

    def git_backend(self, request):
        variables = {"PATH": os.environ["PATH"], "GIT_PROJECT_ROOT": str(self.home / "hosted"), "GIT_HTTP_EXPORT_ALL": "1"}
        variables |= {"REQUEST_METHOD": request.method, "PATH_INFO": request.path, "REMOTE_USER": "ana"}
        variables |= {"QUERY_STRING": request.target.partition("?")[2], "CONTENT_TYPE": request.headers.get("content-type", "")}
        variables |= {f"HTTP_{name.upper().replace('-', '_')}": value for name, value in request.headers.items()}
        done = subprocess.run(["git", "http-backend"], env=variables, input=request.body, capture_output=True, check=True)
        head, _, body = done.stdout.partition(b"\r\n\r\n")
        return Reply(body, headers=[line.split(": ", 1) for line in head.decode().splitlines()])

    def test_curl_streams_uploads_and_downloads(self):
        self.put_proxy("--allow '* /*' --variable API_KEY")
        upload = random.Random(SEED).randbytes(1_200_000)
        (self.home / "upload").write_bytes(upload)
        output = self.output("""curl -sSfN $URL/stream | while read -r line; do echo $line; touch seen; done
            curl -sSf -H "Authorization: Bearer $API_KEY" "$URL/large?bytes=300000" | wc -c
            curl -sSf -o /dev/null -T upload $URL/sized; curl -sSf -o /dev/null -T - $URL/chunked < upload
            curl -sSfI $URL/pages -w '%header{content-length} %header{holdfast-record}' -o /dev/null""")
        record = max(use["seq"] for use in self.uses())
        self.assertEqual(output.split(), ["Hello", "world", "300000", "29", str(record)])
        self.assertEqual([request.body == upload for request in self.vendor.requests if request.method == "PUT"], [True] * 2)
        self.assert_each_call_has_the_key_and_a_record(f"Bearer {self.key}")

    def test_urllib_streams_and_gets_a_second_page_by_https_proxy_and_by_the_base_url(self):
        self.put_proxy("--allow 'GET /*'")
        for base in ("$URL", "$HOLDFAST_PROXY_URL_API"):
            output = self.output(f"rm -f seen; BASE={base} {sys.executable} -c {shlex.quote(URLLIB)}")
            self.assertEqual(output.split(), ["Hello", "world", "item-1", "item-2"])
        self.assert_each_call_has_the_key_and_a_record(f"Bearer {self.key}")

    def test_git_clones_and_pushes_and_shows_the_rule_that_is_missing(self):
        self.vendor.routes["/shop.git/"] = self.git_backend
        # Above 1 MiB, git sends a probe and then streams the pack.
        (self.home / "data").write_bytes(random.Random(SEED).randbytes(1_200_000))
        self.sh("git init -q --bare -b main hosted/shop.git; git config --global user.name a; git config --global user.email a@b")
        fetch = "--basic x-access-token --allow 'GET /shop.git/info/refs' --allow 'POST /shop.git/git-upload-pack'"
        self.put_proxy(f"{fetch} --allow 'POST /shop.git/git-receive-pack'")
        self.output("""git clone -q $URL/shop.git one; cd one; cp ../data .; git add data; git commit -qm data
            git push -q origin HEAD:main; cd ..; git clone -q $URL/shop.git two; cmp data two/data""")
        self.assertIn("--allow 'GET /other.git/info/refs'", self.output("! git clone -q $URL/other.git 2>&1"))

        self.put_proxy(fetch)
        push = self.run_program("cd two; git commit -qm more --allow-empty; git push -q")
        self.assertNotEqual(push.returncode, 0)
        self.assertIn("--allow 'POST /shop.git/git-receive-pack'", push.stderr)
        login = base64.b64encode(f"x-access-token:{self.key}".encode()).decode()
        self.assert_each_call_has_the_key_and_a_record(f"Basic {login}")

    def test_another_host_is_tunnelled_through_the_existing_proxy_and_gets_no_key(self):
        self.put_proxy()
        line = f"curl -sSf https://{OTHER_HOST}/other"
        gateway = f"http://{self.vendor.gateway.address}"
        self.output(line, HTTPS_PROXY=gateway, https_proxy=gateway, SSL_CERT_FILE=str(self.vendor.ca_file))
        self.assertEqual([request.headers["authorization"] for request in self.vendor.requests], [None])
        self.assertNotEqual(self.run_program(line).returncode, 0)
        self.assertIn(f"CONNECT {OTHER_HOST}:443 ", self.vendor.dead_end.requests[0])
        self.assertEqual(self.uses(), [])


class PeersMistakes(UpstreamCase):
    """One test for each mistake that another credential proxy has shipped."""

    def test_dot_segments_do_not_escape_a_rule_in_any_spelling(self):
        self.put_proxy("--allow 'GET /public/*'")
        escapes = ["../", "%2e%2e/", ".%2E/", "..%2f", "%2e%2e%2f", "%252e%252e/", "..\\", "..%5c", "..;/", "./../", "a/../../"]
        for client in self.both_clients():
            for escape in escapes:
                self.assertIn(client.call(f"GET /public/{escape}admin").status, (400, 403), escape)
            self.assertEqual(client.call("GET /public/v1..2/.well-known?up=../..").outcome, OK)
        self.assertEqual(self.arrived(), ["GET /public/v1..2/.well-known?up=../.."] * 2)

    def test_an_encoded_slash_passes_if_the_raw_and_the_decoded_path_match(self):
        self.put_proxy("--allow 'GET /*' --allow 'PUT /users/*/name'")
        for client in self.both_clients():
            self.assertEqual(client.call("GET /@scope%2fname").outcome, OK)
            self.assertEqual(client.call("PUT /users/ana%2fkeys/name").outcome, NO_RULE)
            self.assertEqual(client.call("PUT /users%2fana/name").outcome, NO_RULE)
        self.assertEqual(self.arrived(), ["GET /@scope%2fname"] * 2)

    def test_the_placeholder_is_never_substituted_and_one_header_has_the_key(self):
        self.put_proxy("--allow '* /*' --header x-api-key --variable API_KEY")
        client = self.client()
        placeholder = client.variables["API_KEY"]
        headers = {"x-api-key": placeholder, "authorization": f"Bearer {placeholder}", "x-note": placeholder}
        self.assertEqual(client.call(f"POST /notes?q={quote(placeholder)}", placeholder, headers).outcome, OK)
        (request,) = self.vendor.requests
        self.assertEqual([request.query["q"], request.body.decode(), request.headers["x-note"]], [placeholder] * 3)
        self.assertEqual([header for header in request.headers.items() if self.key in header[1]], [("x-api-key", self.key)])
        self.assertEqual([request.headers.get_all("x-api-key"), request.headers["authorization"]], [[self.key], None])

    def test_trace_is_refused_although_every_method_is_allowed(self):
        self.put_proxy()
        for client in self.both_clients():
            for method in ("TRACE", "trace"):
                self.assertIn(client.call(f"{method} /echo").status, (400, 403, 405))
            overrides = dict.fromkeys(("x-http-method-override", "x-http-method", "x-method-override"), "TRACE")
            self.assertEqual(client.call("POST /notes", headers=overrides).outcome, OK)
        self.assertEqual(self.arrived(), ["POST /notes"] * 2)
        self.assertNotIn("TRACE", "".join(request.headers.as_string() for request in self.vendor.requests))

    def test_compression_does_not_defeat_masking(self):
        self.put_proxy()
        packed = gzip.compress(self.key.encode())
        self.vendor.routes["/transfer"] = lambda _: Reply([packed], headers=[("transfer-encoding", "gzip")])
        self.vendor.routes["/twice"] = lambda _: Reply(packed, headers=[("content-encoding", e) for e in ("identity", "gzip")])
        client = self.client()
        for path in ("/gzip", "/transfer", "/twice"):
            self.assertEqual(client.call(f"GET {path}", headers={"accept-encoding": "gzip, br"}).outcome, UPSTREAM_FAILED, path)
        self.assertEqual([request.headers.get_all("accept-encoding") for request in self.vendor.requests], [["identity"]] * 3)

    def test_trailers_are_dropped_and_headers_are_masked(self):
        self.put_proxy()
        headers = [("x-echo", f"key {self.key}"), (f"x-{self.key}", "in the name"), ("trailer", "x-late")]
        self.vendor.routes["/late"] = lambda _: Reply([b"body"], headers=headers, trailers=[("x-late", "after the body")])
        wire = self.output("curl -sSi --raw -H 'TE: trailers' $URL/late")
        self.assertIn("x-echo: key ***", wire.lower())
        self.assertNotIn(self.key, wire.lower())
        self.assertNotIn("after the body", wire)

    def test_no_header_or_target_of_the_caller_picks_the_host(self):
        self.put_proxy()
        names = ("host", "x-forwarded-host", "x-host", "x-original-url", "x-rewrite-url")
        for client in self.both_clients():
            for name in names:
                client.call("GET /notes", headers={name: OTHER_HOST})
            client.call("GET /notes", headers={"forwarded": f"host={OTHER_HOST}"})
            for target in (f"//{OTHER_HOST}/notes", f"/@{OTHER_HOST}/notes", f"/\\{OTHER_HOST}/notes"):
                client.call(f"GET {target}")
            if not client.prefix:
                client.call(f"GET https://{OTHER_HOST}/notes")
        self.assertEqual({request.headers["host"] for request in self.vendor.requests}, {HOST})
        self.assertNotIn(OTHER_HOST, "".join(request.headers.as_string() for request in self.vendor.requests))

    def test_only_verified_https_gets_the_key(self):
        self.fails(2, "https", f"holdfast proxy put api --secret vendor/key --url http://{HOST} --allow 'GET /*'")
        with Upstream() as impostor:
            for trust in ("", f"--upstream-ca {impostor.ca_file}"):
                self.sh(f"holdfast proxy put api --secret vendor/key --url $URL --allow 'GET /*' {trust}")
                response = self.client().call("GET /notes")
                self.assertEqual(response.outcome, UPSTREAM_FAILED)
                self.assertIn("certificate", response.message)
        self.assertEqual(self.arrived(), [])

    def test_the_node_follows_no_redirect(self):
        self.put_proxy()
        client = self.client()
        for location in (f"https://{OTHER_HOST}/notes", "/notes"):
            response = client.call(f"GET /redirect?to={location}")
            self.assertEqual((response.status, response.headers["location"]), (307, location))
        self.assertEqual([request.path for request in self.vendor.requests], ["/redirect"] * 2)

    def test_the_certificate_passes_the_strict_verification_of_python_3_13(self):
        self.put_proxy()
        client = self.client()
        client.tls.verify_flags |= ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN
        self.assertEqual(client.call("GET /notes").outcome, OK)

    def test_the_listener_is_plain_http_on_loopback_and_needs_its_key(self):
        self.put_proxy()
        variables = self.start_program()
        self.assertRegex(variables["HTTPS_PROXY"], r"^http://\w+:[\w-]{20,}@127\.0\.0\.1:\d+/?$")
        address = variables["HTTPS_PROXY"].partition("@")[2].rstrip("/")
        self.fails(56, "407", f"curl -sS --proxy http://holdfast:wrong@{address} $URL/notes")
        self.fails(22, "error: 40", f"curl -sSf http://{address}/wrong/api/notes")
        self.assertEqual(self.arrived(), [])


def encodings(text):
    """The forms that ops/docs/reference/run.md promises to mask, and JSON as Gson and .NET write it."""
    data = text.encode()
    quoted = json.dumps(text)[1:-1]
    forms = [text, text.replace("'", "'\\''"), quote(text, safe=""), data.hex(), data.hex().upper()]
    forms += [quoted, quoted.replace("/", "\\/"), quoted.translate({ord(c): f"\\u{ord(c):04x}" for c in "&<>"})]
    forms += [quoted.translate({ord(c): f"\\u{ord(c):04x}" for c in "&<>'="})]
    forms += [text.translate({ord(c): f"\\u{ord(c):04X}" for c in "&<>'+\""})]
    for encode in (base64.b64encode, base64.urlsafe_b64encode, base64.encodebytes):
        forms += [encode(b"." * before + data + b"." * after).decode() for before, after in ((0, 0), (40, 5), (41, 1))]
    return forms


class Echoes(UpstreamCase):
    def test_the_program_never_gets_a_key_that_is_split_encoded_and_reflected(self):
        for flags in ("", "--basic ana"):
            with self.subTest(flags, seed=SEED):
                self.check_echoes(random.Random(f"{SEED}{flags}"), flags)
        alerts = until("the echo has raised an alert", self.echo_alerts)
        self.assertNotIn(self.key, json.dumps(alerts))

    def test_a_response_without_the_key_is_unchanged_and_raises_no_alert(self):
        self.put_proxy()
        # It ends with what could be the start of the key.
        body = random.Random(SEED).randbytes(200_000) + self.key[:8].encode()
        self.vendor.routes["/data"] = lambda _: Reply(body, 418, headers=[("set-cookie", "a=1"), ("set-cookie", "b=2")])
        response = self.client().call("GET /data")
        self.assertEqual([response.outcome, response.headers.get_all("set-cookie")], [(418, None), ["a=1", "b=2"]])
        self.assertTrue(response.body == body)
        self.assertEqual(self.echo_alerts(), [])

    def test_no_range_splits_the_key_and_an_upload_keeps_its_range(self):
        self.put_proxy()
        self.vendor.routes["/file"] = lambda _: Reply(self.key.encode(), headers=[("accept-ranges", "bytes")])
        names = ("Range", "If-Range", "Request-Range", "Request_Range", "X-Range", "x-ms-range", "x-goog-range", "x-amz-range")
        ordinary = {"content-range": "bytes 0-3/8", "x-date-range": "today"}
        response = self.client().call("PUT /file", "part", dict.fromkeys(names, "bytes=0-9") | ordinary)
        self.assertEqual([response.body, response.headers["accept-ranges"]], [b"***", None])
        (request,) = self.vendor.requests
        self.assertEqual({name.lower(): value for name, value in request.headers.items() if "range" in name.lower()}, ordinary)

    def check_echoes(self, choices, flags):
        self.key = f"""{choices.randbytes(9).hex()}/+&<"'?>~={choices.randbytes(9).hex()}"""
        self.put("vendor/key", self.key)
        self.put_proxy(f"--allow '* /*' {flags}")
        clients = self.both_clients()
        forms = encodings(self.key) + ([base64.b64encode(f"ana:{self.key}".encode()).decode()] if flags else [])
        for form in forms * 2:
            data = f"before {form} after".encode()
            cuts = sorted(choices.sample(range(len(data)), choices.choice([1, 3, len(data)])))
            parts = [data[start:end] for start, end in zip([0, *cuts], [*cuts, None], strict=True)]
            headers = [] if "\n" in form else [(choices.choice(["x-echo", "location", "set-cookie", "link"]), f"a={form}")]
            reply = Reply(parts, choices.choice([200, 401, 500]), headers=headers)
            self.vendor.routes["/reflect"] = lambda _, reply=reply: reply
            response = choices.choice(clients).call("GET /reflect")
            self.assertEqual(response.outcome, (reply.status, None))
            self.assertRegex(response.body, rb"(?s)^before .*\*\*\*.* after$")
            # In base64, every 8 characters of the dots around the key contain "4uL". They need no masking.
            pieces = {form[start : start + 8] for start in range(len(form) - 7)}
            received = response.received.decode("latin-1")
            self.assertEqual([piece for piece in pieces if piece in received and "4uL" not in piece], [], received)

    def echo_alerts(self):
        alerts = self.json("holdfast alert list --limit 1000")["alerts"]
        return [alert for alert in alerts if alert["kind"] == "proxy-echo" and self.app in json.dumps(alert)]


class NextCall(UpstreamCase):
    """A change applies to the next call of a program that keeps running, and keeps its connection."""

    def setUp(self):
        super().setUp()
        self.put_proxy()
        self.program = self.client()
        self.assert_sends(self.key)

    def assert_sends(self, key):
        self.assertEqual(self.program.call("GET /notes").outcome, OK)
        self.assertEqual(self.vendor.requests.pop().headers["authorization"], f"Bearer {key}")

    def assert_refused(self, words):
        response = self.program.call("GET /notes")
        self.assertGreaterEqual(response.status, 400)
        self.assertTrue(response.headers["holdfast-proxy-error"])
        self.assertIn(words, response.message)
        self.assertEqual(self.arrived(), [])

    def test_rotation(self):
        self.put("vendor/key", "dummy-second-version")
        self.assert_sends("dummy-second-version")

    def test_a_key_that_was_pasted_with_whitespace(self):
        for stored in ("dummy-pasted ", "\ufeffdummy-pasted\r\n", "\n\tdummy-pasted\n\n"):
            self.sh("holdfast put vendor/key - --yes", stored)
            self.assert_sends("dummy-pasted")
        self.assertEqual(self.json("holdfast proxy get api")["blocked"], "")

    def test_a_value_that_cannot_be_sent_shows_the_proxy_as_blocked(self):
        for write, why in (
            ("printf 'dummy\\nlines' | holdfast put vendor/key -", "several lines"),
            ("printf dummy | holdfast put vendor/key a=-", "has fields"),
        ):
            self.sh(write)
            self.assert_refused(why)
            (listed,) = json.loads(self.sh("holdfast proxy list -o json", HOLDFAST_TOKEN=self.user))["proxies"]
            self.assertIn("cannot be sent", listed["blocked"])
            self.assertNotIn(why, listed["blocked"])
            self.assertEqual(self.json("holdfast proxy get api")["blocked"], listed["blocked"])
            self.assertIn(why, self.attempt(listed["blocked"].split("`")[1]).stderr)

    def test_a_move_of_the_secret(self):
        self.sh("holdfast mv vendor/key moved/key --yes")
        self.put("vendor/key", "dummy-another-secret")
        self.assert_sends(self.key)

    def test_a_narrower_policy_and_revocation(self):
        self.sh("holdfast policy put $APP --allow $APP:proxy/other:use")
        self.assert_refused(f"{self.app}:proxy/api:use")
        self.sh("holdfast policy put $APP --allow $APP:proxy/api:use")
        self.assert_sends(self.key)
        self.sh("holdfast token revoke --self --yes", HOLDFAST_TOKEN=self.user)
        self.assert_refused("token")

    def test_suspension_by_a_canary(self):
        self.sh("holdfast detect canary create vendor/key; holdfast detect rule update canary --action suspend")
        self.assert_sends(self.key)
        self.assert_refused("suspended")
        self.sh("holdfast detect canary delete vendor/key --yes; holdfast protect lift --principal $APP")
        self.assert_sends(self.key)

    def test_a_seal(self):
        self.sh("holdfast env seal $APP --yes")
        self.assert_refused("sealed")
        self.sh("holdfast env unseal $APP --yes")
        self.assert_sends(self.key)

    def test_deletion_of_the_secret_or_the_proxy(self):
        self.sh("holdfast rm vendor/key --yes")
        self.assert_refused("is deleted: put a new version, or undelete it")
        self.sh("holdfast secret undelete vendor/key")
        self.assert_sends(self.key)
        self.sh("holdfast proxy delete api --yes")
        self.assert_refused("api")

    def test_narrower_rules_or_another_origin(self):
        self.put_proxy("--allow 'GET /other'")
        self.assert_refused("--allow 'GET /notes'")
        self.sh(f"holdfast proxy put api --secret vendor/key --url https://{OTHER_HOST} --upstream-ca $CA --allow '* /*' --yes")
        self.assert_refused(OTHER_HOST)


class Failures(UpstreamCase):
    def test_a_refusal_names_a_rule_that_then_allows_the_call(self):
        self.put_proxy("--allow 'GET /v1/*'")
        line = 'curl -sS --fail-with-body -X DELETE "$URL/v1/files/7?force=1"'
        done = self.run_program(line)
        rule = "--allow 'DELETE /v1/files/7'"
        self.assertEqual([done.returncode, rule in json.loads(done.stdout)["message"], rule in done.stderr], [22, True, True])
        self.assertEqual(self.arrived(), [])
        self.put_proxy(f"{rule} --yes")
        self.output(line)

    def test_the_rate_limit_is_for_each_caller_and_a_new_token_or_run_does_not_reset_it(self):
        self.put_proxy("--allow '* /*' --rate-limit 3/1h")
        client = self.client()
        self.assertEqual([client.call("GET /notes").outcome for _ in range(3)], [OK] * 3)
        again, other = (self.json(f"holdfast token create {name} --policy $APP --ttl 1h")["token"] for name in ("$APP", "$APP-2"))
        for response in (client.call("GET /notes"), self.client(self.start_program(again)).call("GET /notes")):
            self.assertEqual(response.outcome, (429, "proxy-rate-limit"))
            self.assertIn(int(response.headers["retry-after"]), range(1, 3601))
            self.assertRegex(response.message, r"the caller has reached .* 3/1h: try again in (1h|\d+m( \d+s)?)\b")
        self.assertEqual(self.client(self.start_program(other)).call("GET /notes").outcome, OK)
        self.assertEqual(len(self.arrived()), 4)

    def test_a_broken_response_never_looks_complete_and_is_not_sent_again(self):
        self.put_proxy()

        def half_of_the_key():
            yield self.key[:-1].encode()
            raise ConnectionAbortedError

        self.vendor.routes["/half"] = lambda _: Reply(half_of_the_key())
        for base in ("$URL", "$HOLDFAST_PROXY_URL_API"):
            for request in (f"{base}/broken", f"--http1.0 {base}/broken", f"{base}/half"):
                done = self.run_program(f"curl -sSf -d once {request}")
                self.assertNotEqual(done.returncode, 0, request)
                self.assertNotIn(self.key[:12], done.stdout)
        self.assertEqual(len(self.arrived()), len(self.uses()))
        self.assertEqual(self.arrived(), ["POST /broken", "POST /half"] * 2)

    def test_a_request_that_got_no_answer_is_not_sent_again(self):
        self.put_proxy()

        def hang_up(_):
            raise ConnectionAbortedError

        self.vendor.routes["/silent"] = hang_up
        client = self.client()
        # The first call leaves the node a pooled connection, on which HTTP libraries like to retry.
        self.assertEqual([client.call(f"GET /{path}").outcome for path in ("notes", "silent")], [OK, UPSTREAM_FAILED])
        self.assertEqual(self.arrived(), ["GET /notes", "GET /silent"])

    def test_a_broken_upload_never_looks_complete(self):
        self.put_proxy()
        connection = self.client().connection
        connection.putrequest("POST", "/upload")
        connection.putheader("transfer-encoding", "chunked")
        connection.endheaders(b"4\r\nhalf\r\n")
        (request,) = until("the upload has begun", lambda: self.vendor.requests)
        connection.close()
        until("the node has ended the upload", lambda: request.is_complete is not None)
        self.assertFalse(request.is_complete)


class Bounds(UpstreamCase):
    def test_calls_above_the_share_of_a_caller_or_of_the_node_are_refused_without_a_record(self):
        self.put_proxy()
        self.vendor.routes["/hold"] = lambda _: Reply(self.stream_after("release", [b"first"], [b" last"]))
        tokens = [self.json(f"holdfast token create $APP-{number} --policy $APP --ttl 1h")["token"] for number in range(5)]
        *programs, late = [self.start_program(token) for token in tokens]
        held = []
        for program in programs:
            held += [self.client(program).open("GET /hold") for _ in range(CALLS_MAX // 4)]
            self.assert_busy(program)
        self.assert_busy(late)
        self.assertEqual([len(self.arrived()), len(self.uses())], [CALLS_MAX] * 2)
        self.sh("holdfast get vendor/key; touch release")
        self.assertEqual({response.read() for response in held}, {b"first last"})
        self.assertEqual(self.client(late).call("GET /notes").outcome, OK)

    def test_a_program_that_hangs_up_frees_its_calls(self):
        self.put_proxy()
        self.vendor.routes["/hold"] = lambda _: Reply(self.stream_after("release", [b"first"], []))
        self.addCleanup(self.write, "release", "")
        program = self.start_program()
        for client in [self.client(program) for _ in range(CALLS_MAX // 4)]:
            client.open("GET /hold")
            client.connection.close()
        until("a call is accepted", lambda: self.client(program).call("GET /notes").outcome == OK, 20)

    def test_oversized_headers_and_upgrades_are_refused(self):
        self.put_proxy()
        program = self.start_program()
        for headers in ({"x-note": "a" * 70_000}, {"connection": "upgrade", "upgrade": "websocket"}):
            self.assertEqual(self.client(program).call("GET /notes", headers=headers).status, 403)
        self.assertEqual(self.arrived(), [])
        self.assertEqual(self.client(program).call("GET /notes", headers={"x-note": "a" * 30_000}).outcome, OK)

    def assert_busy(self, program):
        response = self.client(program).call("GET /notes")
        self.assertEqual([response.outcome, response.headers["retry-after"]], [(503, "proxy-busy"), "1"])


class IdleTimeout(UpstreamCase):
    def start_cluster(self):
        return self.enterContext(Cluster(1, shared_vendor().node_setting, "limits.proxy_idle_ms=1000"))

    def test_a_silent_server_fails_the_call(self):
        self.put_proxy()
        self.vendor.routes["/hold"] = lambda _: Reply(b"".join(self.stream_after("release", [], [])))
        self.addCleanup(self.write, "release", "")
        response = self.client().call("GET /hold")
        self.assertEqual([response.outcome, "limits.proxy_idle_ms" in response.message], [UPSTREAM_FAILED, True])
