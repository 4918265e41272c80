"""Members return at other IP addresses, as restarted pods do, while their names still resolve to the old ones.

The test runs this file as a script in new network and mount namespaces, which have no route out and a hosts file of their own.
Nothing else uses ports there. Nodes 2 and 3 have their own network namespaces, so that each connects from its own address.
"""

import os
import subprocess
import sys
import time
from pathlib import Path

import probes
import pytest
from support import Cluster, until
from testkit import IS_DRILL, TIED

UNSHARE = ("unshare", "--map-root-user", "--net", "--mount")
FIXED = "192.0.2.1"
OLD = {2: "192.0.2.2", 3: "192.0.2.3"}
NEW = {2: "192.0.2.12", 3: "192.0.2.13"}
# How long a pod of the chart keeps running after its eviction.
PRE_STOP_SECONDS = 5
HEALTH_PORT = 7300


class Pods(Cluster):
    def __init__(self, home):
        nodes = [f"--node=id=1,zone=z1,client={FIXED}:7101,peer={FIXED}:7201"]
        nodes += [f"--node=id={n},zone=z{n},client=member{n}.test:710{n},peer=member{n}.test:720{n}" for n in NEW]
        super().__init__(0, home=home, flags=[*(f"--name={address}" for address in NEW.values()), *nodes])
        self.ids = range(1, 4)
        for node in NEW:
            self.node_variables[node] = {"HOLDFAST_LISTEN_HEALTH": f"0.0.0.0:{HEALTH_PORT}"}

    def address(self, node, kind="client"):
        return f"member{node}.test:710{node}" if node in NEW else super().address(node, kind)

    def command(self, node):
        return [*(namespace(self.home, node) if node in NEW else ()), *super().command(node)]

    def move(self, node):
        """Restarts the node at its new address. It must serve as soon as it is ready."""
        self.kill(node)
        sh(f"ip address delete {OLD[node]}/24 dev eth; ip address add {NEW[node]}/24 dev eth", *namespace(self.home, node))
        started = time.monotonic()
        self.launch(node)
        until(f"node {node} is ready", lambda: probes.probe(f"{NEW[node]}:{HEALTH_PORT}").status == 200, seconds=30, pause=0.02)
        seconds = time.monotonic() - started
        written = self.write_to(node)
        assert written.status == 200, f"node {node} is ready, but answers {written.text}"
        # The name never resolves to the new address, so a busy machine needs no time limit to show that DNS was not awaited.
        assert seconds < 2 or not IS_DRILL, f"node {node} was ready after {seconds:.1f} s"

    def write_to(self, node):
        return probes.write(self, f"{NEW[node]}:710{node}", "key")


def namespace(home, node):
    """The command that runs another in the network of this node."""
    return "nsenter", f"--net={home}/network{node}"


def sh(script, *prefix):
    subprocess.run([*prefix, "sh", "-ec", script], check=True)


def create_network(home):
    hosts = ["127.0.0.1 localhost", f"{NEW[3]} renamed.test", *(f"{OLD[node]} member{node}.test" for node in OLD)]
    (home / "hosts").write_text("\n".join(hosts) + "\n")
    sh(f"mount --bind {home}/hosts /etc/hosts; ip link set dev lo up")
    sh(f"ip link add name pods up type bridge; ip address add {FIXED}/24 dev pods")
    for node in OLD:
        sh(f"touch {home}/network{node}; unshare --net={home}/network{node} true")
        sh(f"ip link add name eth type veth peer name pod{node} netns {os.getpid()}", *namespace(home, node))
        sh(f"ip link set dev pod{node} master pods up")
        sh(f"ip address add {OLD[node]}/24 dev eth; ip link set dev eth up; ip link set dev lo up", *namespace(home, node))


def move_two_members(cluster):
    cluster.move(3)
    cluster.move(2)
    # Neither of the two has ever connected to the other's new address, and now they are the majority.
    time.sleep(PRE_STOP_SECONDS)
    cluster.kill(1)
    until("the moved nodes serve without the third", lambda: cluster.write_to(2).status == 200, seconds=20)


def rename_a_member(cluster):
    cluster.node_variables[3]["HOLDFAST_ADVERTISE_PEER"] = "renamed.test:7203"
    cluster.move(3)
    status = ("--addr", f"https://{FIXED}:7101", "cluster", "status", "-o", "json")
    until("the cluster has the new name", lambda: "renamed.test:7203" in cluster.attempt(*status).stdout, seconds=60, pause=1)


def run_scenario(home, name):
    create_network(home)
    with Pods(home) as cluster:
        cluster.settled(3)
        until("node 1 leads", lambda: cluster.leader() == 1 or cluster.attempt("cluster", "transfer-leader", "1").returncode == 0)
        globals()[name](cluster)


@pytest.mark.parametrize("scenario", [move_two_members.__name__, rename_a_member.__name__])
def test_members_at_new_addresses_are_reached_while_their_names_resolve_to_the_old_ones(tmp_path, scenario):
    variables = os.environ | {"PATH": f"{os.environ['PATH']}:/usr/sbin", "PYTHONPATH": os.pathsep.join(sys.path)}
    trial = "mount --bind /etc/hosts /etc/hosts; ip link add type veth; ip link add type bridge; nsenter --version"
    if subprocess.run(f"{' '.join(UNSHARE)} sh -ec '{trial}'", shell=True, env=variables, capture_output=True).returncode != 0:
        pytest.skip("NOT CHECKED: a member that moves while DNS is stale; it needs user and network namespaces, and ip")
    command = [*UNSHARE, *TIED, sys.executable, __file__, tmp_path, scenario]
    done = subprocess.run(command, env=variables, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


if __name__ == "__main__":
    run_scenario(Path(sys.argv[1]), sys.argv[2])
