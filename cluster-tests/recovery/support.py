"""Clusters with a backup location, and restores as the manual describes them."""

import itertools
import json
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))
import testkit
from testkit import until as until

# A restored cluster needs node ids that were never used.
FIRST_IDS = itertools.count(11, 10)


class Cluster(testkit.Cluster):
    """Its commands work on the environment production, and ask for no confirmation."""

    def __init__(self, size: int, *settings: str, **options: Any) -> None:
        super().__init__(size, *dict.fromkeys(settings), **options)
        self.variables.update(HOLDFAST_ENV="production", HOLDFAST_YES="1")
        # What `holdfastd restore` reported, if the cluster came from one.
        self.report: dict[str, Any] = {}

    @property
    def seal(self) -> Path:
        """A directory with the current seal.json and seal.key."""
        return self.config(self.ids[0]).parent

    def json(self, *arguments: str | Path, stdin: str = "") -> Any:
        command = ["holdfast", *arguments, "-o", "json"]
        done = subprocess.run(command, env=self.variables, input=stdin, capture_output=True, text=True)
        if not testkit.is_answered(done):
            raise RuntimeError(f"{' '.join(map(str, command))}: {done.stderr.strip()}")
        return json.loads(done.stdout)

    def attempt(self, *arguments: str | Path) -> subprocess.CompletedProcess[str]:
        """Runs a command that may fail."""
        return subprocess.run(["holdfast", *arguments], env=self.variables, input="", capture_output=True, text=True)

    def put(self, path: str, value: str) -> int:
        """Returns the number of the write's record."""
        return self.json("put", path, "-", stdin=value)["index"]

    def get(self, path: str, *flags: str) -> str:
        return self.run("get", path, *flags, "-o", "raw")

    def alerts(self) -> str:
        return self.run("alert", "list", "-o", "json")

    def unfence(self, *flags: str) -> str:
        """Runs the command on the first node, with the settings that the node has."""
        pairs = (setting.split("=", 1) for setting in self.settings)
        variables = [f"HOLDFAST_{name.replace('.', '_').upper()}={value}" for name, value in pairs]
        return self.run(*variables, "holdfastd", "unfence", "--config", self.config(self.ids[0]), *flags, program="env")

    def only_lease(self, role: str) -> Any:
        """Creates dynamic credentials, and returns them once the database has no other dynamic user.

        A request that the client had to repeat leaves a second user, whose password was never delivered. If the leader
        dropped it later, that would look like a change by another cluster.
        """
        created = self.json("creds", "create", role)
        for lease in self.json("lease", "list")["leases"]:
            if lease["username"] != created["username"]:
                self.attempt("lease", "revoke", lease["name"])
        until("only the delivered lease is left", lambda: len(self.json("lease", "list")["leases"]) == 1, pause=0.5)
        return created

    def drill(self, location: str | Path, *flags: str) -> tuple[int, Any]:
        """The exit code and the report."""
        report = self.home / "drill.json"
        done = self.attempt("drill", "--from", location, "--seal", self.seal, "--report", report, "-o", "json", *flags)
        assert done.stdout, done.stderr
        return done.returncode, json.loads(done.stdout)

    def lose(self) -> None:
        """Kills all nodes at once, and deletes their disks."""
        for process in self.nodes.values():
            process.kill()
        self.stop()
        for node in self.ids:
            shutil.rmtree(self.config(node).parent / "data")


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.home = Path(tempfile.mkdtemp(prefix="holdfast-recovery-"))
        self.addCleanup(shutil.rmtree, self.home)
        self.backups = self.home / "backups"
        self.location = str(self.backups)
        # Added to the environment of commands, such as the credentials of an object store.
        self.variables: dict[str, str] = {}

    def cluster(self, *settings: str, size: int = 1) -> Cluster:
        """A running cluster that has saved its first snapshot to `location`."""
        cluster = self._create(size, f"backup.to={self.location}", *settings)
        cluster.start()
        cluster.settled(saved=1)
        return cluster

    def restore(self, lost: Cluster, *flags: str, location: str | Path | None = None, fault: str = "") -> Cluster:
        """One running node with the seal and the settings of `lost`. It takes over, unless it is a test copy.

        A refusal is a RuntimeError.
        """
        if not {"--test-copy", "--take-over"} & set(flags):
            flags = ("--take-over", *flags)
        node = next(FIRST_IDS)
        new = self._create(1, *lost.settings, first=node, flags=["--around", str(lost.seal)])
        files = ["--config", new.config(node), "--kit", new.kit, "--token-file", new.kit / "root-token"]
        new.report = json.loads(
            new.run("restore", "--json", "--from", location or self.location, *files, *flags, program="holdfastd")
        )
        if fault:
            new.node_variables[node] = {"HOLDFAST_FAULT": fault}
        new.start()
        return new

    def copy_backups(self, owner: Cluster, target: Path, *without: str) -> Path:
        """Copies the location of a running cluster, which could otherwise rename a file between the listing and the copy."""
        with owner.suspended():
            shutil.copytree(self.backups, target, ignore=shutil.ignore_patterns(*without))
        return target

    def clone(self, cluster: Cluster) -> Cluster:
        """A snapshot of the disk of a running one-node cluster, with other ports. It is not started."""
        home, (node,) = Path(tempfile.mkdtemp(dir=self.home)), cluster.ids
        with cluster.suspended():
            shutil.copytree(cluster.kit, home / "kit")
        clone = Cluster(1, *cluster.settings, home=home, first=node)
        clone.variables |= self.variables
        self.addCleanup(clone.stop)
        for kind, port in zip(("client", "peer"), testkit.free_ports(2), strict=True):
            for file in (clone.config(node), clone.profile):
                file.write_text(file.read_text().replace(cluster.address(node, kind), f"127.0.0.1:{port}"))
        return clone

    def recover(self, clone: Cluster, location: str | Path) -> Cluster:
        """Recovers a `clone` without naming its role, so it is live if `location` has no running owner. It is not started."""
        clone.settings[:] = [f"backup.to={location}" if name.startswith("backup.to=") else name for name in clone.settings]
        command = ["holdfastd", "recover", "--config", clone.config(clone.ids[0]), "--i-accept-loss"]
        clone.report = json.loads(clone.run(f"HOLDFAST_BACKUP_TO={location}", *command, program="env"))
        return clone

    def revert(self, cluster: Cluster, snapshot: Cluster) -> None:
        """Restarts a one-node cluster with the data of its earlier `clone`."""
        cluster.lose()
        (snapshot.seal / "data").rename(cluster.seal / "data")
        cluster.start()

    def break_location(self, cluster: Cluster) -> Path:
        """Puts a file in the place of the backup directory, before a node can create that again. Returns the moved directory."""
        with cluster.suspended():
            volume = self.backups.rename(self.home / "volume")
            self.backups.touch()
        return volume

    def _create(self, size: int, *settings: str, **options: Any) -> Cluster:
        cluster = Cluster(size, *settings, home=Path(tempfile.mkdtemp(dir=self.home)), **options)
        cluster.variables |= self.variables
        self.addCleanup(cluster.stop)
        return cluster


def damage(file: Path) -> None:
    """Flips one bit in the middle."""
    contents = bytearray(file.read_bytes())
    contents[len(contents) // 2] ^= 1
    file.write_bytes(contents)
