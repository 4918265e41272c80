"""An operator who knows nothing but the commands that `holdfast posture` prints."""

import json
import secrets
import shlex
import shutil
from collections import Counter
from typing import Any

from team import ADMIN, Team
from testkit import until

# Advice on how the company is set up. It does not depend on time, and the company has declined it.
DECLINED = {"wide-policy", "no-second-factor", "shared-approver", "no-rotation", "long-lived-secret-id"}
# Where the applications read what a command writes to `--out`.
DESTINATIONS = {"token-expiring": "reports.token", "secret-id-expiring": "billing.secret-id"}


class Operator:
    def __init__(self, team: Team) -> None:
        self.team, self.company = team, team.company
        # How many commands were run, by the kind of finding or the name of the health indicator.
        self.done: Counter[str] = Counter()

    def work(self) -> None:
        """Runs each listed command once, which must empty the list."""
        ran: set[str] = set()
        left: list[Any] = []

        def is_empty() -> bool:
            left[:], count = self._open_work(), len(ran)
            for finding in left:
                if finding["fix"] not in ran:
                    ran.add(finding["fix"])
                    self._fix(finding)
            if len(ran) > count:
                left[:] = self._open_work()
            return not left

        try:
            until("the list is empty", is_empty, pause=1)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{json.dumps(left, indent=1)}") from None

    def _open_work(self) -> list[Any]:
        findings = self.company.json(ADMIN, "holdfast posture --fail-on never")["findings"]
        work = [found for found in findings if found["kind"] not in DECLINED and (found["severity"] != "note" or found["due_at"])]
        # Log time that is ahead needs no action.
        return [found for found in work if found["subject"] != "clock"]

    def _fix(self, finding: Any) -> None:
        kind, subject, fix = finding["kind"], finding["subject"], finding["fix"]
        print(f"  {kind} {subject}: {finding['detail']}\n    $ {fix}")
        assert "outdated copy" not in finding["detail"], "a clock jump does not outdate the backup"
        self.done[subject if kind == "health" else kind] += 1
        if fix.startswith("holdfast put "):
            value = secrets.token_hex(16)
            self.company.sh(ADMIN, f'printf %s "$VALUE" | {fix} -', VALUE=value)
            if subject in self.team.values:
                assert self.team.accept(subject) == value
        elif fix == "holdfast cluster health":
            # It only checks again, and fails during an election, which a busy machine can cause.
            until("every node is healthy", lambda: self.company.attempt(ADMIN, fix).returncode == 0, 30, pause=1)
        else:
            self.company.sh(ADMIN, fix, HOLDFAST_YES="1")
        self._deliver(kind, subject, shlex.split(fix))

    def _deliver(self, kind: str, subject: str, words: list[str]) -> None:
        """What a finding leaves to a person: new credentials and CA certificates must reach their clients."""
        if kind in DESTINATIONS and "--out" in words:
            shutil.move(self.team.home / words[words.index("--out") + 1], self.team.home / DESTINATIONS[kind])
        elif kind == "ca-expiring":
            self.team.sh(ADMIN, f"holdfast pki ca {subject} > {subject}-ca.pem")
        elif "--replace-ca" in words:
            self.company.balancer.serve(self.company.cluster)
