"""Every answer from the audit log states what it covers, and says "nobody" only when it is complete."""

import json
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import UTC, datetime, timedelta

from support import Case, until

# isort: split
from audit_support import ConfiguredCluster, RestoredCluster
from http_support import Session


class CoverageCase(Case):
    def gaps(self, command):
        done = self.attempt(f"holdfast {command} -o json")
        coverage = json.loads(done.stdout)["coverage"]
        self.assertEqual(done.returncode, 9 if any(gap["kind"] != "limit" for gap in coverage["gaps"]) else 0, done.stderr)
        self.assertEqual(coverage["complete"], not coverage["gaps"])
        return [gap["kind"] for gap in coverage["gaps"]]

    def remarks(self, command):
        done = self.attempt(f"holdfast {command}")
        self.assertEqual(done.returncode, 9 if "the answer is incomplete" in done.stderr else 0, done.stderr)
        return done.stderr


class Searches(CoverageCase):
    def test_a_search_is_cut_off_only_if_another_record_matches(self):
        for value in "abc":
            self.put("key", value)
        query = "audit query --subject $APP/key --operation secret.put"
        newest, _, oldest = (record["seq"] for record in self.json(f"holdfast {query}")["records"])
        self.assertEqual(self.gaps(f"{query} --limit 3"), [])
        for order, omitted in [("", oldest), ("--oldest-first", newest)]:
            answer = self.json(f"holdfast {query} --limit 2 {order}")
            self.assertEqual(len(answer["records"]), 2)
            self.assertEqual([(gap["kind"], gap["seq"]) for gap in answer["coverage"]["gaps"]], [("limit", omitted)])
        for output in ["", "--format csv", "--format jsonl"]:
            self.assertEqual(self.remarks(f"{query} --limit 2 {output}"), "note: more records match; raise --limit to see them\n")
            self.assertNotRegex(self.remarks(f"{query} --limit 3 {output}"), "incomplete|more records")
        self.assertEqual(self.gaps("audit query --subject $APP --operation secret.put --limit 2"), ["limit"])

    def test_a_question_about_a_path_names_the_moves_that_hide_records(self):
        self.put("old/key", "x")
        created = self.records("--operation secret.put --subject $APP/")[0]["seq"]
        self.assertIn("nobody has read", self.remarks("secret readers $APP/old/key"))
        self.sh("holdfast get $APP/old/key && holdfast secret move $APP/old/key $APP/new/key")
        moved = self.records("--operation secret.move --subject $APP/")[0]
        self.put("old/key", "another secret")
        for command, gaps in [
            ("audit query --subject $APP/new/key", ["move"]),
            ("audit query --subject $APP/old/key", ["move"]),
            (f"audit query --subject $APP/new/key --to-seq {moved['seq'] - 1}", ["move"]),
            (f"audit query --subject $APP/old/key --to-seq {created}", []),
            ("audit query --subject $APP/", []),
            ("audit query --subject $APP/new/key -e staging", []),
            (f"audit query --secret-id {moved['secret_id']}", []),
            ("audit totals $APP/new", ["move"]),
            ("audit totals $APP", []),
            ("secret readers $APP/new/key", []),
            ("secret readers $APP/old/key", ["move"]),
        ]:
            self.assertEqual(self.gaps(command), gaps, command)
        # Whoever may audit only one path learns no other.
        self.assertNotRegex(self.remarks("secret readers $APP/old/key"), "nobody|new/key")
        self.assertNotIn("old/key", self.remarks("secret readers $APP/new/key"))

    def test_only_the_flag_limits_an_answer_to_an_environment(self):
        self.assertIn("findings about the cluster", self.remarks("posture --fail-on never -e development"))
        self.assertNotIn("findings about the cluster", self.remarks("posture --fail-on never"))
        self.token("development:*:read")
        query = "holdfast audit query --operation policy.put --subject $APP"
        self.assertEqual([len(self.json(f"{query} {flag}")["records"]) for flag in ["", "-e development"]], [1, 0])


