"""What starting any process needs: its program, free ports, and a way to wait for it."""

import fcntl
import os
import random
import shutil
import socket
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

T = TypeVar("T")
REPOSITORY = Path(__file__).resolve().parents[2]
TARGET = REPOSITORY / os.environ.get("CARGO_TARGET_DIR", "target")
TOOLS = TARGET / "tools"
BIN = Path(os.environ.get("HOLDFAST_BIN") or TARGET / "debug").resolve()
# Set by the phases `drills` and `decade`: long tests run, and others take their long form.
IS_DRILL = bool(os.environ.get("HOLDFAST_DRILLS"))
# Set by ops/coverage. Without it, an instrumented program writes its profile into the working directory.
COVERAGE_VARIABLES = {name: value for name, value in os.environ.items() if name == "LLVM_PROFILE_FILE"}
# Before a command: its process is killed when the thread that started it ends, in whatever way.
TIED = ("setpriv", "--pdeathsig", "KILL")
# Above Linux's ports for outgoing connections, one of which could take the port of a restarting node.
PORTS = range(61_000, 65_536)


def program(name: str) -> str | None:
    """A program of a package, wherever the distribution has put it."""
    folders = sorted(Path("/usr/lib/postgresql").glob("*/bin"), reverse=True)
    return shutil.which(name, path=os.pathsep.join([os.environ.get("PATH", ""), "/usr/sbin", *map(str, folders)]))


def until(what: str, is_so: Callable[[], T], seconds: float = 90.0, pause: float = 0.05) -> T:
    """Polls until the result is true, and returns it. A poll often starts a program, so they get rarer during a long wait."""
    began = time.monotonic()
    while not (result := is_so()):
        waited = time.monotonic() - began
        assert waited < seconds, f"not within {seconds:.0f} s: {what}"
        time.sleep(max(pause, min(waited / 5, 10 * pause, 1)))
    return result


def free_ports(count: int) -> list[int]:
    """Consecutive ports. A user's processes share a counter, so none gets a port that another is about to bind."""
    path = Path(tempfile.gettempdir(), f"holdfast-test-ports-{os.getuid()}")
    with open(os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600), "r+") as counter:
        fcntl.flock(counter, fcntl.LOCK_EX)
        start = int(counter.read() or random.choice(PORTS))
        for first in [*range(start, PORTS.stop - count), *PORTS[:-count]]:
            ports = list(range(first, first + count))
            try:
                for port in ports:
                    socket.create_server(("127.0.0.1", port)).close()
            except OSError:
                continue
            counter.seek(0)
            counter.write(str(first + count))
            return ports
    raise OSError(f"no {count} consecutive ports are free in {PORTS}")
