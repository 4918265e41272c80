"""Secrets that change in the drill, each with what has to hold of it once its change has ended."""

import ssl
import uuid
from pathlib import Path
from typing import Any

from cluster import Cluster, Refused
from systems import ADMINISTRATOR, ALONE, BY_HAND, FIRST, PASSWORD, System

GRACE_MS = 1000
# Values before the newest that are tried.
OLDER_MAX = 4


class Changing:
    """A secret with a schedule that waits for somebody to ask."""

    def __init__(self, cluster: Cluster, path: str, value: dict[str, str], schedule: dict[str, Any]) -> None:
        self.cluster, self.path = cluster, path
        cluster.of("PUT", f"secrets/{path}", {"value": value})
        waiting = {"path": path, "every": "never", "strategy": "graceful", "grace_ms_min": GRACE_MS, "grace_ms_max": GRACE_MS}
        cluster.of("PUT", "schedules", waiting | schedule)
        # The version that it had at the last look.
        self.version: int = cluster.value(path)["version"]

    def sign(self) -> str:
        """The file that a node leaves where it waits with this secret."""
        return self.path.replace("/", "-")

    def faults(self, version: int) -> list[str]:
        """What is wrong with it, which should be at this version."""
        value = self.cluster.value(self.path)
        self.version = value.pop("version")
        is_other = [] if self.version == version else [f"{self.path} is at v{self.version}, not v{version}"]
        return is_other + self.faults_of(value)

    def faults_of(self, value: dict[str, str]) -> list[str]:
        raise NotImplementedError


class Login(Changing):
    """What logs in to an outside system: as one user, or as two that take turns."""

    def __init__(self, cluster: Cluster, system: System, path: str, users: tuple[str, ...], password: str) -> None:
        self.system, self.users = system, users
        # What its values were, the newest last.
        self.known = [(users[0], password)]
        strategy = "two-users" if self.takes_turns else "graceful"
        value = {"username": users[0], "password": password}
        super().__init__(cluster, path, value, {"connection": system.kind, "strategy": strategy})

    @property
    def takes_turns(self) -> bool:
        return len(self.users) > 1

    def put_by_hand(self) -> None:
        """Somebody writes another password for the user that the value names."""
        user, _ = self.known[-1]
        self.cluster.of("PUT", f"secrets/{self.path}", {"value": {"username": user, "password": f"by-hand-{uuid.uuid4()}"}})

    def faults_of(self, value: dict[str, str]) -> list[str]:
        """One password logs in, and readers have it."""
        login, faults = (value["username"], value["password"]), []
        if not self.system.logs_in(*login):
            faults.append(f"the value of {self.path} does not log in")
        if login not in self.known:
            self.known.append(login)
        if (users := [user for user in self.users if self.system.is_open(user)]) != [login[0]]:
            faults.append(f"{users} can log in, and the value of {self.path} names {login[0]} alone")
        older = [known for known in self.known[-OLDER_MAX:] if known != login]
        if any(self.system.logs_in(*known) for known in older):
            faults.append(f"an older value of {self.path} still logs in")
        return faults


class Drawn(Changing):
    """A value that no outside system has to accept."""

    def __init__(self, cluster: Cluster, generator: dict[str, Any], fields: tuple[str, ...]) -> None:
        self.known: list[dict[str, str]] = []
        super().__init__(cluster, f"drawn/{generator['kind']}", dict.fromkeys(fields, BY_HAND), {"generator": generator})

    def faults_of(self, value: dict[str, str]) -> list[str]:
        faults = []
        if BY_HAND in value.values() or any(known.items() & value.items() for known in self.known):
            faults.append(f"something in the value of {self.path} is not new")
        # The authority of a certificate stays the same.
        self.known.append({name: text for name, text in value.items() if name != "ca"})
        if "certificate" in value and not belong_together(self.cluster.home, value["certificate"], value["private_key"]):
            faults.append(f"the key of {self.path} is not that of its certificate")
        if self.is_readable(self.version - 1):
            faults.append(f"the version before the newest of {self.path} is still readable")
        return faults

    def is_readable(self, version: int) -> bool:
        try:
            self.cluster.of("GET", f"secrets/{self.path}?version={version}")
        except Refused:
            return False
        return True


def belong_together(home: Path, certificate: str, key: str) -> bool:
    pair = home / "pair.pem"
    pair.write_text(f"{certificate}\n{key}")
    try:
        ssl.create_default_context().load_cert_chain(pair)
    except ssl.SSLError:
        return False
    return True


def users(cluster: Cluster, systems: list[System]) -> list[Changing]:
    """Users of each system: one alone, and two that take turns."""
    each = [(system, names) for system in systems for names in ((ALONE,), (FIRST, f"{FIRST}_next"))]
    return [Login(cluster, system, f"users/{system.kind}-{names[0]}", names, BY_HAND) for system, names in each]


def own(cluster: Cluster, systems: list[System]) -> list[Changing]:
    """Whom the cluster itself logs in as, and a value of each kind that it can draw."""
    kit = cluster.home / "kit"
    authority = {"certificate": (kit / "ca.pem").read_text(), "private_key": (kit / "ca.key").read_text()}
    cluster.of("PUT", "secrets/drawn/ca", {"value": authority})
    of_authority = {"ca": "drawn/ca", "names": ["drill.example.org"], "valid_days": 30}
    return [
        *(Login(cluster, system, f"admin/{system.kind}", (ADMINISTRATOR,), PASSWORD) for system in systems),
        Drawn(cluster, {"kind": "password", "length": 20}, ("password",)),
        Drawn(cluster, {"kind": "token", "prefix": "drill_", "alphabet": "hex"}, ("token",)),
        Drawn(cluster, {"kind": "ssh-key", "names": ["drill"]}, ("private_key", "public_key")),
        Drawn(cluster, {"kind": "tls", **of_authority}, ("private_key", "certificate")),
    ]
