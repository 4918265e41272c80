"""Managing credential proxies, and giving them to developers, coding agents and pipelines."""

import functools
import json

from harness import Case, Cluster
from http_support import request
from pipeline_support import PipelineCase
from testkit.upstream import Upstream

KEY = "dummy-key-0123456789abcdef"
PASSWORD = "a long phrase for the test 47"
# The listener's own base URL, so that the program needs no name resolution.
CALL = """sh -c 'curl -sS --noproxy "*" "$VENDOR_URL/v1/models"'"""


@functools.cache
def vendor_and_cluster():
    vendor = Upstream()
    return vendor, Cluster(1, vendor.node_setting)


class ProxyCase(Case):
    def start_cluster(self):
        self.vendor, cluster = vendor_and_cluster()
        return cluster

    def setUp(self):
        super().setUp()
        self.variables |= self.vendor.offline_variables
        self.target = f"--url {self.vendor.url} --upstream-ca {self.vendor.ca_file} --url-variable VENDOR_URL"
        self.add_proxy()

    def add_proxy(self, name="$APP", environment="development"):
        self.sh(f"holdfast put keys/{name} - -e {environment}", KEY)
        self.sh(f"holdfast proxy put {name} -e {environment} --secret keys/{name} {self.target} --allow 'GET /v1/*'")

    def login(self, name, policy):
        """The variables that make a command run as a new user."""
        self.write("password", PASSWORD)
        self.sh(f"holdfast user create $APP-{name} --policy {policy} --password-file password")
        return {"HOLDFAST_TOKEN": self.sh(f"holdfast login $APP-{name} --password-file password -o raw").strip()}

    def assert_called(self, output):
        self.assertEqual(json.loads(output), {"ok": True})
        self.assertEqual(self.vendor.requests[-1].headers["authorization"], f"Bearer {KEY}")


class Definitions(ProxyCase):
    def test_a_proxy_is_shown_with_its_callers_and_deleted_without_its_secret(self):
        self.assert_called(self.sh(f"holdfast run --proxy $APP -- {CALL}"))
        proxy = self.json("holdfast proxy get $APP")
        self.assertEqual([proxy[name] for name in ("secret", "allow", "use_count")], [f"keys/{self.app}", ["GET /v1/*"], 1])
        self.assertEqual([caller["use_count"] for caller in proxy["callers"]], [1])
        self.assertIn(self.app, [listed["name"] for listed in self.json("holdfast proxy list")["proxies"]])
        shown = self.sh("holdfast proxy get $APP; holdfast proxy list")
        self.assertRegex(shown, r"state +active")
        self.assertNotIn(KEY, shown + json.dumps(proxy))
        for words in "proxy get $APP", "pipeline put a --proxy $APP":
            complete = f"HOLDFAST_COMPLETE=bash _CLAP_COMPLETE_INDEX={len(words.split())} holdfast -- holdfast {words}"
            self.assertEqual(self.sh(complete).split(), [self.app])
        self.sh("holdfast proxy delete $APP")
        self.fails(3, "holdfast proxy list", "holdfast proxy get $APP")
        self.assertEqual(self.sh("holdfast get keys/$APP -o raw").strip(), KEY)

    def test_put_names_what_it_drops_and_update_keeps_the_rest(self):
        widen = "holdfast proxy update $APP --rate-limit 60/1m --add-allow 'POST,PUT /v2/*' --basic bot 2>&1"
        self.assertNotIn("restriction", self.sh(widen))
        self.assertNotIn("restriction", self.sh("holdfast proxy update $APP --allow 'PUT /v2/files' --dry-run 2>&1"))
        proxy = self.json("holdfast proxy get $APP")
        self.assertEqual(
            [proxy[name] for name in ("allow", "rate_limit", "rate_window_ms", "basic_user", "header", "url_variables")],
            [["GET /v1/*", "POST,PUT /v2/*"], 60, 60_000, "bot", "", ["VENDOR_URL"]],
        )
        replace = f"holdfast proxy put $APP --secret keys/$APP --url {self.vendor.url} --allow 'GET /v1/*' --dry-run 2>&1"
        said = self.sh(replace)
        for loss in "dropped: rate_limit", "dropped: upstream_ca", "removed VENDOR_URL", "removed POST,PUT /v2/*":
            self.assertIn(loss, said)
        self.assertEqual(self.json("holdfast proxy get $APP")["rate_limit"], 60)
        self.sh("holdfast proxy update $APP --unset rate-limit --header x-api-key --remove-allow 'GET /v1/*' --yes")
        proxy = self.json("holdfast proxy get $APP")
        self.assertEqual([proxy[name] for name in ("allow", "rate_limit", "basic_user")], [["POST,PUT /v2/*"], 0, ""])

    def test_a_mistake_changes_nothing(self):
        put = f"holdfast proxy put $APP --url {self.vendor.url} --secret keys/$APP"
        self.fails(2, "--allow", put)
        self.fails(2, "such as 60/1m", f"{put} --allow 'GET /*' --rate-limit 0/1m")
        self.fails(2, "cannot be used with", f"{put} --allow 'GET /*' --basic bot --header x-api-key")
        self.fails(2, "not placeholders", f"{put} --allow 'GET /repos/{{owner}}/x'")
        self.fails(3, "does not exist", f"{put}-typo --allow 'GET /*'")
        self.assertEqual(self.json("holdfast proxy get $APP")["allow"], ["GET /v1/*"])

    def test_a_secret_is_named_relative_to_the_project(self):
        self.put("key", KEY)
        self.sh("holdfast init $APP")
        proxy = self.json(f"holdfast proxy put $APP --secret key {self.target} --allow 'GET /*' --yes")
        self.assertEqual(proxy["secret"], f"{self.app}/key")

    def test_a_move_reports_the_proxy_that_follows_the_secret(self):
        self.assertIn(f"the proxy {self.app} follows", self.sh("holdfast secret move keys/$APP keys/$APP-new 2>&1"))
        self.assertEqual(self.json("holdfast proxy get $APP")["secret"], f"keys/{self.app}-new")
        self.assertNotIn("proxy", self.sh("holdfast secret copy keys/$APP-new keys/$APP-copy 2>&1"))
        self.sh("holdfast rm keys/$APP-new --yes")
        self.assertRegex(self.sh("holdfast proxy get $APP"), r"state +blocked: ")

    def test_an_environment_with_a_proxy_is_not_deleted(self):
        self.sh("holdfast env create $APP")
        self.add_proxy(environment="$APP")
        refused = self.attempt("holdfast env delete $APP --destroy-secrets --yes")
        self.assertRegex(refused.stderr, f"proxies.*{self.app}")
        self.sh("holdfast proxy delete $APP -e $APP; holdfast env delete $APP --destroy-secrets --yes")


