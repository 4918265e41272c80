"""A member that starts from a snapshot copies the older audit records. Until it has, their loss is predicted and reported."""

import itertools
import json
import shutil
import subprocess

from support import Case, Cluster, testkit, until

# The verdict on lost records must not suggest that waiting helps.
WAIT_ADVICE = r"again later|still being|still copying|is looking"


class AuditCopy(Case):
    def start(self):
        """Node 1, and the standby 2, which has the state but is held before it fetches the older records."""
        self.live = cluster = Cluster(1, f"backup.to={self.location}", "replication.entries_kept=0", home=self.home)
        self.regions = testkit.Regions(cluster, 1, round_trip=0)
        self.addCleanup(self.regions.__exit__)
        cluster.start()
        cluster.run("policy", "put", "app", "--allow=production:app/*:read")
        cluster.run("token", "create", "ana", "--policy=app", "--out", self.home / "ana")
        self.written = cluster.put("app/key", "old")
        cluster.run("snapshot", "save")
        cluster.run("cluster", "raft-snapshot")
        self.hold = self.home / "hold"
        self.hold.mkdir()
        (self.hold / "point").write_text("backfill: fetching")
        cluster.node_variables[2] = {"HOLDFAST_HOLD": str(self.hold)}
        cluster.run("kit", "--out", cluster.kit, "--add", *testkit.cluster.node_flags([2]), program="holdfastd")
        addresses = [f"--peer-address={cluster.address(2, 'peer')}", f"--client-address={cluster.address(2)}"]
        added = cluster.attempt("cluster", "standby", "add", "2", "--zone=z2", *addresses)
        self.assertEqual(added.returncode, 0, added.stderr)
        cluster.ids = range(1, 3)
        cluster.launch(2)
        cluster.wait(2)
        self.standby = f"--addr={self.regions.addresses([2])}"
        self.last_missing = cluster.json(self.standby, "cluster", "status")["journal_first_seq"] - 1
        self.assertGreaterEqual(self.last_missing, self.written)
        return cluster

    def verify(self, *flags):
        done = self.live.attempt("audit", "verify", *flags)
        return done.returncode, done.stdout + done.stderr

    def test_a_copy_in_progress_is_shown_and_is_no_failure(self):
        cluster = self.start()
        for flags in ([self.standby], ["--all-nodes"]):
            code, said = self.verify(*flags)
            self.assertEqual(code, 0, said)
            self.assertIn(f"still copying audit records 1 to {self.last_missing}", said)
        left = f"{self.last_missing} audit records to copy"
        until("the leader reports the copy", lambda: left in cluster.attempt("cluster", "standby", "status", "-o=table").stdout)
        self.assertIn("try again later", cluster.attempt(self.standby, "secret", "readers", "app/key", "--timeout=1s").stderr)
        with self.assertRaisesRegex(RuntimeError, f"still answers.* audit records 1 to {self.last_missing}"):
            self.regions.promote()

        command = ["holdfast", "cluster", "standby", "add", "2"]
        with subprocess.Popen(
            command, env=cluster.variables, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True
        ) as add:
            assert add.stderr
            self.assertIn(f"copying older audit records: {self.last_missing} are left", add.stderr.readline())
            (self.hold / "point").unlink()
            add.stderr.read()
        self.assertEqual(add.returncode, 0)
        cluster.settled()
        self.assertEqual({report["missing"] for report in cluster.json("audit", "verify", "--all-nodes")["reports"]}, {None})
        cluster.kill(1)
        preview = self.regions.promote()
        self.assertEqual((preview["lost_audit_records"], preview["backup_only_audit_records"]), (None, None))

    def test_a_promotion_names_the_records_that_it_loses_and_no_command_waits_for_them(self):
        cluster = self.start()
        older = {"first": 1, "last": self.last_missing}
        cluster.run("snapshot", "save")
        cluster.kill(1)
        self.regions.use([2])
        preview = self.regions.promote()
        self.assertEqual((preview.get("lost_audit_records"), preview.get("backup_only_audit_records")), (None, older))
        shutil.rmtree(self.backups)
        self.assertEqual(self.regions.promote().get("lost_audit_records"), older)
        self.regions.promote("--i-accept-loss")
        (self.hold / "point").unlink()

        lost = f"audit records 1 to {self.last_missing} are lost"
        for flags in ([], ["--all-nodes"], ["--from-seq=2"]):
            code, said = self.verify(*flags)
            self.assertEqual(code, 8, said)
            self.assertIn(lost, said)
        self.assertFalse(json.loads(cluster.attempt("audit", "verify", "-o=json").stdout)["sound"])
        self.assertEqual(self.verify(f"--from-seq={self.last_missing + 1}")[0], 0)

        cluster.get("app/key", f"--token-file={self.home}/ana")
        self.assertEqual([reader["principal"] for reader in cluster.json("secret", "readers", "app/key")["readers"]], ["ana"])
        cluster.run("rotate", "schedule", "create", "app/key", "--every=30d", "--generate=password")
        cluster.run("user", "create", "bo", "--policy=app", "--password-file=/dev/stdin", stdin="correct horse battery staple")
        for command in (
            "secret readers app/key",
            "audit seen ana",
            "audit totals",
            "audit query",
            "audit checkpoint",
            f"audit export --from-seq=1 --out={self.home}/export",
            f"audit export --out={self.home}/rest",
            f"audit report --framework=soc2 --out={self.home}/report",
            "rotate now --seen-by=ana",
            "offboard ana",
            "offboard bo --revoke",
            "exposure list",
        ):
            with self.subTest(command):
                done = cluster.attempt(*command.split(), "-o=table")
                self.assertIn(lost, done.stdout + done.stderr)
                self.assertNotRegex(done.stdout + done.stderr, WAIT_ADVICE)
        self.assertEqual(cluster.attempt("audit", "export", f"--out={self.home}/all").returncode, 9)
        cluster.run("audit", "export", f"--from-seq={self.last_missing + 1}", f"--out={self.home}/remaining")

    def test_a_promotion_names_archived_records_that_are_gone_with_the_backup_location(self):
        small = ("journal.keep_ms=1", "storage.segment_bytes=262144", "replication.entries_kept=0")
        cluster = Cluster(1, f"backup.to={self.location}", *small, home=self.home)
        with testkit.Regions(cluster, 1, round_trip=0) as regions:
            numbers = itertools.count()
            standby = f"--addr={regions.addresses([2])}"

            def is_only_archived():
                # The standby's first segment may end after the leader's, so the archive must keep growing.
                secrets = {f"key{number}": "value" for number in itertools.islice(numbers, 2000)}
                cluster.run("import", "--format=json", "-", stdin=json.dumps(secrets))
                cluster.run("snapshot", "save")
                cluster.run(standby, "cluster", "raft-snapshot")
                return cluster.json(standby, "cluster", "status")["journal_first_seq"] > 1

            until("the standby has dropped archived records", is_only_archived, pause=1)
            cluster.kill(1)
            regions.use([2])
            self.assertIsNone(regions.promote()["lost_audit_records"])
            shutil.rmtree(self.backups / "journal")
            self.assertEqual(regions.promote()["lost_audit_records"]["first"], 1)

    def test_verify_fails_after_a_restore_without_the_audit_backup_and_passes_with_it(self):
        lost = self.cluster()
        lost.put("app/key", "old")
        lost.run("snapshot", "save")
        lost.lose()
        copy = shutil.copytree(self.backups, self.home / "copy", ignore=shutil.ignore_patterns("audit"))
        lost.settings.clear()
        self.restore(lost, "--test-copy").run("audit", "verify")
        done = self.restore(lost, "--test-copy", location=copy).attempt("audit", "verify")
        self.assertEqual(done.returncode, 8, done.stdout + done.stderr)
