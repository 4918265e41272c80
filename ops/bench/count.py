"""Counts the work of three nodes per read, write and login, and compares two builds.

One caller makes one gRPC call at a time to a follower. Values have 1 KiB, except in write-password. Writes create secrets.
A single call pays for a whole Raft round. The batch workloads have 32 values per call, and are reported per value.

Counts hardly depend on the machine's speed or load. The nodes run under Callgrind with one worker thread each, and their clock
stands still during the calls. It then advances by 10 s, in which they do the work that they have deferred. The counts of the
next 10 s, which are idle, are subtracted.

Instructions are those in user space, on Valgrind's processor, which has no AVX-512 or SHA extensions. Allocations are calls of
mimalloc and malloc, and need a build with symbols. A write to a peer socket can hold several Raft messages.

The total instructions of two runs agree within 2 %. System calls vary by a few per call, because threads compete for locks.
"""

import argparse
import json
import math
import shutil
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "cluster-tests"))
import testkit
from count_clock import Clock
from count_report import ROLES, Counts, Results, combine, print_table, ratios
from count_valgrind import Valgrind, read_profile
from count_workloads import WORKLOADS, Caller

# Longer than the 5 s for which a node buffers values, and a multiple of the periods of most timers.
WINDOW_MS = 10_000
WARMUP_CALLS = 2
# A batch takes about as long as this many single calls, so there are fewer of them.
CALLS_PER_BATCH = 5
# With more, the writes of a run would cause a snapshot.
CALLS_MAX = 500
# Per call. Every node sends at least one message, but subtracting the idle work leaves some noise.
PEER_WRITES_MIN = 0.25
SETTINGS = (
    "replication.heartbeat_ms=1000",
    "replication.election_min_ms=3000",
    "replication.election_max_ms=4000",
    "scrub.bytes_per_second=0",
    "scrub.state_check_ms=0",
)
VARIABLES = {
    "TOKIO_WORKER_THREADS": "1",
    # Valgrind counts `rep movsb` and `rep stosb` once per byte.
    "GLIBC_TUNABLES": "glibc.cpu.x86_rep_movsb_threshold=0x7fffffff:glibc.cpu.x86_rep_stosb_threshold=0x7fffffff",
}


class CountedCluster(testkit.Cluster):
    def __init__(self, programs: Path, home: Path) -> None:
        super().__init__(3, *SETTINGS, home=home, programs=programs, shipped_defaults=True)
        self.clock = Clock(home, lambda: [process.pid for process in list(self.nodes.values())])
        self.counters = {node: Valgrind(home / f"node{node}") for node in self.ids}
        self.node_variables = dict.fromkeys(self.ids, VARIABLES | self.clock.variables)

    def command(self, node: int) -> list[str]:
        return [*testkit.TIED, *self.counters[node].command(), *super().command(node)[len(testkit.TIED) :]]


class Run:
    """The measurements of one build."""

    def __init__(self, cluster: CountedCluster, keep: Path | None) -> None:
        self._cluster = cluster
        self._keep = keep
        with cluster.clock.running():
            cluster.start()
            self._leader = cluster.leader()
            answering, other = (node for node in cluster.ids if node != self._leader)
            self._caller = Caller(cluster, answering, cluster.clock)
        self._roles = dict(zip(ROLES, (answering, self._leader, other), strict=True))
        cluster.counters[answering].read_trace()
        self._client_socket = cluster.counters[answering].last_accepted

    def measure(self, names: list[str], calls: int) -> Results:
        for counter in self._cluster.counters.values():
            counter.instrument()
        self._window("warm-up", names * WARMUP_CALLS)
        results: Results = {}
        for name in names:
            values = WORKLOADS[name].values
            repeats = calls if values == 1 else math.ceil(calls / CALLS_PER_BATCH)
            busy = self._window(name, [name] * repeats)
            # Measured each time, because periodic checks cost more as secrets are added.
            idle = self._window(f"{name}-idle", [])
            share = 1 / (repeats * values)
            roles = {role: combine((share, busy[role]), (-share, idle[role])) for role in ROLES}
            for role, counts in roles.items():
                if counts.peer_socket_writes * values < PEER_WRITES_MIN:
                    raise RuntimeError(f"the node '{role}' did not answer each {name}, so its counts are too low. Run it again")
            results[name] = {"total": combine(*((1, counts) for counts in roles.values())), **roles}
        if self._caller.leader() != self._leader:
            raise RuntimeError("the leader changed during the run")
        return results

    def _window(self, title: str, workloads: list[str]) -> dict[str, Counts]:
        print(f"{self._cluster.programs}: {title}", file=sys.stderr, flush=True)
        with self._cluster.clock.paused():
            for name in workloads:
                WORKLOADS[name].call(self._caller)
                # Otherwise a node that lags would handle several calls at once.
                self._cluster.clock.wait_until_asleep()
                # A call at the same instant as the previous one would wait for a timer.
                self._cluster.clock.tick(microseconds=1)
        self._cluster.clock.advance(WINDOW_MS)
        return {role: self._collect(title, role) for role in ROLES}

    def _collect(self, title: str, role: str) -> Counts:
        counter = self._cluster.counters[self._roles[role]]
        trace = counter.read_trace()
        if role == "answering":
            del trace.socket_writes[self._client_socket]
        dump = counter.dump()
        if self._keep:
            self._keep.mkdir(parents=True, exist_ok=True)
            stem = self._keep / f"{title}.{role.replace(' ', '-')}"
            shutil.copy(dump, f"{stem}.callgrind")
            Path(f"{stem}.syscalls").write_text("".join(f"{count} {name}\n" for name, count in trace.system_calls.most_common()))
        return Counts(*read_profile(dump), trace.system_calls.total(), trace.socket_writes.total())


