"""A mock of Kubernetes' TokenReview API. It accepts every token as the service account shop/web, for the audience `holdfast`."""

import base64
import contextlib
import json
import os
import socket
import ssl
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from .company.certificates import Certificates

_ACCOUNT = "system:serviceaccount:shop:web"


class TokenReviewApi(ThreadingHTTPServer):
    """HTTP/1.1 with keep-alive, over TLS if it has `certificates`."""

    request_queue_size = socket.SOMAXCONN
    # Set it to False for an API server that rejects every token.
    accepts_tokens = True

    def __init__(self, port: int = 0, certificates: Certificates | None = None) -> None:
        super().__init__(("127.0.0.1", port), _Handler)
        if certificates:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(certificates.certificate, certificates.key)
            # Each handshake runs in its connection's thread, so that distant clients do not wait for each other.
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)


def pod_claims(seconds: int) -> dict[str, object]:
    """The claims of that service account's token, valid for so long."""
    now = int(time.time())
    return {
        "iss": "https://kubernetes.default.svc.cluster.local",
        "aud": ["holdfast"],
        "sub": _ACCOUNT,
        "iat": now,
        "exp": now + seconds,
        "kubernetes.io": {"namespace": "shop", "serviceaccount": {"name": "web", "uid": "1"}},
    }


def serve_token_reviews(port: int, folder: Path) -> None:
    """Writes the port, the CA certificate and a pod's token with a random signature to api.json in a new `folder`."""
    certificates = Certificates(folder)
    parts = [b'{"alg":"RS256"}', json.dumps(pod_claims(86_400)).encode(), os.urandom(256)]
    jwt = ".".join(base64.urlsafe_b64encode(part).decode().rstrip("=") for part in parts)
    with TokenReviewApi(port, certificates) as api:
        description = {"port": api.server_port, "ca_pem": certificates.ca_file.read_text(), "jwt": jwt}
        (folder / "api.json").write_text(json.dumps(description))
        print("ready", flush=True)
        api.serve_forever()


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        # Clients drop connections that they do not need.
        with contextlib.suppress(OSError):
            super().handle()

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        status = {"authenticated": True, "user": {"username": _ACCOUNT, "uid": "1"}, "audiences": ["holdfast"]}
        is_accepted = isinstance(self.server, TokenReviewApi) and self.server.accepts_tokens
        body = json.dumps({"status": status if is_accepted else {"authenticated": False}})
        self.wfile.write(f"HTTP/1.1 201 Created\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
