"""Audit streams to files and HTTP collectors, line formats, the calling program, and retention, on one node."""

import csv
import io
import json
import os
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from audit_support import Api, ConfiguredCluster, assert_complete, json_lines
from harness import Case, until


class Collector(ThreadingHTTPServer):
    """Keeps the requests that it accepts. It answers 503 while `is_down` is set."""

    def __init__(self):
        self.is_down, self.accepted = False, []
        collector = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self):
                body, is_down = self.rfile.read(int(self.headers["content-length"])), collector.is_down
                if not is_down:
                    collector.accepted.append((self.path, self.headers["authorization"], json_lines(body.decode())))
                reply = b"planted-response" if is_down else b""
                self.send_response(503 if is_down else 200)
                self.send_header("content-length", str(len(reply)))
                self.end_headers()
                self.wfile.write(reply)

            def log_message(self, *_):
                pass

        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def lines(self, path):
        return [line for at, _, lines in self.accepted if at == path for line in lines]


class AuditStreams(Case):
    @classmethod
    def setUpClass(cls):
        cls.node = ConfiguredCluster(1, "journal.keep_ms=1", "storage.segment_bytes=262144")
        cls.addClassCleanup(cls.node.kill, 1)

    def start_cluster(self):
        return self.node

    def setUp(self):
        super().setUp()
        self.api = Api(self.cluster, 1)
        self.addCleanup(self.api.close)

    def stream(self, name):
        return next(stream for stream in self.json("holdfast audit stream list")["streams"] if stream["name"] == name)

    def test_collectors_get_every_record_after_an_outage_and_credentials_stay_secret(self):
        collector = Collector()
        self.addCleanup(collector.server_close)
        self.addCleanup(collector.shutdown)
        collector.is_down = True
        first = self.json(f"echo planted-a | holdfast audit stream put web --http {collector.url}/planted-b --secret-stdin")
        self.sh(f"echo planted-c | holdfast audit stream put hec --splunk {collector.url} --secret-stdin")
        self.put("db", "planted-value")
        until("the outage is shown", lambda: "503" in self.stream("web")["last_error"])
        self.assertNotIn("planted", self.stream("web")["last_error"])
        self.assertGreater(self.stream("web")["lag_records"], 0)
        self.assertIn("an audit stream is failing", self.attempt("holdfast cluster health").stdout)
        newest = self.api.head()["seq"]

        collector.is_down = False
        hec = "/services/collector/event"
        until("the collector has caught up", lambda: any(line["seq"] >= newest for line in collector.lines("/planted-b")))
        until("Splunk has caught up", lambda: any(line["event"]["seq"] >= newest for line in collector.lines(hec)))
        assert_complete(collector.lines("/planted-b"), first["delivered_seq"] + 1, newest)
        self.assertEqual(
            {(path, header) for path, header, _ in collector.accepted},
            {("/planted-b", "Bearer planted-a"), (hec, "Splunk planted-c")},
        )
        self.assertEqual(collector.lines(hec)[0]["sourcetype"], "holdfast:audit")
        shown = self.sh("holdfast audit stream list -o json") + json.dumps(collector.lines("/planted-b"))
        self.assertNotIn("planted", shown + (self.cluster.home / "node1.log").read_text())
        self.sh("holdfast audit stream delete web --yes; holdfast audit stream delete hec --yes")

    def test_a_vault_file_device_is_a_stream_that_survives_log_rotation(self):
        log = self.cluster.stream_directory / "vault.log"
        self.api.call("PUT", "/v1/sys/audit/file", {"type": "file", "options": {"file_path": str(log)}}, expect=204)
        self.assertEqual(self.api.call("GET", "/v1/sys/audit")["data"]["file/"]["options"], {"file_path": str(log)})
        self.fails(2, "already writes to vault.log", "holdfast audit stream put other --file vault.log")
        self.put("before", "x")
        until("the write is in the file", lambda: log.exists() and f"{self.app}/before" in log.read_text())
        log.rename(log.with_suffix(".1"))
        self.put("after", "x")
        until("the write is in a new file", lambda: log.exists() and f"{self.app}/after" in log.read_text())
        self.api.call("DELETE", "/v1/sys/audit/file", expect=204)
        records = json_lines(log.with_suffix(".1").read_text() + log.read_text())
        assert_complete(records, records[0]["seq"], records[-1]["seq"])
        self.assertEqual(records[0]["operation"], "audit-stream.put")
        self.assertNotIn("file/", self.api.call("GET", "/v1/sys/audit")["data"])

    def test_a_vault_file_device_warns_of_the_options_that_it_ignores(self):
        options = {"file_path": "ignored.log", "log_raw": "true", "mode": "0600", "prefix": "vault"}
        answer = self.api.call("PUT", "/v1/sys/audit/ignored", {"type": "file", "options": options})
        self.api.call("DELETE", "/v1/sys/audit/ignored", expect=204)
        self.assertIn("[options.log_raw options.mode options.prefix]", answer["warnings"][0])

    def test_unusable_streams_and_callers_without_permission_are_refused(self):
        for words, flags in [
            ("journal.stream_directory", f"--file {self.home}/outside.log"),
            ("journal.stream_directory", "--file ../outside.log"),
            ("must end in .log", "--file identity.json"),
            ("must start with https://", "--http ftp://127.0.0.1/a"),
            ("host:port", "--syslog udp://127.0.0.1:1"),
            ("does not exist yet", "--file a.log --from-seq 99999999"),
        ]:
            self.fails(2, words, f"holdfast audit stream put bad {flags}")
        auditor = self.token("*:*:audit")
        self.sh("holdfast audit stream list", HOLDFAST_TOKEN=auditor)
        self.fails(4, "cluster", "holdfast audit stream put a --file a.log", HOLDFAST_TOKEN=auditor)
        self.fails(4, "audit", "holdfast audit stream put a --file a.log", HOLDFAST_TOKEN=self.token("*:*:cluster"))

    def test_records_name_the_calling_program_in_every_format(self):
        self.put("db", "x")
        path = f"/api/v1/environments/development/secrets/{self.app}/db"
        self.api.call("GET", path, user_agent="billing/2.1 (linux)")
        self.api.call("GET", path, user_agent=self.api.token)
        self.api.call("GET", path, user_agent="-2+3")
        self.api.call("GET", "/v1/auth/token/lookup-self", user_agent="vault-client/1")
        query = "holdfast audit query -e development --subject $APP/db --oldest-first"
        lines = json_lines(self.sh(f"{query} --format jsonl"))
        self.assertEqual([line["program"] for line in lines], ["holdfast", "billing/2.1", "", "-2+3"])
        self.assertEqual({line["source"] for line in lines}, {"1/127.0.0.1"})
        rows = list(csv.DictReader(io.StringIO(self.sh(f"{query} --format csv"))))
        self.assertEqual([row["program"] for row in rows], ["holdfast", "billing/2.1", "", "'-2+3"])
        self.assertEqual([int(row["seq"]) for row in rows], [line["seq"] for line in lines])
        self.assertEqual(self.records("--operation token.lookup-self --limit 1")[0]["program"], "vault-client/1")
        self.fails(2, "--format", f"{query} --format csv -o json")

    def test_retention_keeps_the_records_of_an_environment_on_the_node(self):
        def fill_segment():
            segments = self.cluster.home / "kit/node1/data/journal"
            newest = max(segments.glob("*.seg*"))
            while max(segments.glob("*.seg*")) == newest:
                # A policy's record contains its rules, and random paths do not compress.
                paths = ["/".join(os.urandom(24).hex() for _ in range(8)) for _ in range(64)]
                rules = [{"environment": "staging", "path": path, "capabilities": ["list"]} for path in paths]
                self.api.call("PUT", "/api/v1/policies/filler", {"rules": rules})

        fill_segment()
        self.sh("holdfast env create $APP; holdfast audit retention put 1h -e $APP")
        kept = self.records("--operation audit-retention.set --limit 1")[0]["seq"]
        listed = self.json("holdfast audit retention list")["environments"]
        self.assertEqual(listed, [{"environment": self.app, "keep_ms": 3_600_000}])
        fill_segment()
        until("older records are archived", lambda: self.api.head()["held_seq"] > 1)
        fill_segment()
        self.assertLess(self.api.head()["held_seq"], kept)
        self.sh("holdfast audit retention delete -e $APP --yes")
        until("the environment's records are archived", lambda: self.api.head()["held_seq"] > kept)
