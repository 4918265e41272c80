"""A new report has the current controls and names every operation. Stored reports keep their verdicts."""

import json
from typing import Any

from support import PASSWORD, REPOSITORY, VERIFIERS, Case, until

VERIFY = "holdfast audit verify --keys keys --report report --bundle all.hfj"
# The format of each stored report, and the operations that it counts under their numbers.
STORED = {
    "default": (2, ["operation 1030"]),
    "controls-of-0.3.0": (2, ["operation 1030"]),
    "controls-of-0.5.0": (2, ["operation 1030", "operation 1070"]),
    "format-3": (3, []),
}


class ReportFormats(Case):
    def report(self) -> dict[str, Any]:
        """A report that both verifiers accept."""
        self.sh(f"""set -e; rm -rf report all.hfj*
            holdfast audit report --framework soc2 --out report; holdfast audit export --out all.hfj
            {VERIFY}; {VERIFIERS[1]} --keys keys --report report""")
        return json.loads(self.read("report/report.json"))

    def test_a_report_has_the_current_controls_and_names_every_operation(self) -> None:
        self.sh("set -e; holdfast audit keys --out keys; holdfast policy put staff --allow 'development:*:list'")
        self.sh("holdfast user create left --policy staff --password-file - && holdfast user disable left --yes", PASSWORD)
        until("the access ends", lambda: self.records("--operation offboard.access-ended"))

        self.sh("holdfast policy review")
        report = self.report()
        assert report["format"] == 3
        assert {"operation": "offboard.access-ended", "outcome": "done", "count": 1} in report["operations"]
        assert [report["questions"][name]["verdict"] for name in ("access_reviews", "finished_reviews")] == ["pass", "pass"]

        self.sh("holdfast policy review --start")
        report = self.report()
        assert [report["questions"][name]["verdict"] for name in ("access_reviews", "finished_reviews")] == ["pass", "exception"]

        report["checks"]["access-review"]["failed"] = 0
        self.write("report/report.json", json.dumps({**report, "layout_digest": "another"}))
        self.record_again()
        assert "checks.access-review.failed" in self.fails(8, "failed verification", VERIFY).stdout

    def test_stored_reports_verify_with_their_verdicts(self) -> None:
        """Release 0.6.0 wrote them: with its default controls before and after an access review, and with `--controls-of`."""
        self.sh(f"tar xf {REPOSITORY}/cluster-tests/evidence/reports-0.6.0.tar.gz")
        for name, expected in STORED.items():
            report = json.loads(self.read(f"stored/{name}/report.json"))
            numbered = [row["operation"] for row in report["operations"] if row["operation"].startswith("operation ")]
            assert (report["format"], numbered) == expected
            cli, script = (
                self.sh(f"{verifier} --keys stored/keys --report stored/{name} --bundle stored/all.hfj") for verifier in VERIFIERS
            )
            assert "its counts and verdicts were recomputed" in cli and f"stored/{name}: valid" in script
