"""Standby members, their own seal, and the planned switch."""

import json
import os
import signal
import sys
from pathlib import Path

sys.path.extend(
    str(Path(__file__).resolve().parents[2] / path) for path in ("ops/cli/e2e", "cluster-tests", "cluster-tests/drills/stores")
)
from fakes.kms import CloudKms, KeyVaultKeys
from fakes.server import Server
from harness import Case, until
from testkit import Cluster, Regions

STANDBY = "holdfast cluster standby"
SWITCH = f"{STANDBY} switch --yes --to"


class StandbyCase(Case):
    size, round_trip = 1, 0.0

    def start_cluster(self):
        self.regions = self.enterContext(Regions(Cluster(self.size), self.size, self.round_trip))
        self.regions.use(self.regions.cluster.ids)
        return self.regions.cluster

    def wait_for_roles(self, voters, standbys):
        def have_them():
            done = self.attempt(f"{STANDBY} status -o json")
            if done.returncode != 0:
                return False
            status = json.loads(done.stdout)
            roles = status["voters"], [standby["node_id"] for standby in status["standbys"]]
            return roles == (voters, standbys) and status["leader_id"] in voters

        until(f"{voters} vote, and {standbys} are in sync", have_them, pause=0.2)

    def switch(self, voters):
        """Returns the new leader. The checks that precede a switch can fail for a while on a busy machine."""

        def is_past_checks():
            done = self.attempt(f"{SWITCH} {voters} -o json")
            return "nothing was changed" not in done.stderr and done

        done = until(f"{voters} are ready to take over", is_past_checks)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)["leader_id"]

    def interrupt_switch(self, voters, when):
        self.write("switch", f"while {SWITCH} {voters} 2>&1 | grep 'nothing was changed'; do :; done")
        command = self.spawn("bash switch")
        until("the switch has reached its fault point", when)
        os.killpg(command.pid, signal.SIGKILL)

    def health(self, node):
        done = self.attempt(f"holdfast cluster health --addr {self.regions.addresses([node])} -o json")
        return json.loads(done.stdout)["nodes"][0]

    def wait_for_indicator(self, node, name, status, words):
        def is_shown():
            indicators = self.health(node).get("indicators", [])
            return any((one["name"], one["status"]) == (name, status) and words in one["says"] for one in indicators)

        until(f"{name} of node {node} is {status}: {words}", is_shown, pause=0.2)

    def metric(self, node, name):
        text = self.sh(
            f'curl -sf --cacert {self.cluster.ca_file} -H "authorization: Bearer $TOKEN" $URL/metrics',
            URL=self.regions.addresses([node]),
            TOKEN=self.cluster.root_token,
        )
        return next(float(line.split()[1]) for line in text.splitlines() if line.startswith(f"{name} "))

    def restart(self, node, **variables):
        self.cluster.kill(node)
        self.cluster.node_variables[node] |= variables
        self.cluster.launch(node)


class TwoRegions(StandbyCase):
    size, round_trip = 3, 0.08

    def test_a_switch_loses_nothing_and_an_unreachable_region_only_holds_back_root_keys(self):
        self.wait_for_roles([1, 2, 3], [4, 5, 6])
        self.assertEqual(self.health(4)["role"], "standby")
        self.fails(6, "is a standby", "holdfast cluster promote 4")
        self.fails(6, "is a standby", "holdfast cluster replace 1 --by 4 --yes")
        self.fails(6, "is a voter", f"{STANDBY} add 1")
        self.fails(6, "node 1 is not a standby", f"{SWITCH} 1,4,5")
        self.fails(6, "from 3 to 1", f"{SWITCH} 4")
        self.sh("holdfast cluster drain 5")
        self.fails(6, "holdfast cluster resume 5", f"{SWITCH} 4,5,6")
        self.sh("holdfast cluster resume 5")

        token = self.token("development:$APP/*:read,create,update")
        self.fails(4, "cluster", f"{SWITCH} 4,5,6", HOLDFAST_TOKEN=token)
        self.write("writer", "until [ -e stop ]; do echo value | holdfast put $APP/db - || exit; echo >> answered; done")
        writer = self.spawn("bash writer", HOLDFAST_TOKEN=token)
        self.expect("answered", "\n")
        for _ in range(2):
            self.assertIn(self.switch("4,5,6"), [4, 5, 6])
        self.wait_for_roles([4, 5, 6], [1, 2, 3])
        self.switch("1,2,3")
        self.write("stop", "")
        self.assertEqual(writer.wait(), 0, self.read("log"))
        self.assertEqual(self.json("holdfast get $APP/db")["version"]["version"], len(self.read("answered")))
        self.wait_for_roles([1, 2, 3], [4, 5, 6])

        self.variables["HOLDFAST_ADDR"] = self.regions.addresses([1, 2, 3])
        self.cluster.kill(5, 6)
        self.fails(6, "node 5 is not reachable", f"{SWITCH} 4,5,6")
        self.fails(6, "holdfast cluster remove 6", "holdfast operator rotate")
        self.sh("holdfast key rotate development")
        self.put("db", "under the new key")
        for node in (1, 2, 3):
            self.wait_for_indicator(node, "standby", "warn", "1 of 3")
        self.fails(7, "5, 6", f"{STANDBY} status")
        until("the metric shows it", lambda: self.metric(2, "holdfast_standbys_in_sync") == 1)
        until("the primary is ready", lambda: self.health(1)["ready"])

        self.cluster.launch(5)
        self.sh("holdfast cluster remove 6 --yes")
        self.wait_for_roles([1, 2, 3], [4, 5])
        self.sh("holdfast operator rotate")
        self.assertEqual(self.sh(f"holdfast get $APP/db -o raw --addr {self.regions.addresses([5])}"), "under the new key")


