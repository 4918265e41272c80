"""Accounts on rotation targets. Each knows how its credential is stored, whether one works, and how its target fails."""

import json
import secrets
from dataclasses import dataclass

from support import Json, RotatingCluster
from testkit import Postgres
from vendors import ROTATOR_ACTIONS, SIGNING_KEY, Iam, KeyWebhook

Value = Json | str


class FailingWebhook(KeyWebhook):
    def __init__(self) -> None:
        super().__init__()
        self.refused_step = ""
        # These keys work for applications, but fail Holdfast's test.
        self.untestable: set[str] = set()

    def reply(self, timestamp: str, signature: str, body: bytes) -> tuple[int, bytes]:
        request = json.loads(body)
        if request["step"] == self.refused_step:
            return 409, b'{"error": "the vendor is down for maintenance"}'
        if request["step"] == "test" and request["key"] in self.untestable:
            return 200, b'{"works": false}'
        return super().reply(timestamp, signature, body)


@dataclass(repr=False)
class Targets:
    postgres: Postgres
    iam: Iam
    webhook: FailingWebhook

    def connect(self, cluster: RotatingCluster) -> None:
        password = secrets.token_hex(16)
        self.postgres.owner(f"CREATE ROLE rotator LOGIN CREATEROLE PASSWORD '{password}'; GRANT pg_signal_backend TO rotator")
        for kind, address, admin in (
            ("postgres", f"127.0.0.1:{self.postgres.port}", {"username": "rotator", "password": password}),
            ("aws-iam", self.iam.url, self.iam.rotator),
            ("key-webhook", self.webhook.url, {"password": SIGNING_KEY}),
        ):
            cluster.put(f"admin/{kind}", admin)
            cluster.run("connection", "put", kind, "--kind", kind, "--address", address, "--no-tls", f"--admin=admin/{kind}")

    def recover(self) -> None:
        self.postgres.owner("ALTER ROLE rotator LOGIN")
        self.iam.allow("rotator", ROTATOR_ACTIONS)
        self.webhook.refused_step = ""
        self.webhook.untestable.clear()


class Account:
    """Without a `connection`, Holdfast does not manage the credential."""

    kind = ""
    connection = ""
    field = "password"
    failures: tuple[str, ...] = ()
    # Where a leader can be held and killed.
    rotation_steps: tuple[str, ...] = ()

    def __init__(self, targets: Targets, folder: str) -> None:
        self.targets, self.user, self.path = targets, f"{folder}_{self.kind}", f"{folder}/{self.kind}"
        self.place = f"production:{self.path}"

    def create(self) -> list[str]:
        """Creates the account, and returns the flags that its schedule needs."""
        return []

    def issue(self) -> Value | None:
        """A new working value that a person gets from the target, if it has room for one."""
        raise NotImplementedError

    def works(self, value: Value) -> bool:
        raise NotImplementedError

    def fail(self, failure: str) -> None:
        raise NotImplementedError

    def credential(self, value: Value) -> str:
        return value if isinstance(value, str) else value[self.field]


class DatabaseUser(Account):
    kind, connection, failures = "db", "postgres", ("login",)
    rotation_steps = ("setting", "set", "tested", "finished")

    def create(self) -> list[str]:
        self.targets.postgres.owner(f"CREATE ROLE {self.user} LOGIN; GRANT {self.user} TO rotator WITH ADMIN OPTION")
        return []

    def issue(self) -> Value:
        password = secrets.token_hex(16)
        self.targets.postgres.owner(f"ALTER ROLE {self.user} LOGIN PASSWORD '{password}'")
        return {"username": self.user, "password": password, "host": "db.example.test"}

    def works(self, value: Value) -> bool:
        assert isinstance(value, dict)
        return self.targets.postgres.logs_in(value["username"], value["password"])

    def fail(self, failure: str) -> None:
        sessions = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'rotator'"
        self.targets.postgres.owner(f"ALTER ROLE rotator NOLOGIN; {sessions}")


class TwoDatabaseUsers(DatabaseUser):
    kind = "pair"

    def create(self) -> list[str]:
        return [*super().create(), "--strategy=two-users"]


class IamUser(Account):
    kind, connection, field = "aws", "aws-iam", "secret_access_key"
    failures = ("iam:CreateAccessKey", "iam:DeleteAccessKey")
    rotation_steps = ("key recorded", "revoking", "revoked")

    def create(self) -> list[str]:
        self.targets.iam.owner.create_user(UserName=self.user)
        return [f"--user={self.user}"]

    def issue(self) -> Value | None:
        iam = self.targets.iam
        try:
            return iam.create_key(self.user)
        except iam.owner.exceptions.LimitExceededException:
            return None

    def works(self, value: Value) -> bool:
        assert isinstance(value, dict)
        return self.targets.iam.works(self.user, value)

    def fail(self, failure: str) -> None:
        self.targets.iam.allow("rotator", [action for action in ROTATOR_ACTIONS if action != failure])


class UnmanagedKey(Account):
    kind, field = "entered", "api_key"

    def issue(self) -> Value:
        return {"api_key": self.targets.webhook.create_key(self.path), "host": "api.example.test"}

    def works(self, value: Value) -> bool:
        return self.targets.webhook.works(self.credential(value))


class VendorKey(UnmanagedKey):
    kind, connection, failures = "vendor", "key-webhook", ("issue", "test", "revoke")
    rotation_steps = ("issued", "key recorded", "revoking", "revoked")

    def fail(self, failure: str) -> None:
        self.targets.webhook.refused_step = failure


class GeneratedValue(Account):
    """It has no target, so it matters only while a secret contains it."""

    kind = "generated"

    def issue(self) -> Value:
        return secrets.token_hex(16)

    def works(self, value: Value) -> bool:
        return False
