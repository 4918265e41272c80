"""Secrets that change by themselves, and users for a while, under everything that can go wrong. See rotation.sh.

usage: rotation PROGRAMS [PART...] [--at-once COUNT] [--rotations COUNT] [--kill-every COUNT] [--secrets COUNT]
                [--systems KIND,…] [--only EXPRESSION]
"""

import argparse
import os
import re
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import application
import changing
import crowd
import guests
import lanes
import neighbours
import restored
import rotators
from changing import Changing
from cluster import Cluster, tell
from lanes import Lane, Work
from systems import ADMINISTRATOR, ALL, PASSWORD, Postgres, System, Webhook

SHORT = "short"
PARTS = ("rotators", "guests", "application", "crowd", SHORT)
USUAL = ("rotators", "guests", "application")
# Tells nodes of a debug build that nothing arrives late at an outside system, so that a new leader need not wait for that. This is true where
# processes are killed. Nodes of cells in which processes stand still do not get it.
NOTHING_LATE = {"HOLDFAST_FAULT": "rotation: nothing arrives late"}


def connect(cluster: Cluster, systems: list[System]) -> None:
    for system in systems:
        system.start()
        system.prepare()
        cluster.of("PUT", f"secrets/admin/{system.kind}", {"value": {"username": ADMINISTRATOR, "password": PASSWORD}})
        cluster.of("PUT", f"connections/{system.kind}", system.connection())


def walk(drill: Any, cells: list[Any]) -> list[str]:
    """Runs cell after cell, and says how each went."""
    for number, cell in enumerate(cells, 1):
        began, known = time.monotonic(), len(drill.findings)
        drill.run(cell)
        found = drill.findings[known:]
        tell(f"{number}/{len(cells)} {cell}: {'; '.join(found) or 'well'} ({time.monotonic() - began:.0f} s)")
    findings: list[str] = drill.findings
    return findings


def read() -> argparse.Namespace:
    """Reads the arguments, and refuses those that would try nothing."""
    parser = argparse.ArgumentParser(prog="rotation.sh")
    parser.add_argument("programs", type=Path)
    parser.add_argument("parts", nargs="*", default=USUAL, metavar="PART", help=", ".join(PARTS))
    parser.add_argument("--at-once", type=int, default=2 * (os.cpu_count() or 1), help="clusters that work side by side")
    parser.add_argument("--rotations", type=int, default=100)
    parser.add_argument("--kill-every", type=int, default=25, help="rotations under load; 0 for a release build, where nobody is held")
    parser.add_argument("--secrets", type=int, default=10_000)
    parser.add_argument("--systems", default=",".join(system.kind for system in ALL), help="outside systems that are tried")
    parser.add_argument("--only", default="", help="cells that this regular expression finds")
    options = parser.parse_args()
    options.systems = options.systems.split(",")
    for what, named, known in (("part", options.parts, PARTS), ("system", options.systems, [system.kind for system in ALL])):
        if unknown := set(named) - set(known):
            parser.error(f"there is no {what} {', '.join(sorted(unknown))}: use {', '.join(known)}")
    if options.at_once < 1:
        parser.error("--at-once 0 does nothing: use 1 or more")
    return options


def of_rotators(options: argparse.Namespace, systems: list[type[System]]) -> Iterator[Lane]:
    """Rotations held at their steps. Cells for users are the most, and are done by two clusters."""

    def of(cells: list[rotators.Cell], secrets: Callable[[Cluster, list[System]], list[Changing]]) -> Work:
        return lambda cluster, here: walk(rotators.Drill(cluster, here, secrets(cluster, here)), cells)

    def chosen(cells: list[rotators.Cell]) -> list[rotators.Cell]:
        return [cell for cell in cells if re.search(options.only, str(cell))]

    many, late, own = chosen(rotators.of_users()), chosen(rotators.of_late()), chosen(rotators.of_own())
    if late:
        yield Lane("late arrivals", 40, systems, of(late, changing.users))
    for name, half in (("users, one half", many[::2]), ("users, other half", many[1::2])):
        if half:
            yield Lane(name, 40, systems, of(half, changing.users), NOTHING_LATE)
    if own:
        # The key of a webhook does not change by itself.
        administrated = [system for system in systems if system is not Webhook]
        yield Lane("administrators and values", 40, administrated, of(own, changing.own), NOTHING_LATE)
    if re.search(options.only, "wrong values"):
        yield Lane("wrong values", 10, systems[:1], neighbours.rotate, NOTHING_LATE)
    if re.search(options.only, "restored") and Postgres in systems:
        yield Lane("restored", 10, [Postgres], restored.rotate, NOTHING_LATE)


