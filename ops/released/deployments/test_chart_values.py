"""The chart, rendered without a cluster as Argo CD does, with the values of earlier releases."""

import subprocess
from pathlib import Path

import pytest
from testkit import REPOSITORY


@pytest.mark.parametrize(
    ("flags", "is_required"),
    [([], False), (["--values=fixtures/values-0.3.0.yaml"], False), (["--set=antiAffinity=required"], True)],
    ids=["no values", "0.3.0", "requested"],
)
def test_each_node_needs_its_own_machine_only_on_request(flags: list[str], is_required: bool) -> None:
    installed = subprocess.run([REPOSITORY / "cluster-tests/testkit/install.sh", "helm"], capture_output=True, text=True)
    if installed.returncode == 3:
        pytest.skip("NOT CHECKED: the chart with old values; installing helm needs micromamba")
    assert installed.returncode == 0, installed.stderr
    helm, chart = Path(installed.stdout.strip(), "bin/helm"), REPOSITORY / "ops/deploy/kubernetes/holdfast"
    command = [helm, "template", "holdfast", chart, "--kube-version=1.30.0", *flags]
    rendered = subprocess.check_output(command, cwd=Path(__file__).parent, text=True)
    assert "podAntiAffinity" in rendered
    assert ("requiredDuringScheduling" in rendered) == is_required
