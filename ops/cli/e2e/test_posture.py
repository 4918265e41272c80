"""Posture, access review, expiry, PDCA and maintenance. They act on the whole cluster, so each class has its own."""

import base64
import functools
import hmac
import json
import os
import re
import ssl
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request
from datetime import datetime
from unittest import mock

from harness import Case, Cluster, until
from test_deadlines import EXPECTED as DEADLINES

DAY_S = 86_400
BY_CYCLE = {
    ("exposed", "leaked"): "rotate-exposed",
    ("overdue", "overdue/generated"): "rotate-overdue",
    ("rotation-stuck", "stuck"): "retry-rotation",
    ("unused-token", "forgotten"): "revoke-unused-token",
    ("no-backup", "cluster"): "save-snapshot",
}
BY_HAND = [
    ("overdue", "overdue/issued"),
    ("expiring", "expiring"),
    ("unused", "idle"),
    ("rule-violation", "weak"),
    ("reused", "shared"),
    ("wide-policy", "wide"),
    ("no-second-factor", "ana"),
    ("dormant-person", "ana"),
    ("long-lived-token", "forever"),
    ("no-drill", "cluster"),
    ("no-rotation", "plain"),
    ("root-token", "root"),
]
# In the order in which they are fixed.
OF_ACCESS = [
    *(("outdated-policy", name) for name in ["developer", "application", "direct", "by-role", "script"]),
    ("role-id", "open"),
    ("long-lived-secret-id", "direct"),
    ("long-lived-login", "ldap.people"),
    ("long-lived-login", "by-email"),
    ("root-login", "almighty"),
    ("offboarding", "leaver"),
    ("exposed", "locked/key"),
    ("exposed", "locked/issued"),
    ("no-rotation", "locked/issued"),
    ("shared-approver", "ben"),
    ("likely-duplicate", "twin"),
    ("unowned-login", "staff1"),
    ("too-few-approvers", "production:other/"),
    ("wide-policy", "recent"),
    ("wide-policy", "operators"),
    ("capacity", "alert-sinks"),
]