def planned(options: argparse.Namespace, here: list[type[System]]) -> Iterator[Lane]:
    """What each cluster does. Those that wait the most come first."""
    cells = [cell for cell in guests.cells() if re.search(options.only, str(cell))]
    if "guests" in options.parts and here and cells:
        yield Lane("guests", 30, here, lambda cluster, systems: walk(guests.Drill(cluster, systems), cells))
    if "rotators" in options.parts and here:
        yield from of_rotators(options, here)

    def under_load(rotations: int, kill_every: int, grace_ms: int) -> Work:
        def work(cluster: Cluster, systems: list[System]) -> list[str]:
            (server,) = systems
            assert isinstance(server, Postgres)
            return application.rotate(cluster, server, rotations, kill_every, grace_ms)

        return work

    if "application" in options.parts and Postgres in here:
        yield Lane("application", 20, [Postgres], under_load(options.rotations, options.kill_every, 2000), NOTHING_LATE)
    if SHORT in options.parts and Postgres in here:
        yield Lane(SHORT, 10, [Postgres], under_load(5, 3, 1000), NOTHING_LATE)
    if "crowd" in options.parts:
        yield Lane("crowd", 30, [], lambda cluster, _: crowd.run(cluster, options.secrets), is_alone=True)


def too_late(*_: object) -> None:
    raise TimeoutError("it takes longer than it may")


def drive(options: argparse.Namespace, lane: Lane) -> None:
    """Starts the cluster of a lane and the systems that it needs, has it work, and stops all of them."""
    signal.signal(signal.SIGALRM, too_late)
    signal.alarm(lane.minutes_max * 60)
    home = Path(tempfile.mkdtemp(prefix="holdfast-rotation-"))
    cluster = Cluster(options.programs, home, lane.variables, is_benchmark=lane.is_alone)
    systems: list[System] = []
    try:
        cluster.start()
        systems += [system(cluster.ca_file) for system in lane.systems]
        connect(cluster, systems)
        findings = lane.work(cluster, systems)
    except BaseException:
        tell(f"the logs are in {home}")
        raise
    finally:
        signal.alarm(0)
        cluster.stop()
        for system in systems:
            system.remove()
    for finding in findings:
        tell(f"FOUND: {finding}")
    if findings:
        tell(f"the logs are in {home}")
        sys.exit(1)
    shutil.rmtree(home)


def main() -> int:
    options = read()
    wanted = [Postgres] if set(options.parts) <= {SHORT, "application", "crowd"} else ALL
    wanted = [system for system in wanted if system.kind in options.systems and options.parts != ["crowd"]]
    missing = [system for system in wanted if not system.is_installed()]
    for system in missing:
        print(f"NOT CHECKED: {system.kind}, because {' or '.join(system.needs)} is not here", flush=True)
    work = list(planned(options, [system for system in wanted if system not in missing]))
    if not work and not missing:
        print("error: --only finds no cell of these parts", file=sys.stderr)
        return 2
    for lane in work:
        print(f"{lane.name}: {lane.minutes_max} minutes at most", flush=True)
    # Ends this program by an exception, so that it stops all that it started.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    is_well = lanes.run(work, options.at_once, lambda lane: drive(options, lane))
    # In CI, a system that is not installed is a fault.
    return 0 if is_well and not (missing and os.environ.get("CI") == "true") else 1


if __name__ == "__main__":
    sys.exit(main())
