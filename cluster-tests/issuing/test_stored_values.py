"""Passwords that were written by hand are tested in their target."""

import json
import threading
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from support import RotatingCluster
from testkit import until


class PasswordWebhook(BaseHTTPRequestHandler):
    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["content-length"])))
        user, password, passwords = request.get("user"), request.get("password"), self.server.passwords
        if request["step"] == "set":
            passwords[user] = password
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"works": passwords.get(user) == password, "missing": []}).encode())

    def log_message(self, *_):
        pass


class StoredValuesTest(unittest.TestCase):
    def test_a_rejected_password_raises_one_alert_across_elections_and_a_placeholder_none(self):
        server = self.enterContext(ThreadingHTTPServer(("127.0.0.1", 0), PasswordWebhook))
        server.passwords = {}
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        cluster, url = self.enterContext(RotatingCluster(1)), f"http://127.0.0.1:{server.server_port}"
        cluster.run("put", "hook", "-", stdin="signs the requests")
        cluster.run("connection", "put", "crm", "--kind=webhook", "--address", url, "--no-tls", "--admin=hook")
        for path in "first", "second", "placeholder":
            cluster.run("put", path, "-", stdin=f"none for {path}")
            cluster.run(
                "rotate", "schedule", "create", path, "--every=monthly", "--connection=crm", "--user", path, "--grace-max=1s"
            )

        def counts():
            alerts = json.loads(cluster.run("alert", "list", "-o", "json"))["alerts"]
            return {alert["subject"].split()[0]: int(alert["count"]) for alert in alerts if "rejects" in alert["text"]}

        def mistype(path):
            cluster.rotate(path)
            cluster.wait_for_version(path, 2)
            cluster.run("put", path, "-", stdin=f"mistyped {path}")
            until(f"{path} is reported", lambda: f"production:{path}" in counts(), pause=0.3)

        mistype("first")
        cluster.kill(cluster.leader())
        cluster.start()
        mistype("second")
        self.assertEqual(counts(), {"production:first": 1, "production:second": 1})
