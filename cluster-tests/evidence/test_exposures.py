"""An exposed value stays listed until it is replaced or signed off, whatever is archived or restored."""

import json
import os

from support import Case, until

# isort: split
from audit_support import ConfiguredCluster, RestoredCluster


class Exposures(Case):
    def start_cluster(self):
        cluster = ConfiguredCluster(1, "journal.keep_ms=1", "storage.segment_bytes=262144", "journal.copy_every_ms=200")
        self.addCleanup(cluster.stop)
        return cluster

    def store(self, place, flags=""):
        self.sh(f"holdfast put {place} - {flags}", os.urandom(20).hex())

    def leak(self, path):
        self.sh(f"holdfast scan consent {path} --yes && mkdir -p repo && holdfast get {path} -o raw > repo/file")
        done = self.attempt("holdfast scan --own repo")
        self.assertIn(path, done.stdout, done.stderr)

    def archive(self):
        last = self.records("--limit 1")[0]["seq"]

        def is_archived():
            for _ in range(10):
                custom = {f"key{number}": os.urandom(250).hex() for number in range(30)}
                self.http("POST", "/v1/development/metadata/filler", {"custom_metadata": custom})
            return self.http("GET", "/api/v1/audit/head")["held_seq"] > last

        self.store("filler")
        until("the records are archived", is_archived, 180, pause=1)

    def listed(self):
        report = self.http("GET", "/api/v1/posture?kinds=exposed")
        self.assertEqual(report["not_checked"], [])
        return {
            f"{one['environment']}:{one['subject']}".removeprefix("development:"): one["severity"] for one in report["findings"]
        }

    def prepare(self):
        """Ana reads and enters values and creates an account, a build reads values, and one value leaks."""
        self.sh("holdfast policy put staff --allow '*:*:read,create,update,identities'")
        self.user("ana", "--policy staff")
        self.sh("holdfast token create build --policy staff --out build.token")
        self.sh("holdfast put session --generate 32 && holdfast put cookie --generate 32")
        self.sh("for name in session cookie; do holdfast rotate schedule create $name --every monthly; done")
        for path in ("vendor", "leaked", "unread"):
            self.store(path)
        self.store("entered", "--token-file ana.token")
        self.sh("holdfast get session --token-file ana.token && holdfast user invite ben --policy staff --token-file ana.token")
        self.sh("holdfast get cookie vendor -o json --token-file build.token")
        self.sh("holdfast env update staging --approvals 0 --yes")
        plan = self.json("holdfast promote plan --from development --to staging entered=promoted")["id"]
        self.sh(f"holdfast promote apply {plan} --yes && holdfast secret move entered moved")
        self.leak("leaked")

    def check_offboarding(self):
        done = self.fails(9, "", "holdfast offboard ana --revoke --rotate --yes -o json")
        failed = [step["item"] for step in json.loads(done.stdout)["steps"] if step["error"]]
        self.assertEqual(failed, ["development:moved", "staging:promoted"])
        until("the generated value is rotated", lambda: "session" not in self.listed())
        self.assertEqual(self.listed(), {"leaked": "critical", "moved": "warning", "staging:promoted": "warning"})
        self.assertIn("account", self.http("GET", "/api/v1/posture?kinds=offboarding")["findings"][0]["detail"])

        self.store("moved")
        self.fails(2, "no open secret", "holdfast offboard ana --sign-off development:unread --reason typo --yes")
        self.fails(4, "", "holdfast exposure sign-off staging:promoted --reason mine --token-file build.token")
        self.assertFalse(self.json("holdfast offboard ana --sign-off secrets --reason 'a test key' --yes")["complete"])
        self.sh("holdfast offboard ana --sign-off account:ben --reason 'Ben confirmed it' --yes")
        again = self.json("holdfast offboard ana --rotate --yes")
        self.assertEqual((again["steps"], again["complete"]), ([], True))
        self.assertEqual(self.http("GET", "/api/v1/posture?kinds=offboarding")["findings"], [])
        self.assertIn("a test key", self.sh("holdfast exposure list -e staging"))

        self.sh("holdfast secret rollback moved 1 --yes")
        self.assertEqual(self.listed(), {"leaked": "critical", "moved": "warning"})

    def check_emergency(self):
        self.fails(9, "", "holdfast rotate now --seen-by build --emergency --reason compromised --yes")
        until("the generated value is rotated", lambda: "cookie" not in self.listed())
        self.assertEqual(self.listed()["vendor"], "critical")
        self.sh("holdfast offboard build --revoke --sign-off secrets --reason 'the vendor revoked it' --yes")
        self.assertNotIn("vendor", self.listed())

    def read_with_other_names(self):
        self.sh("""set -e
            holdfast policy put delegate --allow '*:*:read,tokens,identities'
            for name in archived later recent; do holdfast put by/$name --generate 32; done
            holdfast token create cleo --policy delegate --out cleo.token
            holdfast token create script --policy delegate --token-file cleo.token --out script.token
            holdfast token create nested --policy delegate --token-file script.token --out nested.token
            holdfast get by/archived --token-file nested.token
            holdfast token revoke --self --yes --token-file nested.token
        """)

    def check_tokens_with_other_names(self):
        self.sh("""set -e
            holdfast get by/later --token-file script.token
            holdfast token create laptop --orphan --policy delegate --token-file cleo.token --out laptop.token
            holdfast get by/recent --token-file laptop.token
        """)
        before = self.listed().keys()
        self.assertFalse(self.json("holdfast offboard cleo --revoke --yes")["complete"])
        self.assertEqual(self.listed().keys() - before, {"by/archived", "by/later", "by/recent"})

    def test_no_archived_file_is_needed(self):
        self.prepare()
        self.read_with_other_names()
        self.archive()
        min(self.cluster.backups.glob("journal/*.segment")).unlink()
        self.assertEqual(self.listed(), {"leaked": "critical"})
        self.check_offboarding()
        self.check_emergency()
        self.check_tokens_with_other_names()

    def test_a_snapshot_brings_back_a_value_that_was_pruned_before_its_reader_left(self):
        self.store("key", "--max-versions 1")
        self.sh("holdfast policy put staff --allow '*:*:read' && holdfast token create ana --policy staff --out ana.token")
        self.sh("holdfast get key --token-file ana.token && holdfast snapshot save --name early")
        self.store("key")
        result = self.json("holdfast offboard ana --revoke --yes")
        self.assertEqual((result["complete"], result["not_seen_revoked"]), (True, 1))
        self.sh("holdfast snapshot restore --name early --yes")
        self.assertEqual(self.listed(), {"key": "warning"})

    def test_a_restore_brings_back_the_exposure_with_the_value(self):
        lost = self.cluster
        self.store("key")
        self.store("read-later")
        self.sh("holdfast policy put staff --allow '*:*:read'")
        self.user("ana", "--policy staff")
        self.sh("holdfast snapshot save --name early && holdfast get read-later --token-file ana.token")
        self.leak("key")
        self.store("key")
        self.assertEqual(self.listed(), {})
        last, copies = self.records("--operation secret.put")[0]["seq"], "audit/*/*.records"
        until("all is backed up", lambda: any(int(file.name.split("-")[1]) >= last for file in lost.backups.glob(copies)))
        lost.kill(1)
        restored = RestoredCluster(lost, lost.kit / "node1", 1, "--name", "early")
        self.addCleanup(restored.kill, *restored.ids)
        self.variables.update(restored.variables)
        self.assertIn("a scan has found it", self.fails(12, "", "holdfast posture --kind exposed").stdout)
        self.sh("holdfast exposure sign-off key --reason 'the vendor revoked it' && holdfast posture --kind exposed")
        self.assertIn("the vendor revoked it", str(self.records("--operation exposure.sign-off --detail")))
        self.sh("holdfast user disable ana")
        until("the unrestored read is listed", lambda: "read-later" in self.attempt("holdfast exposure list").stdout, 180)


