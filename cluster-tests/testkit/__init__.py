"""Real servers on loopback for tests, drills and benchmarks. It needs only the standard library.

Python imports this package, shell scripts source kit.sh, and the browser tests run `python3 -m testkit`.
"""

from .cluster import Cluster, node_flags
from .openbao import OpenBao
from .postgres import Postgres
from .processes import BIN, REPOSITORY, TIED, TOOLS, free_ports, until
from .regions import Regions
from .witness import FakeWitness, LiteWitness

__all__ = [
    "BIN",
    "REPOSITORY",
    "TIED",
    "TOOLS",
    "Cluster",
    "FakeWitness",
    "LiteWitness",
    "OpenBao",
    "Postgres",
    "Regions",
    "free_ports",
    "node_flags",
    "until",
]
