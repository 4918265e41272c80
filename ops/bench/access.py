#!/usr/bin/env python3
"""Measures questions about past access on a large journal. access.sh starts the node and runs this.

access.py KIT NODE_PID RECORDS LOGINS
"""

import json
import resource
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from load import Connection, fill
from proofs import audit, memory_mib, wait_until_idle

TEAMS = 16
MACHINES = 10 * TEAMS
ROUNDS = 20
SECRET = "development:team-0/service-0/password"


def put_policies(connection: Connection, shift: int) -> None:
    for team in range(TEAMS):
        rule = {"environment": "development", "path": f"team-{(team - shift) % TEAMS}/*", "capabilities": ["read"]}
        connection.send("PUT", f"/policies/team-{team}", {"rules": [rule]})


def create_machine(connection: Connection, number: int) -> dict[str, str]:
    grants = {"policies": [f"team-{number % TEAMS}"], "ttl_ms": 5_000}
    role_id = connection.call("POST", "/machines", {"name": f"m{number}", "grants": grants})["role_id"]
    return {"role_id": role_id, "secret_id": connection.call("POST", f"/machines/m{number}/secret-ids", {})["secret_id"]}


def write_history(kit: Path, records: int, logins: int) -> int:
    """Each round gives every folder to another team. Its logins are spread among its reads."""
    connection = Connection(kit)
    put_policies(connection, 0)
    machines = [create_machine(connection, number) for number in range(MACHINES)]

    def log_in(first: int) -> None:
        own = Connection(kit)
        for number in range(first, logins // ROUNDS, 4):
            own.send("POST", "/login/machine", machines[number % MACHINES])

    written, began = 0, time.monotonic()
    with ThreadPoolExecutor(4) as pool:
        for number in range(1, ROUNDS + 1):
            put_policies(Connection(kit), number)
            running = pool.map(log_in, range(4))
            written = fill(kit, records * number // ROUNDS)
            list(running)
            print(f"round {number} of {ROUNDS}: {written:,} records after {time.monotonic() - began:.0f} s", file=sys.stderr)
    return written


def measure(pid: str, question: list[str], expected: range) -> bool:
    Path(f"/proc/{pid}/clear_refs").write_text("5")  # resets the peak of its memory
    began = time.monotonic()
    answer = json.loads(audit(*question, "-o", "json"))
    took = time.monotonic() - began
    memory = memory_mib(pid, "VmHWM") + resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss / 1024
    names = {entry["name"] for entry in answer["entries"]} - {"root"}
    is_right = answer["coverage"]["complete"] and names == {f"machine/m{number}" for number in expected}
    print(f"audit {' '.join(question)}: {'right' if is_right else 'WRONG'}")
    print(f"  {took:.1f} s (limit 30 s); {memory:.0f} MiB for the whole node and the command (limit 1,024 MiB)")
    return is_right and took < 30 and memory < 1024


def main(kit: Path, pid: str, records: int, logins: int) -> bool:
    began = time.monotonic()
    print(f"wrote {write_history(kit, records, logins):,} records with {logins:,} logins in {time.monotonic() - began:.0f} s")
    # The latest time is the most expensive one.
    then = json.loads(audit("access", SECRET, "-o", "json"))["coverage"]["to"]
    wait_until_idle(pid)
    put_policies(Connection(kit), 0)
    results = [
        measure(pid, ["access", SECRET, "--at", then], range(ROUNDS % TEAMS, MACHINES, TEAMS)),
        measure(pid, ["inventory", "--at", then], range(MACHINES)),
        measure(pid, ["access", SECRET, "--until", then], range(MACHINES)),
    ]
    reports = Connection(kit).send("GET", f"/audit/access?at={then}").count(b'"progress"')
    print(f"a replay reports its progress {reports} times")
    return all(results) and reports > 2


if __name__ == "__main__":
    sys.exit(not main(Path(sys.argv[1]), sys.argv[2], int(sys.argv[3]), int(sys.argv[4])))
