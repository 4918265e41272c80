"""A Holdfast cluster with one process for each node."""

import atexit
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Generator, Iterable, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from .fake_clock import FakeClock
from .processes import BIN, COVERAGE_VARIABLES, TIED, free_ports, until

TRUST_STORE = str(Path(__file__).with_name("trust-store.crt"))
BUSY_MACHINE: list[str] = re.findall(r"(?m)^\w.*", Path(__file__).with_name("busy-machine.conf").read_text())
# A node fills four segments with zeros at its first start, and reads them at every other. By default, each has 16 MiB.
SHORT_SEGMENTS = "storage.segment_bytes=1048576"


def node_flags(ids: Iterable[int]) -> list[str]:
    """The flags of `holdfastd kit` for these nodes, with free ports."""
    return ["--node=id={0},zone=z{0},client=127.0.0.1:{1},peer=127.0.0.1:{2}".format(node, *free_ports(2)) for node in ids]


class Cluster:
    """Creates `home`/kit with these `flags` of `holdfastd kit`, unless it exists. Settings are `name=value`.

    `start` or a `with` block starts the nodes. Without `home`, the files are temporary.
    Nodes get short segments and the settings of busy-machine.conf. Benchmarks, and tests of timing and failover, ask for
    `shipped_defaults`.
    """

    def __init__(
        self,
        size: int,
        *settings: str,
        home: Path | None = None,
        programs: Path = BIN,
        first: int = 1,
        flags: Sequence[str] = (),
        shipped_defaults: bool = False,
    ) -> None:
        self.base_settings = [] if shipped_defaults else [SHORT_SEGMENTS, *BUSY_MACHINE]
        self.ids, self.settings, self.programs = range(first, first + size), list(settings), programs
        self.nodes: dict[int, subprocess.Popen[bytes]] = {}
        # Added to the environment of a node at its next start.
        self.node_variables: dict[int, dict[str, str]] = {}
        self.home = home or Path(tempfile.mkdtemp(prefix="holdfast-test-"))
        if not home:
            atexit.register(shutil.rmtree, self.home)
            atexit.register(self.stop)
        self.kit = self.home / "kit"
        self.profile, self.ca_file = self.kit / "client.toml", self.kit / "ca.pem"
        # The whole environment of a client.
        self.variables = {
            "PATH": f"{programs}:{os.environ['PATH']}",
            **COVERAGE_VARIABLES,
            **FakeClock.variables,
            "HOLDFAST_CONFIG": str(self.profile),
            # On a busy machine, a slow answer must be neither an error nor a reason to use a session's cache.
            "HOLDFAST_TIMEOUT": "60s",
        }
        assert (programs / "holdfastd").exists(), f"{programs} does not contain holdfastd. Build it, or set HOLDFAST_BIN."
        if not self.kit.exists():
            self.run("kit", "--out", self.kit, *flags, *node_flags(self.ids), program="holdfastd")

    def __enter__(self) -> "Cluster":
        try:
            self.start()
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    @property
    def root_token(self) -> str:
        return (self.kit / "root-token").read_text().strip()

    @property
    def addresses(self) -> list[str]:
        return [f"https://{self.address(node)}" for node in self.ids]

    def address(self, node: int, kind: str = "client") -> str:
        """The host and port for clients, or for a `peer`."""
        return re.findall(rf'(?m)^{kind} = "(.+:\d+)"', self.config(node).read_text())[0]

    def config(self, node: int) -> Path:
        return self.kit / f"node{node}/holdfast.toml"

    def log(self, node: int) -> Path:
        return self.home / f"node{node}.log"

    def run(self, *arguments: str | Path, stdin: str = "", program: str = "holdfast") -> str:
        """Runs a command with the root token, and returns its output."""
        done = subprocess.run([program, *arguments], env=self.variables, input=stdin, capture_output=True, text=True)
        if done.returncode != 0:
            raise RuntimeError(f"{program} {' '.join(map(str, arguments))}: {done.stderr.strip()}")
        return done.stdout

    def leader(self) -> int:
        return json.loads(self.run("cluster", "status", "-o", "json"))["leader_id"]

    def command(self, node: int) -> list[str]:
        settings = [f"--set={setting}" for setting in (*self.base_settings, *self.settings)]
        return [*TIED, str(self.programs / "holdfastd"), "server", "--config", str(self.config(node)), *settings]

    def launch(self, *nodes: int) -> None:
        """Starts those of these nodes, or of all, that do not run, without waiting."""
        for node in set(nodes or self.ids) - self.nodes.keys():
            with self.log(node).open("ab") as log:
                # Parsing the system's trust store takes long in a debug build, and no test reaches a public server.
                trust = {"SSL_CERT_FILE": self.variables.get("SSL_CERT_FILE", TRUST_STORE), "SSL_CERT_DIR": ""}
                variables = os.environ | FakeClock.variables | trust | self.node_variables.get(node, {})
                self.nodes[node] = subprocess.Popen(self.command(node), env=variables, stdout=log, stderr=log)

    def start(self) -> None:
        """Starts the nodes that do not run. If others run, it waits only for those, so that tests overlap the recovery."""
        running = list(self.nodes)
        self.launch()
        self.wait(*running)

    def settled(self, *nodes: int, saved: int = 0) -> None:
        """Waits for the background work of these nodes, or of all that run. `wait` only says that they answer.

        Each then has applied all earlier records, is recorded as a member, and has fetched the audit log that the others have.
        With `saved`, the backup location also restores that record.
        """
        asked = list(nodes) or [node for node, process in self.nodes.items() if process.poll() is None]
        for node in asked:
            until(f"node {node} is recorded as a member", lambda node=node: self._is_recorded(node))
        if len(asked) > 1:
            until(f"nodes {asked} have the same audit log", lambda: len({self._first_record(node) for node in asked}) == 1)
        if saved:
            until(
                f"record {saved} is restorable", lambda: (found := self.restorable(asked[0]))[0] == "pass" and found[1] >= saved
            )

    def indicator(self, name: str, node: int | None = None) -> dict[str, Any]:
        """A health indicator of this node, or of the first."""
        health = self._ask(node or self.ids[0], "cluster", "health")["nodes"][0]
        return next((one for one in health.get("indicators", []) if one["name"] == name), {"status": "", "says": ""})

    def restorable(self, node: int | None = None) -> tuple[str, int]:
        """The status of the indicator `backup`, and the record that a new check calls restorable, or 0."""

        def finished() -> dict[str, Any]:
            backup = self.indicator("backup", node)
            return {} if "previous check" in backup["says"] else backup

        def checked() -> tuple[str, int] | None:
            # Frequent health requests cause no check, but a listing always does.
            self._ask(node or self.ids[0], "snapshot", "list")
            # Another listing would request another check, so a slow location would never have a current result.
            backup = until("the check of the backup location has finished", finished)
            found = re.search(r"restorable up to record (\d+)|nothing can be restored", backup["says"])
            return (backup["status"], int(found[1] or 0)) if found else None

        return until("health has checked the backup location", checked) or ("", 0)

    def wait(self, *nodes: int) -> None:
        """Waits until each of these nodes, or each of all, accepts the root token."""
        for node in nodes or self.ids:
            try:
                until(f"node {node} answers", lambda node=node: self._answers(node))
            except AssertionError as error:
                raise AssertionError(f"{error}\n{self.log(node).read_text()[-2000:]}") from None

    def wait_fenced(self, *nodes: int) -> None:
        """Waits until each of these nodes refuses requests because it is fenced."""
        for node in nodes:
            command = ["holdfast", "--addr", f"https://{self.address(node)}", "--timeout=1s", "env", "list"]

            def is_fenced(command: list[str] = command) -> bool:
                return "is fenced" in subprocess.run(command, env=self.variables, input="", capture_output=True, text=True).stderr

            until(f"node {node} is fenced", is_fenced, pause=0.5)

    def kill(self, *nodes: int) -> None:
        for process in [self.nodes.pop(node) for node in nodes if node in self.nodes]:
            process.kill()
            process.wait()

    @contextmanager
    def suspended(self) -> Generator[None]:
        """No node runs during the block, so it can change several of their files as if at once."""
        for process in self.nodes.values():
            process.send_signal(signal.SIGSTOP)
            os.waitpid(process.pid, os.WUNTRACED)
        try:
            yield
        finally:
            for process in self.nodes.values():
                process.send_signal(signal.SIGCONT)

    def stop(self) -> None:
        self.kill(*self.nodes)

    def _ask(self, node: int, *arguments: str) -> dict[str, Any]:
        """The JSON answer of one node, whatever the exit code. Empty if there is none."""
        # An environment would filter audit queries.
        variables = {name: value for name, value in self.variables.items() if name != "HOLDFAST_ENV"}
        command = ["holdfast", "--addr", f"https://{self.address(node)}", *arguments, "-o", "json"]
        return json.loads(subprocess.run(command, env=variables, input="", capture_output=True, text=True).stdout or "{}")

    def _is_recorded(self, node: int) -> bool:
        records = self._ask(node, "audit", "query", f"--subject=node-{node}", "--actor=holdfast").get("records", [])
        return {"member.seen", "member.announced"} <= {record["operation"] for record in records}

    def _first_record(self, node: int) -> int:
        """Includes the archive, because nodes keep different parts of it on their disks."""
        query = ("audit", "query", "--oldest-first", "--limit=1")
        return until(f"node {node} finds its first record", lambda: self._ask(node, *query).get("records", []))[0]["seq"]

    def _answers(self, node: int) -> bool:
        assert node not in self.nodes or self.nodes[node].poll() is None, f"node {node} has exited"
        try:
            self.run("--addr", f"https://{self.address(node)}", "--timeout", "5s", "env", "list")
        except RuntimeError:
            return False
        return True
