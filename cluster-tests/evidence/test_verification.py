"""`audit verify` gives one verdict over reports, reader lists, exports and checkpoints, and each forgery changes it."""

import json
import runpy
import shutil
import struct
from datetime import UTC, datetime, timedelta

from support import REPOSITORY, VERIFIERS, Case, Cluster, shared_cluster

JOURNAL = runpy.run_path(str(REPOSITORY / "ops/verify-journal.py"))
VERIFY = "holdfast audit verify --keys keys"


def now():
    return datetime.now(UTC).isoformat()


class Recounts(Case):
    def start_cluster(self):
        return shared_cluster("verification")

    def setUp(self):
        """In the period, one read succeeds and one is a violation. There are reads on either side of it."""
        super().setUp()
        self.put("key", "x")
        self.reader = self.token("development:*:read")
        self.sh("holdfast get $APP/key && holdfast audit keys --out keys")
        self.since = now()
        self.sh("holdfast get $APP/key && ! holdfast get production:key", HOLDFAST_TOKEN=self.reader)
        self.sh(f"holdfast secret readers $APP/key --since {self.since} -o json > readers.json")
        self.period = f"--since {self.since} --until {now()}"
        self.sh(f"holdfast get $APP/key && holdfast audit export {self.period} --out period.hfj")

    def report(self, flags=""):
        self.sh(f"holdfast audit report --framework soc2 {self.period} --out report {flags}")
        return json.loads(self.read("report/report.json"))

    def rewrite_export(self, header, leaves):
        """Writes these records with consecutive numbers and a correct hash chain."""
        first, link = header["first_seq"], bytes.fromhex(header["before"])
        last, check = first + len(leaves) - 1, JOURNAL["check_of"]
        line = json.dumps({**header, "last_seq": last}).encode()
        parts = [line, b"\n", check(line).hex().encode(), b"\n"]
        for seq, original in enumerate(leaves, first):
            leaf = original[:24] + struct.pack(">Q", seq) + original[32:]
            link, frame = JOURNAL["next_link"](link, leaf), b"HFR1" + struct.pack(">QI", seq, len(leaf))
            parts += [frame, check(frame), link, leaf]
        end = b"HFE1" + struct.pack(">QI", last, 0)
        (self.home / "period.hfj").write_bytes(b"".join([*parts, end, check(end), link]))

    def test_an_export_confirms_a_report_and_a_reader_list_unless_any_record_is_removed(self):
        report = self.report()
        self.assertEqual([report["questions"][name]["count"] for name in ("reads", "violations")], [1, 1])
        self.sh("holdfast audit export --out all.hfj")
        for bundle in ("period.hfj", "all.hfj"):
            said = self.sh(f"{VERIFY} --report report --readers readers.json --bundle {bundle}", HOLDFAST_CONFIG="/missing")
            self.assertIn(f"recomputed from all {report['totals']['records']} records", said)
            self.assertIn(f"its readers of development:{self.app}/key", said)
        self.fails(0, "not recomputed", f"{VERIFY} --report report")
        with (self.home / "period.hfj").open("rb") as file:
            header, _ = json.loads(file.readline()), file.readline()
            leaves = [leaf for _, leaf, _ in JOURNAL["frames"](file)]
        self.assertEqual(len(leaves), report["totals"]["records"] + 2)
        for removed in range(len(leaves)):
            self.rewrite_export(header, leaves[:removed] + leaves[removed + 1 :])
            self.assertIn(self.attempt("holdfast audit verify --bundle period.hfj").returncode, [0, 9], "its own chain is whole")
            for answer in ("--report report", "--readers readers.json"):
                self.fails(8, "failed verification", f"{VERIFY} {answer} --bundle period.hfj")
        for name, bounds in {"late": f"--since {now()}", "early": f"--until {self.since}"}.items():
            self.sh(f"holdfast audit export {bounds} --out {name}.hfj")
            self.fails(8, "do not span its period", f"{VERIFY} --report report --bundle {name}.hfj")

    def test_a_report_with_an_edited_filter_fails_unless_the_auditor_accepts_its_controls(self):
        controls = (REPOSITORY / "ops/cli/report/controls.toml").read_text()
        self.write("controls.toml", controls.replace('["*"]', '["secret.destroy"]'))
        report = self.report("--template .")
        self.assertEqual(report["questions"]["violations"]["verdict"], "pass")
        for verifier, code in zip(VERIFIERS, (8, 1), strict=True):
            self.fails(code, "not the built-in ones", f"{verifier} --keys keys --report report")
            self.fails(code, "not the one given", f"{verifier} --keys keys --report report --controls {'0' * 64}")
            self.sh(f"{verifier} --keys keys --report report --controls {report['controls_digest'].upper()}")

    def test_the_author_of_a_report_cannot_change_its_page_counts_or_verdicts(self):
        report = self.report()
        self.sh("sed -i 's/>Exception</>Pass</' report/report.html")
        self.record_again()
        self.fails(8, "report.html does not say what report.json says", f"{VERIFY} --report report")
        for member, value in {"count": 0, "verdict": "pass", "evidence": []}.items():
            questions = {**report["questions"], "violations": {**report["questions"]["violations"], member: value}}
            self.write("report/report.json", json.dumps({**report, "questions": questions, "layout_digest": "another"}))
            self.record_again()
            done = self.fails(8, f"questions.violations.{member}", f"{VERIFY} --report report --bundle period.hfj")
            self.assertIn("rely on report.json", done.stdout)

    def test_a_report_of_a_newer_release_is_neither_valid_nor_invalid_unless_it_was_changed(self) -> None:
        report = {**self.report(), "layout_digest": "another"}
        script = runpy.run_path(str(REPOSITORY / "ops/audit/verify-audit.py"))
        self.assertEqual(
            ("holdfast {}.{}.{}".format(*script["RELEASE"]), script["REPORT_FORMAT"]),
            (report["generator"], report["format"]),
            "update RELEASE and REPORT_FORMAT in verify-audit.py",
        )
        later, unknown = {"generator": "holdfast 10.0.0"}, {"framework": {**report["framework"], "id": "iso27001"}}
        for verdict, words, content in [
            (": valid", "", report | later),
            ("INVALID", "not the built-in ones", report | unknown),
            ("INVALID", "differs from its proof", report | later | unknown | {"evidence": {"2": report["evidence"]["1"]}}),
            ("NOT VERIFIED", "newer than this verifier", report | later | unknown),
            ("NOT VERIFIED", "newer than this verifier", {"format": report["format"] + 1}),
        ]:
            self.write("report/report.json", json.dumps(content))
            self.record_again()
            for verifier, code in zip(VERIFIERS, (8, 1), strict=True):
                done = self.fails(code if words else 0, words, f"{verifier} --keys keys --report report")
                said = done.stdout + done.stderr
                self.assertEqual([one for one in (": valid", "INVALID", "NOT VERIFIED") if one in said], [verdict])
        self.sh("echo >> report/report.json")
        self.both_say("report.json was changed")

    def both_say(self, words, codes=(8, 1)):
        for verifier, code in zip(VERIFIERS, codes, strict=True):
            self.fails(code, words, f"{verifier} --keys keys --report report")

    def test_the_author_of_a_report_cannot_rename_or_renumber_a_record(self):
        report = self.report()
        record = report["evidence"]["1"]
        for evidence in (
            {"1": {**record, "operation": "secret.read"}},
            {"1": {**record, "operation": "new.name"}},
            {"2": record},
        ):
            self.write("report/report.json", json.dumps({**report, "evidence": evidence, "layout_digest": "another"}))
            self.record_again()
            self.both_say("differs from its proof")

    def test_the_record_of_a_report_must_continue_its_checkpoint(self):
        self.sh("holdfast audit checkpoint --out earlier")
        self.report()
        for verifier in VERIFIERS:
            self.assertNotIn("not linked", self.sh(f"{verifier} --keys keys --report report 2>&1"))
        self.sh("rm report/report.consistency-proof && sed '1,/^$/d' report/report.tlog-proof > sealed")
        self.both_say("not linked", (0, 0))
        last = self.read("report/checkpoint.txt").splitlines()[1]
        self.sh(f"holdfast audit export --to-seq {last} --out short.hfj")
        self.fails(0, "not linked", f"{VERIFIERS[1]} --keys keys --report report --bundle short.hfj")
        for ends in ("--from report/checkpoint.txt", "--from earlier --checkpoint sealed"):
            self.sh(f"holdfast audit prove {ends} --out link && mv link report/report.consistency-proof")
            self.both_say("is not shown to continue the log")

    def test_a_report_of_an_earlier_release_verifies_and_its_columns_have_kept_their_places(self):
        self.sh(f"tar xf {REPOSITORY}/cluster-tests/evidence/report-0.3.0.tar.gz")
        for verifier in VERIFIERS:
            verify = f"{verifier} --keys earlier/keys --report earlier/report 2>&1"
            self.assertIn("not linked", self.sh(verify))
            self.assertNotIn("not linked", self.sh(f"{verify} --bundle earlier/all.hfj"))
        said = self.sh("holdfast audit verify --keys earlier/keys --report earlier/report --bundle earlier/all.hfj")
        self.assertIn("counts and verdicts were recomputed", said)
        self.report()
        for table in (self.home / "earlier/report").glob("*.csv"):
            titles = table.read_text().splitlines()[0]
            self.assertEqual(self.read(f"report/{table.name}")[: len(titles)], titles)

    def test_an_edited_reader_list_fails(self):
        saved = json.loads(self.read("readers.json"))
        (reader,) = saved["readers"]
        read = self.records("--operation secret.read --actor $APP --outcome done")[0]["seq"]
        for words, change in [
            ("but the export has 1", {"readers": []}),
            ("but the export has 0", {"readers": [reader, {**reader, "principal": "ben"}]}),
            ("another time", {"readers": [{**reader, "last": "2020-01-01T00:00:00Z"}]}),
            ("another secret at this path", {"readers": [], "secret_id": 0}),
            ("its period ends after", {"readers": [], "last_seq": read - 1}),
            ("do not span", {"coverage": {**saved["coverage"], "from": None}}),
            ("not the output of", {"readers": None}),
        ]:
            self.write("edited.json", json.dumps({**saved, **change}))
            self.fails(8, words, f"{VERIFY} --readers readers.json edited.json --bundle period.hfj")
        for encoding in ("utf-8-sig", "utf-16"):
            (self.home / "saved.json").write_text(self.read("readers.json"), encoding, newline="\r\n")
            self.sh(f"{VERIFY} --readers saved.json --bundle period.hfj")

    def test_a_move_does_not_let_a_reader_list_be_about_another_secret(self):
        self.sh(f"""set -e
            holdfast secret move $APP/key $APP/moved
            holdfast secret readers $APP/moved --since {self.since} -o json > moved.json
            holdfast secret move $APP/moved $APP/later
            holdfast audit export --since {self.since} --out moved.hfj
            {VERIFY} --readers readers.json moved.json --bundle moved.hfj
        """)
        for words, name, change in [
            ("another secret was moved to this path", "moved.json", {"readers": [], "secret_id": 1}),
            (f"is at {self.app}/moved", "moved.json", {"path": f"{self.app}/key"}),
            (f"is at {self.app}/key", "readers.json", {"path": "unread"}),
        ]:
            self.write("edited.json", json.dumps({**json.loads(self.read(name)), **change}))
            self.fails(8, words, f"{VERIFY} --readers edited.json --bundle moved.hfj")


