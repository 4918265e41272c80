"""A member returns at another IP address, as a restarted pod does, while its name still resolves to the old one.

The test runs this file as a script in new network and mount namespaces, which have no route out and a hosts file of their own.
Nothing else uses ports there. Node 3 has a second network namespace, so that it connects from its own address.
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
OTHERS = "192.0.2.1"
OLD = "192.0.2.3"
NEW = "192.0.2.4"
HEALTH_PORT = 7300


class Pods(Cluster):
    def __init__(self, home, namespace):
        """`namespace` is the command that runs another in the network of node 3."""
        self.namespace = namespace
        nodes = [f"--node=id={node},zone=z{node},client={OTHERS}:710{node},peer={OTHERS}:720{node}" for node in (1, 2)]
        nodes.append("--node=id=3,zone=z3,client=member.test:7103,peer=member.test:7203")
        super().__init__(0, home=home, flags=[f"--name={NEW}", *nodes])
        self.ids = range(1, 4)
        self.node_variables[3] = {"HOLDFAST_LISTEN_HEALTH": f"0.0.0.0:{HEALTH_PORT}"}

    def address(self, node, kind="client"):
        return "member.test:7103" if node == 3 else super().address(node, kind)

    def command(self, node):
        return [*(self.namespace if node == 3 else ()), *super().command(node)]


def sh(script, *prefix):
    subprocess.run([*prefix, "sh", "-ec", script], check=True)


def move_member(home):
    (home / "hosts").write_text(f"127.0.0.1 localhost\n{OLD} member.test\n")
    (home / "network").touch()
    namespace = ("nsenter", f"--net={home}/network")
    sh(f"mount --bind {home}/hosts /etc/hosts; unshare --net={home}/network true")
    sh(f"ip link add name pod type veth peer name host; ip link set dev pod netns {os.getpid()}", *namespace)
    sh(f"ip address add {OTHERS}/24 dev pod; ip link set dev pod up; ip link set dev lo up")
    sh(f"ip address add {OLD}/24 dev host; ip link set dev host up; ip link set dev lo up", *namespace)
    with Pods(home, namespace) as cluster:
        cluster.settled(3)
        until(
            "node 3 follows", lambda: cluster.leader() != 3 or cluster.attempt("cluster", "transfer-leader", "1").returncode == 0
        )
        cluster.kill(3)
        sh(f"ip address delete {OLD}/24 dev host; ip address add {NEW}/24 dev host", *namespace)
        started = time.monotonic()
        cluster.launch(3)
        until("node 3 is ready", lambda: probes.probe(f"{NEW}:{HEALTH_PORT}").status == 200, seconds=30, pause=0.02)
        seconds = time.monotonic() - started
        written = probes.write(cluster, f"{NEW}:7103", "key")
        assert written.status == 200, f"node 3 is ready, but answers {written.text}"
        # The name never resolves to the new address, so a busy machine needs no time limit to show that DNS was not awaited.
        assert seconds < 2 or not IS_DRILL, f"node 3 was ready after {seconds:.1f} s"


def test_a_member_at_a_new_address_is_reached_while_its_name_resolves_to_the_old_one(tmp_path):
    variables = os.environ | {"PATH": f"{os.environ['PATH']}:/usr/sbin", "PYTHONPATH": os.pathsep.join(sys.path)}
    trial = f"{' '.join(UNSHARE)} sh -ec 'mount --bind /etc/hosts /etc/hosts; ip link add type veth; nsenter --version'"
    if subprocess.run(trial, shell=True, env=variables, capture_output=True).returncode != 0:
        pytest.skip("NOT CHECKED: a member that moves while DNS is stale; it needs user and network namespaces, and ip")
    done = subprocess.run([*UNSHARE, *TIED, sys.executable, __file__, tmp_path], env=variables, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


if __name__ == "__main__":
    move_member(Path(sys.argv[1]))
