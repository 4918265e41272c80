"""A developer with the starter policy uses a project's development secrets, and a proxy in production."""

import sys

from harness import REPOSITORY, Case, Cluster, until
from testkit import Guide
from upstream_support import shared_vendor, vendor_cluster

KEY = "dummy-key-0123456789abcdef"
PROJECT = 'version = 3\nenvironment = "development"\nfolder = "$APP/"\n'
LISTED = PROJECT + 'proxies = ["production:$APP"]\nrequired = ["API_KEY"]\n'
CALL = """sh -c 'curl -sSf -o /dev/null $URL/a; echo "$DB $KEY $API_KEY"'"""


class DeveloperCase(Case):
    def setUp(self):
        super().setUp()
        self.vendor = shared_vendor()
        self.vendor.requests.clear()
        del self.variables["HOLDFAST_ENV"]
        trust = {"SSL_CERT_FILE": str(self.cluster.ca_file), "SSL_CERT_DIR": ""}
        self.variables |= self.vendor.offline_variables | trust | {"URL": self.vendor.url, "CA": str(self.vendor.ca_file)}
        # Another home folder has no saved login.
        self.administrator = self.variables | {"HOME": str(self.home / "administrator")}
        self.write("password", "a dummy password, long enough")
        self.sh("holdfast policy init")

    def log_in(self, policies):
        """From here on, commands use the saved login of a new user."""
        self.sh(f"holdfast user create $APP --policy {policies} --password-file password")
        self.sh("holdfast login $APP --password-file password")


