"""Forced promotion of standbys, its interruptions, and the failback of the old primary."""

from signal import SIGABRT

from support import Case, Cluster, damage, testkit, until

PROMOTE = "--i-accept-loss"


class Promotion(Case):
    def start(self, voters, standbys, *settings):
        cluster = Cluster(voters, f"backup.to={self.location}", *settings, home=self.home)
        return cluster, self.enterContext(testkit.Regions(cluster, standbys, round_trip=0))

    def test_a_promotion_resumes_after_a_crash_at_each_step_and_takes_over_the_backup(self):
        cluster, regions = self.start(1, 3, "backup.continuous_every_ms=200")
        with self.assertRaisesRegex(RuntimeError, "the primary still answers"):
            regions.promote(PROMOTE)
        cluster.kill(2, 4)
        cluster.put("app/key", "on node 3")
        cluster.settled(3)
        cluster.kill(3)
        cluster.settled(saved=cluster.put("app/key", "only in the backup"))
        cluster.kill(1)
        regions.use(regions.standbys)

        def restart(node, fault=""):
            cluster.kill(node)
            cluster.log(node).write_text("")
            cluster.node_variables[node]["HOLDFAST_FAULT"] = fault
            cluster.launch(node)
            until(f"node {node} runs", lambda: "answers clients" in cluster.log(node).read_text())

        def crash(node):
            with self.assertRaisesRegex(RuntimeError, "the promotion is not complete"):
                regions.promote(PROMOTE, "--wait=1ms")
            self.assertEqual(cluster.nodes[node].wait(90), -SIGABRT)

        restart(2, "recovery: moved aside")
        with self.assertRaisesRegex(RuntimeError, "this is not the key-file of the current seal"):
            cluster.run("cluster", "standby", "promote", PROMOTE, stdin="ab" * 32)
        with self.assertRaisesRegex(RuntimeError, r"only \[2\] of the standbys"):
            regions.promote(PROMOTE)
        restart(4, "promotion: stopped")
        restart(3, "recovery: moved aside")
        preview = regions.promote()
        self.assertEqual((preview["promoted"], preview["node"], preview["revision"]), (False, 3, preview["backup_revision"]))
        crash(3)
        restart(3, "promotion: written")
        crash(3)
        restart(3)
        # The others still have their orders.
        self.assertEqual([cluster.nodes[node].wait(90) for node in (2, 4)], [-SIGABRT] * 2)

        restart(2)
        done = regions.promote(PROMOTE, "--without=4")
        self.assertEqual((done["resumed"], done["revision"]), (True, preview["revision"]))
        # A late standby joins by itself, and the old primary is fenced.
        restart(4)
        cluster.launch(1)
        cluster.wait(4)
        cluster.wait_fenced(1)
        cluster.kill(1)
        self.assertEqual(regions.promote(PROMOTE)["epoch"], done["epoch"])
        cluster.settled()
        cluster.kill(3)
        self.assertEqual(cluster.get("app/key"), "only in the backup")

        self.assertEqual(cluster.indicator("failback", 2)["status"], "warn")
        self.assertFalse(cluster.json("cluster", "standby", "branches", "--close=1")["complete"])
        self.assertTrue(cluster.json("audit", "query", "--limit=1000")["coverage"]["gaps"][-1]["to"])

    def test_failback_keeps_a_verifiable_branch_and_lists_what_was_lost(self):
        cluster, regions = self.start(3, 1, "backup.continuous_every_ms=0", "journal.copy_every_ms=3600000")
        cluster.put("app/key", "shared")
        cluster.run("policy", "put", "app", "--allow=production:app/*:read")
        early, late = (
            cluster.json("token", "create", name, "--policy=app", "--out", self.home / name) for name in ("early", "late")
        )
        checkpoint, keys, proof = self.home / "checkpoint", self.home / "keys", self.home / "proof"
        cluster.run("audit", "checkpoint")
        cluster.run("audit", "keys", "--out", keys)
        cluster.settled(saved=1)
        cluster.settled(4)
        cluster.kill(4)
        # These reach the audit backup, and a full snapshot that no incremental one leads to.
        cluster.run("token", "revoke", early["accessor"])
        cluster.put("app/key", "version 2")
        cluster.run("snapshot", "save")
        for snapshot in self.backups.glob("*.incr*"):
            snapshot.unlink()
        saved = self.backups.rename(self.home / "saved")
        cluster.run("token", "revoke", late["accessor"])
        # The branch gets longer than the new journal.
        cluster.run("import", "-", "--format=dotenv", "--prefix=bulk/", stdin="".join(f"K{number}=v\n" for number in range(200)))
        read = cluster.json("get", "app/key")["index"]
        cluster.run("audit", "checkpoint", "--out", checkpoint)
        cluster.stop()

        cluster.settings[0] = f"backup.to={saved}"
        cluster.launch(4)
        regions.use([4])
        preview = regions.promote()
        self.assertEqual(preview["revision"], preview["standbys"][0]["revision"])
        regions.promote(PROMOTE)
        self.assertIn("revoked", cluster.attempt("--token-file", self.home / "early", "get", "app/key").stderr)
        self.assertEqual(cluster.get("app/key", f"--token-file={self.home}/late"), "shared")
        self.assertEqual(cluster.json("put", "app/key", "-", stdin="next")["version"], 3)

        def gap_end():
            [gap] = cluster.json("secret", "readers", "app/key")["coverage"]["gaps"]
            return gap["to"]

        def failback(node, *flags):
            return cluster.json("cluster", "standby", "failback", "--server-config", cluster.config(node), *flags)

        self.assertIn("no uploaded branch", cluster.attempt("audit", "prove", "--from", checkpoint).stderr)
        with self.assertRaisesRegex(RuntimeError, "lock"):
            failback(4)
        self.assertEqual((failback(1)["complete"], failback(1)["complete"], gap_end()), (False, False, None))
        self.assertTrue(cluster.config(1).with_name("data").joinpath("superseded").exists())
        addresses = f"client={cluster.address(2)},peer={cluster.address(2, 'peer')}"
        cluster.run("kit", "--out", cluster.kit, "--add", f"--node=id=5,zone=z2,{addresses}", program="holdfastd")
        cluster.run("cluster", "standby", "invite", cluster.kit / "node5", "--out", self.home / "ticket")
        (cluster.kit / "node5").rename(self.home / "invited")
        branch = failback(2, f"--ticket=@{self.home}/ticket", "--out", cluster.kit / "node5")
        cluster.launch(5)
        self.assertTrue(branch["complete"] and gap_end())
        self.assertEqual([one["subject"] for one in branch["revocations"]], [f"{late['accessor']} of late"])
        self.assertEqual(
            (len(branch["writes"]), branch["writes"][0]["subject"], branch["writes"][0]["version"]), (201, "app/key", 2)
        )
        found = cluster.json("audit", "query", "--unrestored", "--operation=secret.read")
        self.assertEqual(([one["seq"] for one in found["records"]], found["coverage"]["complete"]), ([read], True))

        self.assertIn("matches the branch", cluster.attempt("audit", "prove", "--from", checkpoint).stderr)
        cluster.run("audit", "prove", str(read), "--checkpoint", checkpoint, "--out", proof)
        cluster.run("audit", "verify", "--proof", proof, "--keys", keys)
        for spoil in (damage, lambda file: file.unlink()):
            for file in saved.glob("branches/*/*/*"):
                spoil(file)
            self.assertEqual(cluster.attempt("cluster", "standby", "branches").returncode, 8)
        cluster.wait(5)
