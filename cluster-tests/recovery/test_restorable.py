"""Gaps, stale copies, damage and root keys, as verify, drill, restore, prune and health report them."""

import io
import json
import os
import re
import ssl
import tarfile
import threading
import urllib.request
from unittest import mock, skipUnless

from support import Case, damage, until
from testkit import IS_DRILL, buckets


class Restorable(Case):
    def setUp(self):
        super().setUp()
        # So the location changes only when the test says so.
        self.live = self.cluster("backup.continuous_every_ms=0", "journal.copy_every_ms=0")
        self.offsite = self.home / "offsite"

    def save(self, value, *flags):
        self.live.put("app/key", value)
        return self.live.json("snapshot", "save", *flags)["snapshot"]

    def test_a_gap_fails_verify_and_the_drill_and_a_restore_needs_consent(self):
        first, lost, last = (self.save(value, "--incremental") for value in ["v1", "v2", "v3"])
        self.copy_backups(self.live, self.offsite, lost["file"] + "*")
        verified = self.live.attempt("snapshot", "verify", self.offsite, "-o", "json")
        found = json.loads(verified.stdout)["restorable"]
        self.assertEqual(
            (verified.returncode, found["revision"], found["known_revision"]), (8, first["revision"], last["revision"])
        )
        code, report = self.live.drill(self.offsite)
        self.assertEqual(code, 8)
        self.assertIn(found["problem"], str(report))
        self.assertEqual(self.live.json("snapshot", "prune", "--keep=1", "--from", self.offsite)["restorable"], found)
        with self.assertRaisesRegex(RuntimeError, f"there is a gap.*--at-revision {first['revision']}"):
            self.restore(self.live, "--test-copy", location=self.offsite)
        earlier = self.restore(self.live, "--test-copy", f"--at-revision={first['revision']}", location=self.offsite)
        self.assertEqual(earlier.get("app/key"), "v1")

    def test_a_stale_copy_fails_a_drill(self):
        self.copy_backups(self.live, self.offsite)
        self.save("newer", "--incremental")
        code, report = self.live.drill(self.offsite, "--report-to-cluster")
        self.assertEqual(code, 8)
        self.assertIn("it is stale", str(report))
        flags = ["--from", self.offsite, "--seal", self.live.seal, "--report", self.home / "drill.json", "--max-age=0s"]
        shown = self.live.attempt("drill", *flags, "-o", "table")
        self.assertEqual(shown.returncode, 8)
        self.assertIn("it is stale", shown.stdout)
        self.assertRegex(shown.stdout, r"\d+ bytes at record \d+;", "the time of the drill is not the time of the data")
        del self.live.variables["HOLDFAST_YES"]
        code, report = self.live.drill(self.offsite, "--report-to-cluster", "--max-age=1h")
        self.assertEqual((code, self.live.indicator("drill")["status"]), (9, "warn"))
        self.assertIn("no audit backup", report["gap"])
        self.assertEqual(self.live.drill(self.offsite, "--report-to-cluster", "--max-age=1h", "--yes")[0], 0)
        self.assertEqual(self.live.indicator("drill")["status"], "pass")
        self.live.run("operator", "rotate", "--yes")
        until("health asks for another drill", lambda: "new root key" in self.live.indicator("drill")["says"])

    def test_a_damaged_snapshot_is_reported_and_replaced(self):
        saved = self.save("v1", "--incremental")
        self.live.settled(saved=saved["revision"])
        damage(self.backups / saved["file"])
        self.live.settled(saved=saved["revision"] + 1)
        until("an alert names the file", lambda: saved["file"] in self.live.run("alert", "list", "-o", "json"))

    def test_pruning_keeps_the_last_intact_snapshot(self):
        oldest, intact, damaged = (self.save(value, "--to", self.offsite) for value in ["v1", "v2", "v3"])
        damage(self.offsite / damaged["file"])
        pruned = self.live.json("snapshot", "prune", "--keep=1", "--from", self.offsite)
        self.assertEqual((pruned["snapshots"], pruned["restorable"]["revision"]), ([oldest], intact["revision"]))

    def test_a_new_root_key_forces_full_snapshots_and_a_named_one_keeps_the_old_key(self):
        self.save("v1", "--name=before")
        self.save("v1", "--to", self.offsite)
        version = self.live.json("operator", "rotate")["version"]
        until(
            "a full snapshot has the new key",
            lambda: (
                ("full", version)
                in [(one["kind"], one["key_version"]) for one in self.live.json("snapshot", "list")["snapshots"]]
            ),
        )
        self.assertEqual(self.save("v2", "--incremental", "--to", self.offsite)["kind"], "full")
        self.assertIn("the named snapshot before needs it", str(self.live.json("operator", "rotate", "--drop-old")["kept"]))
        self.live.run("snapshot", "unpin", "before")
        answer = self.live.json("operator", "rotate", "--drop-old")
        self.assertEqual((answer["dropped"], answer["restorable"]["problem"]), ([version - 1], None))
        self.assertGreater(answer["snapshots_with_dropped_keys"], 0)

    def test_a_file_saved_by_a_vault_client_restores(self):
        self.live.put("app/key", "value")
        tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.live.ca_file))
        url, headers = f"{self.live.addresses[0]}/v1/sys/storage/raft/snapshot", {"X-Vault-Token": self.live.root_token}
        with urllib.request.build_opener(urllib.request.ProxyHandler({}), tls).open(
            urllib.request.Request(url, headers=headers)
        ) as answer:
            saved, file = answer.read(), self.home / "backup.snap"
        self.live.lose()
        file.write_bytes(saved)
        self.assertEqual(self.restore(self.live, location=file).get("app/key"), "value")

        # The manifest's name in release 0.2.0, and paths that must not be followed.
        with tarfile.open(fileobj=io.BytesIO(saved)) as new, tarfile.open(file, "w:gz") as old:
            for member in new:
                member.name = f"{self.home}/{member.name.replace('.full.entry', '.json')}"
                old.addfile(member, new.extractfile(member))
        self.live.run("snapshot", "verify", file)
        self.assertEqual(list(self.home.glob("*.full")), [])
        for length in [0, 1, 20, 600, len(saved) // 3]:
            file.write_bytes(saved[:length])
            self.assertEqual(self.live.attempt("snapshot", "verify", file).returncode, 8, length)


class UnreadableFiles(Case):
    def test_needed_ones_are_replaced_and_old_ones_stop_no_restore(self):
        store = buckets.FakeGoogleStorage()
        self.addCleanup(store.remove)
        store.start()
        self.location, self.variables = store.location, store.variables
        self.enterContext(mock.patch.dict(os.environ, self.variables))
        live = self.cluster("backup.continuous_every_ms=100")
        live.settled(saved=live.put("app/key", "value"))
        self.assertNotIn("cannot be read", live.alerts())
        with store.lock:
            store.objects["holdfast/old.0.abandoned"] = 0, b"a list"
            old = {name: found for name, found in store.objects.items() if name.endswith((".full", ".records", ".abandoned"))}
            store.refuses = lambda method, name: method == "GET" and name in old
        until("an alert names the file", lambda: live.restorable() and ".full cannot be read" in live.alerts())
        live.settled(saved=live.put("app/other", "value"))
        verify = ["snapshot", "verify", self.location, f"--seal-file={live.seal}/seal.json", "-o", "json"]
        until(
            "the audit files are replaced",
            lambda: live.restorable() and not json.loads(live.attempt(*verify).stdout)["restorable"]["problem"],
        )
        self.assertEqual(self.restore(live, "--test-copy").get("app/key"), "value")
        self.assertEqual([name for name, found in old.items() if store.objects.get(name, found) != found], [])


@skipUnless(IS_DRILL, "the phase `drills` runs it")
class AbandonedHistory(Case):
    def test_a_cluster_restored_from_it_has_a_backup_that_verifies(self):
        live = self.cluster("backup.continuous_every_ms=100", "journal.copy_every_ms=200")
        disks = self.clone(live)
        live.settled(saved=live.put("app/key", "abandoned"))
        live.stop()
        self.revert(live, disks)
        live.settled(saved=max(live.put("app/key", f"other {number}") for number in range(10)))
        (aside,) = set(re.findall(r"restored from (\S+/abandoned/\w+)", live.alerts()))
        live.stop()
        restored = self.restore(live, location=aside)
        restored.settled(saved=restored.put("app/other", "value"))
        restored.run("snapshot", "verify", self.backups, f"--seal-file={live.seal}/seal.json")


@skipUnless(IS_DRILL, "the phase `drills` runs it")
class FailingUploads(Case):
    def test_they_fail_a_drill_only_if_they_last(self):
        live = self.cluster()
        live.settled(saved=live.put("app/key", "saved"))
        uploads, aside = self.backups / "continuous", self.home / "aside"
        uploads.rename(aside)
        uploads.touch()
        live.put("app/key", "late")
        until("uploads fail", lambda: live.json("snapshot", "list")["failing"])
        self.assertIn("fails to save its changes", str(live.drill(self.backups, "--report-to-cluster")))
        (link := self.home / "link").symlink_to(aside)
        threading.Timer(2, link.replace, [uploads]).start()
        code, report = live.drill(self.backups, "--report-to-cluster")
        self.assertEqual(code, 0, report)