class Rollback(Case):
    def start_cluster(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.stop)
        return cluster

    def copy_disks(self, source, target):
        self.cluster.stop()
        shutil.rmtree(target, ignore_errors=True)
        shutil.copytree(source, target)
        self.cluster.start()

    def test_a_report_after_a_rollback_of_all_disks_fails_with_the_checkpoint_that_the_auditor_kept(self):
        self.put("key", "x")
        self.sh("holdfast audit keys --out keys && holdfast audit checkpoint --out shared")
        self.copy_disks(self.cluster.kit, self.home / "image")
        moment = datetime.now(UTC)
        period = f"--since {moment.isoformat()} --until {(moment + timedelta(milliseconds=1)).isoformat()}"
        self.sh(f"holdfast audit report --framework gdpr {period} --out true-report")
        last = self.json("holdfast get $APP/key > /dev/null && holdfast audit checkpoint --out kept")["last"]
        self.copy_disks(self.home / "image", self.cluster.kit)
        while self.records("--limit 1")[0]["seq"] < last:
            self.put("other", "x")
        self.sh(f"""set -e
            holdfast audit report --framework gdpr --out report
            holdfast audit export --out all.hfj
            holdfast audit prove {last} --out record
            holdfast audit prove --from shared --checkpoint report/checkpoint.txt --out link
            holdfast audit export {period} --out period.hfj""")
        # The rolled-back log has no records in the period, whatever happened in it.
        done = self.fails(8, "failed verification", f"{VERIFY} --report true-report --bundle period.hfj")
        self.assertIn("could be of different histories", done.stdout)
        for verifier, code in zip(VERIFIERS, (8, 1), strict=True):
            verify = f"{verifier} --keys keys"
            for link in ("--proof link", "--bundle all.hfj"):
                self.sh(f"{verify} --checkpoint shared --report report {link}")
                self.fails(code, "", f"{verify} --checkpoint shared kept --report report {link}")
            self.fails(code, "kept", f"{verify} --checkpoint kept --report report")
            self.fails(code, "contradicts", f"{verify} --checkpoint kept --proof record")
            self.fails(0, "not linked", f"{verify} --checkpoint kept report/checkpoint.txt")
            self.assertEqual(self.attempt(f"{verify} --checkpoint shared report/checkpoint.txt --proof link").stderr, "")
