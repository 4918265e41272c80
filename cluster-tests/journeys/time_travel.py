"""Moves the clock of a running cluster."""

import json
import subprocess

from testkit import Cluster, FakeClock, until


def set_clock(clock: FakeClock, cluster: Cluster, days: float) -> None:
    """Returns when every node has accepted the new time, and has a certificate that is valid then."""
    clock.set(days)
    for address in cluster.addresses:
        until(f"{address} is on day {days}", lambda address=address: _has_followed(cluster, address), pause=0.7)


def _has_followed(cluster: Cluster, address: str) -> bool:
    command = ["curl", "-sf", "--max-time", "10", "--cacert", str(cluster.ca_file), f"{address}/v1/sys/health?standbyok=true"]
    done = subprocess.run(command, env=cluster.variables, capture_output=True)
    return done.returncode == 0 and abs(json.loads(done.stdout)["server_time_utc"] - FakeClock.now()) < 60
