"""A cluster whose rotations can be watched and held at a step."""

import json
import ssl
import subprocess
import threading
from collections.abc import Generator
from contextlib import AbstractContextManager, contextmanager
from http.client import HTTPException, HTTPSConnection
from typing import Any

from testkit import BUSY_MACHINE, Cluster, until
from testkit.cluster import SHORT_SEGMENTS
from testkit.company.people import PASSWORD

Json = dict[str, Any]


class RotatingCluster(Cluster):
    """Its commands run in `production`."""

    def __init__(self, size: int) -> None:
        # Failover needs the shipped timeouts, but not the shipped password hash or segment size.
        cheap_hashes = [setting for setting in BUSY_MACHINE if setting.startswith("login.")]
        super().__init__(size, SHORT_SEGMENTS, *cheap_hashes, shipped_defaults=True)
        self.held = self.home / "held"
        self.held.mkdir()
        # On one machine, a new leader need not wait 19 seconds for what the old one has sent.
        variables = {"HOLDFAST_HOLD": str(self.held), "HOLDFAST_FAULT": "rotation: nothing arrives late"}
        self.node_variables = dict.fromkeys(self.ids, variables)
        self._tls = ssl.create_default_context(cafile=self.ca_file)
        # By thread and node.
        self._connections: dict[tuple[int, int], HTTPSConnection] = {}
        self.variables["HOLDFAST_ENV"] = "production"

    def stop(self) -> None:
        super().stop()
        for connection in list(self._connections.values()):
            connection.close()

    def attempt(self, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Runs a command that may fail, and confirms its prompts."""
        return subprocess.run(["holdfast", *arguments, "--yes"], env=self.variables, input=stdin, capture_output=True, text=True)

    def log_in(self, name: str, policy: str) -> str:
        """Creates a user, and returns the flag that runs a command as them."""
        token = self.home / f"{name}.token"
        self.run("user", "create", name, "--policy", policy, "--password-file=-", stdin=PASSWORD)
        self.run("login", name, "--password-file=-", "--out", token, stdin=PASSWORD)
        return f"--token-file={token}"

    def put(self, path: str, value: Json | str, *flags: str) -> None:
        if isinstance(value, str):
            self.run("put", path, "-", *flags, stdin=value)
        else:
            self.run("put", path, "-", "--json", *flags, stdin=json.dumps(value))

    def get(self, route: str, environment: str = "production") -> Json:
        """Asks the running nodes in turn, until one answers."""
        target = f"/api/v1/environments/{environment}/{route}"

        def answer() -> Json:
            for node in list(self.nodes):
                connection = self._connection(node)
                try:
                    connection.request("GET", target, headers={"authorization": f"Bearer {self.root_token}"})
                    response = connection.getresponse()
                    body = response.read()
                except (OSError, HTTPException):
                    connection.close()
                    continue
                if response.status == 200:
                    return json.loads(body)
            return {}

        return until(f"a node answers {route}", answer)

    def status(self, path: str) -> Json:
        return self.get(f"rotations?folder={path}")["rotations"][0]

    def wait_for_version(self, path: str, version: int) -> None:
        """Waits until the rotation that makes this version has revoked the old key."""

        def has_ended() -> bool:
            status = self.status(path)
            return status["state"] == "waiting" and int(status["version"]) == version

        until(f"{path} is at v{version}", has_ended, pause=0.15)

    def wait_for_failure(self, path: str, state: str = "failed", count: int = 1) -> str:
        def failure() -> str:
            status = self.status(path)
            return status["last_failure"] if status["state"] == state and status["failures"] >= count else ""

        return until(f"the rotation of {path} has failed {count} times, and its state is {state}", failure, pause=0.15)

    def rotate(self, path: str, *flags: str) -> None:
        self.run("rotate", "now", path, "--yes", *flags)

    def holding_an_unrecorded_key(self, path: str, *flags: str) -> AbstractContextManager[None]:
        return self.holding("rotation: issued", path, *flags)

    @contextmanager
    def holding(self, step: str, path: str, *flags: str) -> Generator[None, None, None]:
        """Starts a rotation, and holds the leader at this step."""
        point = self.held / "point"
        point.write_text(step)
        try:
            self.rotate(path, *flags)
            until(step, (self.held / path.replace("/", "-")).exists)
            yield
        finally:
            point.unlink()

    def kill_leader_with_an_unrecorded_key(self, path: str) -> None:
        leader = self.leader()
        with self.holding_an_unrecorded_key(path):
            self.kill(leader)

    def written(self) -> str:
        """All that operators and auditors get to see."""
        audit, alerts = self.run("audit", "query", "--limit", "1000", "-o", "json"), self.run("alert", "list", "-o", "json")
        return audit + alerts + "".join(self.log(node).read_text() for node in self.ids)

    def _connection(self, node: int) -> HTTPSConnection:
        """It stays open, because a TLS handshake costs more than a poll. After it was closed, it connects again by itself."""
        key = threading.get_ident(), node
        if key not in self._connections:
            self._connections[key] = HTTPSConnection(self.address(node), context=self._tls, timeout=30)
        return self._connections[key]
