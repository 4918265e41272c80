"""A test copy with production's settings changes nothing outside itself."""

import http.server
import json
import signal
import threading
import urllib.request

from support import Case, testkit, until
from vault_api import vault


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        self.server.paths.append(self.path)
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


class TestCopy(Case):
    def setUp(self):
        super().setUp()
        self.postgres, self.bao = self.enterContext(testkit.Postgres()), self.enterContext(testkit.OpenBao())
        self.receiver = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Receiver))
        self.receiver.paths, self.url = [], f"http://127.0.0.1:{self.receiver.server_port}"
        threading.Thread(target=self.receiver.serve_forever, args=[0.05]).start()
        self.addCleanup(self.receiver.shutdown)
        self.database = f"--kind postgres --address 127.0.0.1:{self.postgres.port} --no-tls --admin db/admin"
        self.store = f"--kind vault --endpoint {self.bao.url} --credential stores/bao"

    def database_users(self):
        return self.postgres.owner("SELECT rolname, rolpassword, rolvaliduntil FROM pg_authid ORDER BY 1")

    def outside(self):
        request = urllib.request.Request(f"{self.bao.url}/v1/secret/data/app/key", headers={"X-Vault-Token": self.bao.token})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as answer:
            stored = json.load(answer)["data"]
        return {
            "postgres": self.database_users(),
            "openbao": stored,
            "receiver": list(self.receiver.paths),
            "backups": {file: file.stat().st_mtime_ns for file in self.backups.rglob("*") if file.is_file()},
        }

    def send_to_receiver(self, cluster):
        cluster.run("audit", "stream", "put", "local", "--file", "audit.log")
        cluster.run("alert", "sink", "put", "chat", "--webhook", f"{self.url}/alerts", "--secret-stdin", stdin="k" * 32)
        cluster.run("alert", "test", "--severity", "critical")
        cluster.run("audit", "checkpoint", "--out", cluster.home / "checkpoint")

    def production(self):
        checkpoints = [f"checkpoints.to={self.backups}/checkpoints", f"checkpoints.webhook={self.url}/checkpoints"]
        live = self.cluster("journal.copy_every_ms=1000", f"journal.stream_directory={self.backups}/streams", *checkpoints)
        self.postgres.owner("CREATE ROLE readers; CREATE ROLE app LOGIN PASSWORD 'first'")
        for path, user, password in [("db/admin", "postgres", self.postgres.password), ("db/app", "app", "first")]:
            live.run("put", path, "-", "--json", stdin=json.dumps({"username": user, "password": password}))
        live.put("stores/bao", self.bao.token)
        live.put("app/key", "live")
        for command in [
            f"connection put db {self.database}",
            "creds role put reader --connection db --privileges-of readers --ttl 8h",
            "rotate schedule create db/app --every weekly --connection db --user app --strategy graceful",
            f"store put bao {self.store}",
            "route put apps --prefix app/ --to bao",
            "route check apps",
            f"audit stream put siem --http {self.url}/audit",
        ]:
            live.run(*command.split())
        live.only_lease("reader")
        self.send_to_receiver(live)
        until("production reaches the receiver", lambda: set(self.receiver.paths) == {"/audit", "/alerts", "/checkpoints"})
        return live

    def test_no_command_changes_anything_outside(self):
        live = self.production()
        saved = live.json("snapshot", "save", "--name", "kept")["snapshot"]["file"]
        # While production is suspended, any change is the copy's.
        live.nodes[1].send_signal(signal.SIGSTOP)
        copy = self.restore(live, "--test-copy")
        before = self.outside()
        self.assertEqual(copy.json("cluster", "status")["timeline_role"], "test-copy")
        self.assertEqual(copy.indicator("timeline")["status"], "warn")

        self.send_to_receiver(copy)
        copy.put("app/key", "copy")
        for command in [
            f"connection put fresh {self.database} --force",
            "creds role put fresh --connection fresh --privileges-of readers",
            "rotate schedule create db/app --every weekly --connection fresh --user app --strategy graceful",
            "rotate now db/app",
            "snapshot restore --secret app/key",
            "secret destroy app/key --all",
            "operator rotate",
        ]:
            copy.run(*command.split())
        for command in [
            "connection check db",
            f"connection put db {self.database}",
            "creds create fresh -o json",
            "store check bao",
            f"audit stream put siem --http {self.url}/audit",
            f"store put fresh {self.store}",
            "snapshot save",
            "snapshot save --incremental",
            f"snapshot save --to {self.backups}",
            f"snapshot pin other {saved}",
            "snapshot unpin kept",
            "snapshot prune --keep 1",
        ]:
            done = copy.attempt(*command.split())
            self.assertNotEqual(done.returncode, 0, command)
            self.assertIn("test copy", done.stdout + done.stderr, command)
        self.assertRaisesRegex(RuntimeError, "test copy", vault, copy, "GET", "sys/storage/raft/snapshot")
        for status in ["audit stream list", "alert list", "rotate status"]:
            until(f"{status} shows the refusal", lambda s=status: "test copy" in copy.attempt(*s.split(), "-o", "json").stdout)

        # Neither an orderly stop nor a recovery lets it out.
        copy.nodes[copy.ids[0]].terminate()
        copy.nodes.pop(copy.ids[0]).wait()
        copy.run("recover", "--config", copy.config(copy.ids[0]), "--i-accept-loss", program="holdfastd")
        copy.start()
        self.assertIn("test copy", copy.attempt("connection", "check", "db").stderr)
        self.assertEqual(self.outside(), before)
        self.assertEqual([file for file in before["backups"] if str(copy.report["epoch"]) in str(file)], [])

        live.nodes[1].send_signal(signal.SIGCONT)
        self.assertEqual(live.json("cluster", "status")["timeline_role"], "live")
        live.lose()
        successor = self.restore(live)
        self.assertEqual((successor.get("app/key"), successor.report["leases_ended"]), ("live", 1))
        self.assertIn("drops the dynamic users", successor.attempt("connection", "check", "db").stderr)
        until("a live cluster does drop the user", lambda: self.database_users() != before["postgres"])
