"""Real servers on loopback for tests, drills and benchmarks. It needs only the standard library.

Python imports this package, shell scripts source kit.sh, and the browser tests run `python3 -m testkit`.
"""

from .answers import is_answered
from .cluster import BUSY_MACHINE, Cluster, node_flags
from .company import Company, Person
from .fake_clock import FakeClock
from .guide import Guide
from .machine import Machine, accept_invitation
from .openbao import OpenBao
from .postgres import Postgres
from .processes import BIN, IS_DRILL, REPOSITORY, TIED, TOOLS, free_ports, until
from .regions import Regions
from .terminal import Terminal
from .totp import totp_code
from .witness import FakeWitness, LiteWitness

__all__ = [
    "BIN",
    "BUSY_MACHINE",
    "IS_DRILL",
    "REPOSITORY",
    "TIED",
    "TOOLS",
    "Cluster",
    "Company",
    "FakeClock",
    "FakeWitness",
    "Guide",
    "LiteWitness",
    "Machine",
    "OpenBao",
    "Person",
    "Postgres",
    "Regions",
    "Terminal",
    "accept_invitation",
    "free_ports",
    "is_answered",
    "node_flags",
    "totp_code",
    "until",
]
