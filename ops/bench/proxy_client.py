"""The HTTPS client of proxy.py. It parses little, because it shares the processors with what it measures."""

import base64
import io
import os
import socket
import ssl
import time
from dataclasses import dataclass
from urllib.parse import urlsplit

MIB = 1 << 20
# Random text, because a masker skips zeros faster than real content.
BLOCK = base64.b64encode(os.urandom(MIB * 3 // 4))
# The receiver of a transfer first waits this long, so that a proxy without flow control buffers what it gets.
STALL_SECONDS = 2
TIMEOUT_SECONDS = 300


@dataclass(frozen=True)
class Route:
    """How to reach a server: its `HOST:PORT`, and the URL of a forward proxy unless the route is direct."""

    name: str
    address: str
    ca_file: str
    key: str
    proxy_url: str = ""


class Caller:
    """One persistent connection. A failed request raises an error, and is never repeated."""

    def __init__(self, route: Route) -> None:
        self._name = route.name
        self._headers = f"host: {route.address}\r\nauthorization: Bearer {route.key}\r\n"
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.load_verify_locations(route.ca_file)
        self._socket = tls.wrap_socket(_connect(route), server_hostname=route.address.partition(":")[0])
        self._reader = io.BufferedReader(self._socket.makefile("rb", 0), 1 << 16)

    def close(self) -> None:
        self._reader.close()
        self._socket.close()

    def fileno(self) -> int:
        return self._socket.fileno()

    def send_get(self, path: str) -> None:
        self._socket.sendall(f"GET {path} HTTP/1.1\r\n{self._headers}\r\n".encode())

    def get(self, path: str) -> None:
        self.send_get(path)
        self.read_response()

    def download(self, mib: int) -> None:
        self.send_get(f"/bulk/{mib}")
        time.sleep(STALL_SECONDS)
        if (size := self.read_response()) != mib * MIB:
            raise RuntimeError(f"{self._name}: a download of {mib} MiB ended after {size} bytes")

    def upload(self, mib: int) -> None:
        self._socket.sendall(f"PUT /bulk/{mib} HTTP/1.1\r\n{self._headers}content-length: {mib * MIB}\r\n\r\n".encode())
        for _ in range(mib):
            self._socket.sendall(BLOCK)
        self.read_response()

    def read_response(self) -> int:
        """Returns the size of the body."""
        status = self._reader.readline() or self._fail()
        if not status.startswith(b"HTTP/1.1 200"):
            raise RuntimeError(f"{self._name}: a request failed: {status + self._reader.read1(1000)!r}")
        length = None
        while line := self._reader.readline().strip():
            if line[:15].lower() == b"content-length:":
                length = int(line[15:])
        if length is not None:
            return self._skip(length)
        total = 0
        while size := self._skip(int(self._reader.readline() or self._fail(), 16) + 2) - 2:
            total += size
        return total

    def _skip(self, size: int) -> int:
        remaining = size
        while remaining:
            remaining -= len(self._reader.read(min(remaining, MIB)) or self._fail())
        return size

    def _fail(self) -> bytes:
        raise ConnectionAbortedError(f"{self._name}: the connection was closed before the end of the response")


def _connect(route: Route) -> socket.socket:
    peer = urlsplit(route.proxy_url or f"//{route.address}")
    connection = socket.create_connection((peer.hostname, peer.port or 0), TIMEOUT_SECONDS)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if route.proxy_url:
        credentials = base64.b64encode(f"{peer.username}:{peer.password}".encode()).decode()
        login = f"proxy-authorization: Basic {credentials}\r\n" if peer.password else ""
        connection.sendall(f"CONNECT {route.address} HTTP/1.1\r\nhost: {route.address}\r\n{login}\r\n".encode())
        with connection.makefile("rb") as response:
            if not (status := response.readline()).startswith(b"HTTP/1.1 200"):
                raise RuntimeError(f"{route.name} refused CONNECT: {status!r}")
            while response.readline().strip():
                pass
    return connection
