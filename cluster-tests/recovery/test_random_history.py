"""After every step of a random history, production still serves, and what is called restorable restores its values.

HOLDFAST_TEST_SEED chooses the history. With HOLDFAST_DRILLS=1, every kind of step comes twice, and a drill follows each.
"""

import contextlib
import os
import random
import shutil

from support import Case, damage, until
from testkit import IS_DRILL

SEED = int(os.environ.get("HOLDFAST_TEST_SEED", "1"))


class RandomHistory(Case):
    def test_what_is_called_restorable_restores(self):
        self.random, self.writes, self.revoked = random.Random(SEED), [], []
        self.live = self.cluster("backup.continuous_every_ms=500")
        harmful = [self.delete_file, self.damage_file]
        copies = [self.revert_disk, self.clone_machine, self.run_trial, self.run_trial_on_a_copied_location]
        steps = [self.save, self.rotate, self.drop_old, self.rekey, self.prune, self.lose_and_restore, *harmful, *copies]
        steps *= 2 if IS_DRILL else 1
        self.random.shuffle(steps)
        for number, step in enumerate(steps):
            path, value = f"app/K{self.random.randrange(3)}", f"value-{number}"
            self.writes.append((self.live.put(path, value), path, value))
            # This also proves that the cluster has recovered from the previous step.
            self.live.settled(saved=self.writes[-1][0])
            step()
            self.context = f"seed {SEED}, after {[done.__name__ for done in steps[: number + 1]]}"
            self.assertEqual(self.live.get(path), value, self.context)
            self.check_health()
            if IS_DRILL or step in harmful:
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
            self.live.run("cluster", "raft-snapshot")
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

    def revert_disk(self):
        disk = self.clone(self.live)
        self.write_elsewhere(self.live)
        self.live.run("snapshot", "save", *self.random.choice([[], ["--incremental"]]))
        self.revert(self.live, disk)

    def clone_machine(self):
        clone = self.clone(self.live)
        clone.start()
        self.write_elsewhere(clone)
        self.assertIn("another running copy", clone.attempt("snapshot", "save").stderr)
        clone.stop()

    def run_trial(self):
        trial = self.restore(self.live, "--test-copy")
        self.assertEqual(trial.report["role"], "test-copy")
        self.write_elsewhere(trial)
        trial.stop()

    def run_trial_on_a_copied_location(self):
        """The copy has no running owner, so the trial is live. Its files are then replicated back."""
        copy = self.copy_backups(self.live, self.home / f"copy-{len(self.writes)}")
        trial = self.recover(self.clone(self.live), copy)
        trial.start()
        epoch = trial.report["epoch"]
        self.write_elsewhere(trial)
        trial.run("snapshot", "save")
        until("the trial has a succession record", lambda: list(copy.glob(f"timelines/*/{epoch}.succession")))
        trial.stop()
        with self.live.suspended():
            shutil.copytree(copy, self.backups, dirs_exist_ok=True)
        until("production raises an alert", lambda: f"unfence --epoch {epoch}" in self.live.alerts(), pause=0.5)
        self.assertEqual(self.live.restorable()[0], "warn")
        self.live.unfence(f"--epoch={epoch}")
        self.revoked.append(f"{epoch}-")

    def write_elsewhere(self, cluster):
        for number in range(3):
            cluster.put(f"app/K{number}", "not of production's history")

    def delete_file(self):
        self.needed_file().unlink(missing_ok=True)

    def damage_file(self):
        # The cluster may just have merged it.
        with contextlib.suppress(FileNotFoundError):
            damage(self.needed_file())

    def needed_file(self):
        """The newest full snapshot, a later file, or the manifest of one."""
        abandoned = "".join(file.read_text() for file in self.backups.glob("*.abandoned"))
        files = [*self.backups.glob("*.entry"), *self.backups.glob("continuous/*/*.entry")]
        files = [file for file in files if file.stem not in abandoned and not file.name.startswith(tuple(self.revoked))]
        files.sort(key=lambda file: [int(number) for number in file.name.split("-")[:2]])
        full = max(at for at, file in enumerate(files) if ".full" in file.name)
        manifest = files[full + int(self.random.random() * (len(files) - full))]
        return self.random.choice([manifest, manifest.with_suffix("")])
