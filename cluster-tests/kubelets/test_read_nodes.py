"""The real autoscaler adds and removes read nodes by their CPU use."""

import json

from client_pod import start_client
from release import Release
from testkit import Guide, until

READ_NODES = "-l app.kubernetes.io/name=holdfast-read"
# One connection for many reads, so that the node works harder than the client.
LOAD = """while true; do
    curl --silent --cacert $HOLDFAST_CA_FILE --header "Authorization: Bearer $(< $HOLDFAST_TOKEN_FILE)" --parallel \\
        "$HOLDFAST_ADDR/api/v1/environments/production/secrets/app/db#[1-200]" > /dev/null
done"""
# An idle node uses less, and the load more.
CPU_PERCENT = 15
# The chart waits ten minutes before it removes a pod. The autoscaler removes one of two only if both use at most half the target.
SCALE_DOWN = [
    {"op": "replace", "path": "/spec/behavior/scaleDown/stabilizationWindowSeconds", "value": 15},
    {"op": "replace", "path": "/spec/metrics/0/resource/target/averageUtilization", "value": 2 * CPU_PERCENT},
]


def test_read_nodes_follow_the_load_and_never_vote(release: Release) -> None:
    def measured_percent() -> int | None:
        metrics = release.get("hpa")["holdfast-read"]["status"].get("currentMetrics") or [{}]
        return metrics[0].get("resource", {}).get("current", {}).get("averageUtilization")

    def read_members() -> int:
        return sum(member["read_node"] for member in release.members())

    release.install({"readNodes": {"max": 2, "cpuPercent": CPU_PERCENT}})
    release.keep_the_kit()
    release.sh(Guide("operate/read-nodes.md", {"read.secrets.example.com": "holdfast-read.holdfast.svc"}).blocks()[0])
    release.follow("Scale read nodes by load")
    release.await_ready(1, READ_NODES)
    until("the autoscaler sees an idle node", lambda: measured_percent() in range(CPU_PERCENT), 180, 1)
    assert len(release.get(f"pods {READ_NODES}")) == 1

    start_client(release, "holdfast-read", LOAD)
    release.await_ready(2, READ_NODES)
    assert read_members() == 2
    assert release.voters() == [1, 2, 3]
    assert "kept" in release.sh("kubectl -n holdfast exec client -- holdfast get app/db -o raw")

    release.sh(f"""kubectl -n holdfast delete pod client
        kubectl -n holdfast patch hpa holdfast-read --type json -p '{json.dumps(SCALE_DOWN)}'""")
    release.await_ready(1, READ_NODES)
    until("the stopped node has left the cluster", lambda: read_members() == 1, pause=1)
