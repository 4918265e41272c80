"""The Helm release `holdfast` in the namespace `holdfast`, and the shell of its operator."""

import json
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from testkit import REPOSITORY, Guide, until
from testkit.kubernetes import REPOSITORY_NAME, Kubernetes, Shell
from testkit.kubernetes.shell import Answer

CHART = "ops/deploy/kubernetes/holdfast"
PASSWORD = "plum-tractor-violin-48"
MANUAL = Guide("operate/kubernetes.md", {"s3://bucket/holdfast": "/backups"})
NO_BACKUPS = "--set allowNoBackups=true"
NODES = "-l app.kubernetes.io/name=holdfast"


class Release:
    def __init__(self, kubernetes: Kubernetes) -> None:
        self.kubernetes = kubernetes
        self.folder = Path(tempfile.mkdtemp(dir=kubernetes.home))
        (self.folder / "ops").symlink_to(REPOSITORY / "ops")
        self.shell = Shell(kubernetes.control, self.folder)
        self.sh = self.shell.run
        self.sh("export HOLDFAST_YES=1")

    def __enter__(self) -> "Release":
        return self

    def __exit__(self, *_: object) -> None:
        self.shell.__exit__()
        # pytest shows this if the test has failed.
        state = "kubectl -n holdfast get pods,hpa -o wide; kubectl -n holdfast logs -l app.kubernetes.io/name --prefix --tail 15"
        print(self.kubernetes.run(f"{state} --all-containers --ignore-errors").stdout)
        # A namespace that still has pods takes most of their grace period to go.
        self.kubernetes.sh("""for namespace in holdfast shop; do
                kubectl -n $namespace delete statefulsets,deployments,replicasets,cronjobs,jobs --all --cascade=orphan
                kubectl -n $namespace delete pods --all --grace-period=1
            done
            kubectl delete namespace holdfast shop --ignore-not-found
            kubectl taint nodes --all node-role.kubernetes.io/control-plane- || true
            kubectl uncordon -l kubernetes.io/os""")
        # The next test's Services have the same names, and other addresses.
        self.kubernetes.flush_dns_cache()

    def follow(self, heading: str, *blocks: int, answers: Sequence[Answer] = ()) -> str:
        """Runs the commands of a section of the manual: all, or these blocks."""
        found = MANUAL.blocks(heading)
        return self.sh(_without_backups("".join(found[at] for at in blocks or range(len(found))), NO_BACKUPS), answers)

    def write_values(self, values: dict[str, Any]) -> None:
        (self.folder / "values.yaml").write_text(json.dumps({"image": {"repository": REPOSITORY_NAME}} | values))

    def install(self, values: dict[str, Any] | None = None, flags: str = NO_BACKUPS) -> None:
        """Installs and logs in as the manual does, with these values too, and writes a secret."""
        self.write_values(values or {})
        self.sh(_without_backups(MANUAL.blocks("Install")[0], flags).replace("helm install", "helm install -f values.yaml"))
        self.sh("printf kept | holdfast put app/db - -e production")

    def start_install(self, flags: str = "") -> str:
        """Does not wait."""
        return self.sh(self.install_command(flags))

    def install_command(self, flags: str = "") -> str:
        image = f"--set image.repository={REPOSITORY_NAME}"
        return f"helm install holdfast {CHART} -n holdfast --create-namespace {image} {NO_BACKUPS} {flags}"

    def upgrade_command(self, flags: str = "") -> str:
        return f"helm upgrade holdfast {CHART} -n holdfast --reuse-values {flags}"

    def upgrade(self, flags: str = "") -> str:
        return self.sh(self.upgrade_command(flags))

    def refusal(self, command: str) -> str:
        return self.sh(f"if {command}; then echo 'it was not refused'; false; fi")

    def keep_the_kit(self) -> None:
        answers = [("password of admin.*: $", PASSWORD)] * 3 + [("authenticator code.*: $", "")]
        self.follow("Keep the kit and the seal", answers=answers)

    def log_in(self) -> None:
        """With the password that `keep_the_kit` has set."""
        self.sh(f"printf '{PASSWORD}' | holdfast login admin --password-file -")

    def assert_has_the_secret(self) -> None:
        assert "kept" in self.sh("holdfast get app/db -e production -o raw | cat")

    def get(self, arguments: str) -> dict[str, Any]:
        return self.kubernetes.get(f"-n holdfast {arguments}")

    def ready_pods(self, selector: str = NODES) -> list[str]:
        def is_ready(pod: dict[str, Any]) -> bool:
            conditions = {condition["type"]: condition["status"] for condition in pod["status"].get("conditions", [])}
            return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]

        return [name for name, pod in self.get(f"pods {selector}").items() if is_ready(pod)]

    def await_ready(self, count: int, selector: str = NODES) -> None:
        until(f"{count} pods are ready", lambda: len(self.ready_pods(selector)) == count, 300, 1)

    def members(self) -> list[dict[str, Any]]:
        self.sh("holdfast cluster status -o json > status.json")
        return json.loads((self.folder / "status.json").read_text())["members"]

    def voters(self) -> list[int]:
        return sorted(member["node_id"] for member in self.members() if member["voter"])

    def health(self) -> str:
        """Of three nodes, ready or not, as JSON."""
        nodes = ",".join(f"https://holdfast-{at}.holdfast-nodes.holdfast.svc:7100" for at in range(3))
        holdfast = f"holdfast --addr {nodes} --ca-file /etc/holdfast/holdfast-0/tls/ca.pem"
        return self.kubernetes.run(f"kubectl -n holdfast exec holdfast-0 -- {holdfast} cluster health -o json").stdout


def _without_backups(commands: str, flags: str) -> str:
    """The manual's backup location exists only in the tests whose values mount and name it."""
    return commands.replace("--set settings.backup.to=/backups", flags).replace(
        "--from-literal=to=/backups", "--from-literal=to="
    )
