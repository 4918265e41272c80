"""The contract as other languages use it: buf, and the Go and Node.js examples while the leader is killed.

GRPC_TOOLS=$(cluster-tests/testkit/install.sh grpc) python3 -m unittest discover -s cluster-tests/grpc
"""

import contextlib
import json
import os
import re
import select
import shutil
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from testkit import REPOSITORY, TIED, Cluster, until

TOOLS = Path(os.environ["GRPC_TOOLS"])
WRITES = 40
MAX_TTL_SECONDS = 24


class Relay(socketserver.ThreadingTCPServer):
    """Forwards connections to a node. While `flowing` is clear it drops the node's replies, and then closes the connection."""

    daemon_threads = True

    def __init__(self, address, flowing):
        super().__init__(("127.0.0.1", 0), None)
        self.node, self.flowing = address.split(":"), flowing
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def finish_request(self, client, _address):
        has_dropped = False
        with contextlib.suppress(OSError), socket.create_connection(self.node) as node:
            for end in (client, node):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while not (has_dropped and self.flowing.is_set()):
                for source in select.select([client, node], [], [], 0.05)[0]:
                    if not (data := source.recv(65536)):
                        return
                    if source is client:
                        node.sendall(data)
                    elif not (has_dropped := has_dropped or not self.flowing.is_set()):
                        client.sendall(data)


class Examples(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ("proto", "examples"):
            shutil.copytree(REPOSITORY / "proto" / folder, self.home / folder, ignore=shutil.ignore_patterns("node_modules"))
        self.variables = {
            "PATH": f"{TOOLS}/bin:{TOOLS}/usr/bin:{TOOLS}/node_modules/.bin:{os.environ['PATH']}",
            "HOME": str(self.home),
            # The Go libraries are Debian's, which are not modules. Its grpc-go retries only with GRPC_GO_RETRY.
            "GO111MODULE": "off",
            "GOPATH": f"{self.home}:{TOOLS}/usr/share/gocode",
            "GOCACHE": str(TOOLS / "go-cache"),
            "GRPC_GO_RETRY": "on",
        }

    def sh(self, line, folder):
        subprocess.run(["bash", "-ec", line], cwd=self.home / folder, env=self.variables, check=True)

    def test_the_contract_passes_buf_lint(self):
        self.sh("buf lint", "proto")

    def test_go(self):
        shutil.copytree(self.home / "examples/go", self.home / "src/example")
        self.sh('test -z "$(gofmt -l .)"; buf generate; go build', "src/example")
        self.survives_the_loss_of_the_leader(["./example"], "src/example")

    def test_node(self):
        (self.home / "node_modules").symlink_to(TOOLS / "node_modules")
        self.survives_the_loss_of_the_leader(["node", "main.js"], "examples/node")

    def start(self, command, folder, cluster, flowing):
        cluster.run("policy", "put", "example", "--allow", "development:example/*:read,list,create,update")
        cluster.run("machine", "create", "example", "--policy", "example", "--ttl", "15s", "--max-ttl", f"{MAX_TTL_SECONDS}s")
        login = json.loads(cluster.run("machine", "secret-id", "create", "example", "-o", "json"))
        (self.home / "secret-id").write_text(login["secret_id"])
        relays = [self.enterContext(Relay(cluster.address(node), flowing)) for node in cluster.ids]
        for relay in relays:
            self.addCleanup(relay.shutdown)
        self.variables.update(
            NODES=",".join(f"127.0.0.1:{relay.server_address[1]}" for relay in relays),
            CA_FILE=str(cluster.ca_file),
            SERVER_NAME="localhost",
            ROLE_ID=login["role_id"],
            SECRET_ID_FILE=str(self.home / "secret-id"),
        )
        streams = {"stdin": subprocess.PIPE, "stdout": self.enterContext((self.home / "output").open("w")), "bufsize": 0}
        example = self.enterContext(subprocess.Popen([*TIED, *command], cwd=self.home / folder, env=self.variables, **streams))
        self.addCleanup(example.kill)
        return example

    def survives_the_loss_of_the_leader(self, command, folder):
        cluster, flowing = self.enterContext(Cluster(3, shipped_defaults=True)), threading.Event()
        flowing.set()
        example = self.start(command, folder, cluster, flowing)

        def write(first, last):
            example.stdin.write(b"".join(b"x" * length + b"\n" for length in range(first, last + 1)))

        def printed(pattern):
            self.assertIsNone(example.poll(), "the example has exited")
            return re.findall(pattern, (self.home / "output").read_text())

        def recorded_writes():
            found = cluster.run("audit", "query", "--operation", "secret.put", "--actor", "machine/example", "-o", "json")
            return json.loads(found)["records"]

        write(1, 10)
        until("ten writes are done", lambda: printed("read 10 "))
        first_token_end = time.time() + MAX_TTL_SECONDS
        # The next write is applied, but neither its reply nor its event arrives before the leader dies.
        flowing.clear()
        write(11, WRITES - 1)
        until("the write is applied", lambda: len(recorded_writes()) > 10)
        cluster.kill(cluster.leader())
        self.assertEqual(len(printed("wrote")), 10)
        flowing.set()

        until("the token is renewed and replaced", lambda: printed("renewed") and len(printed("logged in")) > 1)
        until("the first token has expired", lambda: time.time() > first_token_end)
        write(WRITES, WRITES)
        until("the last write is read and seen", lambda: printed(f"read {WRITES} ") and printed(rf"\[{WRITES}\]"))
        for pattern in (r"wrote (\d+)", r"read (\d+) bytes", r"saw put example/message \[(\d+)\]"):
            self.assertEqual(list(map(int, printed(pattern))), list(range(1, WRITES + 1)), pattern)
