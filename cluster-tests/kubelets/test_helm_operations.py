"""Every Helm operation ends with a working cluster, or stops with the command that helps."""

import json
import re

from release import CHART, NODES, Release
from testkit import REPOSITORY, until
from testkit.kubernetes import REPOSITORY_NAME


def commands_in(output: str) -> str:
    """The kubectl commands that Helm has printed on lines of their own."""
    commands = re.findall(r"(?m)^ +(kubectl .*\n)", output)
    assert commands, output
    return "".join(commands)


def await_reason(release: Release, reason: str, count: int) -> None:
    def pods_with_it() -> int:
        return sum(reason in json.dumps(pod["status"]) for pod in release.get("pods").values())

    until(f"{count} pods show {reason}", lambda: pods_with_it() >= count, 180, 1)


def test_a_corrected_image_reaches_all_pods(release: Release) -> None:
    release.start_install("--set image.tag=mistyped,image.pullPolicy=Never")
    await_reason(release, "ErrImageNeverPull", 1)
    notes = release.upgrade("--set image.tag= --wait --wait-for-jobs")
    assert "A Job replaces holdfast-2, holdfast-1, holdfast-0" in notes
    release.await_ready(3)
    assert "replace" not in release.upgrade()
    assert list(release.get("roles")) == ["holdfast-bootstrap"]


def test_without_the_job_the_notes_name_the_pods_to_delete(release: Release) -> None:
    release.follow("Install with your own kit", 0)
    release.start_install("--set bootstrap.enabled=false,settings.log.mistyped=1")
    await_reason(release, "CrashLoopBackOff", 3)
    flags = f"--reset-values --set allowNoBackups=true,bootstrap.enabled=false,image.repository={REPOSITORY_NAME}"
    notes = release.sh(f"helm upgrade holdfast {CHART} -n holdfast {flags}")
    release.sh(commands_in(notes.partition("delete the pods")[2]))
    release.await_ready(3)
    release.follow("Install with your own kit", 3)
    assert "-first" not in release.upgrade()


def test_nodes_are_added_and_removed_only_together_with_their_members(release: Release) -> None:
    # There are three machines.
    release.install({"antiAffinity": "preferred"})
    release.keep_the_kit()
    assert "create secret generic holdfast-3 " in release.refusal(release.upgrade_command("--set nodes=5"))
    release.follow("Add nodes")
    assert release.voters() == [1, 2, 3, 5, 6]

    assert "holdfast cluster remove" in release.refusal(release.upgrade_command("--set nodes=3"))
    assert len(release.ready_pods()) == 5
    release.follow("Remove nodes")
    assert release.voters() == [1, 2, 3]
    release.await_ready(3)
    release.assert_has_the_secret()


def test_volumes_grow_while_the_pods_keep_running(release: Release) -> None:
    def uids() -> set[str]:
        return {pod["metadata"]["uid"] for pod in release.get(f"pods {NODES}").values()}

    release.install({"storage": {"size": "51200Mi"}})
    before = uids()
    # Kubernetes has stored 50Gi.
    release.upgrade()
    assert "Set storage.size=50Gi" in release.refusal(release.upgrade_command("--set storage.size=50G"))
    assert 'Set storage.class=""' in release.refusal(release.upgrade_command("--set storage.class=fast"))
    refusal = release.refusal(release.upgrade_command("--set storage.size=60Gi"))
    release.sh(commands_in(refusal))
    release.upgrade("--set storage.size=60Gi --wait")
    release.follow("Enlarge the volumes")
    release.sh("kubectl -n holdfast rollout status statefulset/holdfast")
    assert {claim["spec"]["resources"]["requests"]["storage"] for claim in release.get("pvc").values()} == {"80Gi"}
    assert uids() == before


def test_a_second_install_continues_with_the_old_data_or_says_what_is_left_over(release: Release) -> None:
    uninstall = "helm uninstall holdfast -n holdfast --wait --cascade foreground\n"
    install = release.install_command("--set nodes=1 --wait --wait-for-jobs")
    release.install({"nodes": 1})
    release.sh(uninstall + install)
    release.assert_has_the_secret()

    for deleted, left in [("pvc", "Secrets of an earlier cluster"), ("secrets", "volumes of an earlier install")]:
        release.sh(f"{uninstall}kubectl -n holdfast delete {deleted} --all")
        assert left in release.start_install("--set nodes=1")
        release.follow("Install again")
        release.sh(install)


def test_a_subchart_has_its_own_name_beside_another_release(release: Release) -> None:
    release.install({"nodes": 1})
    parent = release.folder / "shop"
    (parent / "charts").mkdir(parents=True)
    (parent / "charts/holdfast").symlink_to(REPOSITORY / CHART)
    (parent / "Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n")
    own = {"nodes": 1, "allowNoBackups": True, "fullnameOverride": "secrets", "image": {"repository": REPOSITORY_NAME}}
    (parent / "values.yaml").write_text(json.dumps({"global": {"team": "a"}, "holdfast": own}))
    release.sh("""helm install shop ./shop -n holdfast --wait --wait-for-jobs
        kubectl -n holdfast exec secrets-0 -- holdfast --addr https://secrets.holdfast.svc:7100 \\
            --ca-file /etc/holdfast/secrets-0/tls/ca.pem cluster health""")
    assert "secrets-admin" in release.get("secrets")
    renamed = release.refusal("helm upgrade shop ./shop -n holdfast --set holdfast.fullnameOverride=other")
    assert "Set fullnameOverride=secrets" in renamed
    release.assert_has_the_secret()


def test_two_nodes_share_a_machine_if_the_third_is_tainted_and_the_notes_say_so(release: Release) -> None:
    release.sh("kubectl taint node machine3 node-role.kubernetes.io/control-plane:NoSchedule")
    release.start_install()
    release.await_ready(2)
    notes = release.upgrade("--set antiAffinity=preferred")
    assert "Two voters may share a machine" in notes
    release.sh(commands_in(notes.partition("Delete all the pods")[2]))
    release.await_ready(3)
    until("health names the shared machine", lambda: "share a Kubernetes node" in release.health(), pause=1)
    until("health shows the machines' zones", lambda: "holds 2 of 3 votes" in release.health(), pause=1)
