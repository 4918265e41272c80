"""Restarts go unnoticed, although DNS has each pod's old address for 30 s. These tests need an idle host."""

import os
import subprocess
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

from client_pod import start_client
from release import CHART, NODES, Release
from testkit import REPOSITORY, until
from testkit.kubernetes import REPOSITORY_NAME, build_image

# The previous release.
RELEASED = "34294ccd"
WAIT_MAX_MS = 2000
FIRST_WRITE_MAX_MS = 1000
# Prints the exit code, the milliseconds and any error of each request.
LOAD = """timed() {
    began=${EPOCHREALTIME/./}
    error=$("$@" 2>&1 > /dev/null)
    echo "$? $(((${EPOCHREALTIME/./} - began) / 1000))" $error
}
while true; do
    timed holdfast get app/db -o raw
    echo -n $EPOCHREALTIME | timed holdfast put app/load -
    sleep 0.1
done"""
# Takes a pod. Asks the pod itself, because the kubelet does so only every 3 s. Prints the milliseconds from ready to a write.
FIRST_WRITE = """until ip=$(kubectl -n holdfast get pod $1 -o jsonpath='{.status.podIP}') && [ -n "$ip" ]; do sleep 0.1; done
until curl --silent --fail --max-time 1 http://$ip:7300/health/ready > /dev/null; do sleep 0.02; done
ready=${EPOCHREALTIME/./}
until curl --silent --fail --max-time 5 --cacert ca.crt --resolve holdfast.holdfast.svc:7100:$ip --header @header \\
    --request PUT --json "{\\"value\\": \\"$ready\\"}" \\
    https://holdfast.holdfast.svc:7100/api/v1/environments/production/secrets/app/first > /dev/null; do sleep 0.02; done
echo $(((${EPOCHREALTIME/./} - ready) / 1000)) > milliseconds
"""


@contextmanager
def unnoticed(release: Release) -> Generator[None]:
    """Asserts that a client of the Service sees no failure and no long wait during the block."""

    def requests() -> list[str]:
        return release.kubernetes.sh("kubectl -n holdfast logs client").splitlines()

    def await_more() -> None:
        count = len(requests()) + 20
        until("the client makes more requests", lambda: len(requests()) > count, 300, 1)

    def assert_all_went_well(when: str) -> None:
        made = requests()
        bad = [line for line in made if line.split()[0] != "0" or int(line.split()[1]) > WAIT_MAX_MS]
        assert not bad, f"{when}, {len(bad)} of {len(made)} requests failed or waited (exit code, ms):\n" + "\n".join(bad)

    start_client(release, "holdfast", LOAD)
    await_more()
    assert_all_went_well("before any restart")
    yield
    await_more()
    assert_all_went_well("during the restarts")


def evict(release: Release, pod: str) -> None:
    """Drains its machine of Holdfast's nodes, as soon as the disruption budget allows."""
    machine = release.get(f"pods {NODES}")[pod]["spec"]["nodeName"]
    release.sh(f"""kubectl drain {machine} --pod-selector app.kubernetes.io/name=holdfast --timeout 5m
        kubectl uncordon {machine}""")


def test_ten_drains_in_quick_succession_fail_and_delay_no_request(release: Release) -> None:
    release.install()
    with unnoticed(release):
        for number in range(10):
            evict(release, f"holdfast-{number % 3}")
        release.await_ready(3)


def test_a_rolling_upgrade_from_the_previous_release_fails_and_delays_no_request(release: Release) -> None:
    build = [REPOSITORY / "ops/released/build.sh", RELEASED]
    programs = Path(os.environ.get("HOLDFAST_OLD_BIN") or subprocess.check_output(build, text=True).strip())
    archive = build_image(programs, "released")
    for machine in release.kubernetes.machines.values():
        subprocess.run([*machine.command(machine.home), "ctr", "--namespace=k8s.io", "images", "import", archive], check=True)
    # The manual's commands find the released chart at the usual path.
    release.sh(f"rm ops; git -C {REPOSITORY} archive {RELEASED} ops/deploy | tar x")
    release.install({"image": {"repository": REPOSITORY_NAME, "tag": "released"}}, flags="")
    with unnoticed(release):
        release.sh(f"""helm upgrade holdfast {REPOSITORY / CHART} -n holdfast --reuse-values --set image.tag= \\
                --set allowNoBackups=true,antiAffinity=preferred
            kubectl -n holdfast rollout status statefulset/holdfast""")


def test_a_write_succeeds_within_a_second_of_the_first_ready_in_30_restarts(release: Release) -> None:
    release.install()
    (release.folder / "first-write.sh").write_text(FIRST_WRITE)
    release.sh("""holdfast policy put app --allow 'production:app/*:create,update'
        holdfast token create app --policy app --orphan --out token
        echo "authorization: Bearer $(< token)" > header""")

    def milliseconds_until_a_write(pod: str) -> int:
        release.sh(f"bash first-write.sh {pod}")
        return int((release.folder / "milliseconds").read_text())

    assert milliseconds_until_a_write("holdfast-0") < FIRST_WRITE_MAX_MS, "a write is slow even without a restart"
    for number in range(30):
        pod = f"holdfast-{number % 3}"
        release.sh(f"kubectl -n holdfast delete pod {pod}")
        waited = milliseconds_until_a_write(pod)
        assert waited < FIRST_WRITE_MAX_MS, f"restart {number + 1}: {pod} was ready {waited} ms before it took a write"
        release.await_ready(3)
