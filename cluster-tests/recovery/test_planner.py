"""Restores and recoveries beside a running cluster, their activation, and the return of an old machine."""

import json
import os
import shutil
import subprocess

from support import Case, Cluster, damage, testkit

ACCEPT = "--i-accept-loss"


def recover(cluster, node, *flags):
    return cluster.json("operator", "recover", "--server-config", cluster.config(node), *flags)


class Planner(Case):
    def test_a_test_copy_beside_production_is_replaced_by_a_takeover(self):
        old = self._create(1, flags=["--name", "holdfast.example.org"])
        old.config(1).write_text(old.config(1).read_text().replace("[backup]", f'[backup]\nto = "{self.location}"'))
        old.start()
        old.settled(saved=old.put("app/key", "first"))
        new = self._create(1, first=11, flags=["--around", str(old.seal), "--like", str(old.kit)])
        new.variables["HOLDFAST_CA_FILE"] = str(old.ca_file)
        new.profile.write_text(f'{new.profile.read_text()}server_name = "holdfast.example.org"\n')
        token = new.kit / "root-token"
        restore = ["restore", "--config", new.config(11), "--from", self.location, "--token-file", token, "--test-copy"]

        token.write_text("another token")
        self.assertRaisesRegex(RuntimeError, "the file exists", new.run, *restore, program="holdfastd")
        token.unlink()
        crashing = new.variables | {"HOLDFAST_FAULT": "restore: token written"}
        self.assertLess(subprocess.run(["holdfastd", *restore], env=crashing, capture_output=True).returncode, 0)
        self.assertIn("this is a test copy", new.run(*restore, program="holdfastd"))
        with new:
            self.assertEqual(new.json("cluster", "status")["timeline_role"], "test-copy")
            new.put("app/key", "trial")
            old.settled(saved=old.put("app/key", "second"))

        self.assertRaisesRegex(RuntimeError, "needs an empty data directory", new.run, *restore, program="holdfastd")
        self.assertRaisesRegex(RuntimeError, "only a test copy", recover, new, 11, ACCEPT, "--take-over")
        restore[-1] = "--take-over"
        report = json.loads(new.run(*restore, "--json", program="holdfastd"))
        self.assertEqual((report["role"], report["warnings"]), ("live", []))
        with new:
            self.assertEqual(new.get("app/key"), "second")
            old.wait_fenced(1)
        self.assertRaisesRegex(RuntimeError, "needs an empty data directory", new.run, *restore, "--epoch=1", program="holdfastd")

    def test_a_takeover_from_a_copy_does_not_depend_on_the_original_location(self):
        old = self.cluster()
        old.stop()
        copy = shutil.copytree(self.backups, self.home / "off-site")
        new = self._create(1, first=11, flags=["--around", str(old.seal)])
        # Opening it blocks, as on the mount of a lost file server.
        (lock,) = self.backups.glob("timelines/*/owner.lock")
        os.mkfifo(lock.with_name("owner"))
        command = ["holdfastd", "restore", "--config", new.config(11), "--from", copy, "--take-over", "--dry-run", "--json"]
        variables = new.variables | {"HOLDFAST_BACKUP_TO": self.location}
        done = subprocess.run(command, env=variables, capture_output=True, check=True, timeout=60)
        self.assertEqual(json.loads(done.stdout)["role"], "live")

    def test_a_recovery_catches_up_from_the_backup_and_the_old_machine_rejoins_once(self):
        cluster = Cluster(1, f"backup.to={self.location}", "backup.continuous_every_ms=200", home=self.home)
        regions = self.enterContext(testkit.Regions(cluster, 1, round_trip=0))
        rejoin = ["cluster", "rejoin", "--server-config", cluster.config(1)]
        self.assertIn("has replaced no other", cluster.attempt(*rejoin).stderr)
        leaver = cluster.json("token", "create", "leaver", "--policy=root", "--out", self.home / "leaver")
        cluster.settled(saved=cluster.put("app/key", "old"))
        cluster.kill(2)
        self.assertIn("are running", recover(cluster, 2)["plan"]["refusal"])

        # Node 1 does not answer, as behind a partition, but still owns the location.
        with cluster.suspended():
            self.assertEqual(recover(cluster, 2, ACCEPT)["role"], "test-copy")
        cluster.launch(2)
        cluster.run("--addr", regions.addresses([2]), "put", "app/key", "-", stdin="trial")
        cluster.kill(2)
        cluster.run("token", "revoke", leaver["accessor"])
        written = cluster.put("app/key", "only in the backup")
        cluster.settled(saved=written)
        cluster.kill(1)

        cluster.variables["HOLDFAST_BACKUP_TO"] = str(damaged := self.home / "damaged")
        self.assertIn("cannot be used", recover(cluster, 2, "--take-over")["plan"]["warnings"][0])
        for file in shutil.copytree(self.backups, damaged).rglob("*.increment"):
            damage(file)
        plan = recover(cluster, 2, "--take-over")["plan"]
        self.assertLess(plan["revision"], written)
        self.assertIn("holdfastd restore", plan["warnings"][-1])
        del cluster.variables["HOLDFAST_BACKUP_TO"]

        plan, done = recover(cluster, 2, "--take-over")["plan"], recover(cluster, 2, ACCEPT, "--take-over")
        self.assertEqual(done | {"epoch": 0}, plan | {"epoch": 0, "role": "live"})
        regions.use([2])
        cluster.launch(2)
        self.assertEqual(cluster.get("app/key"), "only in the backup")
        self.assertIn("revoked", cluster.attempt("--token-file", self.home / "leaver", "get", "app/key").stderr)

        testkit.until("the succession is saved", lambda: any(self.backups.rglob("*.succession")))
        self.assertIn("has already replaced", str(recover(cluster, 1)["plan"]["warnings"]))
        self.assertIn("has a voter with this id", cluster.attempt(*rejoin[:-1], cluster.config(2)).stderr)
        cluster.variables["HOLDFAST_FAULT"] = "rejoin: moved aside"
        self.assertIn("set-aside failed", cluster.attempt(*rejoin).stderr)
        del cluster.variables["HOLDFAST_FAULT"]
        self.assertLessEqual({"wal", "journal", "identity.json"}, set(os.listdir(cluster.json(*rejoin)["old_data"])))
        cluster.launch(1)
        cluster.wait(1)
        cluster.settled()
        cluster.run(*rejoin)
        cluster.run("audit", "verify", "--all-nodes")
        cluster.run("cluster", "remove", "1")
        addresses = [f"--peer-address={cluster.address(1, 'peer')}", f"--client-address={cluster.address(1)}"]
        self.assertIn("cannot be reused", cluster.attempt("cluster", "add-learner", "1", *addresses).stderr)
