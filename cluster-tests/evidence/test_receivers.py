"""Audit streams and alerts against receivers with size limits, error codes and private certificates."""

import contextlib
import json
import socketserver
import ssl
import threading
from http.server import BaseHTTPRequestHandler

from support import Case, Cluster, until

# isort: split
from audit_support import assert_complete, json_lines
from harness import openssl

NEW_CERTIFICATE = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"


class Collector(BaseHTTPRequestHandler):
    """Takes 4,000 bytes per request. At `/ack` it answers like a Splunk token with indexer acknowledgement."""

    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        status = 400 if self.path == "/ack" else 413 if len(body) > 4000 else 200
        if status == 200:
            self.server.received.extend(line["event"] for line in json_lines(body.decode()))
        self.send_response(status)
        self.end_headers()
        self.wfile.write(b'{"text": "Data channel is missing", "code": 10}' if status == 400 else b"")

    def log_message(self, *_):
        pass


class Syslog(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError), self.server.tls.wrap_socket(self.request, server_side=True) as connection:
            while data := connection.recv(65536):
                self.server.received.append(data)


class Smtp(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError), self.server.tls.wrap_socket(self.request, server_side=True) as connection:
            connection.sendall(b"220 ready\r\n")
            in_body = False
            for line in connection.makefile("rb"):
                self.server.received.append(line)
                if not in_body or line == b".\r\n":
                    in_body = line == b"DATA\r\n"
                    connection.sendall(b"354 continue\r\n" if in_body else b"250 ok\r\n")


class Receivers(Case):
    @classmethod
    def setUpClass(cls):
        cls.node = Cluster(1, "outgoing.ca=$HOME/client-ca.pem")
        cls.addClassCleanup(cls.node.kill, 1)

    def start_cluster(self):
        return self.node

    def serve(self, handler, certificate=""):
        """Returns the address, and the list of what arrives. `certificate` has options of `openssl req`."""
        server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), handler)
        server.daemon_threads, server.received, server.tls = True, [], ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        openssl(self.home, f"{NEW_CERTIFICATE} -subj /CN=receiver {certificate} -keyout server.key -out server.pem")
        server.tls.load_cert_chain(self.home / "server.pem", self.home / "server.key")
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_address[1]}", server.received

    def stream(self, name, flags):
        self.sh(f"holdfast audit stream put {name} {flags} --from-seq 1", "token")
        self.addCleanup(self.sh, f"holdfast audit stream delete {name} --yes")

    def error_of(self, name):
        def error():
            return next(one["last_error"] for one in self.http("GET", "/api/v1/audit/streams")["streams"] if one["name"] == name)

        return until("the stream reports an error", error)

    def test_a_collector_with_a_size_limit_gets_every_record_and_its_error_code_is_shown(self):
        address, received = self.serve(Collector)
        self.token(*(f"staging:service{number}/*:read" for number in range(100)))
        last = self.http("GET", "/api/v1/audit/head")["seq"]
        self.stream("ack", f"--splunk http://{address}/ack --secret-stdin")
        self.stream("small", f"--splunk http://{address} --secret-stdin")
        until("all records arrive", lambda: received and received[-1]["seq"] >= last)
        assert_complete(list(received), 1, last)
        shortened = {record["operation"] for record in received if "omitted_bytes" in record.get("detail", {})}
        self.assertEqual(shortened, {"policy.put"})
        self.assertIn("HEC code 10: turn off indexer acknowledgement", self.error_of("ack"))

    def test_a_self_signed_syslog_server_gets_ascii_only_if_its_certificate_is_pinned(self):
        (address, received), text = self.serve(Syslog), "Zürich 🔑"
        openssl(self.home, f"{NEW_CERTIFICATE} -subj /CN=receiver -keyout other.key -out other.pem")
        self.sh(f"holdfast put $APP/key - --description '{text}'", "x")
        self.stream("other", f"--syslog {address} --remote-ca other.pem")
        self.assertIn("certificate", self.error_of("other"))
        self.assertEqual(received, [])
        self.stream("pinned", f"--syslog {address} --remote-ca server.pem")
        until("the record arrives", lambda: json.dumps(text).encode() in b"".join(received))
        self.assertTrue(b"".join(received).isascii())

    def test_a_mail_server_is_trusted_by_the_private_ca_of_the_node(self):
        ca = self.cluster.home / "client-ca"
        extensions = "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
        address, received = self.serve(Smtp, f"-CA {ca}.pem -CAkey {ca}.key {extensions}")
        self.sh(
            f"holdfast alert sink put mail --smtp {address} --tls tls --from a@example.com --to b@example.com --min-severity note"
        )
        self.addCleanup(self.sh, "holdfast alert sink delete mail --yes")
        self.sh("holdfast alert test")
        until("a mail arrives", lambda: b".\r\n" in received)
