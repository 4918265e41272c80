"""Real servers for tests and benchmarks, and a TCP relay that breaks connections to them."""

import contextlib
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import holdfast
from holdfast.local import find_server


def eventually(condition: Callable[[], object], seconds: float = 30) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"not true within {seconds} s"
        time.sleep(0.01)


class Cluster:
    """One process for each node."""

    def __init__(self, directory: Path, size: int, settings: Sequence[str] = ()) -> None:
        with contextlib.ExitStack() as stack:
            ports = [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(2 * size)]
        plans = [f"--node=id={n + 1},zone=z{n},client=127.0.0.1:{ports[n]},peer=127.0.0.1:{ports[size + n]}" for n in range(size)]
        self.kit = directory / "kit"
        subprocess.run([find_server(), "kit", "--out", self.kit, *plans], check=True, capture_output=True)
        self.profile = self.kit / "client.toml"
        self.ca_file = self.kit / "ca.pem"
        self.root_token = (self.kit / "root-token").read_text().strip()
        self.addresses = [f"https://127.0.0.1:{port}" for port in ports[:size]]
        self._settings = [f"--set={setting}" for setting in ("log.level=error", *settings)]
        self._nodes: dict[int, subprocess.Popen[bytes]] = {}

    def __enter__(self) -> "Cluster":
        try:
            for node in range(1, len(self.addresses) + 1):
                command = [find_server(), "server", "--config", self.kit / f"node{node}/holdfast.toml", *self._settings]
                self._nodes[node] = subprocess.Popen(command, stdout=subprocess.DEVNULL)
            for address in self.addresses:
                with holdfast.Client(address, profile=self.profile, timeout=60) as client:
                    eventually(lambda client=client: client.health().ready)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for node in list(self._nodes):
            self.kill(node)

    def leader(self) -> int:
        with holdfast.Client(profile=self.profile) as client:
            status: dict[str, Any] = client.request("GET", "/cluster")
        return status["leader_id"]

    def kill(self, node: int) -> None:
        process = self._nodes.pop(node)
        process.kill()
        process.wait()


class Relay:
    """Forwards TCP to one node. TLS passes through it unchanged."""

    def __init__(self, address: str) -> None:
        self.is_down = False
        self.drops_next_response = False
        self._target = ("127.0.0.1", int(address.rpartition(":")[2]))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets: list[socket.socket] = []
        self.address = f"https://127.0.0.1:{self._listener.getsockname()[1]}"
        self._acceptor = threading.Thread(target=self._accept, daemon=True)
        self._acceptor.start()

    def cut(self) -> None:
        self.is_down = True
        _shut_down(*self._sockets)

    def close(self) -> None:
        _shut_down(self._listener)
        self._acceptor.join()
        self.cut()
        for one in (self._listener, *self._sockets):
            one.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near = self._listener.accept()[0]
                if self.is_down:
                    near.close()
                    continue
                far = socket.create_connection(self._target)
                self._sockets += [near, far]
                threading.Thread(target=self._copy, args=(near, far, False), daemon=True).start()
                threading.Thread(target=self._copy, args=(far, near, True), daemon=True).start()

    def _copy(self, source: socket.socket, sink: socket.socket, is_response: bool) -> None:
        with contextlib.suppress(OSError):
            while chunk := source.recv(65536):
                if is_response and self.drops_next_response:
                    self.drops_next_response = False
                    break
                sink.sendall(chunk)
        _shut_down(source, sink)


def _shut_down(*sockets: socket.socket) -> None:
    for one in sockets:
        with contextlib.suppress(OSError):
            one.shutdown(socket.SHUT_RDWR)