class Team(ProxyCase):
    def setUp(self):
        super().setUp()
        self.sh("holdfast policy init")

    def test_the_starter_policies_use_proxies_only_outside_production(self):
        self.add_proxy(environment="production")
        agent = {"HOLDFAST_TOKEN": self.sh("holdfast token create $APP-bot --policy use-proxies -o raw").strip()}
        for token in agent, self.login("ana", "developer"):
            self.assert_called(self.sh(f"holdfast run --proxy $APP -- {CALL}", **token))
            self.fails(4, "", "holdfast run -e production --proxy $APP -- true", **token)
            self.fails(4, "", "holdfast proxy update $APP --add-allow 'POST /*'", **token)
        self.fails(4, "", "holdfast get keys/$APP", **agent)
        auditor = self.login("ida", "auditor")
        self.assertIn("can neither use it", self.sh("holdfast proxy get $APP -e production", **auditor))
        findings = self.json("HOLDFAST_ENV= holdfast posture --kind wide-policy,outdated-policy")["findings"]
        self.assertEqual([found for found in findings if found["subject"] in ("use-proxies", "developer", "auditor")], [])

    def test_a_developer_creates_a_token_that_can_only_use_proxies(self):
        self.add_proxy("$APP-2")
        self.add_proxy(environment="production")
        ana = self.login("ana", "developer")
        every, one = (
            {"HOLDFAST_TOKEN": self.sh(f"holdfast token create --use-only {flags} -o raw", **ana).strip()}
            for flags in ("", "--proxy $APP")
        )
        self.assert_called(self.sh(f"holdfast run --proxy $APP-2 -- {CALL}", **every))
        self.assert_called(self.sh(f"holdfast run --proxy $APP -- {CALL}", **one))
        self.assertEqual([call["principal"] for call in self.json("holdfast proxy get $APP")["callers"]], [f"{self.app}-ana"])
        self.assertIn(f"use-only for {self.app}", self.sh("holdfast whoami", **one))
        self.assertEqual(json.loads(self.sh("holdfast proxy list -o json", **one))["proxies"][0]["caller_can_read"], False)
        self.assertNotIn(f"{self.app}-2", self.sh("holdfast proxy list", **one))
        self.fails(4, "use-only", "holdfast run --proxy $APP-2 -- true", **one)
        self.fails(4, "", "holdfast run -e production --proxy $APP -- true", **every)
        for command in "get keys/$APP", "ls", "proxy delete $APP", "token create --read-only":
            self.fails(4, "use-only", f"holdfast {command}", **every)
        reader = self.sh("holdfast token create --read-only -o raw", **ana).strip()
        self.fails(4, "read-only", "holdfast run --proxy $APP -- true", HOLDFAST_TOKEN=reader)
        self.fails(2, "--use-only", "holdfast token create --read-only --proxy $APP", **ana)
        self.fails(2, "cannot be used with", "holdfast token create --use-only --prefix $APP", **ana)

    def test_a_leavers_proxy_is_paused_and_transferred(self):
        ada = self.login("ada", "administrator")
        self.login("ben", "administrator")
        self.sh(f"holdfast proxy put $APP-own --secret keys/$APP {self.target} --allow 'GET /*'", **ada)
        item = f"proxy:development:{self.app}-own"
        self.assertIn(item, self.sh("holdfast offboard $APP-ada"))
        self.assertIn(item, self.attempt("holdfast offboard $APP-ada --revoke --rotate --yes 2>&1").stdout)
        self.sh("holdfast offboard $APP-ada --pause --only proxy --yes")
        self.assertIn("holdfast proxy update", self.sh(f"holdfast run --proxy $APP-own -- {CALL} 2>&1 || true"))
        self.sh("holdfast offboard $APP-ada --transfer-to $APP-ben --yes")
        proxy = self.json("holdfast proxy get $APP-own")
        self.assertEqual((proxy["owner"], proxy["paused"]), (f"{self.app}-ben", True))
        update = "holdfast proxy update $APP-own --secret keys/$APP"
        put = f"holdfast proxy put $APP-own --secret keys/$APP {self.target} --allow 'GET /*'"
        for line in f"{update} --dry-run", f"{put} --dry-run", put:
            self.assertIn(f"resumes the paused proxy, so that calls send the key to {self.vendor.url}", self.sh(f"{line} 2>&1"))
        self.assertNotIn("resumes", self.sh(f"{update} 2>&1"))
        self.assert_called(self.sh(f"holdfast run --proxy $APP-own -- {CALL}"))


