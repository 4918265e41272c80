"""The same backup tests for each object store. `ops/test.sh buckets` runs them."""

import json
import os
import re
import shutil
import ssl
import subprocess
import time
from pathlib import Path
from unittest import mock, skipUnless

from support import Case, testkit, until
from testkit import buckets

RELEASE = "34294ccd"


class Bucket(Case):
    server = tool = None

    def setUp(self):
        super().setUp()
        if self.tool:
            done = subprocess.run([testkit.REPOSITORY / "cluster-tests/testkit/install.sh", self.tool], stdout=subprocess.DEVNULL)
            if done.returncode == 3:
                self.skipTest(f"NOT CHECKED: backups in {self.tool}; its installer is missing")
            done.check_returncode()
        self.store = self.server()
        self.addCleanup(self.store.remove)
        self.store.start()
        self.location, self.variables = self.store.location, self.store.variables
        self.enterContext(mock.patch.dict(os.environ, self.variables))


class Conformance:
    def test_a_lost_cluster_is_restored_with_its_audit_log(self):
        live = self.cluster("journal.copy_every_ms=500")
        # More than one part of an upload.
        large = [os.urandom(450_000).hex() for _ in range(10)]
        for number, value in enumerate(large):
            live.put(f"app/large{number}", value)
        live.run("snapshot", "save")
        live.get("app/large0")
        live.settled(saved=live.put("app/key", "last"))
        live.run(
            "snapshot", "verify", self.location, "--seal-file", live.seal / "seal.json", "--seal-key-file", live.seal / "seal.key"
        )
        code, report = live.drill(self.location)
        self.assertEqual(code, 0, report)
        live.lose()
        restored = self.restore(live)
        self.assertEqual((restored.get("app/key"), restored.get("app/large9")), ("last", large[9]))

        def reads():
            found = restored.json("audit", "query", "--operation=secret.read", "--subject=app/large0")
            self.assertTrue(found["records"] or found["coverage"]["gaps"], "an incomplete answer says so")
            return found["records"]

        self.assertEqual(len(until("the audit log is fetched", reads, pause=0.5)), 1)
        restored.settled(saved=restored.put("app/key", "after the restore"))

    def test_only_a_takeover_stops_production(self):
        live = self.cluster()
        live.settled(saved=live.put("app/key", "first"))
        trial = self.restore(live, "--test-copy")
        trial.put("app/key", "trial")
        live.settled(saved=live.put("app/key", "second"))
        successor = self.restore(live, "--take-over")
        self.assertEqual(successor.get("app/key"), "second")
        until("production is fenced", lambda: "superseded" in live.attempt("get", "app/key", "--timeout=2s").stderr, pause=1)

    def test_old_snapshots_are_pruned(self):
        live = self.cluster()
        for value in ("first", "second"):
            live.put("app/key", value)
            live.run("snapshot", "save")
        before = set(re.findall(r"[\w-]+\.full\b", live.run("snapshot", "list", "-o", "json")))
        live.run("snapshot", "prune", "--keep=1")
        self.assertLess(set(re.findall(r"[\w-]+\.full\b", live.run("snapshot", "list", "-o", "json"))), before)
        self.assertEqual(self.restore(live, "--test-copy").get("app/key"), "second")

    def test_a_missing_bucket_is_not_an_empty_backup(self):
        listed = self.cluster().attempt("snapshot", "list", "--from", self.location.replace("backups", "missing"))
        self.assertNotEqual(listed.returncode, 0)
        self.assertRegex(listed.stderr, "NoSuchBucket|ContainerNotFound")


@skipUnless("HOLDFAST_TEST_ACCOUNT" in os.environ, "cluster-tests/cloud/conformance.py runs it")
class Account(Conformance, Case):
    # A bucket of another name could be somebody else's.
    test_a_missing_bucket_is_not_an_empty_backup = None

    def setUp(self):
        super().setUp()
        self.location = f"{json.loads(os.environ.get('HOLDFAST_TEST_ACCOUNT'))['location']}/{self._testMethodName}"
        # The caller's credentials and CAs, but not the address or token of their own Holdfast.
        is_passed = re.compile(r"(?i)HOLDFAST_(S3|AZURE|GCS)_|(AWS|AZURE|GOOGLE|GCE|IDENTITY)_|\w+_PROXY$|HOME$").match
        self.variables = {name: value for name, value in os.environ.items() if is_passed(name)}
        self.variables["SSL_CERT_FILE"] = ssl.get_default_verify_paths().cafile or self.fail("set SSL_CERT_FILE to your CAs")
        self.enterContext(mock.patch.dict(os.environ, self.variables | {"PATH": os.environ["PATH"]}, clear=True))


