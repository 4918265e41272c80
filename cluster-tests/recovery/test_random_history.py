"""After every step of a random history, what health or a drill calls restorable does restore.

HOLDFAST_TEST_SEED chooses the history. With HOLDFAST_TEST_ROUNDS, every kind of step comes that often, and a drill follows each.
"""

import contextlib
import os
import random
import shutil

from support import Case, damage

SEED = int(os.environ.get("HOLDFAST_TEST_SEED", "1"))
ROUNDS = int(os.environ.get("HOLDFAST_TEST_ROUNDS", "0"))


class RandomHistory(Case):
    def test_what_is_called_restorable_restores(self):
        self.random, self.writes = random.Random(SEED), []
        self.live = self.cluster("backup.continuous_every_ms=500")
        harmful = [self.delete_file, self.damage_file]
        steps = [self.save, self.rotate, self.drop_old, self.rekey, self.prune, self.lose_and_restore, *harmful] * max(ROUNDS, 1)
        self.random.shuffle(steps)
        for number, step in enumerate(steps):
            path, value = f"app/K{self.random.randrange(3)}", f"value-{number}"
            self.writes.append((self.live.put(path, value), path, value))
            # This also proves that the cluster has recovered from the previous step.
            self.live.settled(saved=self.writes[-1][0])
            step()
            self.context = f"seed {SEED}, after {[done.__name__ for done in steps[: number + 1]]}"
            self.check_health()
            if ROUNDS or step in harmful:
                self.check_drill(must_pass=step not in harmful)

    def check_health(self):
        status, record = self.live.restorable()
        if status == "pass":
            self.assertGreaterEqual(record, self.writes[-1][0], self.context)
            self.check_restore(record)
        elif record:
            self.check_restore(record, f"--at-revision={record}")

    def check_drill(self, must_pass):
        code, report = self.live.drill(self.location)
        self.assertIn(code, [0] if must_pass else [0, 8], f"{self.context}: {report}")
        if code == 0:
            self.assertEqual(report["secrets"], len(self.contents_at(report["revision"])), self.context)
            self.check_restore(report["revision"], f"--at-revision={report['revision']}")

    def check_restore(self, record, *flags):
        """The copy runs with the live cluster's backup location, so every check is also a test restore beside it."""
        copy = self.restore(self.live, "--test-copy", *flags)
        self.assertGreaterEqual(copy.report["revision"], record, self.context)
        expected = self.contents_at(copy.report["revision"])
        self.assertEqual(copy.report["secrets"], len(expected), self.context)
        self.assertEqual({path: copy.get(path) for path in expected}, expected, self.context)
        copy.put("app/K0", "written in a test copy")
        copy.stop()

    def contents_at(self, record):
        return {path: value for index, path, value in self.writes if index <= record}

    def save(self):
        self.live.run("snapshot", "save", "--incremental")

    def rotate(self):
        self.live.run("key", "rotate", "production")
        self.live.run("operator", "rotate")

    def drop_old(self):
        self.live.run("operator", "rotate")
        # The node keeps two Raft snapshots, which must not need the old key either.
        for _ in range(2):
            self.live.run("cluster", "snapshot")
        self.assertTrue(self.live.json("operator", "rotate", "--drop-old")["dropped"])

    def rekey(self):
        key, new = self.live.seal / "seal.key", self.home / "new.key"
        self.live.run("operator", "rekey", "--key-file", new, stdin=key.read_text())
        shutil.move(new, key)

    def prune(self):
        self.live.run("snapshot", "save")
        self.live.run("snapshot", "prune", "--keep=1", *self.random.choice([[], ["--from", self.location]]))

    def lose_and_restore(self):
        self.live.lose()
        self.live = self.restore(self.live)

    def delete_file(self):
        self.needed_file().unlink(missing_ok=True)

    def damage_file(self):
        # The cluster may just have merged it.
        with contextlib.suppress(FileNotFoundError):
            damage(self.needed_file())

    def needed_file(self):
        """The newest full snapshot, a later file, or the manifest of one."""
        files = sorted(self.backups.rglob("*.entry"), key=lambda file: [int(number) for number in file.name.split("-")[:2]])
        full = max(at for at, file in enumerate(files) if ".full" in file.name)
        manifest = files[full + int(self.random.random() * (len(files) - full))]
        return self.random.choice([manifest, manifest.with_suffix("")])
