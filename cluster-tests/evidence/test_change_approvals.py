"""A report shows whether changes of protected secrets were approved, and both verifiers recompute that."""

import json
import runpy
import unittest
from datetime import UTC, datetime

from support import REPOSITORY, VERIFIERS, Case, Cluster

VERIFY = "--keys keys --report report --bundle all.hfj"


class Histories(unittest.TestCase):
    def test_histories_that_no_correct_server_writes_fail(self):
        verifier = runpy.run_path(str(REPOSITORY / "ops/audit/verify-audit.py"))
        for history in (REPOSITORY / "ops/audit/approval-histories.txt").read_text().split("\n\n")[1:]:
            title, *lines = history.splitlines()
            found = verifier["Approvals"](
                verifier["Step"](0, "", call, actor, actor != "holdfast", operation, "", [path, *to], int(version), int(secret))
                for call, actor, operation, path, version, secret, *to in (line.split(" ") for line in lines)
            )
            self.assertEqual(f"{len(found.failures)} of {found.examined} fail", title.split(":")[0], title)

    def test_the_verifier_knows_the_name_of_every_operation(self):
        known = runpy.run_path(str(REPOSITORY / "ops/audit/verify-audit.py"))["NAMES"]
        golden = (REPOSITORY / "proto/operations.txt").read_text().splitlines()
        self.assertCountEqual([f"{name}: {number}" for number, name in known.items()], golden)

    def test_the_verifier_knows_every_operation_that_changes_a_secret(self):
        known = runpy.run_path(str(REPOSITORY / "ops/audit/verify-audit.py"))["OPERATIONS"]
        source = (REPOSITORY / "ops/cli/src/commands/audit/report/approvals/records.rs").read_text()
        effects = (REPOSITORY / "node/domain/tests/golden/effects.txt").read_text().splitlines()
        changes = {line.split(":")[0] for line in effects if "SecretChange" in line}
        self.assertIn("secret.put", changes)
        self.assertLessEqual(changes, {name for name in known.values() if f'"{name}"' in source})


class Reports(Case):
    def start_cluster(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.stop)
        return cluster

    def report(self, since):
        self.sh(f"rm -rf report all.hfj*; holdfast audit report --framework soc2 --since {since} --out report")
        self.sh("holdfast audit export --out all.hfj")
        for verifier in VERIFIERS:
            self.assertIn("the approvals of changes were recomputed", self.sh(f"{verifier} {VERIFY}"))
        report = json.loads(self.read("report/report.json"))
        return report, report["checks"]["change-approvals"], report["questions"]["change_approvals"]

    def test_approved_changes_pass_and_a_bypass_fails_and_cannot_be_hidden(self):
        self.variables["HOLDFAST_YES"] = "true"
        self.sh("""set -e
            holdfast policy put staff --allow '*:*:read,create,update,delete,promote,approve'
            holdfast put loose --generate 32; holdfast put staging:pay/b --generate 32; holdfast audit keys --out keys""")
        ana, ben, cleo = (self.user(name, "--policy staff") for name in ("ana", "ben", "cleo"))
        self.sh("holdfast change require development:pay/ --approvals 1 --exclude cleo")
        change = self.json("holdfast --token-file ana.token put pay/a --generate 32 --propose")["id"]
        plan = self.json("holdfast --token-file ana.token promote plan --from staging --to development pay/b")["id"]
        self.sh(f"holdfast change approve {change} && holdfast promote approve {plan}", HOLDFAST_TOKEN=ben)
        since = datetime.now(UTC).isoformat()
        self.sh(f"holdfast change apply {change} && holdfast promote apply {plan}", HOLDFAST_TOKEN=ana)
        self.sh("holdfast put pay/c -", "value", HOLDFAST_TOKEN=cleo)
        _, check, question = self.report(since)
        self.assertEqual((question["verdict"], check["examined"]), ("pass", 3))

        self.sh("holdfast break-glass profile put fix --requester ana --approver ben,cleo --policy staff")
        path = "/api/v1/break-glass/requests"
        path += f"/{self.http('POST', path, {'profile': 'fix', 'reason': 'orders are failing'}, ana)['id']}"
        for approver in (ben, cleo):
            self.http("POST", f"{path}/approve", {}, approver)
        target = "pay" + f"/{'d' * 99}" * 3  # Its length takes more than one byte in the record.
        self.sh(f"holdfast secret move loose {target}", HOLDFAST_TOKEN=self.http("POST", f"{path}/activate", {}, ana)["token"])
        report, check, question = self.report(since)
        self.assertEqual((question["verdict"], check["failed"]), ("exception", 1))
        self.assertIn(f"secret.move of development:{target} by ana had 0 of 1 approvals", check["failures"][0])

        for part, forged in ((question, {"verdict": "pass"}), (check, {"failed": 0, "failures": []})):
            part.update(forged)
            self.write("report/report.json", json.dumps({**report, "layout_digest": "another"}))
            self.record_again()
            for verifier, code in zip(VERIFIERS, (8, 1), strict=True):
                self.fails(code, "change_approvals" if part is question else "change-approvals.failed", f"{verifier} {VERIFY}")
