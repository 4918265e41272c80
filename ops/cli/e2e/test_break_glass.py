"""`holdfast break-glass`, as ops/docs/use/break-glass.md describes it. Ana requests; Ben and Cleo approve."""

import json
import shutil

from command_support import CommandCase, parse_facts
from harness import until

PEOPLE = ["ana", "ben", "cleo"]


def put_profile(name, flags):
    return f"holdfast break-glass profile put {name} --requester ana --approver ben,cleo {flags}"


class BreakGlass(CommandCase):
    def setUp(self):
        super().setUp()
        if not (self.cluster.home / "ana.token").exists():
            self.write("password", "a long password for the tests")
            self.sh("holdfast policy put staff --allow development:staff/readme:read")
            for name in PEOPLE:
                self.sh(f"holdfast user create {name} --policy staff --password-file password")
                self.sh(f"holdfast login {name} --password-file password --out ../{name}.token")
        self.ana, self.ben, self.cleo = (f"holdfast --token-file ../{name}.token break-glass" for name in PEOPLE)
        self.sh('holdfast policy put $APP --allow "$APP:db/*:read,create,update"')
        self.sh(put_profile("$APP", "--policy $APP --max-ttl 30m"))
        self.addCleanup(self.sh, "holdfast break-glass profile delete $APP")

    def request(self):
        return self.json(f"{self.ana} request --reason INC-4711")["id"]

    def test_a_profile_is_shown_and_must_be_named_once_there_are_several(self):
        self.fails(3, "holdfast policy list", put_profile("second", "--policy absent"))
        self.fails(4, "may not", put_profile("second", "--policy $APP --token-file ../ana.token"))
        self.sh(put_profile("second", "--policy $APP"))
        self.assert_includes(
            parse_facts(self.sh(f"{self.ana} profile show $APP")),
            {"requesters": "ana", "longest grant": "30m", "approvals": "2 of ben, cleo", "reviewers": "the approvers"},
        )
        self.assertEqual(self.columns(f"{self.ana} profile list", "NAME", "MAX TTL"), [("second", "1h"), (self.app, "30m")])
        self.fails(2, f"several profiles: second, {self.app}", f"{self.ana} request --reason INC-4711")
        self.sh("holdfast break-glass profile delete second")
        self.fails(3, "profile list", "holdfast break-glass profile get second")
        self.fails(2, "no break-glass profile names you", "holdfast break-glass drill", HOLDFAST_TOKEN=self.token("$APP:a:read"))

    def test_a_denied_or_withdrawn_request_grants_nothing(self):
        self.fails(2, "no token to print", f"{self.ana} request --reason INC-4711 -o raw")
        denied = self.request()
        self.fails(6, "wait for the approvals", f"{self.ana} activate {denied}")
        self.fails(4, "its approvers are ben, cleo", f"{self.ana} get {denied} --text-to-sign")
        self.sh(f"{self.ben} reject {denied} --reason 'use the replica'")
        self.fails(4, "denied by ben: use the replica", f"{self.ana} activate {denied} --wait")
        withdrawn = self.request()
        self.sh(f"{self.ana} cancel {withdrawn}")
        self.fails(6, "withdrawn", f"{self.ana} activate {withdrawn} --wait")
        self.assertEqual(
            self.columns(f"{self.ana} list --profile $APP", "ID", "STATE"),
            [(str(withdrawn), "withdrawn"), (str(denied), "denied")],
        )
        self.assertIn("raise --limit", self.attempt(f"{self.ana} list --profile $APP --limit 1").stderr)

    def test_a_drill_is_approved_as_usual_and_grants_nothing(self):
        drill = self.json(f"{self.ana} drill")["id"]
        self.sh(f"{self.ben} approve {drill} && {self.cleo} approve {drill}")
        self.assertRegex(self.sh(f"{self.ana} activate {drill}"), "ben, cleo approved within .* Nothing was granted")
        report = self.attempt(f"{self.ana} report {drill} --signatures signed")
        self.assertIn("No access was granted", report.stdout)
        self.assertIn("no approval was signed", report.stderr)
        self.assertFalse((self.home / "signed").exists())

    def test_the_report_claims_only_what_holdfast_did(self):
        self.put("db/vendor", "issued elsewhere")
        self.sh("holdfast put db/session --generate 32 && holdfast put db/pinned --generate 32")
        self.sh("holdfast rotate schedule create db/ --every monthly --strategy immediate")
        self.sh("holdfast rotate schedule create db/pinned --never")
        number = self.request()
        self.sh(f"{self.ben} approve {number} && {self.cleo} approve {number}")
        grant = self.sh(f"{self.ana} activate {number} -o raw")
        self.sh("for name in session pinned vendor; do holdfast get db/$name; done", HOLDFAST_TOKEN=grant)
        self.sh(f"{self.ana} end {number}")
        report = f"{self.ben} report {number}"
        until("the generated value is rotated", lambda: self.json(report)["exposures"][0]["state"] == "rotated")
        session, pinned, vendor = self.json(report)["exposures"]
        self.assertIn("no confirmation from any other system", session["detail"])
        self.assertIn("its schedule is `--never`", pinned["detail"])
        self.assertIn("where it was issued", vendor["detail"])
        self.sh(f"{self.ben} review {number} --comment justified")

    def test_an_incident_leaves_a_report_whose_signatures_verify_without_the_cluster(self):
        self.require(shutil.which("ssh-keygen"), "ssh-keygen is not installed")
        self.put("db/orders", "hidden-value")
        self.sh("for name in ben cleo; do ssh-keygen -q -t ed25519 -N '' -f $name; done")
        self.sh(put_profile("$APP", "--policy $APP --require-signature --key ben=ben.pub --key cleo=cleo.pub --yes"))
        number = self.request()
        self.fails(2, "no key in ~/.ssh is listed for ben", f"{self.ben} approve {number}")
        self.fails(2, "nothing was approved", f"{self.ben} approve {number} --sign absent")
        self.fails(2, "not an SSH signature", f"{self.ben} approve {number} --signature ben.pub")
        self.sh(f"{self.ben} approve {number} --sign ben")
        self.sh(f"{self.cleo} get {number} --text-to-sign > text && ssh-keygen -Y sign -n approval@holdfast -f cleo text")
        self.sh(f"{self.cleo} approve {number} --signature text.sig")

        self.fails(2, "-o env is only for secrets", f"{self.ana} activate {number} --wait -o env")
        grant = self.sh(f"{self.ana} activate {number} -o raw")
        self.fails(6, "use the token that you received", f"{self.ana} activate {number}")
        self.assertEqual(self.sh("holdfast get db/orders", HOLDFAST_TOKEN=grant), "hidden-value")
        self.sh("holdfast put db/new -", "written-value", HOLDFAST_TOKEN=grant)
        self.sh(f"{self.ana} end {number}")
        self.fails(5, "", "holdfast get db/orders", HOLDFAST_TOKEN=grant)

        self.sh(
            f"{self.ben} report {number} --out report.html --signatures signed && {self.ben} report {number} --out report.json"
        )
        report = json.loads(self.read("report.json"))
        self.assertEqual([(one["path"], one["version"]) for one in report["exposures"]], [("db/orders", 1)])
        self.assertEqual([one["subject"] for one in report["changes"]], ["db/new"])
        self.assertIn("Signed approvals", self.read("report.html"))
        self.assertNotRegex(self.read("report.html") + self.read("report.json"), "hidden-value|written-value")
        for name, file in [("ben", "approval-1.txt"), ("cleo", "approval-2.txt")]:
            self.sh(f"cd signed; ssh-keygen -Y verify -f allowed_signers -I {name} -n approval@holdfast -s {file}.sig < {file}")

        self.fails(2, "a review needs your findings", f"{self.ben} review {number}")
        self.fails(4, "", f"{self.ana} review {number} --comment justified")
        self.sh(f"{self.ben} review {number} --comment justified")
        self.assertIn(f"request {number} was reviewed by ben", self.sh(f"{self.ana} get {number}"))