class Pipelines(ProxyCase, PipelineCase):
    PUT = "holdfast pipeline put $APP --jwks-file jwks --issuer github --repository-id 4711 --bound-claim 'ref=*'"

    def test_a_pipeline_may_have_only_proxies(self):
        self.assertEqual(self.json(f"{self.PUT} --proxy $APP --hold 1m")["proxies"], [self.app])
        self.assertRegex(self.sh("holdfast pipeline list"), "PROXIES")
        self.sh("holdfast pipeline update $APP --ttl 30m")
        self.assert_called(self.output(f"holdfast pipeline run $APP -- {CALL}"))
        self.assertIn(
            ("secret.use", f"keys/{self.app}"), [(one["operation"], one["subject"]) for one in self.last_run()["records"]]
        )
        self.assertIn(f"proxies: removed {self.app}", self.sh(f"{self.PUT} --prefix $APP/ --yes"))
        self.fails(3, "does not exist", f"{self.PUT} --proxy $APP-typo")

    def test_the_author_needs_use_without_conditions(self):
        author = {"HOLDFAST_TOKEN": self.token("*:*:identities,policies,governance")}
        put = self.PUT.replace("$APP", "$APP-own") + " --proxy $APP"
        self.fails(4, f"may not use proxy/{self.app}", put, **author)
        self.sh("holdfast policy update $APP --add-allow development:proxy/$APP:use --yes --when address=127.0.0.0/8")
        self.fails(4, "only under conditions", put, **author)
        self.sh("holdfast policy update $APP --add-allow development:proxy/$APP:use --yes")
        self.sh(put, **author)

    def test_a_run_cannot_read_the_key_of_its_proxy_in_its_folder(self):
        self.put("key", KEY)
        self.put("host", "example")
        self.assertNotIn("warning", self.sh(f"{self.PUT} --proxy $APP --may-write $APP/ --prefix $APP/ 2>&1"))
        self.sh("holdfast proxy update $APP --secret $APP/key --yes")
        run = {
            "HOLDFAST_TOKEN": request(self.cluster, "POST", f"/api/v1/pipelines/{self.app}/runs", {"jwt": self.jwt()})["token"]
        }
        for command in "get $APP/key", "cp $APP/key $APP/copy", "mv $APP/key $APP/moved":
            self.fails(4, f"it is the key of proxy {self.app}", f"holdfast {command}", **run)
        self.assertEqual(self.sh("holdfast get $APP/host -o raw", **run), "example")
        readers = self.json("holdfast audit access $APP/key --capability read")["entries"]
        self.assertNotIn(f"pipeline/{self.app}", [entry["name"] for entry in readers])
        self.assert_called(self.output(f"holdfast pipeline run $APP -- {CALL}"))

    def test_an_export_withholds_the_key_and_says_how_to_use_the_proxy(self):
        self.put("key", KEY)
        self.put("host", "example")
        self.sh("holdfast proxy update $APP --secret $APP/key")
        self.define("--issuer github --repository-id 4711 --proxy $APP")
        self.write("env", "")
        said = self.output("GITHUB_ACTIONS=true GITHUB_ENV=env holdfast pipeline begin $APP --export github 2>&1")
        self.assertIn("`holdfast pipeline run` serves proxies", said)
        self.assertIn("HOST", self.read("env"))
        self.assertNotIn(KEY, self.read("env") + said)
        self.assert_called(self.sh(f"GITHUB_ACTIONS=true holdfast pipeline run $APP -- {CALL}"))
