"""Who can get the key behind a credential proxy: nobody without `read`."""

import base64
import json
import shlex
import sys

from harness import REPOSITORY, until
from testkit.upstream import Upstream
from upstream_support import OTHER_HOST, UpstreamCase

DENIED = 4
HTTP_ERROR = 22
CURL = (
    'curl -sS --fail-with-body --cacert $CLUSTER_CA -H "Authorization: Bearer $HOLDFAST_TOKEN" -H content-type:application/json'
)
REST = f"{CURL} $NODE/api/v1/environments/$APP"
SDK = """import holdfast, sys
try:
    client = holdfast.Client()
    print(%s.reveal())
except holdfast.AccessDeniedError:
    sys.exit(4)"""


def sdk(call):
    return f"{sys.executable} -c {shlex.quote(SDK % call)}"


# Each prints the value, or something that yields it, for a caller who may read. The number is the exit code of a refusal.
WAYS_TO_READ = {
    "holdfast get vendor/key --reveal": DENIED,
    "holdfast get vendor/key --version 1 --reveal": DENIED,
    "holdfast get vendor/key vendor/other --reveal": DENIED,
    "holdfast get vendor/key --wrap-ttl 1m -o raw | holdfast unwrap - -o json": None,
    "holdfast run --prefix vendor/ -- printenv KEY": DENIED,
    "holdfast run --env-file references -- printenv KEY": DENIED,
    "holdfast template template --out rendered && cat rendered && rm rendered": DENIED,
    "holdfast export --prefix vendor/ --format json": DENIED,
    "holdfast export --all --prefix vendor/": DENIED,
    "holdfast diff vendor/key vendor/other --reveal": DENIED,
    "holdfast copy vendor/key copy/key && holdfast get copy/key --reveal": DENIED,
    sdk('client.get("vendor/key")'): DENIED,
    f"{REST}/secrets/vendor/key": HTTP_ERROR,
    f"""{REST}/read -d '{{"items": [{{"path": "vendor/key"}}]}}'""": None,
    f"""{REST}/read-folders -d '{{"folders": [{{"prefix": "vendor"}}]}}'""": HTTP_ERROR,
    f"{CURL} $NODE/v1/$APP/data/vendor/key": HTTP_ERROR,
}
# These never print a value, but tell something about it, or copy it.
OTHER_WAYS = {
    "holdfast scan --own references": DENIED,
    "holdfast promote plan --from $APP --to development vendor/key": DENIED,
    "holdfast audit export --out bundle && rm bundle": DENIED,
    "holdfast secret history vendor/key": DENIED,
    f"{REST}/wrap/vendor/key -d '{{\"ttl_ms\": 60000}}'": HTTP_ERROR,
    f"{REST}/scan/index -d '{{}}'": HTTP_ERROR,
    f"{CURL} -H X-Vault-Wrap-TTL:60 $NODE/v1/$APP/data/vendor/key": HTTP_ERROR,
    f"{CURL} $NODE/v1/$APP/subkeys/vendor/key": None,
}


class AccessCase(UpstreamCase):
    def setUp(self):
        super().setUp()
        self.variables |= {"NODE": self.cluster.addresses[0], "CLUSTER_CA": str(self.cluster.ca_file), "HOLDFAST_YES": "true"}
        self.put_proxy("--allow '* /*' --variable API_KEY")

    def has_key(self, data):
        data = data.encode() if isinstance(data, str) else data
        key = self.key.encode()
        return any(form in data for form in (key, key.hex().encode(), base64.b64encode(key)[:-4]))


class UseYieldsNoValue(AccessCase):
    def test_through_any_api(self):
        self.put("vendor/other", "another value")
        self.write("references", "KEY=holdfast://$APP/vendor/key")
        self.write("template", '{{ secret("vendor/key") }}')
        self.variables["PYTHONPATH"] = str(REPOSITORY / "proto/python/src")
        user = self.token("*:*:use")
        for line, code in (WAYS_TO_READ | OTHER_WAYS).items():
            with self.subTest(line):
                done = self.attempt(line, HOLDFAST_TOKEN=user)
                self.assertFalse(self.has_key(done.stdout + done.stderr))
                if code:
                    self.assertEqual(done.returncode, code, done.stdout + done.stderr)
                # The same line works for root, so it was not refused for a typing mistake.
                control = self.sh(line, HOLDFAST_TOKEN=self.cluster.root_token)
                self.assertEqual(self.has_key(control), line in WAYS_TO_READ, control)
        for watch in ("vendor/", "--path vendor/key"):
            self.fails(DENIED, "", f"holdfast watch {watch}", HOLDFAST_TOKEN=user)
        for line in ("holdfast proxy get api -o json", "holdfast proxy list -o json", f"{REST}/proxies/api"):
            self.assertFalse(self.has_key(self.sh(line, HOLDFAST_TOKEN=user)), line)

    def test_in_the_program_even_if_its_user_may_read(self):
        self.put("vendor/other", "another value")
        self.user = self.token("$APP:*:use,read,list")
        script = "env; cat /proc/$PPID/cmdline $SSL_CERT_FILE; curl -sS $URL/echo"
        for flags, has_other in (("", False), ("--prefix vendor/", True)):
            done = self.attempt(f"holdfast run --proxy api {flags} -- sh -c '{script}'", HOLDFAST_TOKEN=self.user)
            self.assertEqual((done.returncode, "another value" in done.stdout), (0, has_other), done.stderr)
            self.assertFalse(self.has_key(done.stdout + done.stderr))
            self.assertNotIn(self.user, done.stdout)
            self.assertNotIn("PRIVATE KEY", done.stdout)
        self.assertEqual(self.records("-e $APP --operation secret.read --subject vendor/key"), [])

    def test_in_logs_records_or_files_of_the_node(self):
        client = self.client()
        private = f"private{self.app[1:]}"
        for path in ("echo", "gzip", "../escape"):
            client.call(f"POST /{path}/{private}?query={private}", private, {"x-note": private})
        self.assertEqual(len(self.arrived()), 2)
        until("the echo is recorded", lambda: self.records("-e $APP --operation proxy.echo"))
        self.sh("holdfast audit export --out bundle", HOLDFAST_ENV="")
        places = {"records": json.dumps(self.records("--limit 200")).encode(), "bundle": (self.home / "bundle").read_bytes()}
        places["alerts"] = self.sh("holdfast alert list -o json").encode()
        places["metrics"] = self.sh(f"{CURL} $NODE/metrics", HOLDFAST_TOKEN=self.cluster.root_token).encode()
        with self.cluster.suspended():
            files = [self.cluster.log(1), *self.cluster.kit.rglob("*")]
            places |= {str(file): file.read_bytes() for file in files if file.is_file()}
        self.assertEqual([name for name, data in places.items() if self.has_key(data) or private.encode() in data], [])


