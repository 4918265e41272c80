"""What stands between clients and a node: HAProxy with any configuration, and a forward proxy."""

import contextlib
import select
import socket
import socketserver
import threading
from collections.abc import Collection
from pathlib import Path
from typing import Any

from .cluster import Cluster
from .processes import program
from .server import Server

# It resolves to loopback without DNS, but clients do not recognize it as loopback, and so apply HTTPS_PROXY.
REMOTE_HOST = "127.1"


def remote_profile(cluster: Cluster, folder: Path, *addresses: str) -> Path:
    """Writes a client profile with which the nodes' certificates are valid for REMOTE_HOST."""
    files = f'ca_file = "{cluster.ca_file}"\ntoken_file = "{cluster.kit}/root-token"\n'
    profile = folder / f"remote-{addresses[-1].rpartition(':')[2]}.toml"
    profile.write_text(f'addr = {list(addresses)}\nserver_name = "localhost"\n{files}')
    return profile


class HAProxy(Server):
    """One `listen` section with these lines. `bind` has the options of its port."""

    kind = "haproxy"
    needs = ("haproxy",)
    drops_root = False

    def __init__(self, *lines: str, bind: str = "") -> None:
        super().__init__()
        self.url = f"https://127.0.0.1:{self.port}"
        timeouts = [f"timeout {kind} 5m" for kind in ("connect", "client", "server")]
        head = ["global", "maxconn 200", "nbthread 1", "listen holdfast", f"bind 127.0.0.1:{self.port} {bind}"]
        (self.home / "haproxy.cfg").write_text("\n".join([*head, *timeouts, *lines, ""]))

    def command(self) -> list[str]:
        return [str(program("haproxy")), "-db", "-f", "haproxy.cfg"]


class ForwardProxy(socketserver.ThreadingTCPServer):
    """Connects every CONNECT request to one loopback port. It refuses with another `status` than 200, and hangs with 0."""

    daemon_threads = True
    request_queue_size = 512

    def __init__(self, target: str, source: str = "127.0.0.1", hosts: Collection[str] | None = None) -> None:
        """The target sees the loopback address `source`. With `hosts`, a request for any other name gets a 403."""
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.target, self.status = ("127.0.0.1", int(target.rpartition(":")[2])), 200
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.source = source
        self.hosts = hosts
        self.requests: list[str] = []
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def finish_request(self, request: Any, client_address: object) -> None:
        with contextlib.suppress(OSError):
            head = b""
            while not (self.status and head.endswith(b"\r\n\r\n")) and (chunk := request.recv(4096)):
                head += chunk
            self.requests.append(head.decode())
            is_allowed = self.hosts is None or any(head.startswith(f"CONNECT {host}:".encode()) for host in self.hosts)
            status = self.status if is_allowed else 403
            request.sendall(f"HTTP/1.1 {status} Status\r\n\r\n".encode())
            if status == 200:
                with socket.create_connection(self.target, source_address=(self.source, 0)) as node:
                    _relay(request, node)


def _relay(one: socket.socket, other: socket.socket) -> None:
    for side in (one, other):
        side.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    while True:
        for source in select.select([one, other], [], [])[0]:
            if not (chunk := source.recv(65536)):
                return
            (other if source is one else one).sendall(chunk)