class OneStandby(StandbyCase):
    def test_an_interrupted_switch_can_be_run_again(self):
        self.put("db", "kept")
        for point, old, new in [("switch: marked", 1, 2), ("switch: votes moved", 2, 1)]:
            self.restart(old, HOLDFAST_FAULT=point)
            self.wait_for_roles([old], [new])
            self.interrupt_switch(new, when=self.cluster.nodes[old].poll)
            self.restart(old, HOLDFAST_FAULT="", HOLDFAST_HOLD=str(self.home))
            self.assertEqual(self.switch(new), new)
            self.wait_for_roles([new], [old])

        # In joint consensus: the standby fails after the checks, and then the leader.
        self.write("point", "switch: marked")
        self.interrupt_switch(2, when=lambda: self.read("leader"))
        self.cluster.kill(2)
        self.write("point", "")
        self.wait_for_indicator(1, "quorum", "fail", "")
        self.restart(1)
        self.cluster.launch(2)
        self.wait_for_roles([2], [1])
        self.assertEqual(self.sh(f"{SWITCH} 2 >&2 && holdfast get $APP/db -o raw"), "kept")

    def test_a_standby_that_received_a_snapshot_is_in_sync_only_with_the_whole_audit_log(self):
        self.restart(1, HOLDFAST_REPLICATION_ENTRIES_KEPT="0")
        self.wait_for_roles([1], [2])
        self.put("db", "missed")
        self.sh(f"holdfast cluster raft-snapshot --addr {self.regions.addresses([1])}")
        self.regions.add_standbys(range(3, 4))
        self.wait_for_roles([1], [2, 3])
        status = self.json(f"holdfast cluster status --addr {self.regions.addresses([3])}")
        self.assertGreater(status["snapshot_index"], 0)
        self.assertEqual(status["journal_first_seq"], 1)

    def test_each_region_unseals_with_a_key_that_the_other_cannot_use(self):
        azure = self.enterContext(Server(KeyVaultKeys("seal"))).service
        gcp = self.enterContext(Server(CloudKms("seal"))).service
        keys = {1: "azure:vault/seal", 2: f"gcp:{CloudKms.KEYS}/seal"}
        self.write("azure1", json.dumps(azure.credentials()))
        self.write("gcp2", json.dumps(gcp.credentials()["service_account"]))
        self.put("db", "kept")
        for node, key in keys.items():
            self.restart(
                node,
                HOLDFAST_SEAL_OWN_KMS_KEY=key,
                HOLDFAST_SEAL_CHECK_EVERY_MS="1000",
                HOLDFAST_SEAL_AZURE_ENDPOINT=azure.url,
                HOLDFAST_SEAL_GCP_ENDPOINT=gcp.url,
                HOLDFAST_SEAL_AZURE_CREDENTIAL_FILE=str(self.home / f"azure{node}"),
                HOLDFAST_SEAL_GCP_CREDENTIAL_FILE=str(self.home / f"gcp{node}"),
            )
        self.wait_for_indicator(2, "seals", "warn", "not one of the cluster's seals")
        self.wait_for_roles([1], [2])

        rekey = f"holdfast operator rekey < {self.cluster.kit}/node1/seal.key"
        # The primary could not open a file with only the standby's key.
        self.fails(6, "gcp1", f"{rekey} --kms {keys[2]}")
        self.sh(f"{rekey} --kms {keys[1]} --kms {keys[2]}")
        self.wait_for_indicator(1, "seals", "pass", "own KMS key")
        gcp.primary = 2
        seal = self.cluster.kit / "node2/seal.json"
        until("the seal follows the standby's key", lambda: json.loads(seal.read_text())["generation"] == 3)
        gcp.oldest_enabled = 2
        self.restart(2)
        self.wait_for_indicator(2, "seals", "pass", "own KMS key")
        self.assertEqual(self.sh(f"holdfast get $APP/db -o raw --addr {self.regions.addresses([2])}"), "kept")