class Restores(CoverageCase):
    def start_cluster(self):
        cluster = ConfiguredCluster(1, "journal.copy_every_ms=200")
        self.addCleanup(cluster.kill, 1)
        return cluster

    def test_no_answer_denies_a_read_that_a_restore_left_out(self):
        lost = self.cluster
        self.put("key", "x")
        before = self.records("--operation secret.put")[0]["time"]
        token = self.token("development:*:read")
        saved = self.json("holdfast snapshot save --name early")["snapshot"]["revision"]
        self.http("GET", f"/v1/development/data/{self.app}/key", token=token)
        read = self.records("--operation secret.read")[0]["seq"]
        copies = "audit/*/*.records"
        until("the read is backed up", lambda: any(int(file.name.split("-")[1]) >= read for file in lost.backups.glob(copies)))
        self.sh("holdfast audit checkpoint --out discarded")
        lost.kill(1)
        outage = datetime.now(UTC).isoformat()
        restored = RestoredCluster(lost, lost.kit / "node1", 1, "--name", "early")
        self.addCleanup(restored.kill, *restored.ids)
        self.variables.update(restored.variables)
        until("the earlier records are reattached", lambda: self.gaps("audit query") == ["restore"], 180)

        self.assertEqual(self.json("holdfast audit query")["coverage"]["gaps"][0]["seq"], saved + 1)
        after = datetime.now(UTC).isoformat()
        for command in ["secret readers $APP/key", "audit seen $APP", "audit totals", "audit query --actor $APP"]:
            self.assertEqual((self.gaps(command), self.gaps(f"{command} --since {after}")), (["restore"], []), command)
            self.assertNotRegex(self.remarks(command), "nobody|no secret|no record matches")
        self.assertEqual(self.gaps(f"audit query --until {before}"), [])
        self.assertEqual(self.gaps(f"audit query --from-seq {saved + 1}"), [])
        self.assertEqual(self.gaps("audit query --unrestored"), ["missing"])
        self.assertEqual(self.gaps("policy review $APP"), ["restore"])
        for command in ["rotate now --seen-by $APP --yes", "offboard $APP"]:
            self.assertIn("--unrestored", self.attempt(f"holdfast {command}").stderr, command)
        self.check_replays(before, after)
        self.check_unused()
        self.cluster = restored
        self.check_report(f"--until {outage}")
        self.check_discarded_checkpoint(saved)

    def check_discarded_checkpoint(self, saved):
        """The snapshot is older than the first checkpoint, so the restored cluster does not know the key that signed it."""
        for flags in ("--from discarded", "1 --checkpoint discarded"):
            self.assertIn(f"was restored to record {saved}", self.attempt(f"holdfast audit prove {flags}").stderr)
        self.write(
            "forged", self.read("report/checkpoint.txt").split("\n\n")[0] + "\n\n" + self.read("discarded").split("\n\n")[1]
        )
        self.assertIn("not signed by a quorum", self.attempt("holdfast audit prove --from forged").stderr)

    def check_report(self, period):
        """The period has lost records, and ends before the record of the restore."""
        self.fails(9, "the cluster was restored", f"holdfast audit report --framework gdpr {period} --out report")
        self.sh(f"holdfast audit export {period} --out export && holdfast audit keys --out keys")
        report = json.loads(self.read("report/report.json"))
        verify = "holdfast audit verify --keys keys --report report --bundle export"
        self.assertEqual(report["questions"]["key_exports"]["verdict"], "not-covered")
        self.sh(verify)
        self.write("report/report.json", json.dumps({**report, "coverage": {"complete": True}, "layout_digest": "another"}))
        self.record_again()
        self.fails(8, "it claims to be complete, but the cluster was restored", verify)

    def check_replays(self, before, after):
        self.write("rules", '{"rules": [{"environment": "staging", "path": "*", "capabilities": ["read"]}]}')
        simulate = "policy simulate $APP rules"
        self.assertEqual((self.gaps(f"{simulate} --last 10000"), self.gaps(f"{simulate} --last 2")), (["restore"], []))
        for command in [f"{simulate} --last 10000", "detect replay"]:
            self.assertIn("why: the cluster was restored", self.remarks(f"{command} --quiet"), command)
        for period, count in [("", 1), (f"--since {after}", 0), (f"--until {before}", 0)]:
            self.assertEqual(len(self.json(f"holdfast detect replay {period}")["gaps"]), count, period)

    def check_unused(self):
        def report(idle):
            return self.json(f"holdfast posture --fail-on never --kind unused --unused-after {idle}")

        until("a time without the gap is checked", lambda: report("1s")["findings"])
        created = datetime.fromisoformat(self.records("--operation secret.put --subject $APP/key")[0]["time"])
        restored = datetime.fromisoformat(self.json("holdfast audit query")["coverage"]["gaps"][0]["to"])

        def report_across_gap():
            idle = (datetime.now(UTC) - created) // timedelta(milliseconds=1) - 1
            answer = report(f"{idle}ms")
            return datetime.now(UTC) - timedelta(milliseconds=idle) < restored and answer

        answer = until("the period starts before the restore", report_across_gap)
        self.assertEqual(answer["findings"], [])
        self.assertRegex(str(answer["not_checked"]), "unused secrets, because a restore")

    def test_a_test_copy_has_no_complete_answer_about_the_present(self):
        self.sh("holdfast snapshot save")
        copy = RestoredCluster(self.cluster, self.cluster.kit / "node1", 1, "--test-copy")
        self.addCleanup(copy.kill, *copy.ids)
        self.variables.update(copy.variables)
        self.assertEqual(self.gaps(f"audit seen ana --since {datetime.now(UTC).isoformat()}"), ["restore"])


