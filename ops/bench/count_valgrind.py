"""Runs a node under Callgrind for count.py, and reads what it has counted."""

import re
import subprocess
from collections import Counter
from pathlib import Path
from typing import NamedTuple

# The entry points of mimalloc, which Rust code uses, and of the C library's allocator.
ALLOCATOR = re.compile(r"mi_(malloc|zalloc|realloc)(_aligned)?|mi_w[mz]alloc_small|malloc|calloc|realloc")
SYSTEM_CALL = re.compile(r"SYSCALL\[\d+,(\d+)\]\(\d+\) (?:\.\.\. \[async\] --> (\w+)\((\w+)\)|(?:sys_)?(\w+) ?(?:\( ?(\d+))?)")
SOCKET_WRITES = ("write", "writev", "sendto", "sendmsg")


class Profile(NamedTuple):
    instructions: int
    # None if the program has no symbols.
    allocations: int | None


class Trace(NamedTuple):
    system_calls: Counter[str]
    # By file descriptor.
    socket_writes: Counter[int]


class Valgrind:
    """The counters of one node. Its files begin with `prefix`."""

    def __init__(self, prefix: Path) -> None:
        self._profile = prefix.with_suffix(".callgrind")
        self._trace = prefix.with_suffix(".trace")
        self._pipes = f"--vgdb-prefix={prefix}.vgdb"
        self._dumps = 0
        self._trace_offset = 0
        self._sockets: set[int] = set()
        self._accepting: set[str] = set()
        self._repeating: set[str] = set()
        self.last_accepted = -1

    def command(self) -> list[str]:
        files = [f"--callgrind-out-file={self._profile}", f"--log-file={self._trace}", self._pipes]
        return ["valgrind", "--tool=callgrind", "--instr-atstart=no", "--trace-syscalls=yes", "--vgdb-poll=50", *files]

    def instrument(self) -> None:
        self._send("instrumentation", "on")

    def dump(self) -> Path:
        """Writes the profile since the previous dump."""
        self._send("dump")
        self._dumps += 1
        return Path(f"{self._profile}.{self._dumps}")

    def read_trace(self) -> Trace:
        """The system calls since the previous call."""
        with self._trace.open("rb") as file:
            file.seek(self._trace_offset)
            lines = file.read().rpartition(b"\n")[0]
        self._trace_offset += len(lines)
        trace = Trace(Counter(), Counter())
        for thread, outcome, result, name, argument in SYSTEM_CALL.findall(lines.decode(errors="replace")):
            if outcome:
                self._finish(thread, outcome, result)
            else:
                self._begin(trace, thread, name, int(argument or -1))
        return trace

    def _begin(self, trace: Trace, thread: str, name: str, descriptor: int) -> None:
        # count_clock.c marks the waits that it repeats.
        if name == "getppid":
            return self._repeating.add(thread)
        if thread in self._repeating:
            return self._repeating.remove(thread)
        trace.system_calls[name] += 1
        if name == "accept4":
            self._accepting.add(thread)
        elif name == "connect":
            self._sockets.add(descriptor)
        elif name == "close":
            self._sockets.discard(descriptor)
        elif name in SOCKET_WRITES and descriptor in self._sockets:
            trace.socket_writes[descriptor] += 1

    def _finish(self, thread: str, outcome: str, result: str) -> None:
        if thread in self._accepting and outcome == "Success":
            self.last_accepted = int(result, 16)
            self._sockets.add(self.last_accepted)
        self._accepting.discard(thread)

    def _send(self, *command: str) -> None:
        # Without ptrace, which a node forbids. Valgrind polls for the command.
        subprocess.run(["vgdb", self._pipes, "--max-invoke-ms=0", *command], check=True, capture_output=True, timeout=120)


def read_profile(path: Path) -> Profile:
    """See https://valgrind.org/docs/manual/cl-format.html. A function's name appears only at the first use of its number."""
    text = path.read_text(errors="replace")
    names: dict[str, str] = dict(re.findall(r"(?m)^c?fn=\((\d+)\) ([^'\n]+)", text))
    allocators = {number for number, name in names.items() if ALLOCATOR.fullmatch(name)}
    allocations = 0
    caller = callee = ""
    for key, number in re.findall(r"(?m)^(fn|cfn|calls)=\(?(\d+)", text):
        if key == "fn":
            caller = number
        elif key == "cfn":
            callee = number
        elif callee in allocators and caller not in allocators and not names[caller].startswith(("mi_", "_mi_")):
            allocations += int(number)
    instructions = int(re.findall(r"(?m)^totals: (\d+)", text)[0])
    return Profile(instructions, allocations if "mi_malloc" in names.values() else None)
