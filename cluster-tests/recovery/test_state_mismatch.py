"""A state whose rows do not match its checksum is never saved, and an operator can still load one that 0.5.0 has saved."""

import json
import shutil

from support import Case, Cluster, until

ACCEPT = "--accept-state-mismatch"
# Releases up to 0.5.0 saved such a state.
UNCHECKED = "snapshot: the state is not checked"
SHORT_LOG = "replication.entries_kept=1"


class StateMismatch(Case):
    def start(self, *settings: str, size: int = 1, fault: str = "") -> Cluster:
        cluster = self._create(size, *settings)
        for node in cluster.ids:
            cluster.node_variables[node] = {"HOLDFAST_TEST_CORRUPT_STATE": str(self.home / f"corrupt{node}")}
            cluster.node_variables[node]["HOLDFAST_FAULT"] = fault
        cluster.start()
        return cluster

    def corrupt_before_next_snapshot(self, node: int = 1) -> None:
        (self.home / f"corrupt{node}").touch()

    def save(self, cluster: Cluster, name: str, node: int = 1):
        return cluster.attempt("--addr", f"https://{cluster.address(node)}", "snapshot", "save", "--to", self.home / name)

    def test_a_node_rebuilds_a_corrupt_state_instead_of_saving_it(self):
        cluster = self.start(SHORT_LOG, size=3)
        cluster.put("app/old", "old")
        self.assertEqual(self.save(cluster, "sound", node=2).returncode, 0)
        self.assertEqual(critical_damage(cluster), [], "an ordinary snapshot raises no alert")
        cluster.put("app/new", "new")

        self.corrupt_before_next_snapshot(node=2)
        refused = self.save(cluster, "corrupt", node=2)
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("does not match its checksum", refused.stderr)
        (alert,) = until("the mismatch raises an alert", lambda: critical_damage(cluster))
        self.assertIn("on node 2", alert["text"])
        until("the rebuilt state is saved", lambda: not (cluster.config(2).parent / "data/rebuilding-state").exists())
        self.assertIsNone(cluster.nodes[2].poll(), "the node needs no supervisor")

        cluster.kill(2)
        cluster.start()
        cluster.wait(2)
        self.assertEqual(cluster.get("app/new", "--addr", f"https://{cluster.address(2)}"), "new")
        self.assertEqual(cluster.indicator("damage", 2)["status"], "pass")

    def test_a_mismatch_that_a_replay_repeats_stops_snapshots_but_not_the_server(self):
        cluster = self.start(f"backup.to={self.location}")
        cluster.settled(saved=cluster.put("app/key", "value"))
        snapshots = sorted((cluster.seal / "data/snapshots").iterdir())
        cluster.stop()
        cluster.node_variables[1]["HOLDFAST_FAULT"] = "snapshot: the state is always corrupt"
        cluster.start()

        self.assertNotEqual(cluster.attempt("snapshot", "save").returncode, 0)
        until("the repair fails", lambda: any("could not repair" in alert["text"] for alert in critical_damage(cluster)))
        self.assertEqual(cluster.indicator("damage")["status"], "fail")
        self.assertNotEqual(cluster.restorable()[0], "pass")
        self.assertEqual(cluster.get("app/key"), "value")
        self.assertEqual(sorted((cluster.seal / "data/snapshots").iterdir()), snapshots)
        self.assertEqual(cluster.log(1).read_text().count("restarting to repair"), 1)

    def test_a_corrupt_state_is_found_between_snapshots(self):
        cluster = self.start("scrub.state_check_ms=200", fault=UNCHECKED)
        self.corrupt_before_next_snapshot()
        self.save(cluster, "corrupt")
        until("the regular check raises an alert", lambda: critical_damage(cluster))

    def test_a_restore_bypasses_a_full_snapshot_that_does_not_load(self):
        cluster = self.start(f"backup.to={self.location}", fault=UNCHECKED)
        cluster.settled(saved=cluster.put("app/old", "old"))
        (sound,) = self.backups.glob("*.full")
        self.corrupt_before_next_snapshot()
        cluster.run("snapshot", "save")
        cluster.settled(saved=cluster.put("app/new", "new"))
        cluster.lose()

        restored = self.restore(cluster, "--test-copy")
        self.assertEqual([restored.get("app/old"), restored.get("app/new")], ["old", "new"])
        (warning,) = restored.report["warnings"]
        self.assertRegex(warning, f"does not load.*older full snapshot {sound.name}")
        self.assertEqual(critical_damage(restored), [])
        code, report = cluster.drill(self.location)
        self.assertEqual((code, report["warnings"]), (0, [warning]))
        preferred = self.restore(cluster, "--test-copy", ACCEPT)
        self.assertEqual(preferred.report["files"][0], sound.name, "a matching state is preferred")

        without_older = shutil.copytree(self.backups, self.home / "copy", ignore=shutil.ignore_patterns(f"{sound.name}*"))
        cluster.run("snapshot", "verify", self.location, f"--seal-file={cluster.seal}/seal.json")
        verified = cluster.attempt("snapshot", "verify", without_older, f"--seal-file={cluster.seal}/seal.json")
        self.assertEqual(verified.returncode, 8, verified.stderr)
        with self.assertRaisesRegex(RuntimeError, f"does not match its checksum.*{ACCEPT}"):
            self.restore(cluster, "--test-copy", location=without_older)
        self.assert_accepted(self.restore(cluster, "--test-copy", ACCEPT, location=without_older))

    def test_a_single_server_whose_snapshots_do_not_load_can_be_recovered(self):
        cluster = self.start(SHORT_LOG, fault=UNCHECKED)
        self.corrupt_before_next_snapshot()
        for name in ("old", "new"):
            cluster.put(f"app/{name}", name)
            self.assertEqual(self.save(cluster, name).returncode, 0)
        cluster.stop()
        cluster.node_variables.clear()
        snapshots = sorted((cluster.seal / "data/snapshots").iterdir())

        cluster.launch()
        self.assertNotEqual(cluster.nodes.pop(1).wait(), 0)
        self.assertIn(f"holdfastd recover {ACCEPT}", cluster.log(1).read_text())
        self.assertEqual(sorted((cluster.seal / "data/snapshots").iterdir()), snapshots, "a failed start deletes nothing")

        recover = ("recover", "--config", cluster.config(1), "--i-accept-loss")
        with self.assertRaisesRegex(RuntimeError, ACCEPT):
            cluster.run(*recover, program="holdfastd")
        cluster.run(*recover, ACCEPT, program="holdfastd")
        cluster.start()
        self.assert_accepted(cluster)

    def assert_accepted(self, cluster: Cluster) -> None:
        self.assertEqual([cluster.get("app/old"), cluster.get("app/new")], ["old", "new"])
        (alert,) = critical_damage(cluster)
        self.assertIn("although it did not match its checksum", alert["text"])
        # This fails unless the state now matches.
        cluster.run("cluster", "raft-snapshot")


def critical_damage(cluster: Cluster) -> list:
    alerts = json.loads(cluster.alerts())["alerts"]
    return [alert for alert in alerts if (alert["kind"], alert["severity"]) == ("damage", "critical")]
