#!/usr/bin/env python3
"""Rehearses the loss of a region on six temporary nodes, with the commands of ops/docs/operate/region-loss.md as written.

HOLDFAST_BIN names the directory with holdfast and holdfastd (default: target/debug).
"""

import argparse
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
import testkit

RUNBOOK = testkit.Guide("operate/region-loss.md")
REPLACEMENTS = range(7, 10)


class Cluster(testkit.Cluster):
    def config(self, node: int) -> Path:
        """A replacement runs from the files that the failback fetched."""
        return self.home / f"node{node}/holdfast.toml" if node in REPLACEMENTS else super().config(node)

    def command(self, node: int) -> list[str]:
        return [*super().command(node), f"--set=backup.to={self.home}/backups-{'old' if node <= 3 else 'new'}"]


def rehearse(regions: testkit.Regions, is_stepped: bool) -> None:
    cluster = regions.cluster
    promote, verify, invite, fail_back, review, switch_back, drill = RUNBOOK.blocks()
    cluster.variables.update(EAST=regions.addresses(regions.primary), WEST=regions.addresses(regions.standbys), HOLDFAST_YES="1")
    seal = cluster.config(1).with_name("seal.key").read_text()

    def run(block: str, **more: str) -> str:
        output, variables = "", cluster.variables | more | {"HOLDFAST_OUTPUT": "table"}
        for line in block.strip().splitlines():
            print(f"\n$ {line.strip()}", flush=True)
            if is_stepped:
                input("Press Enter to run it.")
            done = subprocess.run(
                ["sh", "-uc", line], cwd=cluster.home, env=variables, input=seal, stdout=subprocess.PIPE, text=True
            )
            print(done.stdout, end="", flush=True)
            expect(done.returncode == 0, f"the command exited with {done.returncode}")
            output += done.stdout
        return output

    wait_until_in_sync(cluster)
    run(drill)
    cluster.run("put", "app/replicated", "-", "-e", "production", stdin="kept")
    cluster.wait(*regions.standbys)
    print("\n== The link fails. The isolated primary accepts one more write.")
    regions.link.cut()
    cluster.run("put", "app/unreplicated", "-", "-e", "production", stdin="lost")
    run(promote)
    run(verify)

    print("\n== The link returns.")
    regions.link.reconnect()
    for old, new in zip(regions.primary, REPLACEMENTS, strict=True):
        testkit.until(f"node {old} exits", cluster.nodes[old].poll)
        expect("was superseded" in cluster.log(old).read_text(), f"node {old} was not fenced")
        run(invite, ID=str(new), ZONE=f"z{old}", CLIENT_ADDRESS=cluster.address(old), PEER_ADDRESS=cluster.address(old, "peer"))
        run(fail_back, ID=str(new), OLD_CONFIG=str(cluster.config(old)))
        cluster.node_variables[new] = cluster.node_variables[old]
        cluster.launch(new)
    cluster.wait(*REPLACEMENTS)
    expect("app/unreplicated" in run(review), "the last write of the old side is not listed")
    wait_until_in_sync(cluster)
    run(switch_back)
    expect(cluster.run("get", "app/replicated", "-e", "production", "-o", "raw") == "kept", "a replicated secret has changed")
    expect(cluster.leader() in REPLACEMENTS, "the first region does not lead")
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
    with testkit.Regions(Cluster(3)) as started:
        rehearse(started, options.step)
