"""Checkpoints, proofs and reports. cluster-tests/drills/proofs.sh has the cases that need several nodes or a large journal."""

import csv
import functools
import hashlib
import http.client
import http.server
import json
import os
import re
import ssl
import threading
import tomllib
import unittest.mock

from harness import REPOSITORY, Case, Cluster, until

VERIFIERS = ("holdfast audit verify", f"python3 {REPOSITORY}/ops/audit/verify-audit.py")
# The files whose texts appear in a report.
REPORT_TEXTS = (
    "ops/cli/report/*",
    "ops/cli/src/commands/audit/report/**/*.rs",
    "node/areas/src/proofs/checks.rs",
    "node/areas/src/proofs/leavers.rs",
)


def recommended_commands():
    """The commands that a report tells its reader to run. A sentence that begins with "An administrator" is for someone else."""
    commands = set()
    for path in (path for pattern in REPORT_TEXTS for path in REPOSITORY.glob(pattern)):
        text = re.sub(r"(?m)^\s*(//|# |\{#).*", "", path.read_text().partition("#[cfg(test)]")[0])
        text = re.sub(r"An administrator [^.`]*`[^`]*`", "", re.sub(r"\\\n\s*", "", text))
        commands.update(re.findall(r"(?m)(?:`|<code>|: |^ +)(holdfast [a-z][^`<\n]*)", text))
    return commands


class Receiver(http.server.BaseHTTPRequestHandler):
    """Fails the first request, so that publishing must be retried."""

    def do_POST(self):
        self.server.bodies.append(self.rfile.read(int(self.headers["content-length"])).decode())
        self.send_response(503 if len(self.server.bodies) == 1 else 204)
        self.end_headers()

    def log_message(self, *_):
        pass


@functools.cache
def small_cluster():
    """Its journal stays short, which the verifier in Python needs to be quick."""
    return Cluster(1)


def tearDownModule():
    if small_cluster.cache_info().currsize:
        small_cluster().kill(1)


