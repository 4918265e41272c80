"""Three nodes on this machine that can be killed, frozen, and held at a point of their work."""

import http.client
import json
import multiprocessing
import os
import ssl
import threading
import time
import urllib.parse
import uuid
from pathlib import Path
from typing import Any

import testkit

NODES = (1, 2, 3)
# How long one node has for an answer before another is asked.
ANSWER_SECONDS = 4.0


class Refused(Exception):
    """A node refused the request, or none answered in time."""


def tell(text: str) -> None:
    """Prints a line, with the name of the cluster that it is about."""
    print(f"{multiprocessing.current_process().name}: {text}", flush=True)


class Cluster(testkit.Cluster):
    """The nodes, and a client of all of them with the first token."""

    def __init__(self, programs: Path, home: Path, variables: dict[str, str], is_benchmark: bool) -> None:
        super().__init__(len(NODES), home=home, programs=programs, shipped_defaults=is_benchmark)
        self.token, self.context = self.root_token, ssl.create_default_context(cafile=self.ca_file)
        self.held_at = home / "hold"
        self.held_at.mkdir()
        # Each lane is a process with one cluster.
        os.environ.update(variables, HOLDFAST_HOLD=str(self.held_at))
        self.kept = threading.local()
        # The node that did not answer last is asked last.
        self.order = list(NODES)

    # Processes.

    def signal(self, node: int, signal: int) -> None:
        self.nodes[node].send_signal(signal)

    def leader(self) -> int:
        return int(self.ask("GET", "/cluster")["leader_id"])

    # Points at which nodes wait.

    def hold(self, point: str) -> None:
        """Makes tasks of the nodes wait at this point. Those that wait at another one go on."""
        self.let_go()
        (self.held_at / "next").write_text(point)
        (self.held_at / "next").rename(self.held_at / "point")

    def let_go(self) -> None:
        (self.held_at / "point").unlink(missing_ok=True)
        for sign in self.signs():
            sign.unlink()

    def signs(self) -> list[Path]:
        """The files of the tasks that wait."""
        return [sign for sign in self.held_at.iterdir() if sign.name not in ("point", "next")]

    def held(self) -> dict[str, int]:
        """The tasks that wait at the point, each with the number of its node."""
        nodes = {str(process.pid): node for node, process in self.nodes.items()}
        told = {sign.name: sign.read_text() for sign in self.signs()}
        return {name: nodes[process] for name, process in told.items() if process in nodes}

    # Requests.

    def ask(self, method: str, path: str, body: Any = None, only: int | None = None, seconds: float = 120.0) -> dict[str, Any]:
        """Asks one node after the other under one key, until there is an answer; with `only` that node alone, once."""
        key, deadline = str(uuid.uuid4()), time.monotonic() + seconds
        while time.monotonic() < deadline:
            for node in [only] if only else self.order:
                try:
                    status, answer = self.ask_once(node, method, path, body, key, seconds if only else ANSWER_SECONDS)
                except (OSError, http.client.HTTPException) as error:
                    if only:
                        raise Refused(f"node {node} did not answer: {error!r}") from error
                    self.order = [other for other in self.order if other != node] + [node]
                    continue
                if status < 400:
                    return answer
                if only or status not in (503, 504):
                    raise Refused(f"{method} {path}: {status} {answer.get('detail')}")
            time.sleep(0.05)
        raise Refused(f"{method} {path}: no node answers")

    def ask_once(self, node: int, method: str, path: str, body: Any, key: str, seconds: float) -> tuple[int, dict[str, Any]]:
        connections = self.kept.__dict__.setdefault("connections", {})
        connection = connections.pop(node, None)
        if connection is None:
            connection = http.client.HTTPSConnection(self.address(node), timeout=seconds, context=self.context)
        headers = {"authorization": f"Bearer {self.token}", "content-type": "application/json"}
        if method != "GET":
            headers["idempotency-key"] = key
        connection.request(method, "/api/v1" + urllib.parse.quote(path, safe="/?=&"), None if body is None else json.dumps(body), headers)
        answer = connection.getresponse()
        text = answer.read()
        # A connection that failed is not kept.
        connections[node] = connection
        return answer.status, json.loads(text) if text else {}

    def of(self, method: str, path: str, body: Any = None, **how: Any) -> dict[str, Any]:
        """As `ask`, in the environment of the drill."""
        return self.ask(method, f"/environments/production/{path}", body, **how)

    def value(self, path: str) -> dict[str, Any]:
        found = self.of("GET", f"secrets/{path}")
        return {**found["value"], "version": found["version"]["version"]}
