"""Outside witnesses. With LITEWITNESS_BIN the witness is the real litewitness, otherwise a fake."""

import os
import re
import shutil
from pathlib import Path

from harness import REPOSITORY, Case, testkit, until

VERIFIERS = {"holdfast audit verify": 8, f"python3 {REPOSITORY}/ops/audit/verify-audit.py": 1}


class WitnessCase(Case):
    litewitness = os.environ.get("LITEWITNESS_BIN")

    def start_cluster(self):
        programs = self.litewitness
        self.witness = self.enterContext(testkit.LiteWitness(Path(programs)) if programs else testkit.FakeWitness())
        cluster = testkit.Cluster(1, "checkpoints.every_ms=3600000")
        self.policy = cluster.home / "policy"
        self.policy.write_text(self.witness.policy)
        cluster.settings.append(f"checkpoints.witnesses={self.policy}")
        return self.enterContext(cluster)

    def setUp(self):
        super().setUp()
        del self.variables["HOLDFAST_ENV"]

    def register(self):
        self.sh("rm -f keys; holdfast audit keys --out keys")
        origin = self.json("holdfast audit checkpoint --latest")["origin"]
        self.witness.register(origin, re.findall("(?m)^key (.*)", self.read("keys")))

    def cosigned(self, name):
        self.sh("holdfast audit checkpoint")
        until("it is cosigned", lambda: self.json("holdfast audit checkpoint --latest")["witnesses"] == [self.witness.name])
        return self.json(f"holdfast audit checkpoint --latest --out {name}")["last"]

    def alert(self, cause):
        subject = f"witness {self.witness.name}: {cause}"
        (alert,) = until(
            subject, lambda: [one for one in self.json("holdfast alert list")["alerts"] if one["subject"] == subject]
        )
        self.assertEqual(alert["severity"], "critical")
        return alert["text"]

    def restore(self):
        self.cluster.stop()
        restored = testkit.Cluster(1, *self.cluster.settings, first=11, flags=["--around", str(self.cluster.kit / "node1")])
        kit = restored.kit
        files = f"--config {restored.config(11)} --kit {kit} --token-file {kit}/root-token"
        self.sh(f"holdfastd restore {files} --from backups --take-over")
        self.variables.update(self.enterContext(restored).variables)
        self.register()

    def assert_valid(self, files, words):
        for verifier in VERIFIERS:
            self.assertIn(words, self.sh(f"{verifier} --keys keys --policy {self.policy} {files}"))

    def assert_invalid(self, files, words="not cosigned by a quorum"):
        for verifier, code in VERIFIERS.items():
            self.sh(f"{verifier} --keys keys {files}")
            self.fails(code, words, f"{verifier} --keys keys --policy {self.policy} {files}")


class FaultyWitness(WitnessCase):
    litewitness = None

    def test_each_refusal_raises_its_alert_and_adds_no_cosignature(self):
        self.register()
        last = self.cosigned("before")
        stale_signature = self.read("before").splitlines(keepends=True)[-1]
        for cause, answer, words in [
            ("unknown keys", (403, ""), "register their keys"),
            ("rejected", (400, ""), "HTTP status 400"),
            ("bad signature", (200, stale_signature), "without a valid cosignature"),
        ]:
            self.witness.fixed_answer = answer
            self.spawn("holdfast audit checkpoint")  # It waits for the cosignature.
            self.assertIn(words, self.alert(cause))
            self.assertIn(words, self.attempt("holdfast cluster health").stdout)
            self.assertEqual(self.json("holdfast audit checkpoint --latest")["witnesses"], [])

        self.witness.trees = dict.fromkeys(self.witness.trees, (0, b""))
        self.witness.fixed_answer = None
        self.cosigned("after")
        self.assertIn(f"has lost the checkpoint at record {last} ", self.alert("forgotten"))


