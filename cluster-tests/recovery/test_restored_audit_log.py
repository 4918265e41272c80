"""`install --restore` and the drill run the same restore, and agree on whether the audit log is back."""

import json
import os
import secrets
import shutil
import subprocess
import unittest

from support import Case, damage, until
from testkit import BIN, BUSY_MACHINE, Machine

NOBODY = 65534


class RestoreCase(Case):
    settings = ()

    def setUp(self):
        super().setUp()
        # Only snapshots write audit files then.
        self.live = self.cluster("backup.continuous_every_ms=0", "journal.copy_every_ms=3600000", *self.settings)
        self.offsite = self.home / "offsite"
        self.machine = self.enterContext(Machine(self.home / "new"))
        self.machine.variables["HOLDFAST_CONFIG"] = "restored/client.toml"

    def save(self):
        self.live.put("app/key", "value")
        return self.live.json("snapshot", "save")["snapshot"]["revision"]

    def install(self, install=None, code=0):
        """Restores the off-site copy after production and its backup location were lost."""
        self.live.stop()
        shutil.rmtree(self.backups)
        flags = f"--restore {self.offsite} --kit {self.live.kit} --out restored --take-over --backup-to {self.home}/new-backups"
        self.machine.sh(f"{install or self.machine.install} {self.machine.host} {flags} -o json > result.json", code)
        return json.loads((self.machine.home / "result.json").read_text())

    def health(self):
        (node,) = json.loads(self.machine.sh("holdfast cluster health -o json || true"))["nodes"]
        return next(one for one in node["indicators"] if one["name"] == "audit-backup")

    def drill(self, *flags):
        done = self.live.attempt("drill", "--from", self.offsite, "--report", self.home / "drill.json", "-o", "json", *flags)
        return done.returncode, done.stdout + done.stderr

    def check_missing(self, last):
        """The drill fails, and the restore and the node's health name the same records."""
        named = f"audit records 1 to {last} were not restored"
        code, printed = self.drill("--seal", self.live.seal)
        self.assertEqual(code, 8, printed)
        self.assertIn(named, printed)
        missing = self.install(code=9)["audit"]["missing"]
        self.assertEqual((missing["first"], missing["last"]), (1, last))
        self.assertIn(named, self.machine.transcript)
        self.assertEqual(self.health()["status"], "warn")
        self.assertIn(f"records 1 to {last} are missing", self.health()["says"])


