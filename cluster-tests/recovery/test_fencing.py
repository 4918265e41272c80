"""Only one timeline of a cluster stays live."""

import json
import shutil
import ssl
import subprocess
from http.client import HTTPSConnection

from support import Case, Cluster, until


class Fencing(Case):
    def assert_explains_the_fence(self, cluster, node):
        def get(path):
            connection = HTTPSConnection(cluster.address(node), context=ssl.create_default_context(cafile=cluster.ca_file))
            self.addCleanup(connection.close)
            connection.request("GET", path)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()

        self.assertEqual((get("/health/live")[0], get("/health/ready")[0]), (200, 503))
        self.assertEqual(json.loads(get("/health")[1])["role"], "fenced")
        for path in ("/api/v1/environments", "/v1/secret/data/app/key"):
            self.assertRegex(str(get(path)), "503.*holdfastd unfence")
        command = ["holdfastd", "check", "--offline", "--config", cluster.config(node)]
        checked = subprocess.run(command, env=cluster.variables, capture_output=True, text=True)
        self.assertEqual(checked.returncode, 1)
        self.assertRegex(checked.stdout, "WRONG +data +this node is fenced")
        self.assertNotIn("cannot listen", checked.stdout)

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
        cluster.wait_fenced(1, 2)
        cluster.put("app/key", "on the survivor")

        # The marker is enough.
        cluster.stop()
        cluster.launch(1)
        cluster.wait_fenced(1)
        self.assert_explains_the_fence(cluster, 1)
        with self.assertRaisesRegex(RuntimeError, "superseded"):
            cluster.run("operator", "recover", "--server-config", cluster.config(1), "--i-accept-loss")

    def test_one_command_undoes_a_wrong_takeover(self):
        live = self.cluster(size=3)
        live.settled(saved=live.put("app/key", "production"))
        with self.assertRaisesRegex(RuntimeError, "not fenced"):
            live.unfence()
        trial = self.restore(live, "--take-over")
        trial.settled(saved=trial.put("app/key", "trial"))
        live.wait_fenced(*live.ids)
        with self.assertRaisesRegex(RuntimeError, "still running"):
            live.unfence()
        trial.stop()
        live.unfence()
        live.wait()
        trial.start()
        self.assertIn("was revoked", trial.attempt("snapshot", "save").stderr)
        live.settled(saved=live.put("app/other", "value"))
        until("the end of the fence is reported", lambda: "undid the fence" in live.alerts())
        self.assertEqual(self.restore(live, "--test-copy").get("app/key"), "production")

    def test_a_recovery_does_not_take_the_location_from_a_cluster_that_came_back_first(self):
        live = self.cluster()
        late = self.clone(live)
        live.stop()
        self.recover(late, self.backups)
        live.start()
        live.settled(saved=live.put("app/key", "production"))
        late.start()
        self.assertIn("another running copy", late.attempt("snapshot", "save").stderr)
        self.assertEqual(list(self.backups.rglob(f"*{late.report['epoch']}*")), [])

    def test_a_trial_does_not_fence_a_cluster_that_has_not_reached_its_location_since_it_started(self):
        live = self.cluster()
        trial = self.clone(live)
        volume = self.break_location(live)
        live.stop()
        live.start()
        self.recover(trial, volume).start()
        until("the trial has a succession record", lambda: list(volume.rglob("*.succession")))
        trial.stop()
        with live.suspended():
            self.backups.unlink()
            volume.rename(self.backups)
        until("production raises an alert", lambda: "are both live" in live.alerts(), pause=0.5)
        live.put("app/key", "production")
        live.stop()
        live.start()

    def test_a_restore_fences_through_the_location_and_a_fork_needs_a_choice(self):
        old = self.cluster()
        old.settled(saved=old.put("app/kept", "value"))
        trial = self.restore(old, "--take-over")
        trial.run("secret", "destroy", "app/kept", "--all")
        trial.run("snapshot", "save")
        old.wait_fenced(1)
        old.stop()
        trial.stop()

        # What release 0.2.0 left behind: the trial's snapshots without a succession record, and production going on.
        record = (self.backups / "timelines").rename(self.home / "timelines")
        shutil.rmtree(self.backups / "continuous/owners")
        (old.config(1).parent / "data/superseded").unlink()
        old.start()
        old.put("app/key", "production")
        old.run("snapshot", "save")
        old.lose()
        with self.assertRaisesRegex(RuntimeError, f"--epoch 1` reaches .*--epoch {trial.report['epoch']}` reaches"):
            self.restore(old)

        shutil.rmtree(self.backups / "timelines")
        record.rename(self.backups / "timelines")
        chosen = self.restore(old, "--epoch", "1")
        self.assertEqual(chosen.get("app/kept"), "value", "what the trial destroyed is not destroyed again")
        self.assertEqual((chosen.get("app/key"), chosen.report["supersedes"]), ("production", [1, trial.report["epoch"]]))
        chosen.settled(saved=chosen.report["revision"])
        trial.launch()
        trial.wait_fenced(*trial.ids)
