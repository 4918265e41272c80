"""The calls whose work count.py counts. Field numbers are those of proto/proto/holdfast/v1."""

import itertools
import json
import os
import secrets
from collections.abc import Callable
from typing import NamedTuple

import testkit
from count_client import Client, field, find_field
from count_clock import Clock

VALUE_BYTES = 1024
BATCH = 32
ENVIRONMENT = field(1, "development")


class Caller:
    """Calls one node with the token of a machine that has one policy."""

    def __init__(self, cluster: testkit.Cluster, node: int, clock: Clock) -> None:
        cluster.run("policy", "put", "count", "--allow", "development:*:read,create,update")
        cluster.run("machine", "create", "count", "--policy", "count")
        issued = json.loads(cluster.run("machine", "secret-id", "create", "count", "-o", "json"))
        self._login = field(1, issued["role_id"]) + field(2, issued["secret_id"])
        self._client = Client(cluster.address(node), cluster.ca_file, clock)
        self._token = find_field(self._client.call("Login/Machine", self._login), 1).decode()
        self._root_token = cluster.root_token
        self._numbers = itertools.count()
        self._stored = {f"stored/{number:06}": os.urandom(VALUE_BYTES) for number in range(BATCH)}
        self._transact(self._stored)

    def read(self) -> None:
        path = f"stored/{next(self._numbers) % BATCH:06}"
        self._expect([path], self._call("Secrets/Get", field(2, path)))

    def read_batch(self) -> None:
        self._expect(list(self._stored), self._call("Secrets/GetMany", *(field(2, field(1, path)) for path in self._stored)))

    def write(self) -> None:
        self._call("Secrets/Put", field(2, self._new_path()), field(3, field(1, os.urandom(VALUE_BYTES))))

    def write_password(self) -> None:
        """Fields are searched for credentials, while binary data is only hashed."""
        fields = {"host": "db.example.com", "username": "shop", "password": secrets.token_urlsafe(24)}
        entries = (field(1, field(1, name), field(2, json.dumps(text))) for name, text in fields.items())
        self._call("Secrets/Put", field(2, self._new_path()), field(3, field(2, *entries)))

    def write_batch(self) -> None:
        self._transact({self._new_path(): os.urandom(VALUE_BYTES) for _ in range(BATCH)})

    def login(self) -> None:
        self._client.call("Login/Machine", self._login)

    def leader(self) -> int:
        return find_field(self._client.call("Cluster/Status", b"", self._root_token), 3)[0]

    def _transact(self, values: dict[str, bytes]) -> None:
        items = (field(2, field(1, path), field(3, field(1, field(1, value)))) for path, value in values.items())
        self._call("Secrets/Transact", *items)

    def _new_path(self) -> str:
        return f"new/{next(self._numbers):06}"

    def _call(self, method: str, *fields: bytes) -> bytes:
        return self._client.call(method, ENVIRONMENT + b"".join(fields), self._token)

    def _expect(self, paths: list[str], response: bytes) -> None:
        if not all(self._stored[path] in response for path in paths):
            raise RuntimeError("a read did not return the stored value")


class Workload(NamedTuple):
    call: Callable[[Caller], None]
    # Counts are divided by the values of one call.
    values: int = 1


WORKLOADS = {
    "read": Workload(Caller.read),
    "read-batch": Workload(Caller.read_batch, BATCH),
    "write": Workload(Caller.write),
    "write-password": Workload(Caller.write_password),
    "write-batch": Workload(Caller.write_batch, BATCH),
    "login": Workload(Caller.login),
}