def totp_code(uri, now):
    secret = urllib.parse.parse_qs(urllib.parse.urlparse(uri).query)["secret"][0]
    digest = hmac.digest(base64.b32decode(secret + "=" * (-len(secret) % 8)), (int(now) // 30).to_bytes(8, "big"), "sha1")
    return f"{(int.from_bytes(digest[digest[-1] & 15 :][:4], 'big') & 0x7FFFFFFF) % 10**6:06}"


class PostureCase(Case):
    def setUp(self):
        super().setUp()
        del self.variables["HOLDFAST_ENV"]

    def report(self, flags="", **variables):
        """Without health, which depends on this machine's disk."""
        return json.loads(self.sh(f"holdfast posture --fail-on never --exclude health -o json {flags}", **variables))

    def findings(self, flags="", **variables):
        return {(found["kind"], found["subject"]): found for found in self.report(flags, **variables)["findings"]}

    def version(self, path):
        return self.json(f"holdfast secret history {path} -e production")["secret"]["newest_version"]

    def alerts(self, kind):
        return [alert for alert in self.json("holdfast alert list")["alerts"] if alert["kind"] == kind]


class AdviceCase(PostureCase):
    """The starter `administrator` runs the fixes, and the holders of the other starter policies keep working."""

    def start_cluster(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.kill, 1)
        return cluster

    def hire(self):
        self.sh("""set -e
            holdfast policy init
            for name in administrator developer auditor application-staging; do
                holdfast token create $name --policy $name --orphan --ttl 1h --out $name
            done
        """)

    def administer(self, command, stdin=""):
        choices = {"ENVIRONMENT": "staging", "FOLDER": "app"}
        return self.sh(command, stdin, HOLDFAST_TOKEN_FILE="administrator", HOLDFAST_YES="true", **choices)

    def check_daily_work(self):
        self.write(".holdfast.toml", 'environment = "staging"\nprefixes = ["app/"]\n')
        self.sh("""set -e
            export HOLDFAST_TOKEN_FILE=$PWD/developer
            holdfast put app/key --generate 32; holdfast ls -e production
            holdfast session start; holdfast run -- printenv KEY; holdfast session end
            holdfast --token-file application-staging get app/key
            holdfast --token-file auditor audit query --actor developer
        """)


class PlantedCluster(AdviceCase):
    """Findings about secrets, tokens and backups, a hundred days later."""

    def plant(self):
        self.sh("""set -e
            export HOLDFAST_ENV=production
            holdfast expiry update --type tls --period 110d
            printf 'no schedule' | holdfast put plain -
            holdfast put overdue/generated --generate 32 --type password
            printf 'issued elsewhere' | holdfast put overdue/issued - --type api-key --owner payments
            printf 'a certificate' | holdfast put expiring - --type tls
            holdfast put leaked --generate 40 --type ssh-key
            holdfast rotate schedule create leaked --every 300d --generate
            printf 'nobody reads it' | holdfast put idle - --ttl 0s
            printf 'in both places' | holdfast put shared - --ttl 0s
            printf 'in both places' | holdfast put shared-copy - --ttl 0s -e staging
            printf short | holdfast put weak - --ttl 0s
            printf xxxx | holdfast put stuck -
            holdfast rotate schedule create stuck --every 300d --generate
            unset HOLDFAST_ENV
            holdfast rule put long --in production --path weak --min-length 12
            holdfast rule put only-x --in production --path stuck --regex 'x+'
            holdfast policy put wide --allow '*:*:read,update'
            holdfast policy put narrow --allow 'production:plain:read'
            holdfast token create forever --policy wide --out forever
            holdfast token create forgotten --policy narrow --ttl 120d
            printf 'a long enough password' | holdfast user create ana --policy narrow --password-file -
        """)

    def age(self):
        """A file is in the way of the snapshots, so the node's own attempt fails."""
        self.write("backups", "")
        self.cluster.kill(1)
        # As if the node had run all that time. After a clock jump, a cycle revokes no token.
        jumps = {"seen": (int(time.time()) + 100 * DAY_S) * 1_000_000, "pending": []}
        (self.cluster.kit / "node1/data/clock-jumps.json").write_text(json.dumps(jumps))
        later = {"HOLDFAST_CLOCK_OFFSET_MS": str(100 * DAY_S * 1000), "HOLDFAST_BACKUP_TO": str(self.home / "backups/set")}
        with mock.patch.dict(os.environ, later):
            self.cluster.start()
        now = datetime.fromisoformat(self.report()["generated_at"]).timestamp()
        self.require(now > time.time() + DAY_S, "only the clock of a debug build can be set")
        self.sh("""set -e
            export HOLDFAST_ENV=production
            holdfast get overdue/generated overdue/issued expiring shared weak stuck -o json
            holdfast get shared-copy -e staging
            holdfast --token-file forever get plain
            mkdir repository
            holdfast get leaked > repository/notes.txt
            holdfast scan repository --own || test $? = 11
            holdfast rotate now stuck
        """)
        # A cycle needs a schedule's consent. This one waits for a further read, so the value stays overdue.
        until("the owner is notified", lambda: "overdue/generated" in str(self.alerts("expiry")))
        self.sh("holdfast rotate schedule create production:overdue/generated --after-read 300d")
        # Each failure doubles the wait, so that the leader's own retry comes long after the cycle's.
        for failures in range(1, 6):
            words = f"failed {failures} times"
            until("the rotation has failed again", lambda words=words: words in str(self.report("--kind rotation-stuck")))
            if failures < 5:
                self.sh("holdfast rotate resume stuck -e production")

    def test_every_finding_is_reported_one_cycle_fixes_the_allowed_ones_and_each_other_command_fixes_its_own(self):
        self.plant()
        self.age()
        self.hire()
        found = self.findings()
        self.assertEqual(set(found), {*BY_CYCLE, *BY_HAND, ("reused", "shared-copy"), ("token-expiring", "forgotten")})
        self.assertEqual({key: one["action"] for key, one in found.items() if one["action"]}, BY_CYCLE)
        self.assertEqual(self.attempt("holdfast posture").returncode, 12)
        self.check_expiry()
        self.check_cycles()
        until("the leader has checked the repaired location", lambda: not self.findings("--kind no-backup"))
        self.assertEqual(set(self.findings()), {*BY_HAND, ("reused", "shared-copy")})
        for key in BY_HAND[:-1]:
            self.fix(found[key])
            self.assertNotIn(key, self.findings(f"--kind {key[0]}"), found[key]["fix"])
        self.fix(found[BY_HAND[-1]])
        self.fails(5, "revoked", "holdfast posture")
        self.check_daily_work()

    def check_expiry(self):
        status = self.json("holdfast expiry status")
        counts = [status[name] for name in ["secrets", "expiring", "overdue", "pending_rotations", "failing_rotations"]]
        self.assertEqual(counts, [10, 1, 2, 1, 1])
        until("the owners are notified", lambda: len(self.alerts("expiry")) == 4)
        texts = {alert["subject"]: alert["text"] for alert in self.alerts("expiry")}
        self.assertIn("overdue/issued", texts["overdue in production: owner payments"])
        words = "1 secret is expiring, 2 are overdue"
        until("health has counted", lambda: words in self.attempt("holdfast cluster health -o json").stdout)

    def check_cycles(self):
        actions = ",".join(BY_CYCLE.values())
        dry = self.json(f"holdfast remediation run --allow {actions}")
        self.assertEqual((dry["task_counts"], dry["before"]["health"]["expiry"]), ({"dry-run": 5}, "warn"))
        self.assertEqual(self.json("holdfast remediation run --apply")["task_counts"], {"not-allowed": 5})
        self.assertLessEqual(set(BY_CYCLE), set(self.findings()))

        self.sh("rm backups; holdfast rule delete only-x --yes")
        cycle = self.json(f"holdfast remediation run --apply --allow {actions}")
        # The leader's own retry of the snapshot may come first.
        fixed = {task["action"] for task in cycle["tasks"] if task["state"] == "fixed"} | {"save-snapshot"}
        self.assertEqual((fixed, list(cycle["task_counts"])), (set(BY_CYCLE.values()), ["fixed"]), cycle)
        rules = self.json("holdfast remediation settings get")["standing_rules"]
        self.assertEqual({rule["action"] for rule in rules}, {task["action"] for task in cycle["tasks"]})
        records = self.records(f"--subject pdca/cycles/{cycle['id']}")
        self.assertLessEqual({"pdca.plan", "pdca.do", "pdca.check", "pdca.act"}, {one["operation"] for one in records})
        self.assertEqual(self.json("holdfast remediation run --apply")["tasks"], [])
        self.assertIn("nothing to do", self.sh("holdfast remediation get"))

    def fix(self, finding):
        """Runs the command as it is printed. A value that it would prompt for comes from standard input."""
        command = finding["fix"]
        if command.startswith("holdfast put "):
            self.administer(f"{command} -", f"a new value for {finding['subject']}")
        elif finding["kind"] == "no-second-factor":
            code = totp_code(json.loads(self.administer(f"{command} -o json"))["uri"], time.time() + 100 * DAY_S)
            self.administer(f"holdfast user totp confirm ana {code}")
        else:
            self.administer(command)


class PlantedAccess(AdviceCase):
    """Findings about logins, policies and protected folders."""

    def vault(self, path, **body):
        curl = f'curl -sS --fail-with-body --noproxy "*" --cacert {self.cluster.ca_file} -H "X-Vault-Token: $ROOT"'
        self.sh(f"{curl} -d @- {self.cluster.addresses[0]}/v1/{path}", json.dumps(body), ROOT=self.cluster.root_token)

    def plant(self):
        self.sh("holdfast policy put little --allow staging:none:list")
        self.vault("auth/approle/role/open", bind_secret_id=False, token_bound_cidrs="127.0.0.0/8", token_policies="little")
        # An earlier release stored a chosen role id without the mark that its records were masked.
        self.vault("vault/secret/data/role-ids/chosen", data={"text": ""})
        self.vault("auth/approle/role/open/role-id", role_id="chosen")
        self.sh("holdfast change require production:other/")
        self.hire()
        self.write("password", "a long enough password")
        self.vault("sys/auth/guests", type="userpass")
        self.vault("auth/guests/users/twin", password=self.read("password"), token_policies="little")
        self.vault("auth/guests/login/twin", password=self.read("password"))
        self.vault("sys/auth/ldap", type="ldap")
        self.vault("auth/ldap/config", url="ldaps://127.0.0.1:1", userdn="dc=example", token_policies="little", token_ttl="72h")
        self.vault("auth/jwt/config", bound_issuer="https://127.0.0.1:1", jwks_url="https://127.0.0.1:1/keys")
        role = {"role_type": "jwt", "bound_audiences": "holdfast", "bound_claims": {"team": "a"}, "token_policies": "little"}
        self.vault("auth/jwt/role/by-email", user_claim="email", token_max_ttl="768h", **role)
        self.vault("auth/jwt/role/for-a-day", user_claim="email", **role)
        self.vault("auth/jwt/role/workload", user_claim="sub", **role)
        self.sh("""set -e
            export HOLDFAST_YES=true
            holdfast policy update developer --remove-allow vault:token/create:tokens
            for name in development staging production; do holdfast policy delete application-$name; done
            holdfast machine create direct --policy application; holdfast machine secret-id create direct
            holdfast role put apps --policy application; holdfast machine create by-role --role apps
            holdfast machine create bound --policy application --bind-env staging
            holdfast token create script --policy application --ttl 1h --out script
            holdfast policy put recent --allow '*:*:read,list' --allow 'staging:*:read'
            holdfast policy put operators --allow '*:*:read,update,policies'
            for number in $(seq 9); do holdfast user create staff$number --policy recent --password-file password; done
            holdfast machine create almighty --policy root
            holdfast put production:locked/key --generate 40,hex
            printf 'from a vendor' | holdfast put production:locked/issued -
            holdfast change require production:locked/
            for name in ada ben cleo leaver twin; do
                holdfast user create $name --policy administrator --password-file password
            done
            for name in ada cleo leaver twin; do holdfast login $name --password-file password --out $name; done
            holdfast entity put twins; holdfast entity link twins twin; holdfast entity link twins guests.twin
            holdfast --token-file twin entity unlink twins guests.twin
            for name in ada ben cleo leaver; do holdfast user confirm $name --no-owner; done
            mv ada administrator
            holdfast --token-file leaver get -e production locked/key locked/issued -o json
            holdfast --token-file leaver machine secret-id create bound --ttl 1h
            holdfast change require production:other/ --approvals 8
            holdfast user disable leaver
            holdfast --token-file administrator user password ben --password-file password
            for number in $(seq 30); do holdfast alert sink put log$number --log; done
        """)

    def test_every_kind_is_provoked_and_its_fix_works_for_the_starter_administrator(self):
        kinds = re.search("must be one of ((?:[a-z-]+, )+[a-z-]+)", self.attempt("holdfast posture --kind unknown").stderr)[
            1
        ].split(", ")
        # The company's administrator follows the advice of `health` in cluster-tests/journeys/test_ten_years.py.
        self.assertEqual(set(kinds), {"health", *(kind for kind, _ in [*BY_CYCLE, *BY_HAND, *OF_ACCESS, *DEADLINES])})
        self.plant()
        for kind, subject in OF_ACCESS:
            with self.subTest(kind=kind, subject=subject):
                (found,) = self.listed(kind, subject)
                self.fix(found)
                self.assertEqual([one for one in self.listed(kind, subject) if one["fix"] == found["fix"]], [])
        self.assertEqual(self.findings("--kind outdated-policy,wide-policy,long-lived-login"), {})
        self.assertEqual(self.sh("holdfast get production:locked/key"), "a new value")
        self.check_daily_work()

    def listed(self, kind, subject):
        findings = self.report(f"--kind {kind}", HOLDFAST_TOKEN_FILE="administrator")["findings"]
        return [found for found in findings if found["subject"].endswith(subject)]

    def fix(self, finding):
        """Runs the command as it is printed, and does what the finding says that it needs."""
        command, needs = finding["fix"], finding["needs"] or ""
        if "another person" in needs:
            known, needed = map(int, re.search(r"(\d+) known, (\d+) needed", finding["detail"]).groups())
            for number in range(known, needed):
                (current,) = self.listed(finding["kind"], finding["subject"])
                self.administer(f"APPROVER=user/staff{number + 1}; {current['fix']}")
            self.assertEqual(self.listed(finding["kind"], finding["subject"]), [])
            return
        if command.startswith("bao write "):
            path, *settings = command.split()[2:]
            self.vault(path, **dict(setting.split("=") for setting in settings))
            return
        if "own choice" in needs:
            self.sh("holdfast login ben --password-file password --out ben")
            self.sh("holdfast --token-file ben user password ben --password-file -", "nobody else knows this one")
        printed = self.administer(f"{command} -o json", "a new value" if "the new value" in needs else "")
        if "an approval" in needs:
            request = json.loads(printed)["id"]
            self.administer(f"holdfast --token-file cleo change approve {request} && holdfast change apply {request}")
        elif "--revoke" in needs:
            self.administer(f"{command} --revoke")
        elif "two commands" in needs:
            self.administer(re.search('holdfast entity distinct [^"]+', printed)[0])
        elif "has none" in needs:
            self.assertIn(finding["subject"], [login["principal"] for login in json.loads(printed)["unowned"]])
            self.sh(f"holdfast user confirm {finding['subject']} --no-owner")
        elif "what to remove" in needs:
            self.administer("for number in $(seq 10); do holdfast alert sink delete log$number --yes; done")


@functools.cache
def own_cluster():
    return Cluster(1)


class Features(PostureCase):
    def start_cluster(self):
        return own_cluster()

    def rest(self, method, path, body=None):
        kit = self.cluster.home / "kit"
        address = re.search(r'https://[^"]+', (kit / "client.toml").read_text())[0]
        headers = {"Authorization": f"Bearer {(kit / 'root-token').read_text().strip()}", "Content-Type": "application/json"}
        request = urllib.request.Request(f"{address}/api/v1{path}", body and json.dumps(body).encode(), headers, method=method)
        trust = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=kit / "ca.pem"))
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({}), trust).open(request, timeout=60) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            with error:
                return json.load(error)

    def test_a_report_shows_only_what_its_caller_may_see_and_says_so(self):
        for path, environment in [("mine", "development"), ("guess", "development"), ("theirs", "production")]:
            self.put(path, f"value of {self.app}" if path != "mine" else "short", environment)
        self.sh("holdfast rule put $APP --in development --path $APP/mine --min-length 12")
        mine, guess = f"{self.app}/mine", f"{self.app}/guess"
        lister = self.token("development:$APP/*:list")
        self.assertEqual(
            set(self.findings("--unused-after 1s", HOLDFAST_TOKEN=lister)), {("no-rotation", mine), ("no-rotation", guess)}
        )
        self.assertIn("tokens without `tokens`", self.report(HOLDFAST_TOKEN=lister)["not_checked"])
        self.assertEqual(json.loads(self.sh("holdfast expiry status -o json", HOLDFAST_TOKEN=lister))["secrets"], 2)
        self.assertEqual(self.records("--actor $APP --operation posture.inspect"), [])

        reader = self.token("development:$APP/*:list,read")
        self.assertEqual(set(self.findings("--exclude no-rotation", HOLDFAST_TOKEN=reader)), {("rule-violation", mine)})
        self.assertEqual(len(self.records("--actor $APP --operation posture.inspect")), 1)
        self.assertIn(("reused", guess), self.findings("-e development"))
        self.fails(4, "nothing could be checked", "holdfast posture", HOLDFAST_TOKEN=self.token("development:$APP/*:create"))

    def test_the_stored_spelling_of_a_vault_setting_is_no_secret(self):
        self.sh("holdfast env create vault || true")
        for path in "written/vault/audit/file", "kv/written/key":
            self.sh(f"holdfast put {path} -e vault --generate 32")
        self.assertEqual({subject for _, subject in self.findings("-e vault --kind no-rotation")}, {"kv/written/key"})

    def test_defaults_can_be_spelled_out_and_hidden_effects_are_stated(self):
        self.assertIn("findings: ", self.sh("holdfast posture --format table --fail-on never"))
        self.fails(2, "cannot be used with", "holdfast remediation run --dry-run --apply")
        self.fails(0, "the type generic has no period", "holdfast expiry update --type generic --lead 3d")

    def test_the_exit_code_follows_the_threshold_and_an_owners_text_stays_text_in_html(self):
        self.sh('for name in a b; do printf x | holdfast put $APP/$name - -e staging --owner "<b>$APP"; done')
        owned = 'holdfast posture --owner "<b>$APP" --limit 1'
        codes = [self.attempt(f"{owned} --fail-on {level}").returncode for level in ["note", "warning", "critical", "never"]]
        self.assertEqual(codes, [12, 0, 0, 0])
        self.assertIn("2 note; secrets checked: 2; 1 are not listed", self.sh(owned))
        self.sh(f"{owned} --out report.html")
        self.assertEqual((f"&lt;b&gt;{self.app}" in self.read("report.html"), "<b>" in self.read("report.html")), (True, False))
        self.fails(2, "must be one of exposed", "holdfast posture --kind old")
        self.fails(2, "no kind of finding is left", "holdfast posture -e staging --kind root-token")
        self.fails(3, "does not exist", "holdfast posture -e nowhere")

    def test_a_review_proposes_what_was_used_and_refuses_to_store_what_the_simulation_denies(self):
        self.put("a", "x", "production")
        token = self.token("*:*:read,update,delete")
        self.sh("holdfast get $APP/a -e production", HOLDFAST_TOKEN=token)
        review = self.json("holdfast policy review --principal $APP")
        self.assertEqual([one["rule"]["capabilities"] for one in review["principals"][0]["unused"]], [["update", "delete"]])
        (proposal,) = review["proposals"]
        smaller = [{"environment": "production", "path": f"{self.app}/*", "capabilities": ["read"], "deny": False}]
        self.assertEqual((proposal["rules"], proposal["simulation"]["denied"]), (smaller, 0))
        self.fails(6, "would deny 1 recent requests", "holdfast policy review $APP --within 1ms --apply --yes")
        self.sh("holdfast policy review $APP --apply --yes")
        self.assertEqual(self.json("holdfast policy get $APP")["rules"], smaller)
        self.sh("holdfast get $APP/a -e production", HOLDFAST_TOKEN=token)
        self.fails(4, "may not", "holdfast policy review", HOLDFAST_TOKEN=token)

    def test_the_server_refuses_a_proposal_for_a_policy_that_was_edited_meanwhile(self):
        self.put("a", "x", "production")
        self.sh("holdfast get $APP/a -e production", HOLDFAST_TOKEN=self.token("*:*:read,update"))
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        command = ["bash", "-c", "exec holdfast policy review $APP --apply 2> log"]
        review = subprocess.Popen(command, cwd=self.home, env=self.variables, stdin=terminal, start_new_session=True)
        self.addCleanup(review.kill)
        self.expect("log", "Type yes")
        edited = self.json("holdfast policy put $APP --deny '*:*:read' --yes")["rules"]
        os.write(keyboard, b"yes\n")
        self.assertEqual((review.wait(30), self.json("holdfast policy get $APP")["rules"]), (6, edited))
        self.assertIn("is at v2, not v1", self.read("log"))

    def test_the_fix_for_a_new_or_administrative_wide_policy_needs_a_folder(self):
        for capabilities in ["read", "read,policies"]:
            self.token(f"*:*:{capabilities}")
            found = self.findings("--kind wide-policy", HOLDFAST_ENV="")["wide-policy", self.app]
            self.assertIn("FOLDER", self.attempt(found["fix"]).stderr)

    def test_a_review_keeps_promote_only_where_it_was_used_and_begins_with_the_cluster(self):
        def environments():
            (proposal,) = self.json("holdfast policy review $APP")["proposals"]
            return {rule["environment"] for rule in proposal["rules"] if "promote" in rule["capabilities"]}

        self.put("a", "promoted", "staging")
        token = self.token("*:*:read,list,promote")
        self.sh("holdfast promote list", HOLDFAST_TOKEN=token)
        self.assertEqual(environments(), set())
        self.sh("holdfast promote plan $APP/a --from staging --to production", HOLDFAST_TOKEN=token)
        self.assertEqual(environments(), {"staging", "production"})
        counted_from = datetime.fromisoformat(self.json("holdfast policy review $APP")["counted_from"])
        self.assertLess(time.time() - counted_from.timestamp(), DAY_S)

    def test_a_schedule_rotates_by_the_periods_that_are_set(self):
        self.sh("""set -e
            export HOLDFAST_ENV=production
            holdfast put $APP/generated --generate 32 --type database
            printf x | holdfast put $APP/issued - --type database --owner $APP
            printf x | holdfast put $APP/scheduled - --type database
            holdfast rotate schedule create $APP/scheduled --before-expiry 1d --generate
        """)
        self.assertEqual(self.version("$APP/generated"), 1)
        self.sh("holdfast expiry update --type database --period 2s")
        until("the scheduled secret is rotated", lambda: self.version("$APP/scheduled") >= 2)
        until("the owner is notified", lambda: any(self.app in alert["subject"] for alert in self.alerts("expiry")))
        self.assertEqual([self.version(f"$APP/{name}") for name in ["generated", "issued"]], [1, 1])
        secret = self.json("holdfast secret history $APP/issued -e production")["secret"]
        due, created = (datetime.fromisoformat(secret[name]) for name in ["rotation_due", "created"])
        self.assertEqual((due - created).total_seconds(), 2)

    def test_other_systems_drive_the_phases_and_the_leader_runs_the_schedule(self):
        cycle = self.rest("POST", "/pdca/cycles", {"apply": False})
        self.assertEqual(self.rest("POST", f"/pdca/cycles/{cycle['id']}/act")["reason"], "conflict")
        phases = [self.rest("POST", f"/pdca/cycles/{cycle['id']}/{phase}")["phase"] for phase in ["do", "check", "act"]]
        self.assertEqual(phases, ["do", "check", "act"])
        self.assertEqual(self.alerts("pdca"), [])

        self.sh("holdfast remediation settings update --every 1d")
        until("the scheduled cycle has escalated", lambda: self.alerts("pdca"))
        cycle = self.json("holdfast remediation get")
        self.assertEqual((cycle["scheduled"], cycle["dry_run"], cycle["phase"]), (True, True, "act"))
        self.assertIn("critical findings", cycle["escalation"])
        token = self.token("*:pdca/*:governance")
        self.fails(4, "tokens", "holdfast remediation run --apply --allow revoke-unused-token", HOLDFAST_TOKEN=token)

    def test_maintenance_reaches_sinks_and_watchers_that_connect_before_or_after(self):
        first = self.json("holdfast maintenance announce 'new disks' --in 2h --duration 30m")
        self.spawn("holdfast watch $APP -e development", HOLDFAST_TOKEN=self.token("development:$APP/*:list"))
        self.expect("log", "is planned: new disks")
        self.sh(f"holdfast maintenance announce 'an upgrade'; holdfast maintenance cancel {first['id']}")
        self.expect("log", "is planned: an upgrade")
        self.expect("log", "is cancelled: new disks")
        self.assertEqual([window["text"] for window in self.json("holdfast maintenance list")["windows"]], ["an upgrade"])
        self.assertEqual(len(self.alerts("maintenance")), 3)
        self.fails(2, "write --in 2h", "holdfast maintenance announce x --at 2h")