class Azure(Conformance, Bucket):
    server, tool = buckets.Azurite, "azurite"


class Google(Conformance, Bucket):
    server = buckets.FakeGoogleStorage


class Unordered(Conformance, Bucket):
    server = buckets.UnorderedStorage


class ObjectLock(Conformance, Bucket):
    server, tool = buckets.MinIO, "minio"

    def test_a_lost_cluster_is_restored_with_its_audit_log(self):
        super().test_a_lost_cluster_is_restored_with_its_audit_log()
        self.assertEqual(self.store.replaced(), [])

    @skipUnless(shutil.which("aws") and shutil.which("jq"), "NOT CHECKED: recovery of deleted backups; it needs aws and jq")
    def test_deleted_and_overwritten_backups_are_recovered_as_the_manual_says(self):
        live = self.cluster()
        live.settled(saved=live.put("app/key", "kept"))
        live.lose()
        before = int(time.time()) + 1
        until("the next second", lambda: time.time() > before)
        for number, key in enumerate(re.findall("<Key>(.*?)</Key>", self.store.request("GET", "backups"))):
            self.store.request("PUT" if number % 2 else "DELETE", f"backups/{key}")
        self.assertRaises(RuntimeError, self.restore, live, "--test-copy")
        login = {f"AWS_{name}": self.variables[f"HOLDFAST_S3_{name}"] for name in ("ACCESS_KEY_ID", "SECRET_ACCESS_KEY")}
        login |= {"PATH": os.environ["PATH"], "HOME": str(self.home), "AWS_EC2_METADATA_DISABLED": "true"}
        examples = {"BUCKET": "backups", "PREFIX": "holdfast", "2026-05-01T09:00:00": time.strftime("%FT%T", time.gmtime(before))}
        examples["aws s3api"] = f"aws --endpoint-url {self.variables['HOLDFAST_S3_ENDPOINT']} s3api"
        guide = testkit.Guide("operate/object-stores.md", examples)
        guide.run("Recover deleted or overwritten backups", cwd=self.home, variables=login)
        self.assertEqual(self.restore(live, "--test-copy", location=self.home / "recovered/holdfast").get("app/key"), "kept")

    def test_the_location_of_the_last_release_restores_at_each_step_of_a_rolling_upgrade(self):
        build = [testkit.REPOSITORY / "ops/released/build.sh", RELEASE]
        old = Path(os.environ.get("HOLDFAST_OLD_BIN") or subprocess.check_output(build, text=True).strip())
        live = self._create(3, f"backup.to={self.location}", programs=old)
        live.start()
        live.programs = testkit.BIN
        spare = self._create(1, first=5, flags=["--around", str(live.seal)], programs=old)
        preview = ["restore", "--config", spare.config(5), "--from", self.location, "--dry-run", "--json"]
        for node in (None, *live.ids):
            if node:
                live.kill(node)
                live.launch(node)
                live.wait()
                if live.leader() != node:
                    live.run("cluster", "transfer-leader", str(node))
            live.settled(saved=live.put("app/key", f"upgraded {node}"))
            # The last upgrade raises the feature level beyond what the old program reads.
            if node != live.ids[-1]:
                seen = subprocess.check_output([old / "holdfastd", *preview], env=spare.variables, timeout=60)
                self.assertEqual(json.loads(seen)["role"], "test-copy")
            copy = self.restore(live, "--test-copy")
            self.assertEqual(copy.report["role"], "test-copy")
            self.assertEqual(copy.get("app/key"), f"upgraded {node}")
            copy.stop()
        live.run("audit", "verify", "--all-nodes")
