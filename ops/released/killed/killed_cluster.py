"""The cluster that make.py archives and the tests start: the roles of its nodes, what its clients saw, and its REST API."""

import fcntl
import http.client
import json
import ssl
import tarfile
import time
from collections.abc import Generator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any, TypedDict

from testkit import BUSY_MACHINE, Cluster, until

ARCHIVE = Path(__file__).with_name("0.5.0.tar.gz")
# Of five voters, these three were the last majority. Only the leader has the uncommitted tail of the log.
LEADER = 1
FOLLOWERS = (2, 3)
# The others have purged the entries that this node lacks.
LAGGING = 4
# Its disk is lost, but it is still a voter.
DEAD = 5
SURVIVORS = (LEADER, *FOLLOWERS, LAGGING)
ENVIRONMENT = "/api/v1/environments/staging"
# In one request.
READS_MAX = 256


class Write(TypedDict):
    path: str
    version: int
    value: str


class History(TypedDict):
    """What the clients of the killed cluster saw."""

    killed_at_s: int
    level: int
    # The last audit head that a client received, as RECORD:HEX.
    head: str
    # By the number of their audit record.
    acknowledged: dict[str, Write]
    # Never acknowledged, and in the leader's log only.
    tail: list[Write]


class Unavailable(Exception):
    """A node gave no answer, so a write may or may not have happened."""


class KilledCluster(Cluster):
    """The nodes of `home`/kit, except for the dead one."""

    def __init__(self, home: Path, programs: Path) -> None:
        super().__init__(len(SURVIVORS), home=home, programs=programs)
        self.base_settings = [*BUSY_MACHINE, "storage.segment_bytes=262144", "replication.entries_kept=1"]
        # The profile also names the dead node.
        self.variables["HOLDFAST_ADDR"] = ",".join(self.addresses)

    def request(self, node: int, path: str, body: object = None, method: str = "GET") -> str:
        """One attempt, with the root token. It costs a small part of what starting the command line does."""
        headers = {"Authorization": f"Bearer {self.root_token}", "Content-Type": "application/json"}
        tls = ssl.create_default_context(cafile=self.ca_file)
        try:
            with closing(http.client.HTTPSConnection(self.address(node), context=tls, timeout=60)) as connection:
                connection.request(method, path, None if body is None else json.dumps(body), headers)
                response = connection.getresponse()
                text = response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            raise Unavailable(repr(error)) from error
        if response.status in (503, 504):
            raise Unavailable(text)
        assert response.status < 300, f"node {node}: {method} {path}: {text}"
        return text

    def call(self, node: int, path: str, body: object = None, method: str = "GET") -> list[Any]:
        """The JSON lines of the answer. It waits for a node that is starting, and for an election."""
        failures: list[Unavailable] = []

        def attempt() -> list[str]:
            assert self.nodes[node].poll() is None, f"node {node} has exited"
            try:
                return [self.request(node, path, body, method)]
            except Unavailable as failure:
                failures.append(failure)
                return []

        try:
            (text,) = until(f"node {node} answers {method} {path}", attempt, seconds=180, pause=0.1)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{failures[-1:]}\n{self.log(node).read_text()[-3000:]}") from None
        return [json.loads(line) for line in text.splitlines()]

    def status(self, node: int) -> dict[str, Any]:
        return self.call(node, "/api/v1/cluster")[0]

    def records(self, node: int, operation: str) -> list[dict[str, Any]]:
        # A node answers from its own audit log. After a snapshot, it fetches the earlier records in the background.
        until(f"node {node} has the whole audit log", lambda: self.status(node)["journal_first_seq"] == 1)
        return self.call(node, f"/api/v1/audit/records?operation={operation}&oldest_first=true")

    def levels(self, node: int) -> list[int]:
        """Each feature level that the cluster has had."""
        return [record["version"] for record in self.records(node, "level.raised")]

    def stored(self, node: int, writes: list[Write]) -> list[Write]:
        """Those of these writes whose value the node returns."""
        items = [{"path": write["path"], "version": write["version"]} for write in writes]
        values: list[object] = []
        for first in range(0, len(items), READS_MAX):
            (answer,) = self.call(node, f"{ENVIRONMENT}/read", {"items": items[first : first + READS_MAX]}, "POST")
            values += [result.get("found", {}).get("value") for result in answer["results"]]
        return [write for write, value in zip(writes, values, strict=True) if value == write["value"]]


@contextmanager
def reserved_ports() -> Generator[None]:
    """The members' addresses are part of the stored data, so two runs take turns."""
    with open(__file__) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def unpack(archive: Path, home: Path, programs: Path) -> tuple[KilledCluster, History]:
    """No node runs yet."""
    with tarfile.open(archive) as files:
        files.extractall(home)
    history: History = json.loads((home / "history.json").read_text())
    cluster = KilledCluster(home, programs)
    # The CA is valid for ten years, but the nodes' certificates only for one.
    cluster.run("kit", "--out", cluster.kit, "--renew", program="holdfastd")
    # A debug build continues at the time of the kill, so that the age of the archive changes nothing.
    offset_ms = (history["killed_at_s"] - int(time.time())) * 1000
    cluster.node_variables = {node: {"HOLDFAST_CLOCK_OFFSET_MS": str(offset_ms)} for node in SURVIVORS}
    return cluster, history
