"""`holdfast audit access` and `audit inventory`, and what posture and approvers get from the inventory."""

import base64
import json
import os
from datetime import datetime

from support import Case, Cluster, free_ports, shared_cluster, until

# isort: split
from audit_support import ConfiguredCluster, RestoredCluster


class AccessCase(Case):
    def start_cluster(self):
        return shared_cluster("access")

    def setUp(self):
        super().setUp()
        self.put("db", "value")
        self.sh('holdfast policy put $APP --allow "development:$APP/*:read"')
        key = base64.urlsafe_b64encode(os.urandom(32)).decode().rstrip("=")
        self.write("jwks", json.dumps({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": key}]}))

    def entries(self, flags="", command="access $APP/db"):
        """This test's entries of a complete answer."""
        answer = self.json(f"holdfast audit {command} {flags}")
        self.assertTrue(answer["coverage"]["complete"], answer["coverage"])
        return [entry for entry in answer["entries"] if self.app in entry["name"]]

    def now(self):
        return self.json("holdfast audit inventory --kind route")["coverage"]["to"]

    def auditor(self):
        self.sh(
            "holdfast policy put auditor --allow '*:*:audit'; holdfast token create auditor --policy auditor --ttl 1h --out au"
        )
        return self.read("au").strip()

    def create_logins(self, grant):
        self.sh(f"""set -e
            holdfast machine create $APP {grant}
            holdfast cert-role put $APP --common-name backup.example.org {grant}
            holdfast issuer put $APP --url https://idp.test --audience holdfast --jwks-file jwks \
                --groups-claim groups --bound-claim team=db {grant}
            holdfast pipeline put $APP --issuer github --repository-id 4711 --bound-claim 'ref=*' --jwks-file jwks --prefix $APP/
        """)


class Inventory(AccessCase):
    def test_every_kind_of_access_is_listed_and_is_still_known_after_its_removal(self):
        before = self.now()
        self.sh("holdfast policy put idle --allow staging:idle:read; holdfast role put $APP --policy $APP")
        ana, ben, _ = (self.user(self.app + name, "--policy idle") for name in ["ana", "ben", "cleo"])
        self.create_logins("--role $APP")
        self.sh("""set -e
            holdfast entity put $APP; holdfast entity link $APP ${APP}cleo
            holdfast group put $APP-team --policy $APP --member $APP
            holdfast group put $APP --policy $APP --alias dba --issuer $APP
            holdfast token create $APP --policy $APP --ttl 1h --bind-cidr 10.0.0.0/8
            holdfast break-glass profile put $APP --requester ${APP}ana --policy $APP --approver ${APP}ben,${APP}cleo
            echo '{"token": "none"}' | holdfast put stores/$APP - --json
        """)
        store = {"kind": "vault", "endpoint": f"http://127.0.0.1:{free_ports(1)[0]}", "credential": f"stores/{self.app}"}
        self.http("PUT", f"/api/v1/environments/development/stores/{self.app}", store)
        self.http("PUT", f"/api/v1/environments/development/routes/{self.app}", {"to": self.app, "prefix": f"{self.app}/"})
        listed, inventory, then = self.entries(), self.entries(command="inventory"), self.now()
        found = {entry["kind"]: entry for entry in listed}
        kinds = ["user", "machine", "cert-role", "issuer", "group", "pipeline", "break-glass", "route", "token"]
        self.assertEqual([entry["kind"] for entry in listed], kinds)
        self.assertEqual((found["user"]["rules"][0]["via"], found["user"]["conditions"]), ([f"group {self.app}-team"], []))
        self.assertEqual(found["machine"]["rules"][0]["via"], [f"role {self.app}"])
        for kind, words in [
            ("issuer", "team is db"),
            ("pipeline", "4711"),
            ("break-glass", "2 approvals"),
            ("token", "10.0.0.0/8"),
        ]:
            self.assertIn(words, str(found[kind]["conditions"]))
        self.assertEqual(self.entries("--capability delete"), [])
        request = self.check_approver_sees_rules(ana, ben)

        self.sh("""set -e
            holdfast policy put $APP --allow staging:other:read
            holdfast pipeline delete $APP --yes; holdfast route delete $APP --yes; holdfast user disable ${APP}cleo --yes
        """)
        self.assertEqual(self.http("GET", request)["rules"], [])
        self.variables["HOLDFAST_TOKEN"] = self.auditor()
        self.assertEqual((self.entries(), self.entries(f"--at {before}")), ([], []))
        self.assertEqual((self.entries(f"--at {then}"), self.entries(f"--at {then}", "inventory")), (listed, inventory))
        self.assertEqual([entry["kind"] for entry in self.entries(f"--since {before}")], kinds)
        self.assertEqual([entry["blocked"] for entry in self.entries("--kind user", "inventory")], ["", "", "disabled"])
        self.assertIn(f"policy {self.app} (role {self.app})", self.sh(f"holdfast audit access $APP/db --at {then} -o table"))

    def check_approver_sees_rules(self, requester, approver):
        number = self.http("POST", "/api/v1/break-glass/requests", {"profile": self.app, "reason": "orders fail"}, requester)[
            "id"
        ]
        for command in ["approvals", f"break-glass get {number}", f"break-glass approve {number}"]:
            shown = self.sh(f"holdfast {command} -o table 2>&1", HOLDFAST_TOKEN=approver)
            self.assertIn(f"allow read on development:{self.app}/*", shown)
        return f"/api/v1/break-glass/requests/{number}"

    def test_a_period_ends_an_entry_when_its_token_expires_or_its_environment_is_sealed(self):
        self.sh('holdfast env create $APP; holdfast policy put $APP --allow "$APP:*:read"')
        body = {"principal": self.app, "policies": [self.app], "ttl_ms": 1000}
        token = self.http("POST", "/api/v1/tokens", body)["details"]
        until("the token has expired", lambda: not self.entries(command="access $APP:x"))
        self.sh("holdfast machine create $APP --policy $APP; holdfast env seal $APP --yes")
        sealed = self.now()
        self.sh("holdfast env unseal $APP")
        entries = self.entries("--since 1h", "access $APP:x")
        self.assertEqual([entry["kind"] for entry in entries], ["machine", "machine", "token"])
        self.assertEqual(datetime.fromisoformat(entries[2]["to"]), datetime.fromisoformat(token["expires_at"]))
        said = self.sh(f"holdfast audit access $APP:x --at {sealed} 2>&1")
        self.assertTrue("was sealed" in said and "nobody" in said, said)

    def test_vault_templates_constraints_and_masked_role_ids_are_replayed(self):
        policy = f"""
            path "development/data/{{{{identity.entity.name}}}}/*" {{ capabilities = ["read"] }}
            path "development/data/{self.app}/wrapped" {{ capabilities = ["read"]\n min_wrapping_ttl = "1m" }}
            path "development/metadata/{self.app}/*" {{ capabilities = ["delete"] }}
        """
        self.http("PUT", f"/v1/sys/policies/acl/{self.app}-v", {"policy": policy})
        for name in [self.app, f"{self.app}-other"]:
            self.sh(f"holdfast machine create {name} --policy $APP-v; holdfast entity put {name}")
            self.sh(f"holdfast entity link {name} machine/{name}")
        at = f"--at {self.now()}"
        self.assertEqual([(entry["name"], entry["conditions"]) for entry in self.entries(at)], [(f"machine/{self.app}", [])])
        self.assertEqual(["wrapping" in str(one["conditions"]) for one in self.entries(at, "access $APP/wrapped")], [True, True])
        self.assertEqual([one["capabilities"] for one in self.entries(f"{at} --capability destroy,update")], [["destroy"]] * 2)

    def test_an_answer_says_what_it_lacks(self):
        then = self.now()
        self.sh("holdfast secret move $APP/db $APP/new")
        for moment, words in [(then, f"was at {self.app}/db"), ("2020-01-01", "do not reach back")]:
            said = self.fails(9, "", f"holdfast audit access $APP/new --at {moment}").stderr
            self.assertTrue("incomplete" in said and words in said and "nobody" not in said, said)
        self.assertIn("today's policies", self.sh(f"holdfast policy explain read development $APP/db --at {then} 2>&1"))

    def test_bad_questions_and_callers_without_audit_are_refused(self):
        self.fails(
            4, "may not read the journal", "holdfast audit inventory", HOLDFAST_TOKEN=self.token("development:$APP/*:audit,read")
        )
        self.assertEqual([one["outcome"] for one in self.records("--actor $APP --operation audit.access")], ["denied"])
        self.fails(3, "prod", "holdfast audit access db -e prod")
        for flags, words in [
            ("db --at 2999-01-01", "future"),
            ("db --since 1h --until 2h", "ends before"),
            ("db/", "one secret"),
        ]:
            self.fails(2, words, f"holdfast audit access {flags}")


class Posture(AccessCase):
    def findings(self, kind):
        found = self.json(f"HOLDFAST_ENV= holdfast posture --fail-on never --kind {kind}")["findings"]
        return [one for one in found if one["subject"] == self.app]

    def test_root_logins_and_lasting_secret_ids_are_findings_until_they_are_fixed(self):
        self.sh("holdfast role put $APP --policy $APP")
        self.create_logins("--role $APP")
        self.http("POST", f"/api/v1/machines/{self.app}/secret-ids", {"ttl_ms": 86_400_000})
        self.assertEqual(self.findings("root-login,long-lived-secret-id"), [])
        self.sh("holdfast role put $APP --policy root; holdfast machine secret-id create $APP")
        for kind, count in [("long-lived-secret-id", 1), ("root-login", 3)]:
            found = self.findings(kind)
            self.assertEqual([one["severity"] for one in found], ["critical"] * count)
            self.sh(" && ".join(one["fix"] for one in found), HOLDFAST_YES="true")
            self.assertEqual(self.findings(kind), [])

    def test_an_auditor_gets_the_report_of_root_except_for_values(self):
        self.user(self.app, "--policy root")
        self.assertEqual([one["severity"] for one in self.findings("root-login")], ["warning"])
        auditor, command = self.auditor(), "HOLDFAST_ENV= holdfast posture --fail-on never --exclude reused"
        of_root = self.json(command)
        self.variables["HOLDFAST_TOKEN"] = auditor
        report = self.json(command)
        self.assertEqual([one["fix"] for one in report["findings"]], [one["fix"] for one in of_root["findings"]])
        self.assertEqual((report["checked"], report["not_checked"]), (of_root["checked"], of_root["not_checked"]))
        self.assertIn("reuse of values without `read`", self.sh("holdfast posture --fail-on never -o json"))
        self.assertIn(self.app, str(self.http("GET", "/api/v1/posture/access-review", token=auditor)))


class OldRecords(AccessCase):
    def start_cluster(self):
        settings = ["journal.keep_ms=1000", "storage.segment_bytes=262144", "replication.entries_kept=10"]
        cluster = Cluster(1, "backup.to=$HOME/backups", *settings)
        self.addCleanup(cluster.stop)
        return cluster

    def test_archived_records_are_replayed_and_a_lost_archive_is_an_error(self):
        self.sh("holdfast machine create $APP --policy $APP")
        listed, then = self.entries(), self.now()
        self.sh("holdfast machine delete $APP --yes")

        def is_archived():
            items = [{"path": os.urandom(100).hex()} for _ in range(250)]
            self.http("POST", "/api/v1/environments/development/read", {"items": items})
            self.sh("holdfast snapshot save")
            return self.http("GET", "/api/v1/audit/head")["held_seq"] > 1

        until("the first records are archived", is_archived, 180)
        self.assertEqual((len(listed), self.entries(f"--at {then}"), self.entries(f"--at {self.now()}")), (1, listed, []))
        (self.cluster.home / "backups").rename(self.cluster.home / "lost")
        done = self.attempt(f"holdfast audit access $APP/db --at {then}")
        self.assertTrue(done.returncode != 0 and "were archived" in done.stderr, done)


class Backups(AccessCase):
    def start_cluster(self):
        cluster = ConfiguredCluster(1)
        self.addCleanup(cluster.stop)
        return cluster

    def test_a_replay_crosses_a_restore_and_names_the_time_that_it_lost(self):
        self.sh("holdfast machine create $APP --policy $APP; holdfast token create $APP --policy $APP --ttl 1h")
        listed, before = self.entries(), self.now()
        self.sh("holdfast transit create key && holdfast snapshot save --name early && holdfast transit rotate key")
        self.put("db", "lost")
        lost = self.now()
        self.sh("holdfast machine delete $APP --yes && holdfast snapshot save")
        self.cluster.stop()
        restored = RestoredCluster(self.cluster, self.cluster.kit / "node1", 1, "--name", "early")
        self.addCleanup(restored.stop)
        self.variables.update(restored.variables)

        def gaps():
            return [gap["kind"] for gap in self.json(f"holdfast audit access $APP/db --at {lost}")["coverage"]["gaps"]]

        until("the earlier records are reattached", lambda: gaps() == ["restore"], 180)
        self.put("db", "new")
        self.assertEqual((len(listed), self.entries(f"--at {before}"), self.entries(f"--at {self.now()}")), (2, listed, []))

    def test_posture_follows_the_root_token_and_the_backup_location(self):
        def kinds():
            report = self.json("HOLDFAST_ENV= holdfast posture --fail-on never --kind root-token,no-backup")
            return [one["kind"] for one in report["findings"]]

        self.sh("holdfast policy put $APP --allow '*:*:audit,update'; holdfast snapshot save")
        auditor = self.user(self.app, "--policy $APP")
        until("only the root token is a finding", lambda: kinds() == ["root-token"])
        self.sh("holdfast token revoke --self --yes")
        self.variables["HOLDFAST_TOKEN"] = auditor
        until("nothing is a finding", lambda: kinds() == [])
        self.sh(f"until mv {self.cluster.backups} lost-$RANDOM && ln -sT /dev/null {self.cluster.backups}; do :; done")
        self.put("db", "not saved")
        until("the location is a finding", lambda: kinds() == ["no-backup"])
