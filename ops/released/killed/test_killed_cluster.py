"""A cluster of 0.5.0 that was killed under load migrates with every acknowledged write and an intact audit chain.

It has an uncommitted tail, a node that is behind the purged log, and a dead member. The nodes that start first determine the
tail's fate: three of five voters elect the one with the longest log, because it votes for no other.
"""

import json
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from killed_cluster import (
    ARCHIVE,
    DEAD,
    ENVIRONMENT,
    FOLLOWERS,
    LAGGING,
    LEADER,
    SURVIVORS,
    History,
    KilledCluster,
    Unavailable,
    Write,
    reserved_ports,
    unpack,
)
from testkit import BIN, IS_DRILL, REPOSITORY, until

RELEASE = "fa04b90a"
LEVELS = (REPOSITORY / "node/domain/src/operation/levels.rs").read_text()
NEWEST_LEVEL = int(re.findall(r"const NEWEST_LEVEL: u32 = (\d+);", LEVELS)[0])
ADVICE = "is migrated once a majority of the voters runs this release"
LAST_MAJORITY = (LEADER, *FOLLOWERS)

Unpacked = tuple[KilledCluster, History]


@pytest.fixture
def unpacked(tmp_path: Path) -> Iterator[Unpacked]:
    cluster, history = unpack(ARCHIVE, tmp_path, BIN)
    with reserved_ports():
        yield cluster, history
        cluster.stop()


@pytest.fixture(scope="module")
def old_programs() -> Path:
    build = [REPOSITORY / "ops/released/build.sh", RELEASE]
    return Path(os.environ.get("HOLDFAST_0_5_0_BIN") or subprocess.check_output(build, text=True).strip())


def test_a_majority_that_needs_the_lagging_node_migrates_and_the_old_leader_drops_its_tail(unpacked: Unpacked) -> None:
    cluster, history = unpacked
    cluster.launch(*FOLLOWERS, LAGGING)
    assert cluster.levels(LAGGING) == [history["level"], NEWEST_LEVEL]
    cluster.launch(LEADER)
    assert_migrated(cluster, history, kept_tail=[])


@pytest.mark.parametrize("moment", ["before", "after"])
def test_the_next_leader_migrates_if_the_first_dies_at_the_append(unpacked: Unpacked, moment: str) -> None:
    cluster, history = unpacked
    fault = f"migration: {moment} the batch is appended"
    # All three get the fault, because a busy machine can cause a second election before the migration.
    for node in LAST_MAJORITY:
        cluster.node_variables[node]["HOLDFAST_FAULT"] = fault
    cluster.launch(*LAST_MAJORITY)
    crashed, *_ = until("the leader dies", lambda: [node for node in LAST_MAJORITY if cluster.nodes[node].poll() is not None])
    # The abort can lose the last lines of the log, so they are no evidence.
    assert cluster.nodes[crashed].returncode == -signal.SIGABRT, cluster.log(crashed).read_text()
    cluster.stop()
    for node in LAST_MAJORITY:
        del cluster.node_variables[node]["HOLDFAST_FAULT"]
    continue_without(crashed, cluster, history)


def test_the_migration_lasts_if_its_leader_is_killed_after_the_commit(unpacked: Unpacked) -> None:
    cluster, history = unpacked
    cluster.launch(*LAST_MAJORITY)
    # A node answers only once its state is migrated.
    leader = until("a leader is known", lambda: cluster.status(LEADER)["leader_id"])
    cluster.kill(leader)
    continue_without(leader, cluster, history)


