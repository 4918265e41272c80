"""What the tests of audit streams and of the audit backup share."""

import atexit
import http.client
import json
import shutil
import ssl
import subprocess
import tempfile
from pathlib import Path

import tomllib
from harness import BIN, TIED, Cluster, free_ports, until


def json_lines(text):
    return [json.loads(line) for line in text.splitlines()]


def assert_complete(records, first, last):
    """Checks that records `first` to `last` arrived in order, and that repeats are identical. Returns the repeats."""
    seen = {}
    for record in records:
        assert first <= record["seq"] <= first + len(seen), f"record {record['seq']} arrived before {first + len(seen)}"
        assert seen.setdefault(record["seq"], record) == record, f"record {record['seq']} arrived in two forms"
    assert first + len(seen) > last, f"records {first + len(seen)} to {last} did not arrive"
    return len(records) - len(seen)


class ConfiguredCluster(Cluster):
    """A cluster with a backup location, a directory for file streams, and these settings."""

    def __init__(self, size, *settings):
        self.settings = settings
        super().__init__(size)

    @property
    def stream_directory(self):
        return self.home / "streams"

    @property
    def backups(self):
        return self.home / "backups"

    def address(self, node):
        return tomllib.loads((self.home / f"kit/node{node}/holdfast.toml").read_text())["listen"]["client"]

    def own_settings(self):
        return [f"backup.to={self.backups}", f"journal.stream_directory={self.stream_directory}", *self.settings]

    def start(self):
        for node in set(self.ids) - self.nodes.keys():
            command = [*TIED, BIN / "holdfastd", "server", "--config", self.home / f"kit/node{node}/holdfast.toml"]
            with (self.home / f"node{node}.log").open("ab") as log:
                settings = [f"--set={setting}" for setting in self.own_settings()]
                self.nodes[node] = subprocess.Popen([*command, *settings], stdout=log, stderr=log)
        super().start()


class RestoredCluster(ConfiguredCluster):
    """New nodes, restored from another cluster's backups as the manual describes it. They have no `backup.to`."""

    def __init__(self, lost, seal, size, *flags):
        self.ids, self.nodes = range(11, 11 + size), {}
        self.home = Path(tempfile.mkdtemp(prefix="holdfast-e2e-"))
        atexit.register(shutil.rmtree, self.home)
        atexit.register(self.kill, *self.ids)
        kit, ports = self.home / "kit", free_ports(2 * size)
        plans = [f"--node=id={n},zone=z{n},client=127.0.0.1:{ports.pop()},peer=127.0.0.1:{ports.pop()}" for n in self.ids]
        subprocess.run([BIN / "holdfastd", "kit", "--out", kit, "--around", seal, *plans], check=True, capture_output=True)
        restore = ["restore", "--config", kit / "node11/holdfast.toml", "--from", lost.backups, "--kit", kit, *flags]
        done = subprocess.run([BIN / "holdfastd", *restore, "--token-file", kit / "root-token"], capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        self.summary = done.stdout
        self.variables = {**lost.variables, "HOLDFAST_CONFIG": str(kit / "client.toml")}
        self.start()

    def own_settings(self):
        return []


class Api:
    """One HTTPS connection to one node, with the root token."""

    def __init__(self, cluster, node):
        kit = cluster.home / "kit"
        address = cluster.address(node)
        self.token = (kit / "root-token").read_text().strip()
        self.connection = http.client.HTTPSConnection(
            address, context=ssl.create_default_context(cafile=kit / "ca.pem"), timeout=60
        )

    def close(self):
        self.connection.close()

    def call(self, method, path, body=None, expect=200, user_agent="tests"):
        headers = {"authorization": f"Bearer {self.token}", "user-agent": user_agent, "content-type": "application/json"}
        try:
            self.connection.request(method, path, body and json.dumps(body), headers)
            response = self.connection.getresponse()
            text = response.read().decode()
        except (OSError, http.client.HTTPException):
            self.close()
            raise
        assert response.status == expect, f"{method} {path}: {response.status} {text}"
        return json.loads(text) if text else None

    def head(self):
        """The node's journal head. It waits until the node answers."""
        heads = []

        def answers():
            try:
                heads.append(self.call("GET", "/api/v1/audit/head"))
            except (OSError, http.client.HTTPException, AssertionError):
                return False
            return True

        until("the node answers", answers)
        return heads[0]