class ProductionProxy(DeveloperCase):
    def start_cluster(self):
        return vendor_cluster()

    def setUp(self):
        super().setUp()
        self.put("db", "local")
        self.put("key", "other")
        self.put("key", KEY, "production")
        self.put("db", "real", "production")
        target = "--url $URL --upstream-ca $CA --allow 'GET /*'"
        self.sh(f"holdfast proxy put $APP -e production --secret $APP/key {target} --variable API_KEY")
        self.sh("holdfast policy put $APP --allow production:proxy/$APP:use")
        self.log_in("developer,$APP")
        self.expected = f"local other holdfast-proxy-{self.app}\n"
        self.addCleanup(self.attempt, "holdfast session end")

    def test_a_program_gets_the_proxy_with_and_without_a_project(self):
        self.assertEqual(self.sh(f"holdfast run --proxy production:$APP -- {CALL}"), f"  holdfast-proxy-{self.app}\n")
        self.write(".holdfast.toml", PROJECT)
        done = self.attempt(f"holdfast run --proxy production:$APP -- {CALL}")
        self.assertEqual([done.stdout, done.stderr], [self.expected, ""])
        self.fails(3, "write ENVIRONMENT:", "holdfast run --proxy $APP -- true")
        self.write(".holdfast.toml", LISTED)
        self.assertEqual(self.sh(f"holdfast run --proxy production:$APP -- {CALL}"), self.expected)
        self.assertEqual([request.headers["authorization"] for request in self.vendor.requests], [f"Bearer {KEY}"] * 3)
        self.assertEqual(self.json("holdfast check")["problems"], [])
        self.assertEqual(self.fails(0, "not exported", "holdfast export").stdout.count("="), 2)
        self.fails(0, "--prefix ignores the proxies", "holdfast export --prefix $APP/")
        self.write("app.py", "import holdfast\nholdfast.load_env()")
        self.sh(f"holdfast run -- {sys.executable} app.py", PYTHONPATH=str(REPOSITORY / "proto/python/src"))
        self.write(".holdfast.toml", PROJECT + 'proxies = ["staging:$APP", "nowhere:$APP"]')
        self.assertIn("1 problem, 1 not verified", self.fails(2, "1 problem", "holdfast check").stdout)

    def test_a_session_uses_the_login_for_a_proxy_of_another_environment(self):
        self.write(".holdfast.toml", 'policies = ["developer"]\n' + LISTED)
        self.sh("holdfast session start")
        self.assertEqual(self.sh(f"holdfast run -- {CALL}"), self.expected)
        self.fails(7, "offline", "holdfast run --offline -- true")
        self.spawn("holdfast run --watch -- sh -c 'curl -sf $URL/$DB; exec sleep 600'")
        until("the first call", lambda: self.vendor.requests[-1].target == "/local")
        self.put("db", "changed")
        until("the second call", lambda: self.vendor.requests[-1].target == "/changed")

    def test_a_session_outlives_a_login_that_its_proxy_needs(self):
        self.write(".holdfast.toml", PROJECT)
        self.sh("holdfast token create $APP --policy developer --ttl 1h --out other", **self.administrator)
        self.sh("holdfast session start --token-file other")
        self.sh("holdfast token revoke --self --yes")
        self.fails(4, "holdfast login", "holdfast run --proxy production:$APP -- true")
        self.sh("holdfast session status; holdfast login $APP --password-file password")
        self.assertEqual(self.sh(f"holdfast run --proxy production:$APP -- {CALL}"), self.expected)

    def test_a_session_without_use_says_how_to_get_it(self):
        self.sh("holdfast proxy put development:$APP --secret $APP/key --url $URL --allow 'GET /*'", **self.administrator)
        self.sh("holdfast policy put $APP-app --allow 'development:*:read,list'", **self.administrator)
        self.sh("holdfast user update $APP --add-policy $APP-app", **self.administrator)
        self.sh("holdfast login $APP --password-file password")
        self.fails(2, "one of that name", "holdfast run --proxy development:$APP,production:$APP -- true")
        self.write(".holdfast.toml", 'policies = ["$APP-app"]\n' + PROJECT)
        self.sh("holdfast session start")
        self.fails(4, "add it to `policies`", "holdfast run --proxy $APP -- true")

    def test_a_token_that_cannot_read_the_project_is_told_what_works(self):
        self.write(".holdfast.toml", LISTED)
        self.sh("holdfast token create --use-only --proxy production:$APP --out agent.token")
        agent = {"HOLDFAST_TOKEN_FILE": "agent.token"}
        self.assertEqual(self.json("holdfast token get --token-file agent.token")["environments"], ["production"])
        alone = f"--no-project --proxy production:{self.app}"
        self.fails(4, alone, "holdfast run -- true", **agent)
        self.sh(f"holdfast run {alone} -- {CALL}", **agent)
        both = f"-e development --proxy production:{self.app}"
        self.fails(4, both, "holdfast run -e production --proxy $APP -- true")
        self.assertEqual(self.sh(f"holdfast run {both} -- {CALL}"), self.expected)
        for flags in "--proxy staging:other", "--bind-env staging":
            self.fails(2, "--bind-env", f"holdfast token create --use-only --proxy production:$APP {flags} -o raw")

    def test_the_commands_that_manage_a_proxy_take_its_environment(self):
        self.variables = self.administrator | {"HOLDFAST_ENV": "development"}
        self.sh("holdfast proxy update production:$APP --secret $APP/db")
        self.assertEqual(self.json("holdfast proxy get production:$APP")["secret"], f"{self.app}/db")
        self.fails(2, "leave out -e", "holdfast proxy delete production:$APP -e staging")
        pipeline = "holdfast pipeline put $APP --issuer github --repository-id 4711 --proxy production:$APP --dry-run"
        pipeline += " --bound-claim ref=main"
        self.fails(2, "its own environment", pipeline)
        self.sh(f"{pipeline} -e production")
        self.fails(2, "its own environment", "holdfast pipeline update $APP --add-proxy production:$APP")
        self.sh("holdfast proxy delete production:$APP")
        self.fails(3, "", "holdfast proxy get $APP -e production")


class ProxyGuide(DeveloperCase):
    def start_cluster(self):
        """The guide changes a starter policy."""
        return Cluster(1, shared_vendor().node_setting)

    def test_the_commands_work_as_they_are_written(self):
        agent = "curl -sSf -d {} $URL/v1/responses"
        guide = Guide("use/proxy.md", {"--url https://api.openai.com": "--url $URL --upstream-ca $CA", "my-agent": agent})
        as_administrator = {"cwd": self.home, "variables": self.administrator}
        output = guide.run("Create a proxy", "Let people use it", stdin=KEY, **as_administrator)
        self.assertIn(guide.blocks("Create a proxy", "text")[0].split("; ")[1].strip(), output)
        self.log_in("developer")
        as_developer = {"cwd": self.home, "variables": self.variables}
        self.assertNotIn("warning", guide.run("Run the agent", "Isolate the agent", **as_developer))
        self.write(".holdfast.toml", PROJECT + guide.blocks("Run the agent", "toml")[0])
        self.put("db", "local")
        self.sh(f"holdfast run -- {agent}")
        self.sh(f"holdfast run --no-project --proxy production:openai -- {agent}", HOLDFAST_TOKEN_FILE="agent.token")
        self.assertEqual([request.headers["authorization"] for request in self.vendor.requests], [f"Bearer {KEY}"] * 3)
        self.assertRegex(guide.run("See who used the key", **as_administrator), rf"USED.*\n{self.app} +v1 +3")
