"""The audit log separates those who used a key through a proxy from those who saw it."""

import functools
import json
from datetime import UTC, datetime

from audit_support import ConfiguredCluster
from command_support import CommandCase, parse_table
from harness import openssl, until

# isort: split
from testkit.upstream import Upstream


@functools.cache
def own_cluster():
    return ConfiguredCluster(1)


def now():
    return datetime.now(UTC).isoformat()


class ProxyAudit(CommandCase):
    """The user `$APP` may only use the proxy `api`. The user `$APP-author` wrote it."""

    def start_cluster(self):
        return own_cluster()

    def setUp(self):
        super().setUp()
        self.vendor = self.enterContext(Upstream())
        self.author = f"{self.app}-author"
        self.since = now()
        # Offboarding follows equal values into other environments.
        self.key = f"dummy-key-{self.app}"
        self.put("ai/key", self.key)
        self.add_user("$APP", "user", "proxy/api:use")
        self.add_user("$APP-author", "author", "proxy/*:governance", "ai/*:read")
        self.put_proxy("api")

    def add_user(self, name, token_file, *rules):
        self.write("password", "correct horse battery staple")
        allow = " ".join(f'--allow "$APP:{rule}"' for rule in rules)
        self.sh(f"""set -e
            holdfast policy put {name} {allow}
            holdfast user create {name} --policy {name} --password-file password
            holdfast login {name} --password-file password --out {token_file}""")

    def put_proxy(self, name, secret="ai/key", login="--token-file author"):
        upstream = f"--url {self.vendor.direct_url} --upstream-ca {self.vendor.ca_file}"
        self.sh(f"holdfast {login} proxy put {name} --secret {secret} {upstream} --allow 'GET /v1/*'")

    def call(self, path="/v1/private-name?q=private-query", login="--token-file user"):
        """Returns the status of one call through `api`."""
        self.write("call.sh", f'curl -sS --noproxy "*" -o /dev/null -w "%{{http_code}}" "$HOLDFAST_PROXY_URL_API{path}"')
        return int(self.sh(f"holdfast {login} run --proxy api -- sh call.sh"))

    def counts(self, entries):
        return [(entry["principal"], entry["version"], entry["count"]) for entry in entries]

    def access(self, flags="", path="ai/key"):
        """The entries of this test's users and proxies, by kind and name."""
        answer = self.json(f"holdfast audit access {path} --kind user,proxy {flags}")
        self.assertTrue(answer["coverage"]["complete"], answer["coverage"])
        entries = (entry for entry in answer["entries"] if entry["kind"] == "proxy" or entry["name"].startswith(self.app))
        return {(entry["kind"], entry["name"]): entry for entry in entries}

    def test_users_are_listed_apart_from_readers_and_an_export_confirms_them(self):
        self.assertNotIn("users", self.json("holdfast secret readers ai/key"))
        self.assertNotIn("used", self.json("holdfast audit seen $APP"))
        self.assertEqual([self.call(), self.call("/admin")], [200, 403])
        self.put("ai/key", f"{self.key}-2")
        self.sh("holdfast secret move ai/key ai/moved")
        self.assertEqual([self.call(), self.call()], [200, 200])

        saved = self.json(f"holdfast secret readers ai/moved --since {self.since}")
        self.assertEqual(self.counts(saved["readers"]), [(self.author, 1, 1)])
        self.assertEqual(self.counts(saved["users"]), [(self.app, 1, 1), (self.app, 2, 2)])
        table = parse_table(self.sh("holdfast secret readers ai/moved").split("\n\n")[1])
        self.assertEqual([(row["USED"], row["TIMES"]) for row in table], [("v1", "1"), ("v2", "2")])
        seen = self.json("holdfast audit seen $APP")
        self.assertEqual((seen["secrets"], self.counts(seen["used"])), ([], self.counts(saved["users"])))
        self.assertEqual({used["path"] for used in seen["used"]}, {"ai/moved"})
        self.assertEqual(self.columns("holdfast audit totals ai", "PATH", "READ", "USED")[1], ("ai/moved", "0", "2"))

        self.sh(f"holdfast audit keys --out keys && holdfast audit export --since {self.since} --out period.hfj")
        verify = "holdfast audit verify --keys keys --bundle period.hfj --readers saved.json"
        self.write("saved.json", json.dumps(saved))
        self.assertIn("its readers and users of", self.sh(verify))
        first, second = saved["users"]
        for words, change in [
            ("0 uses of v2", {"users": [first]}),
            ("another time for the last use", {"users": [first, {**second, "last": first["last"]}]}),
            ("but the export has 0", {"readers": [*saved["readers"], first]}),
        ]:
            self.write("saved.json", json.dumps({**saved, **change}))
            self.fails(8, words, verify)
        # As 0.5.0 saves it.
        self.write("saved.json", json.dumps({name: value for name, value in saved.items() if name != "users"}))
        self.assertIn("it does not list the uses through a proxy, and the export has 3", self.sh(verify))

    def test_a_record_and_a_stream_name_the_proxy_and_its_rule_but_no_url(self):
        self.sh("holdfast audit stream put $APP --file $APP.log")
        self.addCleanup(self.sh, "holdfast audit stream delete $APP --yes")
        self.call()
        self.call("/private-name")
        refused, done = self.records("--operation use --actor $APP --detail")
        self.assert_includes(done, {"operation": "secret.use", "outcome": "done", "subject": "ai/key", "version": 1})
        self.assert_includes(done["detail"], {"proxy": "api", "method": "GET", "rule": "GET /v1/*"})
        self.assert_includes(refused, {"outcome": "denied", "subject": "proxy/api", "reason_code": "proxy-rule"})
        (forward,) = self.records("--operation secret.forward --actor $APP-author")
        self.assertEqual(forward["subject"], "ai/key")
        log = self.cluster.stream_directory / f"{self.app}.log"
        until("the stream has both calls", lambda: log.exists() and "proxy-rule" in log.read_text())
        self.assertIn('"rule":"GET /v1/*"', log.read_text())
        queries = [self.sh(f"holdfast audit query {output}") for output in ("", "--detail -o json", "--format csv")]
        for text in (log.read_text(), *queries):
            self.assertEqual([word for word in (self.key, "private-name", "private-query") if word in text], [])
        self.assertIn("rule: GET /v1/*", self.sh("holdfast audit query --operation secret.use"))

    def test_offboarding_someone_who_only_used_a_key_rotates_nothing(self):
        self.sh("holdfast put ai/key --generate 32")
        self.assertEqual(self.call(), 200)
        self.assertIn("LAST USED", self.sh("holdfast offboard $APP"))
        report = self.json("holdfast offboard $APP --revoke --rotate --yes")
        self.assertEqual([step for step in report["steps"] if step["action"] == "rotate"], [])
        self.assert_includes(report, {"reads": [], "exposures": [], "complete": True})
        self.assertEqual([(use["path"], use["version"]) for use in report["uses"]], [("ai/key", 2)])
        self.assertEqual(self.records("-e $APP --operation rotation.now"), [])
        self.assertEqual(self.json("holdfast secret readers ai/key")["newest_version"], 2)
        self.assertEqual(self.json("holdfast posture --kind exposed --fail-on never")["findings"], [])

    def test_the_author_of_a_proxy_saw_the_key_which_is_rotated_only_after_the_proxy_is_paused(self):
        self.sh("holdfast put ai/key --generate 32 && holdfast rotate schedule create ai/key --every monthly")
        self.put_proxy("api")
        done = self.attempt("holdfast offboard $APP-author --revoke --rotate --yes -o json")
        (blocked,) = (step["error"] for step in json.loads(done.stdout)["steps"] if step["action"] == "rotate")
        self.assertIn(f"proxy:{self.app}:api", blocked)
        findings = self.json("HOLDFAST_ENV= holdfast posture --kind offboarding --fail-on never")["findings"]
        self.assertIn("proxy", {finding["subject"]: finding["detail"] for finding in findings}[self.author])
        self.sh("holdfast offboard $APP-author --pause --rotate --yes")
        until("the key is rotated", lambda: self.json("holdfast secret readers ai/key")["newest_version"] == 3)
        self.assertEqual(self.access(), {})
        entries = self.json("holdfast audit inventory --kind proxy")["entries"]
        self.assertEqual([entry["blocked"] for entry in entries if entry["rules"][0]["environment"] == self.app], ["paused"])

    def test_the_inventory_shows_who_can_use_a_key_through_which_proxy_now_and_in_the_past(self):
        self.put_proxy("other")
        user, author, proxy = ("user", self.app), ("user", self.author), ("proxy", "api")
        entries = self.access()
        self.assertEqual(set(entries), {user, author, proxy, ("proxy", "other")})
        self.assert_includes(entries[user], {"capabilities": ["use"], "proxies": ["api"]})
        self.assert_includes(entries[author], {"capabilities": ["read"], "proxies": None})
        self.assertEqual(entries[proxy]["rules"][0]["via"], [self.vendor.direct_url])
        self.assertEqual(self.columns("holdfast audit access ai/key --kind user --name $APP", "CAN"), [("use (proxy api)",)])
        self.assertNotIn(user, self.access("--capability read"))
        self.assertEqual(set(self.access("--capability use")), {user})
        self.assertEqual(set(self.access(path="proxy/api")), {user})

        before = now()
        self.put("ai/second", f"{self.key}-2")
        self.put_proxy("api", "ai/second")
        self.sh("holdfast proxy delete other --yes")
        self.assertEqual(set(self.access()), {author})
        self.assertEqual(set(self.access(path="ai/second")), {user, author, proxy})
        self.assertEqual(set(self.access(f"--at {before}")), set(entries))
        period = self.access(f"--since {before}")
        self.assertEqual(period[user]["proxies"], ["api"])
        self.assertLess(period[user]["to"], period[author]["to"])

    def test_a_secret_and_a_permission_that_are_only_used_through_a_proxy_are_not_unused(self):
        self.put("ai/idle", f"{self.key}-2")
        self.put_proxy("idle", "ai/idle")
        self.sh('holdfast policy put $APP --allow "$APP:proxy/api:use" --allow "$APP:proxy/idle:use"')

        def unused():
            self.call()
            findings = self.json("holdfast posture -e $APP --kind unused --unused-after 2s --fail-on never")["findings"]
            return [finding["subject"] for finding in findings]

        until("only the idle secret is unused", lambda: unused() == ["ai/idle"])
        review = self.json("holdfast policy review --principal $APP")
        self.assertEqual([one["rule"]["path"] for one in review["principals"][0]["unused"]], ["proxy/idle"])
        (proposal,) = review["proposals"]
        self.assertEqual(([rule["path"] for rule in proposal["rules"]], proposal["simulation"]["denied"]), (["proxy/api"], 0))
        self.sh("holdfast policy review $APP --apply --yes")
        self.assertEqual(self.call(), 200)

    def test_posture_warns_before_the_ca_of_a_proxy_expires(self):
        def findings():
            found = self.json("HOLDFAST_ENV= holdfast posture --kind ca-expiring --fail-on never")["findings"]
            return [finding for finding in found if finding["environment"] == self.app]

        self.assertEqual(findings(), [])
        request = openssl(self.home, "req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout old.key -subj /CN=old")
        openssl(self.home, "x509 -req -signkey old.key -days 0 -out old.pem", request)
        self.sh("holdfast proxy update api --upstream-ca old.pem --yes")
        (finding,) = findings()
        self.assertEqual(finding["subject"], "proxy api")
        self.write("api-ca.pem", self.vendor.ca_file.read_text())
        self.sh(f"{finding['fix']} --yes")
        self.assertEqual((findings(), self.call()), ([], 200))

    def test_a_replay_of_the_detection_rules_counts_a_use_only_for_a_canary(self):
        def replayed(rule):
            findings = self.json(f"holdfast detect replay --since {since} --rule {rule}")["findings"]
            return [finding["text"].partition(", from")[0] for finding in findings]

        since = now()
        self.assertEqual([self.call() for _ in range(3)], [200] * 3)
        self.assertEqual(replayed("secret-reads --threshold 1"), [])
        self.sh("holdfast detect canary create ai/key")
        self.assertEqual(set(replayed("canary")), {f"{self.app} used the canary {self.app}:ai/key through a proxy"})

    def test_a_report_counts_uses_apart_from_reads(self):
        def report(name):
            self.sh(f"holdfast audit report --framework soc2 --since {self.since} --out {name}")
            questions = json.loads(self.read(f"{name}/report.json"))["questions"]
            return [(questions[one]["count"], questions[one]["verdict"]) for one in ("reads", "uses", "proxies")]

        self.call()
        self.call()
        self.assertEqual(report("named"), [(1, "pass"), (2, "pass"), (1, "pass")])
        self.sh("holdfast audit keys --out keys && python3 named/verify-audit.py --keys keys --report named")
        self.put_proxy("api", login="")
        self.call(login="")
        self.assertEqual(report("by-root"), [(2, "exception"), (3, "exception"), (2, "exception")])