class StoredCredentials(Case):
    def test_the_password_of_a_database_administrator_is_exposed_by_its_author_and_other_settings_are_not(self):
        self.user(self.app, "--policy root")
        token = self.json("holdfast token create $APP --policy root --ttl 1h")["token"]
        url = "postgresql://{{username}}:{{password}}@127.0.0.1:1/orders"
        config = {"plugin_name": "postgresql-database-plugin", "connection_url": url, "verify_connection": False}
        self.http(
            "POST", f"/v1/database/config/{self.app}", config | {"username": "admin", "password": os.urandom(20).hex()}, token
        )
        self.http("POST", f"/v1/sys/mounts/{self.app}", {"type": "kv-v2"}, token)
        self.sh("holdfast user disable $APP --yes")

        def listed():
            return [(entry["path"], entry["state"]) for entry in self.json("HOLDFAST_ENV= holdfast exposure list")["exposures"]]

        self.assertEqual(until("the exposure is listed", listed), [(f"~connections/{self.app}", "open")])
        (entry,) = self.json("HOLDFAST_ENV= holdfast exposure list")["exposures"]
        self.assertIn("rotate-root", entry["manual_reason"])
        self.sh(f"holdfast exposure sign-off {entry['environment']}:{entry['path']} --reason 'the database is gone'")
        self.assertEqual([state for _, state in listed()], ["signed-off"])