class Archives(CoverageCase):
    def start_cluster(self):
        cluster = ConfiguredCluster(1, "journal.keep_ms=1", "storage.segment_bytes=262144")
        self.addCleanup(cluster.kill, 1)
        return cluster

    def archive(self, record):
        def is_archived():
            with closing(Session(self.cluster)) as session:
                for _ in range(10):
                    custom = {f"key{number}": os.urandom(250).hex() for number in range(30)}
                    session.request("POST", f"/v1/development/metadata/{self.app}/new", {"custom_metadata": custom})
                return session.request("GET", "/api/v1/audit/head")["held_seq"] > record

        until("the record is archived", is_archived, 180)

    def test_questions_are_answered_while_their_records_leave_the_disk(self):
        self.put("new", "x")
        self.sh("holdfast get $APP/new")

        def ask(question, rows):
            while not archiving.done():
                answer = self.http("GET", f"/api/v1/{question}")
                self.assertTrue(answer[rows] or not answer["coverage"]["complete"], answer)

        def search(flags):
            while not archiving.done():
                answer = self.json(f"env -u HOLDFAST_ENV holdfast audit query --limit 10000 {flags}")
                found = [record["seq"] for record in answer["records"]]
                self.assertEqual(sorted(found), list(range(1, max(found) + 1)))

        def repeat(command):
            while not archiving.done():
                self.remarks(command)

        self.write("rules", '{"rules": [{"environment": "staging", "path": "*", "capabilities": ["read"]}]}')
        replays = [
            f"audit access $APP/new --at {datetime.now(UTC).isoformat()} --full-replay",
            "policy simulate $APP rules --last 10000",
            "policy review",
            "detect replay",
        ]
        with ThreadPoolExecutor(10) as pool:
            archiving = pool.submit(self.archive, 200)
            jobs = [
                pool.submit(ask, f"environments/development/readers/{self.app}/new", "readers"),
                pool.submit(ask, "audit/seen?principal=root", "secrets"),
                pool.submit(ask, "audit/totals?environment=development", "secrets"),
                pool.submit(search, "--oldest-first"),
                pool.submit(search, ""),
                *(pool.submit(repeat, command) for command in replays),
            ]
        for job in [archiving, *jobs]:
            job.result()

    def test_counts_name_the_archive_and_searches_find_the_moves_in_it(self):
        self.put("old", "x")
        self.sh("holdfast get $APP/old && holdfast secret move $APP/old $APP/new")
        moved = self.records("--operation secret.move")[0]["seq"]

        self.archive(moved)
        self.assertEqual(self.gaps("secret readers $APP/new"), ["archived"])
        self.assertNotIn("nobody", self.remarks("secret readers $APP/new"))
        self.assertEqual(self.gaps("audit query --operation secret.read"), [])
        self.assertEqual(self.gaps("audit query --operation secret.read --subject $APP/new"), ["move"])

    def test_a_large_answer_is_complete_after_its_reader_has_paused(self):
        self.put("new", "x")
        self.archive(200)
        # A node closes a connection that has not answered its ping after 40 seconds.
        query = "env -u HOLDFAST_ENV holdfast audit query --format jsonl --detail --oldest-first --to-seq 200"
        lines = self.sh(f"set -o pipefail; {query} | (read -r first; sleep 45; cat)").splitlines()
        self.assertEqual([json.loads(line)["seq"] for line in lines], list(range(2, 201)))


class UnequalSegments(CoverageCase):
    def start_cluster(self):
        cluster = ConfiguredCluster(3, "journal.keep_ms=1", "storage.segment_bytes=400000")
        self.addCleanup(cluster.kill, *cluster.ids)
        return cluster

    def test_a_count_has_every_read_after_its_gap(self):
        cluster = self.cluster
        follower = min(set(cluster.ids) - {cluster.leader()})
        cluster.kill(follower)
        cluster.settings[-1] = "storage.segment_bytes=262144"
        cluster.start()
        cluster.wait()
        self.put("key", "x")
        ask = f"holdfast --addr https://{cluster.address(follower)}"

        def counts_from_inside_a_segment():
            with closing(Session(cluster)) as session:
                for _ in range(3):
                    custom = {f"key{number}": os.urandom(250).hex() for number in range(60)}
                    session.request("POST", f"/v1/development/metadata/{self.app}/key", {"custom_metadata": custom})
                    session.request("GET", f"/v1/development/data/{self.app}/key")
            answer = self.json(f"{ask} secret readers $APP/key")
            start = max((gap["seq"] for gap in answer["coverage"]["gaps"]), default=1)
            reads = self.json(f"{ask} audit query --operation secret.read --limit 1000")["records"]
            self.assertEqual(sum(reader["count"] for reader in answer["readers"]), sum(read["seq"] >= start for read in reads))
            return any(read["seq"] < start and not read.get("archived") for read in reads)

        until("the follower has a part of an archived segment", counts_from_inside_a_segment, 180)
        cluster.settled()
