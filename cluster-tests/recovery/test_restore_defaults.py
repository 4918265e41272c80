"""Without further options, a kit stays able to restore, and a restore brings back no replaced credential."""

import shutil

from support import Case, testkit, until

FIRST, SECOND = "correct horse battery staple", "another horse and no battery"


class RestoreDefaults(Case):
    def safe_copy(self, cluster):
        return shutil.copytree(cluster.kit, self.home / "safe", ignore=shutil.ignore_patterns("data"))

    def test_a_rekey_updates_the_kit_and_makes_a_drill_due(self):
        live = self.cluster()
        safe = self.safe_copy(live)
        drill = ["drill", "--from", self.location, "--kit", safe, "--report", self.home / "drill.json", "--report-to-cluster"]
        live.run(*drill)
        until("no drill is due", lambda: live.indicator("drill")["status"] == "pass")
        old = (safe / "node1/seal.key").read_text()
        live.run("operator", "rekey", "--key-file", self.home / "new.key", "--kit", safe, stdin=old)
        self.assertEqual((safe / "retired-seal-1/seal.key").read_text(), old)
        until("a drill is due", lambda: "the seal has changed" in live.indicator("drill")["says"])
        live.run("snapshot", "save")
        live.run(*drill)
        until("the drill has tested the kit", lambda: live.indicator("drill")["status"] == "pass")

    def test_a_rekey_is_refused_without_the_kit_of_its_cluster(self):
        live, other = self.cluster(), self._create(1)
        seal = (live.seal / "seal.json").read_text()
        del live.variables["HOLDFAST_YES"], live.variables["HOLDFAST_CONFIG"]
        live.variables |= {"HOLDFAST_ADDR": live.addresses[0], "HOLDFAST_CA_FILE": str(live.ca_file)}
        rekey = ["operator", "rekey", "--key-file", self.home / "new.key", "--token-file", live.kit / "root-token"]
        for flags, message in (([], "The kit was not found"), (["--kit", other.kit], "another cluster")):
            done = live.attempt(*rekey, *flags)
            self.assertEqual((done.returncode, message in done.stderr), (2, True), done.stderr)
        self.assertEqual((live.seal / "seal.json").read_text(), seal)

    def test_three_nodes_restore_with_the_seal_from_before_a_rotation_and_get_the_saved_settings(self):
        live = self.cluster("backup.keep=3")
        safe = self.safe_copy(live)
        live.run("operator", "rotate")
        live.put("app/key", "value")
        live.run("snapshot", "save")
        live.lose()
        new = self._create(3, first=11, flags=["--around", str(safe / "node1")])
        files = ["--config", new.config(11), "--kit", new.kit, "--token-file", new.kit / "root-token"]
        restore = ["restore", "--take-over", "--from", self.location]
        outside_the_kit = [*restore, *files[:2], *testkit.node_flags([14])]
        self.assertRaisesRegex(RuntimeError, "seal.json.from-backup", new.run, *outside_the_kit, program="holdfastd")
        new.run(*restore, *files, program="holdfastd")
        new.start()
        for node in new.ids:
            self.assertEqual(new.get("app/key", "--addr", f"https://{new.address(node)}"), "value")
            self.assertIn(f'to = "{self.location}"', new.config(node).read_text())
            self.assertIn("keep = 3", new.config(node).read_text())

    def test_a_password_that_was_changed_after_the_restore_point_needs_a_reset(self):
        live = self.cluster()
        live.run("policy", "put", "reader", "--allow=production:*:read")
        for name in ("ana", "ben"):
            live.run("user", "create", name, "--policy=reader", "--password-file=-", stdin=FIRST)
        live.run("snapshot", "save", "--name=before")
        live.run("user", "password", "ana", "--password-file=-", stdin=SECOND)
        live.run("snapshot", "save", "--incremental")
        live.lose()
        new = self.restore(live, "--name=before")

        def log_in(name, password):
            return new.run("login", name, "--password-file=-", "-o", "raw", stdin=password)

        log_in("ben", FIRST)
        for password in (FIRST, SECOND):
            self.assertRaises(RuntimeError, log_in, "ana", password)
        self.assertEqual(new.report["later"]["users_to_reset"], ["ana"])
        new.run("user", "password", "ana", "--password-file=-", stdin=SECOND)
        log_in("ana", SECOND)