class Proofs(Case):
    def start_cluster(self):
        return small_cluster()

    def setUp(self):
        super().setUp()
        del self.variables["HOLDFAST_ENV"]

    def test_both_verifiers_reject_every_mutation(self):
        self.assertIn(
            "rejected all 200 mutations", self.sh(f"python3 -B {REPOSITORY}/cluster-tests/drills/proofs/mutations.py 200")
        )

    def test_nothing_is_verified_by_its_own_keys_or_its_own_chain(self):
        self.sh("holdfast audit report --framework soc2 --out report && holdfast audit prove 1 --out proof")
        head = self.json("holdfast audit export --out all")
        for verifier in VERIFIERS:
            for files in ["--proof proof", "--report report", "--report report --bundle all"]:
                printed = self.fails(9, "give --keys", f"{verifier} {files}").stdout
                self.assertEqual(("NOT VERIFIED" in printed, "valid" in printed), (True, False), printed)
        verify = "holdfast audit verify --bundle all"
        self.sh(verify)
        self.assertIn("NOT VERIFIED", self.fails(9, "--expect-head", verify, HOLDFAST_CONFIG="").stdout)
        self.sh(f"{verify} --expect-head {head['chain']}", HOLDFAST_CONFIG="")

    def test_a_failed_export_leaves_no_file_and_none_replaces_one(self):
        done = self.attempt("mkdir exports; trap '' XFSZ; ulimit -f 1; holdfast audit export --out exports/all")
        self.assertIn("cannot write exports/all", done.stderr)
        self.assertEqual(self.sh("ls -A exports"), "")
        self.sh("cd exports; holdfast audit export --out all")
        self.assertIn("cannot write exports/all", self.attempt("holdfast audit export --out exports/all").stderr)
        self.assertEqual(self.sh("ls -A exports"), "all\n")

    def test_a_proof_verifies_offline_however_it_was_saved(self):
        self.put("password", "hunter2-value")
        record = self.records("--subject $APP/password --operation secret.put")[0]["seq"]
        self.sh(f"holdfast audit prove {record} --out proof; holdfast audit keys --out keys")
        claim = self.sh("holdfast audit verify --keys keys --proof proof", HOLDFAST_CONFIG="/missing")
        self.assertIn(f"root secret.put development {self.app}/password done", claim)
        text = self.read("proof")
        saved = {"crlf": text.replace("\n", "\r\n").encode(), "bom": text.encode("utf-8-sig"), "utf16": text.encode("utf-16")}
        for name, data in saved.items():
            (self.home / name).write_bytes(data)
        self.write("other-keys", self.read("keys").replace("epoch 1", "epoch 2"))
        for verifier in VERIFIERS:
            self.sh(f"{verifier} --keys keys --proof proof crlf bom utf16", HOLDFAST_CONFIG="/missing")
            self.assertIn("not signed by a quorum", self.attempt(f"{verifier} --keys other-keys --proof proof").stderr)
        self.write("pasted", text.replace("\n", " \n"))
        self.fails(8, "line 1 ends with a blank", "holdfast audit verify --proof pasted")
        self.fails(2, "already exists", f"holdfast audit prove {record} --out proof")
        self.fails(3, "record 99999999 does not exist", "holdfast audit prove 99999999")
        self.fails(3, "the journal has records 1 to", "holdfast audit prove 0")
        self.fails(4, "may not read the journal", "holdfast audit prove 1", HOLDFAST_TOKEN=self.token("development:*:audit"))

    def test_a_consistency_proof_must_start_from_the_checkpoint_that_the_auditor_kept(self):
        self.sh("set -e; holdfast audit checkpoint --out other; holdfast audit checkpoint --out kept")
        self.sh("set -e; holdfast audit keys --out keys; holdfast audit prove --from other --checkpoint kept --out proof")
        for verifier in VERIFIERS:
            with self.subTest(verifier):
                self.sh(f"{verifier} --keys keys --proof proof --checkpoint other kept")
                done = self.attempt(f"{verifier} --keys keys --proof proof --checkpoint kept")
                self.assertIn("its older checkpoint is not one of those given", done.stderr)
                self.assertIn(done.returncode, (1, 8))

    def test_a_repeated_flag_does_not_hide_an_invalid_file(self):
        self.sh("set -e; holdfast audit prove 2 --out proof; holdfast audit keys --out keys")
        self.sh("holdfast audit checkpoint --out checkpoint")
        self.write("invalid", "text")
        for verifier in VERIFIERS:
            for flag in ("proof", "checkpoint"):
                self.assertIn(self.attempt(f"{verifier} --keys keys --{flag} invalid --{flag} {flag}").returncode, (1, 8))

    def test_an_auditor_gets_a_report_that_verifies_by_its_own_instructions(self):
        self.put("password", "hunter2-value")
        self.sh("holdfast get $APP/password -e development")
        auditor = self.token("*:*:audit")
        self.fails(4, "", "holdfast get $APP/password -e development", HOLDFAST_TOKEN=auditor)
        hostile = "=HYPERLINK(1);=2;<script>alert(1)</script>"
        self.sh(f"holdfast audit query --subject '{hostile}'")
        self.sh("holdfast audit report --framework soc2 --since 1d --out report", HOLDFAST_TOKEN=auditor)
        steps = [line.strip() for line in self.read("report/README.txt").splitlines() if line.startswith(" " * 7)]
        self.assertEqual(len(steps), 5)
        self.sh("set -e; cd report\n" + "\n".join(steps), HOLDFAST_CONFIG="/missing")

        report, page = json.loads(self.read("report/report.json")), self.read("report/report.html")
        self.assertEqual(
            [control["id"] for control in report["controls"]], ["CC6.1", "CC6.2", "CC6.3", "CC6.6", "CC6.7", "CC7.2", "CC8.1"]
        )
        last = report["checkpoint"]["last"]
        self.assertEqual(report["totals"]["records"], last)
        denied = [record["seq"] for record in self.records(f"--outcome denied --to-seq {last} --oldest-first")]
        self.assertEqual(
            (report["questions"]["denials"]["count"], report["questions"]["denials"]["evidence"]), (len(denied), denied)
        )
        self.assertEqual(report["questions"]["checkpoints"]["result"], "exceptions")
        self.assertIn("&lt;script&gt;", page)
        self.assertNotIn("<script", page)
        with (self.home / "report/evidence.csv").open(encoding="utf-8-sig", newline="") as file:
            self.assertIn("'" + hostile.replace(";=", ";'="), [row["subject"] for row in csv.DictReader(file)])
        self.assertEqual(self.attempt("grep -r hunter2-value report").returncode, 1)

        self.fails(2, "not empty", "holdfast audit report --framework soc2 --out report")
        self.sh("sed -i s/CC6.1/CC6.2/ report/report.html")
        self.fails(8, "report.html was changed", "holdfast audit verify --report report")
        self.write("report/argparse.py", "raise SystemExit(0)")
        self.fails(1, "report.html was changed", f"cd report; {steps[2]}")

    def test_the_starter_auditor_may_run_what_a_report_recommends_and_changes_nothing(self):
        self.put("password", "hunter2-value")
        self.sh("""set -e; holdfast policy init; holdfast policy review --start
            holdfast token create $APP --policy auditor --ttl 1h --out token""")
        auditor = {"HOLDFAST_TOKEN": self.read("token").strip()}
        self.sh("holdfast audit report --framework soc2 --since 1d --out report", **auditor)
        self.sh("cd report; holdfast audit prove 1 --checkpoint checkpoint.txt --out proof", **auditor)
        period = json.loads(self.read("report/report.json"))["period"]
        examples = {"{{ period.since }}": period["since"], "{{ period.until }}": period["until"], "FILE": "proof"}
        commands = recommended_commands()
        self.assertLessEqual({"holdfast policy review --show", "holdfast audit inventory"}, commands)
        reads = ["alert list", "policy expiring", "policy list", "policy get administrator", "role list"]
        # Keys and exports come first, because other commands need their files.
        for command in sorted([*commands, *(f"holdfast {read}" for read in reads)], key=lambda line: "--out" not in line):
            line = functools.reduce(lambda text, example: text.replace(*example), examples.items(), command)
            line = re.sub(r"\{\w*\}|NAME|(?<=holdfast offboard)$", " $APP", line)
            line = re.sub(r"--bundle$", "--bundle period.hfj", line)
            with self.subTest(line):
                done = self.attempt(f"cd report; {line}", **auditor)
                # Findings and gaps have their own exit codes. These mean a wrong command, and a denial.
                self.assertNotIn(done.returncode, (2, 4, 5), done.stderr)
                self.assertNotIn(f"{self.app} may not", done.stderr)
                self.assertNotIn("hunter2-value", done.stdout + done.stderr)
        for change in ("policy delete developer", "alert test", "policy review --finish", "user lockout --period 30m"):
            self.fails(4, "", f"holdfast {change}", HOLDFAST_YES="true", **auditor)

    def record_report(self, folder):
        """Records a changed folder, as anyone with the `audit` capability can."""
        self.sh(
            f"cd {folder}; cut -c 67- SHA256SUMS | xargs sha256sum > ../sums && mv ../sums SHA256SUMS && rm report.tlog-proof"
        )
        kit, digest = self.cluster.home / "kit", hashlib.sha256(self.read(f"{folder}/SHA256SUMS").encode()).hexdigest()
        address = tomllib.loads((kit / "node1/holdfast.toml").read_text())["listen"]["client"]
        connection = http.client.HTTPSConnection(address, context=ssl.create_default_context(cafile=kit / "ca.pem"), timeout=60)
        self.addCleanup(connection.close)
        headers = {"authorization": f"Bearer {(kit / 'root-token').read_text().strip()}", "content-type": "application/json"}
        connection.request("POST", "/api/v1/audit/reports", json.dumps({"digest": digest}), headers)
        self.sh(f"holdfast audit prove {json.load(connection.getresponse())['record']} --out {folder}/report.tlog-proof")

    def test_the_author_of_a_report_cannot_give_the_auditor_another_checkpoint(self):
        self.sh("set -e; holdfast audit checkpoint --out earlier; holdfast audit report --framework pci --out report")
        self.sh("cp earlier report/checkpoint.txt")
        self.record_report("report")
        for verifier in VERIFIERS:
            with self.subTest(verifier):
                self.assertIn("is not for checkpoint.txt", self.attempt(f"{verifier} --report report").stderr)

    def test_a_report_counts_the_changes_of_a_transaction(self):
        self.write("values.env", "A=1\nB=2\n")
        self.sh("holdfast import values.env --atomic --prefix $APP/ -e development")
        self.sh("holdfast audit report --framework soc2 --out report")
        report = json.loads(self.read("report/report.json"))
        listed = [report["evidence"][str(seq)]["subject"] for seq in report["questions"]["changes"]["evidence"]]
        self.assertEqual(listed[-2:], [f"{self.app}/A", f"{self.app}/B"])

    def test_every_operation_that_changes_a_value_is_in_the_question_about_changes(self):
        reference = (REPOSITORY / "ops/docs/reference/operations.md").read_text()
        changes = set(re.findall(r"(?m)^\| `(secret\.[a-z-]+)` \| `(?:create|update|delete|destroy)` ", reference))
        questions = tomllib.loads((REPOSITORY / "ops/cli/report/controls.toml").read_text())["questions"]
        self.assertIn("secret.put", changes)
        self.assertLessEqual(changes, set(questions["changes"]["operations"]))

    def test_every_framework_renders_and_a_period_bounds_the_counts(self):
        for framework in ("hipaa", "pci"):
            totals = self.json(f"holdfast audit report --framework {framework} --since 400d --until 30d --out {framework}")[
                "totals"
            ]
            self.assertEqual(totals["records"], 0)
        period = self.json("holdfast audit report --framework soc2 --until 30d --out early")["period"]
        self.assertEqual((period["since"], period["begins_before_records"]), (period["until"], True))
        controls = (REPOSITORY / "ops/cli/report/controls.toml").read_text()
        self.write("controls.toml", controls.replace('"secret.read"', '"secret.raed"'))
        self.fails(2, 'no operation "secret.raed"', "holdfast audit report --framework gdpr --template . --out own")

    def test_scheduled_checkpoints_reach_a_folder_and_a_webhook_that_failed_at_first(self):
        receiver = http.server.HTTPServer(("127.0.0.1", 0), Receiver)
        receiver.bodies = []
        threading.Thread(target=receiver.serve_forever, daemon=True).start()
        self.addCleanup(receiver.server_close)
        self.addCleanup(receiver.shutdown)
        settings = {
            "EVERY_MS": "1000",
            "TO": str(self.home / "published"),
            "WEBHOOK": f"http://127.0.0.1:{receiver.server_port}/",
        }
        with unittest.mock.patch.dict(os.environ, {f"HOLDFAST_CHECKPOINTS_{name}": value for name, value in settings.items()}):
            cluster = Cluster(1)
        self.addCleanup(cluster.kill, 1)
        self.variables.update(cluster.variables)
        until(
            "two checkpoints have arrived", lambda: len(set(receiver.bodies[1:])) > 1 and self.read("published/latest.checkpoint")
        )
        self.write("old", receiver.bodies[1])
        self.sh(
            "cp published/latest.checkpoint latest; holdfast audit keys --out keys; holdfast audit prove --from old --out proof"
        )
        self.sh("holdfast audit verify --keys keys --proof proof --checkpoint old latest published/e1-r1/*.checkpoint")
        self.assertIn("webhook", [record["subject"] for record in self.records("--operation checkpoint.published")])
