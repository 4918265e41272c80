"""A backup location has one owner, and each node knows whether it reaches it."""

import os
import re
import time
from unittest import mock, skipUnless

from support import Case, until
from testkit import IS_DRILL, buckets

FAST = ("backup.continuous_every_ms=100", "journal.copy_every_ms=200")
DIVERGED = "a diverged history"
slow = skipUnless(IS_DRILL, "the phase `drills` runs it")


class Directory(Case):
    def test_of_two_running_copies_the_earlier_one_keeps_the_location(self):
        live = self.cluster(*FAST)
        live.settled(saved=live.put("app/key", "shared"))
        clone = self.clone(live)
        # As on another machine, the clone cannot see the lock. While production stands still, it looks like the next leader.
        with live.suspended():
            next(self.backups.glob("timelines/*/owner.lock")).unlink()
            clone.start()
            clone.settled(saved=clone.put("app/key", "clone"))
        live.put("app/key", "production")
        until("production raises an alert", lambda: DIVERGED in live.alerts(), pause=0.5)
        until("the clone raises an alert", lambda: "another running copy" in clone.alerts(), pause=0.5)
        live.settled(saved=live.put("app/other", "production"))
        live.lose()
        self.assertIn("another running copy", clone.attempt("snapshot", "save").stderr)
        self.assertEqual(self.restore(live).get("app/key"), "production")

    @slow
    def test_a_follower_reports_that_its_location_is_not_the_leaders(self):
        cluster = self.cluster(*FAST, size=3)
        first = cluster.leader()
        cluster.kill(first)
        cluster.put("app/key", "under the next leader")
        cluster.node_variables[first] = {"HOLDFAST_BACKUP_TO": str(self.home / "unmounted")}
        cluster.settings.remove(f"backup.to={self.location}")
        cluster.launch(first)
        until("it warns", lambda: "the leader's backup is not there" in cluster.indicator("backup", first)["says"], pause=1)
        self.assertEqual(cluster.indicator("backup", first)["status"], "warn")
        self.assertEqual({cluster.restorable(node)[0] for node in cluster.ids if node != first}, {"pass"})
        self.assertNotIn(DIVERGED, cluster.alerts())


class BucketWithoutDeletion(Case):
    def setUp(self):
        super().setUp()
        self.store = buckets.FakeGoogleStorage()
        self.store.refuses = lambda method, name: method == "DELETE"
        self.addCleanup(self.store.remove)
        self.store.start()
        self.location, self.variables = self.store.location, self.store.variables
        self.enterContext(mock.patch.dict(os.environ, self.variables))

    def tearDown(self):
        self.assertEqual(self.store.replaced(), [], "a backup never overwrites an object")

    @slow
    def test_reverted_disks_are_backed_up_and_both_histories_restore(self):
        live = self.cluster(*FAST)
        live.put("app/key", "shared")
        disks = self.clone(live)
        for number in range(3):
            live.put("app/key", f"abandoned {number}")
            live.run("snapshot", "save")
        live.settled(saved=live.put("app/key", "abandoned"))
        live.stop()

        self.revert(live, disks)
        live.settled(saved=live.put("app/key", "current"))
        self.assertEqual(self.restore(live, "--test-copy").get("app/key"), "current")
        code, report = live.drill(self.location)
        self.assertEqual(code, 0, report)
        (aside,) = set(re.findall(r"gs://\S+/abandoned/\w+", live.alerts()))
        self.assertEqual(self.restore(live, "--test-copy", location=aside).get("app/key"), "abandoned")

    @slow
    def test_an_immutable_bucket_shows_whether_its_owner_runs(self):
        self.store.refuses = lambda method, name: method not in ("GET", "HEAD") and name in self.store.objects
        live = self.cluster(*FAST)
        live.run("snapshot", "save")
        live.stop()
        # A lifecycle rule expires the continuous backup while the cluster is down.
        with self.store.lock:
            self.store.objects = {name: found for name, found in self.store.objects.items() if "/continuous/" not in name}
        live.start()
        live.settled(saved=live.put("app/key", "value"))
        live.stop()
        successor = self.restore(live)
        self.assertEqual((successor.report["role"], successor.get("app/key")), ("live", "value"))
        successor.settled(saved=successor.put("app/key", "next"))

    def add_old_files(self):
        """Five pages in each folder. They sort before the real files, and are never read."""
        with self.store.lock:
            folder = next(name for name in self.store.objects if "/audit/" in name).rpartition("/")[0]
            for number in range(5000):
                for old in (f"{folder.replace('audit', 'continuous')}/000001-{0:020}-{number}", f"{folder}/{0:020}-{number}"):
                    self.store.objects[old] = 0, b""

    def test_uploads_and_checks_do_not_list_old_files(self):
        live = self.cluster(*FAST)
        live.restorable()
        self.add_old_files()
        self.store.requests.clear()
        live.run("snapshot", "save", "--incremental")
        live.settled(saved=live.put("app/key", "value"))
        pages = [pages for method, name, pages in self.store.requests if method == "LIST" and "continuous" in name]
        self.assertEqual(set(pages), {1})

    @slow
    def test_idle_requests_are_few_however_many_files_there_are(self):
        self.cluster(size=3)
        self.add_old_files()
        # The last audit records are copied within 10 s. The window then holds one check and three renewals.
        time.sleep(11)
        self.store.requests.clear()
        time.sleep(30)
        billed = [request for request in self.store.requests if request[0] not in ("GET", "HEAD", "DELETE")]
        self.assertLessEqual(sum(count for _, _, count in billed) * 2 * 60 * 24 * 30, 600_000, billed)
        self.assertIn("LIST", [method for method, _, _ in billed])
