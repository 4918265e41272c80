#!/usr/bin/env python3
"""Kills a cluster of 0.5.0 under load, and archives its data with what its clients saw. Commit the archive.

    ops/released/killed/make.py "$(ops/released/build.sh fa04b90a)"

The argument is a folder with holdfastd and holdfast. The nodes listen on 127.0.0.1, on ports from 27001 to 27105.
"""

import itertools
import json
import secrets
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "cluster-tests"))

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
from testkit import REPOSITORY, until

LEVEL = 18
WRITERS = 8
VERSIONS_PER_SECRET = 3
ARCHIVE_BYTES_MAX = 2_000_000


def main(programs: Path) -> None:
    # It stays after a failure, with the nodes' logs.
    scratch = Path(tempfile.mkdtemp(prefix="holdfast-killed-"))
    print(f"working in {scratch}")
    home, archive = scratch / "original", scratch / ARCHIVE.name
    nodes = [
        f"--node=id={node},zone=z{node},client=127.0.0.1:{27000 + node},peer=127.0.0.1:{27100 + node}"
        for node in (*SURVIVORS, DEAD)
    ]
    subprocess.run([programs / "holdfastd", "kit", "--out", home / "kit", *nodes], check=True, stdout=subprocess.DEVNULL)
    cluster = KilledCluster(home, programs)
    history = kill_under_load(cluster)
    shutil.rmtree(cluster.config(DEAD).parent)
    # `unpack` renews them. Each has dozens of keys, which the secret scan's baseline would have to list.
    for key in cluster.kit.glob("node*/tls/*.key"):
        key.unlink()
    pack(home, history, archive)
    history["tail"] = confirm_situation(archive, scratch, programs)
    pack(home, history, archive)
    shutil.move(archive, ARCHIVE)
    shutil.rmtree(scratch)
    counts = f"{len(history['acknowledged'])} acknowledged writes, {len(history['tail'])} in the uncommitted tail"
    print(f"{ARCHIVE.name}: {ARCHIVE.stat().st_size} bytes, level {history['level']}, {counts}")


class Load:
    """Writers that each call the leader until it gives no answer."""

    def __init__(self, cluster: KilledCluster, pool: ThreadPoolExecutor) -> None:
        self.cluster = cluster
        self.acknowledged: dict[str, Write] = {}
        self.unanswered: list[Write] = []
        self.writers = [pool.submit(self._write, writer) for writer in range(WRITERS)]

    def wait_for(self, count: int) -> None:
        """Waits for this many further writes."""
        goal = len(self.acknowledged) + count
        until(f"{count} writes", lambda: len(self.acknowledged) >= goal or self.has_ended(), pause=0.002)
        assert not self.has_ended(), "the cluster failed too early; try again on a quiet machine"

    def has_ended(self) -> bool:
        return any(writer.done() for writer in self.writers)

    def _write(self, writer: int) -> None:
        for number in itertools.count():
            secret, older = divmod(number, VERSIONS_PER_SECRET)
            write = Write(path=f"writer-{writer}/{secret}", version=older + 1, value=f"value {secrets.randbelow(10**9)}")
            try:
                answer = self.cluster.request(LEADER, f"{ENVIRONMENT}/secrets/{write['path']}", {"value": write["value"]}, "PUT")
            except Unavailable:
                self.unanswered.append(write)
                return
            written = json.loads(answer)
            assert written["version"] == write["version"]
            self.acknowledged[str(written["index"])] = write


def kill_under_load(cluster: KilledCluster) -> History:
    """The result's `tail` has every write without an answer."""
    with ThreadPoolExecutor(WRITERS) as pool:
        try:
            cluster.launch(*SURVIVORS, DEAD)
            cluster.wait(*SURVIVORS, DEAD)
            cluster.settled()
            if cluster.leader() != LEADER:
                cluster.run("cluster", "transfer-leader", str(LEADER))
            level = cluster.levels(LEADER)[-1]
            assert level == LEVEL, "these are not the programs of 0.5.0"
            load = Load(cluster, pool)
            load.wait_for(10)
            cluster.kill(DEAD)
            load.wait_for(10)
            cluster.kill(LAGGING)
            load.wait_for(60)
            for node in (LEADER, *FOLLOWERS):
                cluster.call(node, "/api/v1/cluster/snapshot", {}, "POST")
            load.wait_for(30)
            assert cluster.status(LEADER)["leader_id"] == LEADER, "the leader has changed; try again on a quiet machine"
            (head,) = cluster.call(LEADER, "/api/v1/audit/head")
            load.wait_for(10)
            # Both at once: a follower that lived longer would get the tail too.
            for node in FOLLOWERS:
                cluster.nodes[node].kill()
            until("the leader gives up on a write", load.has_ended)
        finally:
            cluster.stop()
    for writer in load.writers:
        writer.result()
    return History(
        killed_at_s=int(time.time()) + 1,
        level=level,
        head=f"{head['seq']}:{head['chain']}",
        acknowledged=load.acknowledged,
        tail=load.unanswered,
    )


def confirm_situation(archive: Path, scratch: Path, programs: Path) -> list[Write]:
    """Has the old release recover two copies, with and without the leader. Returns the writes that only the leader has."""
    recovered: dict[int, list[Write]] = {}
    for third in (LEADER, LAGGING):
        cluster, history = unpack(archive, scratch / f"with-{third}", programs)
        acknowledged = list(history["acknowledged"].values())
        snapshots = cluster.config(LAGGING).parent / "data/snapshots"
        assert not list(snapshots.glob("*.snapshot"))
        try:
            cluster.launch(*FOLLOWERS, third)
            assert cluster.stored(third, acknowledged) == acknowledged, "the old release itself loses a write"
            recovered[third] = cluster.stored(third, history["tail"])
            assert [member["node_id"] for member in cluster.status(third)["members"] if member["voter"]] == [*SURVIVORS, DEAD]
            assert third != LAGGING or list(snapshots.glob("*.snapshot")), "the lagging node caught up without a snapshot"
        finally:
            cluster.stop()
    tail = [write for write in recovered[LEADER] if write not in recovered[LAGGING]]
    assert tail, "the leader has no uncommitted tail; try again"
    return tail


def pack(home: Path, history: History, archive: Path) -> None:
    def anonymous(member: tarfile.TarInfo) -> tarfile.TarInfo:
        member.uid = member.gid = 0
        member.uname = member.gname = ""
        return member

    (home / "history.json").write_text(json.dumps(history))
    with tarfile.open(archive, "w:gz") as files:
        for name in ("history.json", "kit"):
            files.add(home / name, name, filter=anonymous)
    for file in filter(Path.is_file, (home / "kit").rglob("*")):
        assert not any(bytes(path) in file.read_bytes() for path in (home, REPOSITORY)), f"{file} has a path of this machine"
    assert archive.stat().st_size < ARCHIVE_BYTES_MAX


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    with reserved_ports():
        main(Path(sys.argv[1]).resolve())
