"""Questions about a period need one baseline and that period's records, and give the same answers as a full replay."""

import json
import os
import shutil
import subprocess
from datetime import UTC, datetime
from time import sleep

import test_access_histories as histories
from support import Case, Cluster, until


class Baselines(Case):
    def start_cluster(self):
        cluster = Cluster(1, "backup.to=$HOME/backups", "journal.keep_ms=1", "storage.segment_bytes=262144")
        self.addCleanup(cluster.stop)
        self.backups, self.local = cluster.home / "backups", cluster.kit / "node1/data/baselines"
        return cluster

    def archive(self):
        """Waits until all records so far are archived and in a baseline. Returns a time after that."""
        last = self.http("GET", "/api/v1/audit/head")["seq"]
        for _ in range(10):
            custom = {f"key{number}": os.urandom(250).hex() for number in range(60)}
            self.http("POST", "/v1/development/metadata/filler", {"custom_metadata": custom})
        self.sh("holdfast cluster raft-snapshot")
        until("the records are archived", lambda: self.http("GET", "/api/v1/audit/head")["held_seq"] > last)
        until(
            "a baseline covers them",
            lambda: any(int(file.name[:20]) >= last for file in self.backups.glob("baselines/*/*.baseline")),
        )
        return self.now()

    def now(self):
        return self.json("holdfast audit inventory --kind route")["coverage"]["to"]

    def ask(self, question):
        answer = self.json(f"HOLDFAST_ENV= holdfast audit {question}")
        self.assertEqual(answer["baseline_seq"] == 0, "--full-replay" in question)
        return answer["entries"], answer["coverage"]

    def test_every_earlier_secret_at_a_path_is_found_on_disk_and_in_the_archive(self):
        self.sh("set -e; holdfast put filler --generate 32; holdfast put visitor --generate 32")
        start = self.archive()
        steps = [
            ("secret move visitor here", True),
            ("secret move here away", False),
            ("secret move away far", False),
            ("put here --generate 32", True),
            ("secret move here away", False),
            ("secret move away here", True),
            ("secret move here away", False),
            ("put here --generate 32", True),
        ]
        times = []
        for command, _ in steps:
            self.sh(f"holdfast {command}")
            times.append(self.now())
            # A replay looks 100 ms beyond the time in question, where the next step must not reveal the secret.
            sleep(0.1)

        def check(option):
            for (command, is_occupied), time in zip(steps, times, strict=True):
                _, coverage = self.ask(f"access development:here --at {time} {option}")
                self.assertEqual("no secret had this path" not in str(coverage), is_occupied, f"after {command} {option}")
                self.assertTrue(coverage["complete"], coverage)
            _, coverage = self.ask(f"access development:here --since {start} --until {times[-1]} {option}")
            self.assertTrue(coverage["complete"], coverage)

        check("")
        self.archive()
        check("")
        check("--full-replay")

    def test_answers_do_not_change_and_do_not_need_older_files(self):
        history = self.enterContext(histories.History(self.cluster, 1))
        history.begin()
        self.sh("""set -e
            holdfast audit checkpoint --out old.checkpoint; holdfast env create gone
            for path in development:filler development:old gone:key; do holdfast put $path --generate 32; done""")
        times = [self.archive()]
        for _ in range(8):
            history.step()
        history.try_everything()
        self.sh("""set -e
            holdfast secret move old new; holdfast secret destroy key -e gone --all --yes
            holdfast env delete gone --yes; holdfast env create gone; holdfast put old --generate 32""")
        times.append(self.archive())
        paths = ["production:app/a", "vault:kv/team/db", "development:new", "development:old", "gone:key"]
        for question in ["inventory", *(f"access {path}" for path in paths)]:
            for when in [f"--since {times[0]} --until {times[1]}", f"--at {times[1]}"]:
                self.assertEqual(self.ask(f"{question} {when}"), self.ask(f"{question} {when} --full-replay"), question)
        for path in ["development:old", "gone:key"]:
            _, coverage = self.ask(f"access {path} --at {times[0]} --full-replay")
            self.assertNotIn("no secret had this path", str(coverage), path)

        recent = f"access production:app/a --at {times[1]}"
        expected, oldest = self.ask(recent), min(self.backups.glob("journal/*.segment"))
        with self.cluster.suspended():
            for file in self.local.iterdir():
                file.write_bytes(file.read_bytes()[:-1])
        self.assertEqual(self.ask(recent), expected, "the baseline in the backup store is used")
        self.sh("holdfast snapshot save")
        shutil.move(oldest, self.home)
        self.assertEqual(self.ask(f"{recent} --full-replay"), expected, "the audit backup has the same records")
        self.assertIn(oldest.name, self.cluster.indicator("archive")["says"])
        min(self.backups.glob("audit/*/*.records")).unlink()
        self.assertEqual(self.ask(recent), expected)
        self.fails(8, "is missing there", f"HOLDFAST_ENV= holdfast audit {recent} --full-replay")
        verify = f"holdfast snapshot verify {self.backups} --seal-file {self.cluster.kit}/node1/seal.json"
        self.fails(8, "the audit backup lacks record", verify)
        self.prove_slowly(lambda: shutil.move(self.home / oldest.name, oldest))
        self.assertEqual(self.cluster.indicator("archive")["status"], "pass")
        self.assertEqual(self.json(verify)["audit"]["first"], 1, "the archive fills the gap")

    def prove_slowly(self, unblock):
        """The node cannot sign without the first records. A repeated request would need yet another round."""
        command = ["holdfast", "audit", "prove", "--from", self.home / "old.checkpoint", "-o", "json"]
        query = f"HOLDFAST_ENV= holdfast audit query --operation audit.prove --since {datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"
        process = self.enterContext(subprocess.Popen(command, env=self.variables, stdout=subprocess.PIPE))
        self.addCleanup(process.kill)
        until("it waits for a fixed record", lambda: any("record" in one["subject"] for one in self.json(query)["records"]))
        unblock()
        self.assertIn("text", json.loads(process.communicate(timeout=120)[0]))
