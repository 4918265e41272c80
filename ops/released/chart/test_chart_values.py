"""The chart, rendered without a cluster as Argo CD does, with no values and with those of an earlier release."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from testkit import REPOSITORY

CHART = REPOSITORY / "ops/deploy/kubernetes/holdfast"
BACKUPS = "--set=settings.backup.to=s3://bucket/holdfast"
STORED = "--values=values-0.3.0.yaml"


@pytest.fixture(scope="module")
def helm() -> Path:
    installed = subprocess.run([REPOSITORY / "cluster-tests/testkit/install.sh", "helm"], capture_output=True, text=True)
    if installed.returncode == 3:
        pytest.skip("NOT CHECKED: the chart with old values; installing helm needs micromamba")
    assert installed.returncode == 0, installed.stderr
    return Path(installed.stdout.strip(), "bin/helm")


def render(helm: Path, *flags: str, chart: Path = CHART) -> subprocess.CompletedProcess[str]:
    command = [helm, "template", "holdfast", chart, "--kube-version=1.30.0", *flags]
    return subprocess.run(command, cwd=Path(__file__).parent, capture_output=True, text=True)


@pytest.mark.parametrize(
    "flags", [[], [STORED], [STORED, "--is-upgrade"], ["--set=skipChecks=true"], ["--set=settings.backup.to="]], ids=str
)
def test_nothing_is_rendered_without_a_backup_location(helm: Path, flags: list[str]) -> None:
    refused = render(helm, *flags)
    assert refused.returncode and not refused.stdout
    assert "settings.backup.to=" in refused.stderr and "allowNoBackups=true" in refused.stderr


@pytest.mark.parametrize(
    "flag",
    [
        BACKUPS,
        '--set-json=settings={"backup.to": "/backups"}',
        '--set-json=extraEnv=[{"name": "HOLDFAST_BACKUP_TO", "value": "/backups"}]',
        "--set=allowNoBackups=true",
    ],
)
def test_stored_values_render_once_backups_are_named_or_declined(helm: Path, flag: str) -> None:
    rendered = render(helm, STORED, "--is-upgrade", flag)
    assert "kind: StatefulSet" in rendered.stdout, rendered.stderr
    assert ("HOLDFAST_BACKUP_TO" in rendered.stdout) == ("allowNoBackups" not in flag)


@pytest.mark.parametrize(("flags", "is_required"), [([], True), ([STORED], True), (["--set=antiAffinity=preferred"], False)])
def test_voters_share_a_machine_only_on_request(helm: Path, flags: list[str], is_required: bool) -> None:
    rendered = render(helm, BACKUPS, *flags).stdout
    assert "podAntiAffinity" in rendered
    assert ("requiredDuringScheduling" in rendered) == is_required


@pytest.mark.parametrize(
    ("annotation", "replicas", "flags", "is_refused"),
    [
        (None, 3, [], True),
        ("preferred", 3, [], True),
        ("preferred", 3, ["--set=antiAffinity=preferred"], False),
        ("preferred", 3, ["--set=antiAffinity=required"], False),
        ("preferred", 1, [], False),
        ("required", 3, [], False),
    ],
)
def test_an_upgrade_does_not_move_voters_unasked(
    helm: Path, tmp_path: Path, annotation: str | None, replicas: int, flags: list[str], is_refused: bool
) -> None:
    """A copy of the chart finds this StatefulSet. cluster-tests/kubernetes upgrades a release on a real API server."""
    metadata = {"annotations": {"holdfast/anti-affinity": annotation}} if annotation else {}
    live = json.dumps({"metadata": metadata, "spec": {"replicas": replicas}})
    chart = shutil.copytree(CHART, tmp_path / "holdfast")
    checks = chart / "templates/checks.yaml"
    checks.write_text(re.sub(r'lookup "apps/v1" [^}]*', f"fromJson `{live}`", checks.read_text()))
    done = render(helm, BACKUPS, "--is-upgrade", "--set=skipChecks=true", *flags, chart=chart)
    assert bool(done.returncode) == ("antiAffinity=preferred   # to keep" in done.stderr) == is_refused, done.stderr
