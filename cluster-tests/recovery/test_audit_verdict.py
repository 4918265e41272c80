"""Health, `snapshot verify` and the drill judge a backup with its audit log, and by chain hashes."""

import json
import shutil

from support import Case, damage, until


class AuditVerdict(Case):
    def setUp(self):
        super().setUp()
        # Only snapshots write audit files then.
        self.live = self.cluster("backup.continuous_every_ms=0", "journal.copy_every_ms=3600000")
        self.offsite, self.seal = self.home / "offsite", f"--seal-file={self.live.seal}/seal.json"

    def save(self, value):
        self.live.put("app/key", value)
        return self.live.json("snapshot", "save")["snapshot"]["revision"]

    def verify(self, location, *flags):
        done = self.live.attempt("snapshot", "verify", location, "-o", "json", *flags)
        problem = json.loads(done.stdout)["restorable"]["problem"]
        self.assertEqual(done.returncode, 8 if problem else 0, done.stderr)
        return problem

    def test_a_lost_audit_file_fails_every_verdict_until_the_leader_has_replaced_it(self):
        self.save("v1")
        last = self.save("v2")
        self.copy_backups(self.live, self.offsite)
        audit = self.live.json("snapshot", "verify", self.offsite, self.seal)["audit"]
        self.assertEqual(audit, {"first": 1, "last": last, "chain_verified": True, "needs_key": False, "problem": None})
        files = sorted(self.offsite.glob("audit/*/*.records"))
        for file in files:
            contents = file.read_bytes()
            file.unlink()
            self.assertIn("the audit backup lacks record", self.verify(self.offsite))
            file.write_bytes(contents)
        damage(files[0])
        problem = self.verify(self.offsite, self.seal)
        self.assertIn(f"{files[0].name} was changed or damaged", problem)
        code, report = self.live.drill(self.offsite)
        self.assertEqual((code, report["restorable"]["problem"]), (8, problem))

        # A directory in its place keeps the leader from writing the file again.
        oldest = self.backups / files[0].relative_to(self.offsite)
        with self.live.suspended():
            oldest.unlink()
            oldest.mkdir()
        until("health warns", lambda: self.live.restorable()[0] == "warn")
        self.assertIn(self.verify(self.backups), self.live.indicator("backup")["says"])
        oldest.rmdir()
        self.live.settled(saved=last)
        self.assertIsNone(self.verify(self.backups, self.seal))
        damage(oldest)
        until("the damaged file is replaced", lambda: self.live.restorable() and not self.verify(self.backups, self.seal))

    def test_files_of_another_history_fail_although_their_numbers_fit(self):
        data, image = self.live.seal / "data", self.home / "image"
        with self.live.suspended():
            shutil.copytree(data, image / "data")
            shutil.copytree(self.backups, image / "backups")
        abandoned = self.save("abandoned")
        self.live.lose()
        self.backups.rename(self.offsite)
        (image / "data").rename(data)
        (image / "backups").rename(self.backups)
        self.live.start()
        until("the numbers are used again", lambda: self.save("current") > abandoned)
        code, report = self.live.drill(self.offsite, "--report-to-cluster", "--max-age=1h")
        self.assertEqual(code, 8)
        (failed,) = [step for step in report["steps"] if not step["passed"]]
        self.assertIn("another history", failed["detail"])
        shutil.rmtree(self.offsite / "audit")
        with self.live.suspended():
            shutil.copytree(self.backups / "audit", self.offsite / "audit")
        self.assertIn("another history", self.verify(self.offsite, self.seal))
