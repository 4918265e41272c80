"""What the tests of audit evidence share. It extends the harness of the command line's tests."""

import hashlib
import sys
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[2] / "ops/cli/e2e"))
import harness
from harness import BIN, REPOSITORY, Cluster, free_ports, node_flags, shared_cluster, until
from http_support import request

__all__ = ["BIN", "PASSWORD", "REPOSITORY", "VERIFIERS", "Case", "Cluster", "free_ports", "node_flags", "shared_cluster", "until"]
PASSWORD = "correct horse battery staple"
VERIFIERS = ("holdfast audit verify", f"python3 {REPOSITORY}/ops/audit/verify-audit.py")


class Case(harness.Case):
    def http(self, method: str, path: str, body: object = None, token: str | None = None) -> Any:
        """The document of a successful request to the REST or Vault API, by default with the root token."""
        return request(self.cluster, method, path, body, token)

    def user(self, name: str, *flags: str) -> str:
        """Creates a user with `PASSWORD` and these flags of `holdfast user create`, and returns the token of a login."""
        self.sh(f"holdfast user create {name} {' '.join(flags)} --password-file -", PASSWORD)
        self.sh(f"holdfast login {name} --password-file - --out {name}.token", PASSWORD)
        return self.read(f"{name}.token").strip()

    def record_again(self) -> None:
        """Records a changed report, as anyone with the `audit` capability can."""
        self.sh("cd report; cut -c 67- SHA256SUMS | xargs sha256sum > ../sums && mv ../sums SHA256SUMS && rm report.tlog-proof")
        digest = hashlib.sha256(self.read("report/SHA256SUMS").encode()).hexdigest()
        record = self.http("POST", "/api/v1/audit/reports", {"digest": digest})["record"]
        self.sh(f"""set -e; cd report
            holdfast audit prove {record} --out report.tlog-proof
            sed '1,/^$/d' report.tlog-proof > ../sealed
            rm -f report.consistency-proof
            holdfast audit prove --from checkpoint.txt --checkpoint ../sealed --out report.consistency-proof""")
