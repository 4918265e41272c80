"""A vendor's HTTPS API on loopback, as the upstream server of a credential proxy.

    with Upstream() as vendor, Cluster(1, vendor.node_setting) as cluster:
        cluster.run("proxy", "put", "api", "--url", vendor.url, "--upstream-ca", vendor.ca_file, ...)
        variables = cluster.variables | vendor.offline_variables      # for `holdfast run`
        vendor.routes["/v1/models"] = lambda request: json_reply({"data": []})
        assert vendor.requests[-1].headers["authorization"] == "Bearer dummy"

Many clients bypass proxies for localhost, so the server has a name that only its own forward proxy resolves. `direct_url`
reaches it without that proxy. `ROUTES` lists what it answers by default; any other path gets `{"ok": true}`.
"""

import contextlib
import gzip
import http.server
import json
import socket
import ssl
import tempfile
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from email.message import Message
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

from .company.certificates import Certificates
from .proxies import ForwardProxy

HOST = "api.vendor.test"
Headers = Sequence[tuple[str, str]]


@dataclass
class Request:
    method: str
    # The path and query, as they were sent.
    target: str
    headers: Message
    body: bytes = b""
    # Whether all of the body has arrived. It is None until the body has ended or broken.
    is_complete: bool | None = None

    @property
    def path(self) -> str:
        return self.target.partition("?")[0]

    @property
    def query(self) -> dict[str, str]:
        return dict(parse_qsl(self.target.partition("?")[2]))


@dataclass
class Reply:
    # Anything but `bytes` is streamed, each item in its own TLS record. `ConnectionAbortedError` breaks the connection.
    body: bytes | Iterable[bytes] = b""
    status: int = 200
    headers: Headers = field(default=(), kw_only=True)
    trailers: Headers = field(default=(), kw_only=True)


def json_reply(document: object, status: int = 200, headers: Headers = ()) -> Reply:
    return Reply(json.dumps(document).encode(), status, headers=[("content-type", "application/json"), *headers])


def event_reply(events: Iterable[str]) -> Reply:
    """Server-sent events, each given as its lines."""
    return Reply((f"{event}\n\n".encode() for event in events), headers=[("content-type", "text/event-stream")])


def echo(request: Request) -> Reply:
    """The request in the body, and its Authorization header also in `x-echo`."""
    headers = {name.lower(): value for name, value in request.headers.items()}
    document = {"method": request.method, "target": request.target, "headers": headers, "body": request.body.decode("latin-1")}
    return json_reply(document, headers=[("x-echo", headers.get("authorization", ""))])


def pages(request: Request) -> Reply:
    """Two pages with one item each. The first links to the second."""
    page = int(request.query.get("page", 1))
    link = f'<https://{request.headers["host"]}{request.path}?page=2>; rel="next"'
    return json_reply([{"id": page, "name": f"item-{page}"}], headers=[("link", link)] if page == 1 else [])


def large(request: Request) -> Reply:
    """As many zeros as `?bytes=` says."""
    size = int(request.query["bytes"])
    return Reply(bytes(min(65536, size - sent)) for sent in range(0, size, 65536))


def compressed(request: Request) -> Reply:
    """The request's headers in gzip, whatever it accepts."""
    return Reply(gzip.compress(request.headers.as_bytes()), headers=[("content-encoding", "gzip")])


def broken(_: Request) -> Reply:
    def parts() -> Iterator[bytes]:
        yield b"the first half\n"
        raise ConnectionAbortedError

    return Reply(parts())


ROUTES: dict[str, Callable[[Request], Reply]] = {
    "/echo": echo,
    "/pages": pages,
    "/events": lambda _: event_reply(f"data: {number}" for number in range(3)),
    "/large": large,
    "/redirect": lambda request: Reply(status=307, headers=[("location", request.query["to"])]),
    "/gzip": compressed,
    "/broken": broken,
}


