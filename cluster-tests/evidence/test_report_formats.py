"""A report keeps the controls and the operation names of release 0.5.0, unless its period has records of a newer feature."""

import json
from typing import Any

from support import PASSWORD, REPOSITORY, VERIFIERS, Case, until

VERIFY = "holdfast audit verify --keys keys --report report --bundle all.hfj"


class ReportFormats(Case):
    def report(self, flags: str = "") -> dict[str, Any]:
        """A report that both verifiers accept."""
        self.sh(f"""set -e; rm -rf report all.hfj*
            holdfast audit report --framework soc2 --out report {flags}; holdfast audit export --out all.hfj
            {VERIFY}; {VERIFIERS[1]} --keys keys --report report""")
        return json.loads(self.read("report/report.json"))

    def test_only_a_new_feature_changes_the_controls_and_the_format(self) -> None:
        self.sh("set -e; holdfast audit keys --out keys; holdfast policy put staff --allow 'development:*:list'")
        self.sh("holdfast user create left --policy staff --password-file - && holdfast user disable left --yes", PASSWORD)
        until("the access ends", lambda: self.records("--operation offboard.access-ended"))
        (group,) = [one for one in self.http("GET", "/api/v1/audit/summary")["groups"] if one["operation_number"] == 1030]
        assert (group["operation"], group["operation_name"]) == ("operation 1030", "offboard.access-ended")

        self.sh("holdfast policy review")
        report = self.report()
        assert (report["format"], report["controls_digest"][:16]) == (2, "adb785387a00cb1e")
        assert {"operation": "operation 1030", "outcome": "done", "count": 1} in report["operations"]
        assert "This is offboard.access-ended" in self.read("report/report.html")
        assert report["questions"]["access_reviews"]["verdict"] == "pass"

        questions = self.report(f"--template {REPOSITORY}/ops/cli/report")["questions"]
        assert [questions[name]["verdict"] for name in ("access_reviews", "finished_reviews")] == ["pass", "pass"]

        self.sh("holdfast policy review --start")
        assert self.report("--controls-of 0.5.0")["format"] == 2
        report = self.report()
        assert report["format"] == 3
        assert {"operation": "offboard.access-ended", "outcome": "done", "count": 1} in report["operations"]
        assert [report["questions"][name]["verdict"] for name in ("access_reviews", "finished_reviews")] == ["pass", "exception"]

        report["checks"]["access-review"]["failed"] = 0
        self.write("report/report.json", json.dumps({**report, "layout_digest": "another"}))
        self.record_again()
        assert "checks.access-review.failed" in self.fails(8, "failed verification", VERIFY).stdout
