"""Only one timeline of a cluster stays live."""

import subprocess

from support import Case, Cluster, until


class Fencing(Case):
    def assert_fenced(self, cluster, node):
        until(f"node {node} exits", lambda: cluster.nodes[node].poll() is not None)
        self.assertEqual(cluster.nodes.pop(node).returncode, 1)
        self.assertIn("was superseded by epoch", cluster.log(node).read_text())

    def test_an_old_majority_stops_when_it_reaches_the_recovered_node(self):
        cluster = self.enterContext(Cluster(3, home=self.home))
        cluster.put("stores/bao", "token")
        cluster.run("store", "put", "bao", "--kind", "vault", "--endpoint", cluster.addresses[0], "--credential", "stores/bao")
        cluster.settled()
        cluster.stop()
        cluster.run("operator", "recover", "--server-config", cluster.config(3), "--i-accept-loss")
        cluster.ids = range(3, 4)
        cluster.start()
        self.assertIn("paused", cluster.run("store", "list"))

        cluster.ids = range(1, 4)
        cluster.launch()
        for node in (1, 2):
            self.assert_fenced(cluster, node)
        cluster.put("app/key", "on the survivor")

        # The marker is enough.
        cluster.stop()
        again = subprocess.run(cluster.command(1), capture_output=True, text=True, timeout=90)
        self.assertIn("superseded", again.stderr)
        with self.assertRaisesRegex(RuntimeError, "superseded"):
            cluster.run("operator", "recover", "--server-config", cluster.config(1), "--i-accept-loss")

    def test_a_restore_fences_through_the_location_and_a_fork_needs_a_choice(self):
        old = self.cluster()
        old.settled(saved=old.put("app/kept", "value"))
        trial = self.restore(old)
        trial.run("secret", "destroy", "app/kept", "--all")
        trial.run("snapshot", "save")
        self.assert_fenced(old, 1)
        trial.stop()

        # What release 0.2.0 left behind: the trial's snapshots without a succession record, and production going on.
        record = (self.backups / "timelines").rename(self.home / "timelines")
        (old.config(1).parent / "data/superseded").unlink()
        old.start()
        old.put("app/key", "production")
        old.run("snapshot", "save")
        old.lose()
        with self.assertRaisesRegex(RuntimeError, f"--epoch 1` reaches .*--epoch {trial.report['epoch']}` reaches"):
            self.restore(old)

        record.rename(self.backups / "timelines")
        chosen = self.restore(old, "--epoch", "1")
        self.assertEqual(chosen.get("app/kept"), "value", "what the trial destroyed is not destroyed again")
        self.assertEqual((chosen.get("app/key"), chosen.report["supersedes"]), ("production", [1, trial.report["epoch"]]))
        chosen.settled(saved=chosen.report["revision"])
        trial.launch()
        self.assert_fenced(trial, trial.ids[0])
