"""Secrets that must not change: their values do not log in, or log in as the administrator. Beside them one changes all the same."""

from changing import Login
from cluster import Cluster
from testkit import until
from systems import ADMINISTRATOR, ALONE, BY_HAND, FIRST, PASSWORD, System

# More than the rotations that are tried in a system that is away.
WRONG = 12
# Rotations that were held up while the system was asked whether it answers begin within a minute.
CHANGED_SECONDS = 150


def rotate(cluster: Cluster, systems: list[System]) -> list[str]:
    (system,) = systems
    logins = {f"wrong/{at}": (ALONE, "never-set") for at in range(WRONG)}
    # With another password for the administrator, nothing would change in this system any more.
    logins["wrong/administrator"] = (ADMINISTRATOR, PASSWORD)
    for path, (user, password) in logins.items():
        cluster.of("PUT", f"secrets/{path}", {"value": {"username": user, "password": password}})
        cluster.of("PUT", "schedules", {"path": path, "every": "never", "connection": system.kind, "strategy": "graceful"})
    right = Login(cluster, system, "right", (FIRST,), BY_HAND)
    cluster.of("POST", "rotations", {"paths": list(logins)})

    def have_failed() -> bool:
        rotations = cluster.of("GET", "rotations?folder=wrong")["rotations"]
        return [rotation["state"] for rotation in rotations] == ["failed"] * len(logins)

    until("all that must not change have failed", have_failed, CHANGED_SECONDS, pause=1)
    cluster.of("POST", "rotations", {"paths": [right.path]})
    until("the value that logs in has changed", lambda: bool(cluster.value(right.path)["version"] == 2), CHANGED_SECONDS, pause=1)
    return right.faults(2)