class Witnesses(WitnessCase):
    def test_both_verifiers_accept_only_what_the_witnesses_vouch_for(self):
        self.assertIn("has not cosigned", self.attempt("holdfast audit checkpoint --out early").stderr)
        self.alert("unknown log")
        self.register()
        last = self.cosigned("cosigned")
        self.assertNotIn(self.witness.name, self.attempt("holdfast cluster health").stdout)
        self.sh("holdfast audit prove 3 --checkpoint cosigned --out record")
        self.sh("holdfast audit prove --from early --checkpoint cosigned --out since")
        for files in ("--checkpoint cosigned", "--proof record", "--checkpoint early --proof since"):
            self.assert_valid(files, f"witnessed up to record {last} at 20")
        self.assert_invalid("--checkpoint early")
        self.write("moved", self.read("early") + self.read("cosigned").splitlines()[-1])
        self.assert_invalid("--checkpoint moved", "does not match")

        other = self.enterContext(testkit.FakeWitness()).policy.splitlines()[0].replace(" one ", " two ")
        both = f"{self.witness.policy.splitlines()[0]}\r\n{other}\r\ngroup both {{}} one two\r\nquorum both"
        self.policy.write_text(both.format("any"), encoding="utf-16")
        self.assert_valid("--proof record", "witnessed")
        self.policy.write_text(both.format("all"))
        self.assert_invalid("--proof record")

        self.witness.crash()
        self.assertEqual(self.json("holdfast audit checkpoint")["missing_witnesses"], [self.witness.name])
        until("health names the witness", lambda: self.witness.name in self.attempt("holdfast cluster health").stdout)
        self.witness.start()
        self.cosigned("after-outage")

    def test_rolling_back_all_disks_raises_an_alert_and_fails_verification(self):
        self.register()
        self.cosigned("before")
        self.cluster.stop()
        shutil.copytree(self.cluster.kit, self.home / "disks")
        self.cluster.start()
        reads = "for _ in {1..30}; do holdfast env list; done"
        self.sh(reads)
        last = self.cosigned("erased")
        self.cluster.stop()
        shutil.rmtree(self.cluster.kit)
        shutil.move(self.home / "disks", self.cluster.kit)
        self.cluster.start()
        self.sh("holdfast audit checkpoint")
        self.assertIn(f"up to record {last},", self.alert("ahead"))
        until("the rewritten log is longer", lambda: self.sh(reads) and self.json("holdfast audit checkpoint")["last"] > last)
        self.alert("inconsistent")
        self.sh("holdfast audit checkpoint --latest --out rewritten")
        self.assert_invalid("--checkpoint rewritten")
        self.assertIn("a different history", self.attempt("holdfast cluster health").stdout)

    def test_a_restore_reports_the_cosigned_records_that_it_lacks(self):
        self.register()
        self.cosigned("before")
        self.sh(f"holdfast snapshot save --to {self.home}/backups")
        last = self.cosigned("lost")
        self.restore()
        self.assertIn(f" to {last}, which are not in the restored", self.alert("discarded"))
        self.cosigned("after")
        self.assert_valid("--checkpoint after", "does not show what the restore before epoch")

    def test_a_restore_to_before_the_first_cosignature_is_not_silent(self):
        self.sh(f"holdfast snapshot save --to {self.home}/backups")
        self.restore()
        self.assertIn("records of epoch 1 ", self.alert("unlinked"))

    def test_a_node_does_not_start_with_witnesses_that_it_would_not_ask(self):
        self.cluster.stop()
        server = f"holdfastd server --config {self.cluster.config(1)} --set checkpoints.witnesses={self.policy}"
        self.assertIn("also set checkpoints.every_ms", self.attempt(server).stderr)
        self.policy.write_text(re.sub(" http.*", "", self.witness.policy))
        self.assertIn("needs an HTTP or HTTPS URL", self.attempt(f"{server} --set checkpoints.every_ms=1000").stderr)