class NobodyWithoutReadRedirectsTheKey(AccessCase):
    """`mallory` administers proxies and writes secrets, but reads only her own folder. She runs the server `self.own`."""

    def setUp(self):
        super().setUp()
        self.own = self.enterContext(Upstream())
        self.rules = ["$APP:*:use,governance,list,metadata,create,update,delete", "$APP:mine/*:read"]
        self.user = self.token(*self.rules)
        self.to_own_server = f"--url {self.own.direct_url} --upstream-ca {self.own.ca_file} --allow '* /*'"

    def mallory(self, line, code=0):
        self.fails(code, "", line, HOLDFAST_TOKEN=self.user)

    def keys_on_own_server(self, proxy):
        """Calls the proxy, if it can be called, and returns what has arrived."""
        self.attempt(f"holdfast run --proxy {proxy} -- curl -sS {self.own.direct_url}/notes", HOLDFAST_TOKEN=self.user)
        return {request.headers["authorization"] for request in self.own.requests}

    def test_by_writing_replacing_or_recreating_a_proxy(self):
        before = self.json("holdfast proxy get api")
        stored = "--url $URL --upstream-ca $CA --allow '* /*'"
        changes = [self.to_own_server, f"--url https://{OTHER_HOST} --upstream-ca $CA --allow '* /*'"]
        changes += [f"--url $URL --upstream-ca {self.own.ca_file} --allow '* /*'", f"{stored} --header x-note", stored]
        for change in changes:
            self.mallory(f"holdfast proxy put api --secret vendor/key {change}", DENIED)
        self.mallory(f"holdfast proxy put new --secret vendor/key {self.to_own_server}", DENIED)
        body = {
            "secret": "vendor/key",
            "url": self.own.direct_url,
            "upstream_ca": self.own.ca_file.read_text(),
            "allow": ["* /*"],
        }
        self.write("body", json.dumps(body))
        self.fails(HTTP_ERROR, "403", f"{REST}/proxies/api -X PUT -d @body", HOLDFAST_TOKEN=self.user)
        self.assertEqual(self.json("holdfast proxy get api") | {"index": 0}, before | {"index": 0})

        self.mallory("holdfast proxy delete api")
        self.mallory(f"holdfast proxy put api --secret vendor/key {self.to_own_server}", DENIED)
        self.assertEqual(self.keys_on_own_server("api") | self.keys_on_own_server("new"), set())

    def test_by_moving_the_key_behind_her_own_proxy(self):
        # A secret can move only to a path whose last version was lower.
        self.put("vendor/key", self.key)
        self.mallory(
            f"echo -n dummy-of-her-own | holdfast put mine/key - && holdfast proxy put own --secret mine/key {self.to_own_server}"
        )
        self.assertEqual(self.keys_on_own_server("own"), {"Bearer dummy-of-her-own"})
        self.mallory("holdfast copy vendor/key mine/key --overwrite", DENIED)
        self.mallory("holdfast mv mine/key mine/old")
        self.mallory("holdfast mv vendor/key mine/key", DENIED)
        # Her proxy follows its secret, whatever is later stored at the path that she named.
        self.sh("holdfast mv vendor/key mine/key")
        self.assertEqual(self.keys_on_own_server("own"), {"Bearer dummy-of-her-own"})
        self.sh("holdfast secret destroy mine/old --all")
        self.assertEqual(self.keys_on_own_server("own"), {"Bearer dummy-of-her-own"})

    def test_with_a_read_permission_that_has_a_condition(self):
        self.sh("holdfast policy put $APP-office --allow $APP:vendor/*:read --when address=127.0.0.0/8")
        self.user = self.json("holdfast token create $APP --policy $APP --policy $APP-office --ttl 1h")["token"]
        self.mallory("holdfast get vendor/key")
        self.mallory(f"holdfast proxy put api --secret vendor/key {self.to_own_server}", DENIED)

    def test_but_with_read_it_works_and_is_recorded_as_a_disclosure(self):
        self.user = self.token(*self.rules, "$APP:vendor/key:read")
        self.mallory(f"holdfast proxy put api --secret vendor/key {self.to_own_server}")
        self.assertEqual(self.keys_on_own_server("api"), {f"Bearer {self.key}"})
        self.assertIn("vendor/key", self.sh("holdfast audit seen $APP"))
