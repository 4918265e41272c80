"""The procedures of operate/kubernetes.md, as they are written."""

import re
from pathlib import Path
from typing import Any

import pytest
from release import MANUAL, NODES, Release
from testkit import REPOSITORY, until


@pytest.fixture
def backups(release: Release) -> dict[str, Any]:
    """The values for backups in a folder that all machines share."""
    folder = release.folder / "backups"
    folder.mkdir()
    folder.chmod(0o777)
    return {
        "settings": {"backup.to": "/backups"},
        "extraVolumes": [{"name": "backups", "hostPath": {"path": str(folder)}}],
        "extraVolumeMounts": [{"name": "backups", "mountPath": "/backups"}],
    }


def lose_volumes(release: Release, *pods: str) -> None:
    release.sh(f"""kubectl -n holdfast delete pvc {" ".join(f"data-{pod}" for pod in pods)} --wait=false
        kubectl -n holdfast delete pod {" ".join(pods)}""")
    until("the claims are gone", lambda: "deletionTimestamp" not in str(release.get("pvc")), pause=1)
    # A pod that was created while its old claim still existed may wait for that one.
    release.sh(f"kubectl -n holdfast delete pod {' '.join(pods)} --ignore-not-found")
    logs = "".join(f"kubectl -n holdfast logs {pod} -c first-files\n" for pod in pods)
    until("the pods say why they wait", lambda: release.kubernetes.run(logs).stdout.count("is empty") == len(pods), 180, 1)


def test_every_section_with_commands_has_a_test() -> None:
    sources = [*Path(__file__).parent.glob("*.py"), REPOSITORY / "cluster-tests/testkit/kubernetes/images.py"]
    tests = "".join(source.read_text() for source in sources)
    sections = re.split(r"(?m)^##+ ", (REPOSITORY / "ops/docs/operate/kubernetes.md").read_text())
    headings = [section.partition("\n")[0] for section in sections if "```sh" in section]
    assert [heading for heading in headings if f'("{heading}"' not in tests] == []


def test_no_host_has_a_route_out(release: Release) -> None:
    assert release.kubernetes.sh("ip route show default") == ""
    assert set(release.kubernetes.sh("ip -json link | jq -r '.[].ifname'").split()) == {"lo", "br0", "link1", "link2", "link3"}


def test_the_job_sets_up_a_restricted_namespace_once_and_keeps_no_access(release: Release) -> None:
    def secrets() -> dict[str, Any]:
        return release.get("secrets -l owner!=helm")

    release.sh("""kubectl create namespace holdfast
        kubectl label namespace holdfast pod-security.kubernetes.io/enforce=restricted""")
    release.install()
    before = secrets()
    assert [name for name in before if name.endswith("-first")] == []
    release.sh("""kubectl -n holdfast logs -l app.kubernetes.io/name=holdfast-bootstrap --tail=-1 > job.log
        grep -q 'is set up' job.log
        if grep -F "$(field holdfast-admin password)" job.log; then false; fi""")
    account = "system:serviceaccount:holdfast:holdfast-bootstrap"
    assert release.kubernetes.run(f"kubectl -n holdfast auth can-i get secret/holdfast-0 --as {account}").stdout == "no\n"
    assert re.search(r"revoked the token in use.*\n +access of token \w+ of root", (release.folder / "job.log").read_text())
    assert "root-token" not in release.sh(r"field holdfast-kit 'kit\.tgz' | tar tz")

    # Other values give another Job.
    release.upgrade("--set bootstrap.admin=other --wait --wait-for-jobs")
    assert secrets() == before
    release.sh("kubectl -n holdfast delete secret holdfast-kit")
    release.upgrade("--set bootstrap.admin=third --wait --wait-for-jobs")
    assert "nothing to do" in release.sh("kubectl -n holdfast logs -l app.kubernetes.io/name=holdfast-bootstrap")


def test_a_node_is_replaced_after_the_certificates_are_renewed(release: Release) -> None:
    release.install()
    release.keep_the_kit()
    release.follow("Renew certificates")
    release.follow("Check health")
    lose_volumes(release, "holdfast-1")
    assert "exit code 7" in release.refusal(MANUAL.blocks("Check health")[0].strip())
    release.follow("Replace a node")
    assert release.voters() == [1, 3, 4]
    release.assert_has_the_secret()


def test_one_node_recovers_from_quorum_loss(release: Release) -> None:
    release.install()
    lose_volumes(release, "holdfast-1", "holdfast-2")
    release.follow("Recover from quorum loss")
    release.await_ready(1)
    release.assert_has_the_secret()
    assert release.voters() == [1]


def test_a_drill_passes_and_a_lost_cluster_is_restored(release: Release, backups: dict[str, Any]) -> None:
    release.install(backups)
    release.keep_the_kit()
    release.sh("holdfast snapshot save")
    release.follow("Schedule restore drills")
    release.sh("""kubectl -n holdfast create job drill --from cronjob/holdfast-drill
        kubectl -n holdfast wait --for condition=Complete job/drill --timeout 5m""")

    release.sh("""helm uninstall holdfast -n holdfast --wait --cascade foreground
        kubectl -n holdfast delete pvc,secrets --all
        mkdir seal; cp kit/node1/seal.* seal""")
    release.sh(MANUAL.blocks("Recover from quorum loss")[0].partition("maintenance true")[0])
    release.follow("Restore a lost cluster")
    release.sh("kubectl -n holdfast rollout status statefulset/holdfast")
    release.sh("export HOLDFAST_CA_FILE=$PWD/new/ca.pem HOLDFAST_TOKEN_FILE=$PWD/new/root-token")
    assert release.voters() == [11, 12, 13]
    release.sh("unset HOLDFAST_TOKEN_FILE")
    release.log_in()
    release.assert_has_the_secret()


@pytest.mark.parametrize("block", [1, 2], ids=["chart", "plain manifests"])
def test_a_cluster_starts_from_your_own_kit(release: Release, block: int) -> None:
    release.follow("Install with your own kit", 0, block, 3)
    release.follow("Check health")
    assert len(release.ready_pods(NODES)) == 3


def test_the_zones_of_an_old_kit_are_unknown_until_the_value_lists_them(release: Release, request: pytest.FixtureRequest) -> None:
    label = "kubectl label node machine$n topology.kubernetes.io/zone"
    request.addfinalizer(lambda: release.kubernetes.sh(f"for n in 1 2 3; do {label}=zone$n; done"))
    release.sh(f"for n in 1 2 3; do {label}-; done")
    # The Job of 0.3.0 gave each node its number as a zone.
    release.sh(MANUAL.blocks("Install with your own kit")[0].replace("id=$node,", "id=$node,zone=$node,"))
    release.follow("Install with your own kit", 1, 3)
    until("health says that the zones are unknown", lambda: "is unknown" in release.health(), pause=1)
    release.upgrade("--set 'zones={a,b,c}',updateStrategy.type=OnDelete")
    release.sh(f"kubectl -n holdfast delete pods {NODES}")
    until("health sees three zones", lambda: "spread over zones" in release.health(), 180, 1)
