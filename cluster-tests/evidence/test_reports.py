"""Each question of a report passes for a well-run cluster, and ends in an exception for one that violates it."""

import base64
import csv
import hashlib
import http.server
import json
import threading
import tomllib
import unittest
from datetime import UTC, datetime

from support import PASSWORD, REPOSITORY, Case, until

# isort: split
from audit_support import ConfiguredCluster, RestoredCluster

CONTROLS = (REPOSITORY / "ops/cli/report/controls.toml").read_text()
CATALOG = tomllib.loads(CONTROLS)
QUESTIONS = CATALOG["questions"]
# The public key of the first test vector of RFC 8032, as a cosignature key.
WITNESS_KEY = bytes.fromhex("04d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a")


def now():
    return datetime.now(UTC).isoformat()


class Catalog(unittest.TestCase):
    def test_every_operation_is_either_in_a_question_or_excluded(self):
        lines = (REPOSITORY / "proto/operations.txt").read_text().splitlines()
        asked = {name for question in QUESTIONS.values() if "done" in question["outcomes"] for name in question["operations"]}
        excluded = [name for exclusion in CATALOG["excluded"] for name in exclusion["operations"]]
        self.assertCountEqual([*asked, *excluded], [line.split(":")[0] for line in lines])

    def test_every_question_belongs_to_a_control_and_has_a_number_in_pci(self):
        controls = [control for framework in CATALOG["frameworks"].values() for control in framework["controls"]]
        self.assertEqual({name for control in controls for name in control["questions"]}, set(QUESTIONS))
        for control in CATALOG["frameworks"]["pci"]["controls"]:
            self.assertCountEqual(control["requirements"], control["questions"])


class Refuser(http.server.BaseHTTPRequestHandler):
    """A witness, store, SIEM and sink that refuses everything."""

    def refuse(self):
        self.rfile.read(int(self.headers["content-length"] or 0))
        self.send_error(422 if self.path.endswith("add-checkpoint") else 503)

    do_GET = do_POST = do_PUT = do_LIST = refuse

    def log_message(self, *_):
        pass


class ReportCase(Case):
    maxDiff = None

    def setUp(self):
        super().setUp()
        self.variables["HOLDFAST_YES"] = "true"
        self.sh("holdfast policy put $APP --allow '*:*:audit'")
        # An orphan, so that it outlives the root token.
        self.auditor = self.json("holdfast token create $APP --policy $APP --ttl 1h --orphan")["token"]

    def report(self, period, *names):
        """A report with these questions, or with those of all frameworks."""
        control = f'id = "1", title = "", questions = {json.dumps(names or list(QUESTIONS))}, not_covered = []'
        framework = f'[frameworks.pci]\ntitle = ""\nscope = ""\ncontrols = [{{ {control} }}]\n'
        self.write("controls.toml", CONTROLS.partition("[frameworks.")[0] + framework)
        line = f"rm -rf report; holdfast audit report --framework pci --template . {period} --out report"
        done = self.attempt(line, HOLDFAST_TOKEN=self.auditor)
        report = json.loads(self.read("report/report.json") or self.fail(done.stderr))
        self.assertEqual(done.returncode, 9 if report["coverage"]["gaps"] else 0, done.stderr)
        return report["questions"]

    def rows(self, table):
        with (self.home / "report" / table).open(encoding="utf-8-sig", newline="") as file:
            return list(csv.DictReader(file))