class RestoredAuditLog(RestoreCase):
    def test_a_sound_backup_restores_quietly_with_a_kit_from_before_a_key_rotation(self):
        # The nodes run in their kit, so this copy is the kit in the safe.
        safe = self.home / "safe"
        shutil.copytree(self.live.seal, safe, ignore=shutil.ignore_patterns("data"))
        self.live.run("operator", "rotate")
        last = self.save()
        self.copy_backups(self.live, self.offsite)
        code, printed = self.drill("--seal", safe)
        self.assertEqual(code, 0, printed)
        self.assertNotIn("warning:", printed)
        self.assertIn('"warnings": []', printed)
        self.assertEqual(self.install()["audit"], {"first": 1, "held": 1, "last": last, "missing": None})
        self.assertNotIn("warning: audit", self.machine.transcript)
        self.assertEqual(self.health()["status"], "pass")
        # The manual's paths work with the new kit too.
        self.machine.sh(f"holdfast drill --from {self.home}/new-backups --seal restored/node1")
        self.machine.sh("holdfast operator root --out token < restored/node1/seal.key; holdfastd kit --out restored --renew")
        # Only the copy can say what happened after the restore point.
        self.machine.sh("holdfast audit query --unrestored || test $? = 9")
        shutil.rmtree(self.offsite)
        self.assertIn(str(self.offsite), self.machine.sh("! holdfast audit query --unrestored 2>&1"))
        self.assertEqual(self.health()["status"], "pass")

    def test_a_copy_without_its_audit_folder_is_reported_until_the_folder_is_back(self):
        last = self.save()
        self.copy_backups(self.live, self.offsite)
        audit = (self.offsite / "audit").rename(self.home / "audit")
        self.check_missing(last)
        # The operator can accept the loss instead.
        marker = (self.machine.data / "restored-from").rename(self.home / "marker")
        self.machine.sh("sh restart; holdfast env list")
        self.assertEqual(self.health()["status"], "pass")
        marker.rename(self.machine.data / "restored-from")
        audit.rename(self.offsite / "audit")
        self.machine.sh("sh restart; holdfast env list")
        until("the records are back", lambda: "app/key" in self.machine.sh("holdfast audit query --operation secret.put || true"))
        self.assertEqual(self.health()["status"], "pass")

    def test_the_records_before_a_damaged_file_are_named(self):
        last = self.save()
        self.copy_backups(self.live, self.offsite)
        files = sorted(self.offsite.glob("audit/*/*.records"))
        damage(files[-2])
        self.assertLess(int(files[-2].name.split("-")[1]), last)
        self.check_missing(int(files[-2].name.split("-")[1]))

    @unittest.skipUnless(os.geteuid() == 0, "NOT CHECKED: only root can run the service as another user")
    def test_the_audit_log_returns_from_a_copy_that_only_root_can_read(self):
        last = self.save()
        self.copy_backups(self.live, self.offsite).chmod(0o700)
        self.home.chmod(0o755)
        machine = self.machine
        shutil.copy(f"{BIN}/holdfastd", machine.home)
        machine.sh(f"mkdir -p etc/holdfast var/lib/holdfast; chmod -R a+rX .; chown {NOBODY}:{NOBODY} etc/holdfast")
        settings = " ".join(f"--set={setting}" for setting in BUSY_MACHINE)
        user = f"setpriv --reuid {NOBODY} --regid {NOBODY} --clear-groups"
        service = f"{user} ./holdfastd server --config {machine.settings}/holdfast.toml {settings}"
        (machine.home / "start").write_text(f"{service} > service.log 2>&1 & echo $! > pid")
        self.addCleanup(subprocess.run, ["sh", "-c", "kill -KILL $(cat pid)"], cwd=machine.home)
        result = self.install(f"holdfast install --root {machine.home} --start-command 'sh start'")
        self.assertIn("app/key", machine.sh("holdfast audit query --operation secret.put || test $? = 9"))
        self.assertEqual(result["audit"], {"first": 1, "held": 1, "last": last, "missing": None})
        self.assertEqual(self.health()["status"], "pass")


class ArchivedRecords(RestoreCase):
    settings = ("journal.keep_ms=1", "storage.segment_bytes=262144")

    def test_archived_records_that_the_copy_lacks_are_named(self):
        segments = self.live.seal / "data/journal"
        oldest, newest = min(segments.glob("*.seg*")), max(segments.glob("*.seg*"))
        while max(segments.glob("*.seg*")) == newest:
            # A policy's record contains its rules, and random paths do not compress.
            paths = ("/".join(secrets.token_hex(24) for _ in range(8)) for _ in range(64))
            self.live.run("policy", "put", "filler", *(f"--allow=production:{path}:read" for path in paths))
        # Age is measured by the time of the newest record.
        until("the first segment is archived", lambda: self.live.run("env", "list") and not oldest.exists(), pause=0.5)
        self.save()
        self.copy_backups(self.live, self.offsite)
        code, printed = self.drill("--seal", self.live.seal)
        self.assertEqual(code, 0, printed)
        for file in [*self.offsite.glob(f"journal/{1:020}-*"), *self.offsite.glob(f"audit/*/{1:020}-*")]:
            file.unlink()
        code, printed = self.drill("--seal", self.live.seal)
        self.assertEqual(code, 8, printed)
        self.assertRegex(printed, r"audit records 1 to \d+ were not restored")
        self.assertEqual(self.install(code=9)["audit"]["missing"]["first"], 1)
