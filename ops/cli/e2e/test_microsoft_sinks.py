"""Alerts for a Teams workflow, and for a mail server that accepts only OAuth. Both are fakes."""

import base64
import json
import socketserver
import ssl
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl

from harness import Case, Cluster, until
from testkit.company.certificates import Certificates

SECRET = "planted~+&=secret"
GRANT = {"grant_type": "client_credentials", "client_id": "app", "scope": "https://outlook.office365.com/.default"}
LOGIN = b"AUTH XOAUTH2 " + base64.b64encode(b"user=a@example.com\1auth=Bearer issued\1\1")


class Web(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"])).decode()
        if self.path == "/workflow?sig=planted":
            self.server.received.append(json.loads(body))
            status, answer = 202, {}
        elif dict(parse_qsl(body)) == GRANT | {"client_secret": SECRET}:
            status, answer = 200, {"access_token": "issued"}
        else:
            status, answer = 401, {"error": "invalid_client", "error_description": self.path + body}
        self.send_response_only(status)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())


class Mail(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(b"220 ready\r\n")
        self.rfile.readline()
        self.wfile.write(b"250-mail\r\n250 AUTH LOGIN XOAUTH2\r\n")
        if self.rfile.readline().strip() != LOGIN:
            return
        for answer in (b"235", b"250", b"250", b"354"):
            self.wfile.write(answer + b" ok\r\n")
            text = self.rfile.readline()
        while (line := self.rfile.readline()) not in (b"", b".\r\n"):
            text += line
        self.server.received.append(text.decode())
        self.wfile.write(b"250 taken\r\n")


class Sinks(Case):
    def start_cluster(self):
        self.tls = Certificates(Path(self.enterContext(tempfile.TemporaryDirectory()), "tls"))
        return self.enterContext(Cluster(1, f"outgoing.ca={self.tls.ca_file}"))

    def test_alerts_arrive_and_failures_show_no_credential(self):
        web, mail = (self.enterContext(ThreadingHTTPServer(("127.0.0.1", 0), handler)) for handler in (Web, Mail))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.tls.certificate, self.tls.key)
        mail.socket = context.wrap_socket(mail.socket, server_side=True, do_handshake_on_connect=False)
        for server in (web, mail):
            server.received = []
            threading.Thread(target=server.serve_forever).start()
            self.addCleanup(server.shutdown)
        url, put = f"http://127.0.0.1:{web.server_port}", "holdfast alert sink put --secret-stdin --kind test"
        smtp = f"--smtp 127.0.0.1:{mail.server_port} --tls tls --from a@example.com --to b@example.com --user a@example.com"
        smtp += f" --oauth-client-id app --oauth-token-url {url}/token"
        self.sh(f"{put} mail {smtp}", f"{SECRET}\r\n")
        self.sh(f"{put} expired {smtp}", "planted-old")
        self.sh(f"{put} chat --teams", f"{url}/workflow?sig=planted\n")
        self.sh(f"{put} revoked --teams", f"{url}/workflow?sig=planted-old")
        self.fails(2, "client secret", f"{put} empty {smtp}")
        self.fails(2, "password", f"holdfast alert sink update mail --oauth-token-url {url}/elsewhere")
        self.sh("holdfast alert sink update mail --add-to c@example.com")

        self.sh("holdfast alert test --text '[click](there)'")
        self.assertIn("[click](there)", until("a mail", lambda: mail.received)[0])
        (card,) = until("a card", lambda: web.received)[0]["attachments"]
        self.assertEqual(card["contentType"], "application/vnd.microsoft.card.adaptive")
        runs = [run for block in card["content"]["body"] for run in block["inlines"]]
        self.assertEqual([run["type"] for run in runs if "[click]" in run["text"]], ["TextRun"])
        sinks = "holdfast alert sink list -o json"
        for words in ("invalid_client", "Teams answered 401"):
            until(words, lambda words=words: words in self.sh(sinks), pause=0.3)
        self.assertNotIn("planted", self.sh(sinks) + self.cluster.log(1).read_text())
