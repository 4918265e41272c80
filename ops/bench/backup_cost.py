"""Compares writes with and without the continuous backup. Run it with backup-cost.sh."""

import json
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path
from typing import NamedTuple

sys.path.append(str(Path(__file__).resolve().parents[2] / "cluster-tests"))
import testkit

COST_PERCENT_MAX = 5
UNSAVED_SECONDS_MAX = 10
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Run(NamedTuple):
    writes_per_second: float
    cpu_us_per_write: float
    unsaved_seconds: float


class Cluster(testkit.Cluster):
    def __init__(self, home: Path, *settings: str) -> None:
        super().__init__(3, f"backup.to={home}/backups", *settings, home=home, shipped_defaults=True)
        self.health_ports = dict(zip(self.ids, testkit.free_ports(3), strict=True))

    def command(self, node: int) -> list[str]:
        return [*super().command(node), f"--set=listen.health=127.0.0.1:{self.health_ports[node]}"]

    def metric(self, name: str) -> list[float]:
        """The values of all series that start with `name`, on all nodes."""
        values: list[float] = []
        for port in self.health_ports.values():
            with HTTP.open(f"http://127.0.0.1:{port}/metrics") as answer:
                values += [float(line.split()[-1]) for line in answer if line.startswith(name.encode())]
        return values

    def cpu_us(self) -> int:
        """User and system time of all nodes, which Linux reports in hundredths of a second."""
        stats = [Path(f"/proc/{node.pid}/stat").read_text().rsplit(")", 1)[1].split() for node in self.nodes.values()]
        return sum(int(stat[11]) + int(stat[12]) for stat in stats) * 10_000


def measure(seconds: int, is_continuous: bool) -> Run:
    settings = [] if is_continuous else ["backup.continuous_every_ms=0"]
    with tempfile.TemporaryDirectory() as home, (cluster := Cluster(Path(home), *settings)):
        cluster.run("snapshot", "save")
        figures, cpu_before, unsaved = cluster.home / "figures.json", cluster.cpu_us(), 0.0
        load = ["--only=writes", "--in-flight=64", "--rounds=1", "--policies=0", f"--seconds={seconds}", f"--json={figures}"]
        command = [str(testkit.BIN / "ops-bench"), f"--attach={cluster.profile}", *load]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as bench:
            while bench.poll() is None:
                time.sleep(1)
                unsaved = max([unsaved, *cluster.metric("holdfast_backup_unsaved_seconds")])
        row = json.loads(figures.read_text())["cases"][0]
        if row["errors"] or any(cluster.home.glob("backups/continuous/*/*.entry")) != is_continuous:
            sys.exit(f"writes failed, or the continuous backup did not run as configured: {row}")
        writes = sum(cluster.metric('holdfast_operations_total{operation="secret.put"'))
        return Run(row["per_second"], (cluster.cpu_us() - cpu_before) / writes, unsaved)


def main(seconds: int = 30, pairs: int = 6) -> int:
    costs: list[float] = []
    cpu_costs: list[float] = []
    unsaved = 0.0
    for pair in range(pairs):
        # The order alternates, so that a machine that slows down favours neither side.
        runs = {is_continuous: measure(seconds, is_continuous) for is_continuous in [pair % 2 == 0, pair % 2 == 1]}
        print(f"without: {runs[False]}\nwith:    {runs[True]}", flush=True)
        costs.append(100 * (1 - runs[True].writes_per_second / runs[False].writes_per_second))
        cpu_costs.append(100 * (runs[True].cpu_us_per_write / runs[False].cpu_us_per_write - 1))
        unsaved = max(unsaved, runs[True].unsaved_seconds)
    for name, values in [("throughput lost", costs), ("additional CPU per write", cpu_costs)]:
        print(f"{name}: median {statistics.median(values):.1f} %, from {min(values):.1f} to {max(values):.1f} %")
    print(f"oldest unsaved change: {unsaved:.1f} s")
    return int(statistics.median(costs) > COST_PERCENT_MAX or unsaved > UNSAVED_SECONDS_MAX)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
