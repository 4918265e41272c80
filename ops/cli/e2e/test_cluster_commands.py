"""`holdfast cluster`, and what `holdfastd check` reports about the other members."""

import json
import re

from harness import Case, Cluster, free_ports, until


class Membership(Case):
    def start_cluster(self):
        cluster = Cluster(3)
        self.addCleanup(cluster.kill, *cluster.ids)
        return cluster

    def wait_for(self, voters):
        """Waits until the members are these, each a voter or not. The node that answers may be behind the leader."""

        def members():
            status = json.loads(self.attempt("holdfast cluster status -o json").stdout or "{}")
            return {member["node_id"]: member["voter"] for member in status.get("members", [])}

        until(f"the members are {voters}", lambda: members() == voters)

    def test_members_are_added_demoted_promoted_and_removed(self):
        reader = self.token("development:*:read")
        self.fails(4, "", "holdfast cluster remove 3 --yes", HOLDFAST_TOKEN=reader)
        self.fails(2, "--yes", "holdfast cluster remove 3")
        self.fails(2, "--yes", "holdfast cluster replace 3 --by 4")

        self.sh("holdfast cluster demote 3")
        self.wait_for({1: True, 2: True, 3: False})
        self.assertRegex(self.sh("holdfast cluster status -o table"), r"(?m)^3 +learner")
        until("node 3 has caught up", lambda: self.attempt("holdfast cluster promote 3").returncode == 0)
        self.wait_for({1: True, 2: True, 3: True})

        check = f"holdfastd check --config {self.cluster.home}/kit/node1/holdfast.toml"
        reached = "good +member +node 3 is reachable at .*\ngood +clock +agrees with that of node 3"
        until("node 3 answers the check in time", lambda: re.search(reached, self.sh(check)))

        self.cluster.kill(3)
        report = re.sub(" +", " ", self.sh(check))
        self.assertIn("warning member node 3 is unreachable", report)
        self.assertIn("warning member node 3 does not answer clients", report)
        self.assertNotIn("node 3", self.sh(f"{check} --offline"))
        self.assertIn("unknown", self.fails(7, "of 3 nodes", "holdfast cluster health -o table").stdout)
        self.assertIn("does not answer", self.fails(7, "of 3 nodes", "holdfast operator status -o table").stdout)

        peer, client = free_ports(2)
        add = f"holdfast cluster add-learner 4 --zone z4 --peer-address 127.0.0.1:{peer} --client-address 127.0.0.1:{client}"
        self.sh(add)
        self.wait_for({1: True, 2: True, 3: True, 4: False})
        # Node 4 was never started.
        self.fails(6, "node 4", "holdfast cluster replace 3 --by 4 --yes")
        self.sh("holdfast cluster remove 4 --yes --force")
        self.wait_for({1: True, 2: True, 3: True})
        self.fails(2, "node ids cannot be reused; 5 is free", add)