def count(programs: Path, names: list[str], calls: int, keep: Path | None) -> Results:
    with tempfile.TemporaryDirectory(prefix="holdfast-count-") as home:
        cluster = CountedCluster(programs, Path(home))
        try:
            return Run(cluster, keep).measure(names, calls)
        except (RuntimeError, OSError, AssertionError) as error:
            logs = "".join(cluster.log(node).read_text()[-1000:] for node in cluster.nodes)
            sys.exit(f"{logs}error: {error}")
        finally:
            cluster.stop()


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("count.sh", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("old", type=Path, metavar="OLD", help="a folder with holdfastd and holdfast")
    parser.add_argument("new", type=Path, metavar="NEW", nargs="?", help="another one, to compare with OLD")
    parser.add_argument("--only", default=",".join(WORKLOADS), metavar="NAME,…", help="workloads (default: %(default)s)")
    parser.add_argument(
        "--calls", type=int, default=100, metavar="N", help=f"1 to {CALLS_MAX}, a fifth for batches (default: 100)"
    )
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write the counts to this file")
    parser.add_argument(
        "--keep", type=Path, metavar="DIR", help="keep the profiles for callgrind_annotate in DIR/old and DIR/new"
    )
    arguments = parser.parse_args()
    arguments.only = list(dict.fromkeys(arguments.only.split(",")))
    if unknown := [name for name in arguments.only if name not in WORKLOADS]:
        parser.error(f'unknown workload "{unknown[0]}"; choose from {", ".join(WORKLOADS)}')
    if not 1 <= arguments.calls <= CALLS_MAX:
        parser.error(f"--calls must be between 1 and {CALLS_MAX}")
    if arguments.json and not arguments.json.parent.is_dir():
        parser.error(f"--json: the folder {arguments.json.parent} does not exist")
    for folder in filter(None, (arguments.old, arguments.new)):
        if not all((folder / program).is_file() for program in ("holdfastd", "holdfast")):
            parser.error(f"{folder} must contain holdfastd and holdfast")
    if missing := [program for program in ("valgrind", "vgdb", "cc") if not shutil.which(program)]:
        parser.error(f"{missing[0]} is not installed. On Debian, run: apt-get install valgrind gcc")
    return arguments


def main() -> None:
    arguments = parse_arguments()
    builds: dict[str, Results] = {}
    for build in ("old", "new") if arguments.new else ("old",):
        programs: Path = getattr(arguments, build).resolve()
        builds[build] = count(programs, arguments.only, arguments.calls, arguments.keep and arguments.keep / build)
        print_table(f"{programs}: per value or login, with --calls {arguments.calls}", builds[build])
    if arguments.new:
        print_table("NEW ÷ OLD", ratios(builds["old"], builds["new"]), (".3f",) * len(Counts._fields))
    if arguments.json:
        document = {
            build: {name: {role: counts._asdict() for role, counts in roles.items()} for name, roles in results.items()}
            for build, results in builds.items()
        }
        arguments.json.write_text(json.dumps({"calls": arguments.calls, **document}, indent=2) + "\n")


if __name__ == "__main__":
    main()