@pytest.mark.skipif(not IS_DRILL, reason="the phase `drills` runs it")
def test_an_operator_can_go_back_until_a_majority_has_started(old_programs: Path, unpacked: Unpacked) -> None:
    cluster, history = unpacked

    def restart(programs: Path, *nodes: int) -> None:
        cluster.kill(*nodes)
        cluster.programs = programs
        cluster.launch(*nodes)

    def assert_unchanged(*nodes: int) -> None:
        for node in nodes:
            assert_has_writes(cluster, node, history, history["tail"])
            assert cluster.levels(node) == [history["level"]]

    # Two nodes alone, on the data as the kill left it.
    for minority in ((LEADER, LAGGING), FOLLOWERS):
        restart(BIN, *minority)
        wait_for_advice(cluster, *minority)
        cluster.stop()
    restart(old_programs, *LAST_MAJORITY)
    assert_unchanged(*LAST_MAJORITY)

    # One node beside the old majority, which may send it a snapshot.
    restart(BIN, LAGGING)
    wait_for_advice(cluster, LAGGING)
    assert_unchanged(LEADER)
    restart(old_programs, LAGGING)
    assert_unchanged(LAGGING)

    # Two nodes of each release, so neither has a majority.
    restart(BIN, *FOLLOWERS)
    wait_for_advice(cluster, *FOLLOWERS)
    restart(old_programs, *FOLLOWERS)
    assert_unchanged(*SURVIVORS)

    # With the third upgraded node, there is no way back. The last old node follows once it is upgraded.
    restart(BIN, *FOLLOWERS, LAGGING)
    assert cluster.levels(LAGGING) == [history["level"], NEWEST_LEVEL]
    restart(BIN, LEADER)
    assert_migrated(cluster, history, history["tail"])
    restart(old_programs, LAGGING)
    until("the old release stops on migrated data", lambda: cluster.nodes[LAGGING].poll())
    assert f"the cluster uses features of level {NEWEST_LEVEL}" in cluster.log(LAGGING).read_text()


def continue_without(leader: int, cluster: KilledCluster, history: History) -> None:
    """The others need the lagging node for their majority. The tail stays, because `leader` has committed it before migrating."""
    cluster.launch(*(node for node in SURVIVORS if node != leader))
    assert cluster.levels(LAGGING) == [history["level"], NEWEST_LEVEL]
    cluster.launch(leader)
    assert_migrated(cluster, history, history["tail"])


def wait_for_advice(cluster: KilledCluster, *nodes: int) -> None:
    def refusal(node: int) -> str:
        assert cluster.nodes[node].poll() is None, cluster.log(node).read_text()[-3000:]
        try:
            cluster.request(node, "/api/v1/cluster")
        except Unavailable as failure:
            return str(failure)
        raise AssertionError(f"node {node} answers without a majority of this release")

    for node in nodes:
        until(f"node {node} says what to do", lambda node=node: ADVICE in refusal(node))


def assert_has_writes(cluster: KilledCluster, node: int, history: History, kept_tail: list[Write]) -> None:
    """The node has the value and the audit record of every acknowledged write."""
    acknowledged = list(history["acknowledged"].values())
    assert cluster.stored(node, acknowledged + history["tail"]) == acknowledged + kept_tail, f"node {node}"
    recorded = {str(record["seq"]): (record["subject"], record["version"]) for record in cluster.records(node, "secret.put")}
    for number, write in history["acknowledged"].items():
        assert recorded.get(number) == (write["path"], write["version"]), f"node {node}, record {number}"
    in_audit_log = [write for write in history["tail"] if (write["path"], write["version"]) in recorded.values()]
    assert in_audit_log == kept_tail, f"node {node}"


def assert_migrated(cluster: KilledCluster, history: History, kept_tail: list[Write]) -> None:
    for node in SURVIVORS:
        assert_has_writes(cluster, node, history, kept_tail)
        assert cluster.levels(node) == [history["level"], NEWEST_LEVEL], f"node {node}"

    new = Write(path="after/migration", version=1, value="new")
    cluster.call(LAGGING, f"{ENVIRONMENT}/secrets/{new['path']}", {"value": new["value"]}, "PUT")
    assert cluster.stored(LEADER, [new]) == [new]
    until("all nodes have the same state", lambda: len({cluster.status(node)["state_digest"] for node in SURVIVORS}) == 1)

    cluster.run("cluster", "remove", str(DEAD), "--yes")
    verified = json.loads(cluster.run("audit", "verify", "--all-nodes", "--expect-head", history["head"], "-o", "json"))
    assert verified["sound"] and verified["agree"]
    assert [report["first"] for report in verified["reports"]] == [1] * len(SURVIVORS)