class Verdicts(ReportCase):
    def start_cluster(self):
        cluster = ConfiguredCluster(1, "checkpoints.to=$HOME/published", "checkpoints.every_ms=3600000")
        self.addCleanup(cluster.stop)
        return cluster

    def setUp(self):
        super().setUp()
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Refuser)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.variables["REFUSER"] = f"http://127.0.0.1:{server.server_port}"

    def having(self, verdict, questions):
        return {name for name, question in questions.items() if question["verdict"] == verdict}

    def await_records(self, *operations):
        for operation in operations:
            until(operation, lambda operation=operation: self.records(f"--operation {operation} --outcome done"))

    def call(self, method, path, body):
        return self.http(method, path, body, self.variables.get("HOLDFAST_TOKEN"))

    def administer(self, name):
        """One operation of each question that asks for a named principal."""
        self.sh(f"""set -e
            holdfast alert sink put {name} --log
            holdfast put {name} --generate 32; holdfast get {name}; holdfast secret destroy {name} --all
            holdfast policy put {name} --allow 'development:vital/*:read'
            holdfast user create {name} --policy {name} --require-totp --password-file - <<< '{PASSWORD}'
            holdfast user unlock {name}
            holdfast pipeline put {name} --issuer other --url $REFUSER --jwks-url $REFUSER --bound-claim sub=a --prefix app/
            holdfast cert-role put {name} --common-name {name} --policy {name}
            holdfast cluster resume 1
            holdfast put stores/{name} --generate 32 --ttl 0s
            holdfast store put {name} --kind vault --endpoint $REFUSER --credential stores/{name}
            holdfast wrap - <<< text
            holdfast transit create {name}; holdfast transit encrypt {name} - <<< text
            holdfast env create {name}; holdfast env seal {name}; holdfast env unseal {name}
            holdfast audit query --limit 1
            holdfast snapshot save --name {name}""")
        self.call("POST", f"/v1/sys/mounts/pki-{name}", {"type": "pki"})
        self.call("POST", f"/v1/pki-{name}/root/generate/internal", {"common_name": "ca", "key_type": "ec", "ttl": "24h"})
        self.call("POST", f"/v1/pki-{name}/roles/web", {"allow_any_name": True, "key_type": "ec"})
        self.call("POST", f"/v1/pki-{name}/issue/web", {"common_name": "web.example.org", "ttl": "1h"})

    def drill(self, passed):
        self.call("POST", "/api/v1/snapshots/drills", {"passed": passed, "from": "backups", "report": "00" * 32})

    def break_glass(self, name, review_within):
        """Reads a secret under emergency access. Returns the request's path and an approver's token."""
        self.sh(f"holdfast put vital/{name} -", "issued elsewhere")
        requester, *approvers = self.people
        people = "--requester ana --approver ben,cleo"
        self.sh(f"holdfast break-glass profile put {name} {people} --policy {name} --review-within {review_within}")
        path = "/api/v1/break-glass/requests"
        path += f"/{self.http('POST', path, {'profile': name, 'reason': 'orders are failing'}, requester)['id']}"
        for approver in approvers:
            self.http("POST", f"{path}/approve", {}, approver)
        self.sh(f"holdfast get vital/{name}", HOLDFAST_TOKEN=self.http("POST", f"{path}/activate", {}, requester)["token"])
        self.http("POST", f"{path}/end", {}, requester)
        return path, approvers[0]

    def run_well(self):
        self.sh("holdfast user lockout --period 30m")
        self.sh("holdfast policy put reviewer --allow '*:*:identities'")
        reviewer = self.json("holdfast token create bob --policy reviewer --ttl 1h")["token"]
        self.variables["HOLDFAST_TOKEN"] = self.json("holdfast token create ada --policy root --ttl 1h")["token"]
        since = now()
        self.administer("good")
        self.drill(passed=True)
        self.sh("set -e; holdfast policy review; holdfast policy review --start; holdfast policy review --keep bob,good,$APP")
        self.sh("holdfast policy review --keep ada", HOLDFAST_TOKEN=reviewer)
        self.sh("set -e; holdfast policy review --finish; holdfast audit checkpoint")
        self.sh("holdfast user create left --policy good --password-file - && holdfast user disable left", PASSWORD)
        until("a checkpoint is published", lambda: self.records(f"--operation checkpoint.published --since {since}"))
        until("all alerts are delivered", lambda: not any(one["owed"] for one in self.json("holdfast alert list")["alerts"]))
        for alert in self.json("holdfast alert list")["alerts"]:
            self.sh(f"holdfast alert ack {alert['id']}")
        del self.variables["HOLDFAST_TOKEN"]
        return f"--since {since} --until {now()}"

    def run_badly(self):
        self.administer("bad")
        self.drill(passed=False)
        self.sh("holdfast alert sink put broken --webhook $REFUSER")
        request, _ = self.break_glass("bad", "1s")
        self.fails(5, "cannot log in", "holdfast login ana --password-file - <<< mistyped")
        for line in ("get production:key", "put vital/bad --generate 32"):
            self.fails(4, "", f"holdfast {line}", HOLDFAST_TOKEN=self.json("holdfast token create eve --policy bad")["token"])
        self.call("POST", "/api/v1/environments/development/transit-keys/loose", {"exportable": True})
        self.http("GET", "/api/v1/environments/development/transit/export/loose?part=encryption-key")
        self.sh(f"""set -e
            holdfast user lockout --period 15m
            holdfast machine create nightly --policy root
            holdfast user disable cleo
            holdfast audit stream put siem --http $REFUSER
            holdfast put app/key --generate 32; holdfast route put apps --prefix app/ --to bad
            holdfast put web/ca --generate 32; holdfast put web/tls --generate 32
            holdfast rotate schedule create web/tls --every daily --generate tls --ca web/ca --name web.example.org
            holdfast rotate now web/tls
            holdfast expiry update --type token --period 1s; holdfast put old --type token - <<< value
            holdfast put decoy --generate 32; holdfast detect canary create decoy; holdfast get decoy
            holdfast get app/key -o raw > leaked.log; holdfast scan --own leaked.log || test $? = 11
            holdfast operator root < {self.cluster.kit}/node1/seal.key""")
        until("the review is overdue", lambda: self.http("GET", request)["review_overdue"])
        self.await_records("audit-stream.failed", "rotation.failed", "store.down", "detection.report")

    def restart_with_faults(self):
        """A damaged snapshot, a backup location that cannot be written, and a witness that refuses."""
        key_id = hashlib.sha256(b"witness\n" + WITNESS_KEY).hexdigest()[:8]
        key = f"witness+{key_id}+{base64.b64encode(WITNESS_KEY).decode()}"
        self.write("witnesses", f"witness one {key} {self.variables['REFUSER']}\nquorum one\n")
        self.sh("holdfast cluster raft-snapshot")
        self.cluster.stop()
        max((self.cluster.kit / "node1/data/snapshots").iterdir()).write_text("damaged")
        self.cluster.settings = [setting for setting in self.cluster.settings if not setting.startswith("backup.")]
        self.cluster.settings += [f"backup.to={self.home}/witnesses/backups", "backup.full_every_ms=1000"]
        self.cluster.settings += [f"checkpoints.witnesses={self.home}/witnesses"]
        self.cluster.start()
        self.spawn("holdfast audit checkpoint")
        self.await_records("repair.began", "snapshot.failed", "checkpoint.witness-refused")
        # Each further checkpoint would wait for the witness.
        self.cluster.stop()
        self.cluster.settings.pop()
        self.cluster.start()

    def test_every_question_can_pass_and_can_fail(self):
        period = self.run_well()
        questions = self.report(period)
        # This test needs root tokens. In test_report_inventory.py, `privileges` passes without them.
        self.assertEqual(questions.pop("privileges")["exceptions"], 2)
        # No folder is protected here. In test_change_approvals.py, it passes and fails.
        self.assertEqual(questions.pop("change_approvals")["verdict"], "not-covered")
        # No provider reports a leaver here. In test_provider_notices.py, it passes and fails.
        self.assertEqual(questions.pop("provider_notices")["verdict"], "not-covered")
        self.assertEqual({name: one["note"] for name, one in questions.items() if one["verdict"] != "pass"}, {})

        self.people = [self.user(name, "--policy $APP") for name in ("ana", "ben", "cleo")]
        request, reviewer = self.break_glass("good", "1h")
        undecided = {"break_glass_oversight", "lockout"}
        self.assertEqual(self.having("not-covered", self.report("", *undecided)), undecided)
        self.sh("holdfast put vital/good -", "replaced")
        until("the exposure is resolved", lambda: not self.http("GET", request)["open_exposures"])
        self.http("POST", f"{request}/review", {"notes": "it was justified"}, reviewer)
        settled = {"break_glass_oversight", "break_glass_exposures"}
        self.assertEqual(self.having("pass", self.report("", *settled)), settled)

        self.run_badly()
        # These fail for a period without records, or after a restore.
        absent, lost = {"backups", "checkpoints", "access_reviews"}, {"archive", "restores"}
        empty = self.report("--until 30d")
        self.assertLessEqual(absent, self.having("exception", empty))
        self.assertEqual(self.having("pass", empty), set())

        self.assertEqual(self.report(period, "lockout")["lockout"]["verdict"], "not-covered")
        rows = [row for row in self.rows("users.csv") if row["kind"] == "user"]
        users = [[row[column] for column in ("name", "status", "second_factor", "policies")] for row in rows]
        self.assertEqual(users, [["good", "enabled", "required", "good"], ["left", "disabled", "none", "good"]])
        self.assertIn("development:vital/*", self.read("report/permissions.csv"))

        self.restart_with_faults()
        # These fail in test_change_approvals.py, test_report_formats.py, test_provider_notices.py and
        # ops/cli/e2e/test_proxy_audit.py.
        elsewhere = {"change_approvals", "finished_reviews", "provider_notices", "proxies", "uses"}
        self.assertEqual(self.having("exception", self.report("")), set(QUESTIONS) - absent - lost - elsewhere)
        controls = json.loads(self.read("report/report.json"))["controls_digest"]
        self.sh("holdfast audit export --out all && holdfast audit keys > trusted")
        self.sh(f"holdfast audit verify --keys trusted --report report --controls {controls} --bundle all")

        self.cluster.stop()
        restored = RestoredCluster(self.cluster, self.cluster.kit / "node1", 1, "--name", "good")
        self.addCleanup(restored.stop)
        self.variables.update(restored.variables)
        self.auditor = restored.root_token
        until("the earlier records are reattached", lambda: self.attempt("holdfast audit prove 1").returncode == 0, 180)
        questions = self.report("", "violations", *lost)
        self.assertLessEqual(lost, self.having("exception", questions))
        self.assertEqual(questions["violations"]["verdict"], "not-covered")
