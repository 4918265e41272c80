#!/usr/bin/env python3
"""Rehearses the loss of a region on six temporary nodes, with the commands of ops/docs/operate/region-loss.md as written.

Each node has its own /etc/holdfast and /var/lib/holdfast below a temporary directory. Each command is interrupted once.

HOLDFAST_BIN names the directory with holdfast and holdfastd (default: target/debug).
"""

import argparse
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
import testkit

RUNBOOK = testkit.Guide("operate/region-loss.md")
COMMANDS_MAX = 3


class Cluster(testkit.Cluster):
    """Installs each node before its first start, as install.md does."""

    def machine(self, node: int) -> Path:
        return self.home / f"machine{node}"

    def config(self, node: int) -> Path:
        return self.machine(node) / "etc/holdfast/holdfast.toml" if self.machine(node).exists() else super().config(node)

    def command(self, node: int) -> list[str]:
        if not self.machine(node).exists():
            self._install(node)
        return super().command(node)

    def _install(self, node: int) -> None:
        etc, data = self.machine(node) / "etc/holdfast", self.machine(node) / "var/lib/holdfast"
        shutil.copytree(self.config(node).parent, etc)
        data.parent.mkdir(parents=True)
        (etc / "data").rename(data)
        backups = self.home / ("backups-east" if node <= 3 else "backups-west")
        settings = self.config(node).read_text().replace('data = "data"', f'data = "{data}"')
        self.config(node).write_text(settings.replace("[backup]", f'[backup]\nto = "{backups}"'))


class Operator:
    """Runs the runbook's lines, and notes which commands they use."""

    def __init__(self, cluster: Cluster, is_stepped: bool) -> None:
        self.cluster, self.is_stepped = cluster, is_stepped
        self.commands: set[str] = set()

    def attempt(self, line: str, node: int = 1) -> subprocess.CompletedProcess[str]:
        print(f"\n$ {line}", flush=True)
        if self.is_stepped:
            input("Press Enter to run it.")
        cluster = self.cluster
        command = ["sh", "-uc", line.replace("/etc/", f"{cluster.machine(node)}/etc/")]
        seal, variables = cluster.config(1).with_name("seal.key").read_text(), cluster.variables | {"HOLDFAST_OUTPUT": "table"}
        done = subprocess.run(command, cwd=cluster.home, env=variables, input=seal, stdout=subprocess.PIPE, text=True)
        print(done.stdout, end="", flush=True)
        return done

    def run(self, line: str, node: int = 1) -> str:
        self.commands.update(re.findall(r'holdfastd?(?: --addr "\S+")?((?: [a-z]+)+)', line))
        done = self.attempt(line, node)
        expect(done.returncode == 0, f"the command exited with {done.returncode}")
        return done.stdout


def rehearse(regions: testkit.Regions, operator: Operator) -> None:
    cluster = operator.cluster
    preview, promote, rejoin, switch = "".join(RUNBOOK.blocks("Promote") + RUNBOOK.blocks("Fail back")).splitlines()
    cluster.variables.update(EAST=regions.addresses(regions.primary), WEST=regions.addresses(regions.standbys), HOLDFAST_YES="1")
    wait_until_in_sync(cluster)
    cluster.run("put", "app/replicated", "-", "-e", "production", stdin="kept")
    cluster.wait(*regions.standbys)
    print("\n== The link fails. The isolated primary accepts one more write.")
    regions.link.cut()
    cluster.run("put", "app/unreplicated", "-", "-e", "production", stdin="lost")
    regions.use(regions.standbys)
    testkit.until("health leads to the runbook", lambda: "region-loss.md" in cluster.indicator("quorum", 4)["says"])
    operator.run(preview)
    expect(operator.attempt(f"{promote} --wait 1ms").returncode != 0, "the promotion was not interrupted")
    operator.run(promote)

    print("\n== The link returns. Node 3 is stopped, and the others stay up.")
    regions.link.reconnect()
    cluster.wait_fenced(*regions.primary)
    cluster.kill(3)
    # Only a debug build has this fault. With a release build, the next command repeats a finished one.
    operator.attempt(f"HOLDFAST_FAULT='rejoin: moved aside' {rejoin}")
    listed = [operator.run(rejoin, node) for node in regions.primary]
    expect("verified records" in listed[0], "the repeated command does not show the branch")
    expect("app/unreplicated" in listed[-1], "the last write of the old side is not listed")
    cluster.launch(3)
    cluster.wait(*regions.primary)
    operator.run(rejoin)
    wait_until_in_sync(cluster)
    operator.attempt(f"timeout 0.3 {switch}")
    operator.run(switch)

    expect(cluster.run("get", "app/replicated", "-e", "production", "-o", "raw") == "kept", "a replicated secret has changed")
    expect(cluster.leader() in regions.primary, "the first region does not lead")
    expect(len(operator.commands) <= COMMANDS_MAX, f"the runbook needs the commands {operator.commands}")
    cluster.run("audit", "verify", "--all-nodes")
    [aside] = cluster.machine(1).glob("var/lib/holdfast/before-epoch-*")
    failback = f"HOLDFAST_NODE_DATA={aside} {rejoin.replace('rejoin', 'standby failback')}"
    expect("app/unreplicated" in operator.attempt(failback).stdout, "the data that was moved aside does not open")
    print("\nPassed: the first region leads again, with the secrets and the token of before the loss.")


def wait_until_in_sync(cluster: testkit.Cluster) -> None:
    def is_in_sync() -> bool:
        status = subprocess.run(["holdfast", "cluster", "standby", "status"], env=cluster.variables, capture_output=True)
        return status.returncode == 0

    testkit.until("the standbys are in sync", is_in_sync)


def expect(is_so: bool, failure: str) -> None:
    if not is_so:
        sys.exit(f"Failed: {failure}.")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--step", action="store_true", help="wait for Enter before each command")
    options = parser.parse_args()
    print("== Starting three voters and three standbys.", flush=True)
    machines = Cluster(3)
    with testkit.Regions(machines) as started:
        rehearse(started, Operator(machines, options.step))
