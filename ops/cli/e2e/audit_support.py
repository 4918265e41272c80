"""What the tests of audit streams and of the audit backup share."""

import contextlib
import http.client
import json
import ssl

from harness import Cluster, testkit, until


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
        super().__init__(size, "backup.to=$HOME/backups", "journal.stream_directory=$HOME/streams", *settings)
        self.backups, self.stream_directory = self.home / "backups", self.home / "streams"


class RestoredCluster(testkit.Cluster):
    """New nodes, restored from another cluster's backups as the manual describes. They take over, or are a test copy."""

    def __init__(self, lost, seal, size, *flags):
        super().__init__(size, first=11, flags=["--around", seal])
        if not {"--test-copy", "--without-sinks"} & set(flags):
            flags = ("--take-over", *flags)
        restore = ["restore", "--config", self.config(11), "--from", lost.backups, "--kit", self.kit, *flags]
        self.summary = self.run(*restore, "--token-file", self.kit / "root-token", program="holdfastd")
        self.start()


class Api:
    """One HTTPS connection to one node, with the root token."""

    def __init__(self, cluster, node):
        self.token, context = cluster.root_token, ssl.create_default_context(cafile=cluster.ca_file)
        self.connection = http.client.HTTPSConnection(cluster.address(node), context=context, timeout=60)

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

        def answer():
            with contextlib.suppress(OSError, http.client.HTTPException, AssertionError):
                return self.call("GET", "/api/v1/audit/head")

        return until("the node answers", answer)