class Upstream(http.server.ThreadingHTTPServer):
    """It serves from its creation until the end of a `with` block."""

    request_queue_size = 512

    def __init__(self, *hosts: str) -> None:
        """`url` has the first of the `hosts`. The default is HOST."""
        super().__init__(("127.0.0.1", 0), _Handler)
        hosts = hosts or (HOST,)
        self._resources = contextlib.ExitStack()
        folder = self._resources.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-upstream-"))
        certificates = Certificates(Path(folder, "tls"), hosts)
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._tls.load_cert_chain(certificates.certificate, certificates.key)
        self.ca_file = certificates.ca_file
        self.url = f"https://{hosts[0]}"
        self.direct_url = f"https://127.0.0.1:{self.server_port}"
        # By path. The longest one that a request's path begins with answers it.
        self.routes = dict(ROUTES)
        # Each is added when its head has arrived.
        self.requests: list[Request] = []
        # It connects the `hosts` to this server, and refuses every other name.
        self.gateway = self._resources.enter_context(ForwardProxy(self.direct_url, hosts=hosts))
        self.node_setting = f"outgoing.proxy=http://{self.gateway.address}"
        # It refuses every name. With these variables, a program reaches this server only through a node.
        self.dead_end = self._resources.enter_context(ForwardProxy(self.direct_url, hosts=()))
        names = ("HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy")
        self.offline_variables = dict.fromkeys(names, f"http://{self.dead_end.address}")
        self.offline_variables |= dict.fromkeys(("NO_PROXY", "no_proxy"), "127.0.0.1")
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()
        self._resources.close()

    def finish_request(self, request: Any, client_address: Any) -> None:
        request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError), self._tls.wrap_socket(request, server_side=True) as connection:
            _Handler(connection, client_address, self)

    def answer(self, request: Request) -> Reply:
        path = max((path for path in list(self.routes) if request.path.startswith(path)), key=len, default=None)
        return json_reply({"ok": True}) if path is None else self.routes[path](request)


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def __getattr__(self, name: str) -> Callable[[], None]:
        """Every method is served, so that the log shows those that must never arrive."""
        if name.startswith("do_"):
            return self._serve
        raise AttributeError(name)

    def log_message(self, format: str, *args: object) -> None:
        pass

    def _serve(self) -> None:
        assert isinstance(self.server, Upstream)
        # `self.path` has lost repeated slashes at its start.
        request = Request(self.command, self.requestline.split()[1], self.headers)
        self.server.requests.append(request)
        try:
            request.body = b"".join(self._read_body())
        except OSError:
            request.is_complete = False
            raise
        request.is_complete = True
        self._send(self.server.answer(request))

    def _read_body(self) -> Iterator[bytes]:
        if "transfer-encoding" not in self.headers:
            yield self._read(int(self.headers.get("content-length", 0)))
            return
        while size := int(self._read(1) + self.rfile.readline(), 16):
            yield self._read(size + 2)[:-2]
        while self.rfile.readline().strip():
            pass

    def _read(self, size: int) -> bytes:
        data = self.rfile.read(size)
        if len(data) < size:
            raise ConnectionAbortedError
        return data

    def _send(self, reply: Reply) -> None:
        self.send_response_only(reply.status)
        for name, value in reply.headers:
            self.send_header(name, value)
        if isinstance(reply.body, bytes):
            self.send_header("content-length", str(len(reply.body)))
        else:
            self.send_header("transfer-encoding", "chunked")
        self.end_headers()
        if self.command == "HEAD":
            return
        if isinstance(reply.body, bytes):
            self.wfile.write(reply.body)
            return
        for part in filter(None, reply.body):
            self.wfile.write(b"%x\r\n%b\r\n" % (len(part), part))
        trailers = "".join(f"{name}: {value}\r\n" for name, value in reply.trailers)
        self.wfile.write(f"0\r\n{trailers}\r\n".encode())
