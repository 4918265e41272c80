"""Starts and stops the control plane and the machines, and runs commands among them."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from ..processes import BIN, until
from .images import build_pause_image
from .sandbox import Sandbox
from .volumes import create_volumes


class Kubernetes:
    """Machines `machine1`, `machine2` … in the zones `zone1`, `zone2` …, which have these image archives.

    with Kubernetes([build_image()]) as kubernetes:
        kubernetes.sh("kubectl get nodes")
    """

    def __init__(self, images: Sequence[Path], machines: int = 3) -> None:
        self.images = images
        self._machine_count = machines
        self._cleanup = ExitStack()
        self.machines: dict[int, Sandbox] = {}

    def __enter__(self) -> "Kubernetes":
        try:
            self._start()
        except BaseException:
            self._cleanup.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def run(self, script: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Runs bash on the control plane's host, which reaches pods but not Services."""
        command = [*self.control.command(self.home), "timeout", "900", "bash", "-eo", "pipefail", "-c", script]
        return subprocess.run(command, input=stdin, capture_output=True, text=True)

    def sh(self, script: str, stdin: str = "") -> str:
        """Also asserts that it succeeds, and returns its standard output."""
        done = self.run(script, stdin)
        assert done.returncode == 0, f"{script}\nexit code {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def create(self, *objects: dict[str, Any]) -> None:
        self.sh("kubectl create -f -", json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def get(self, arguments: str) -> dict[str, Any]:
        """What `kubectl get` lists with these arguments, by name."""
        return {item["metadata"]["name"]: item for item in json.loads(self.sh(f"kubectl get {arguments} -o json"))["items"]}

    def flush_dns_cache(self) -> None:
        """Makes CoreDNS reload, which empties its cache."""

        def reloads() -> int:
            return (self.control.home / "coredns.log").read_text().count("Reloading complete")

        before = reloads()
        self.sh(f"kill -USR1 $(< {self.control.home}/coredns.pid)")
        until("CoreDNS has reloaded", lambda: reloads() > before)

    def _start(self) -> None:
        self.home = Path(tempfile.mkdtemp(prefix="kubernetes-"))
        self._cleanup.callback(shutil.rmtree, self.home)
        self.control = self._start_sandbox("control-plane.sh", "control")
        archives = ":".join(map(str, [build_pause_image(), *self.images]))
        for number in range(1, self._machine_count + 1):
            self.machines[number] = self._start_sandbox("machine.sh", f"machine{number}", MACHINE=str(number), IMAGES=archives)
            self._connect(number)
        for sandbox in (self.control, *self.machines.values()):
            sandbox.wait_for("ready")
        self.create(*create_volumes(self.home / "volumes"))
        until("the machines have registered", lambda: len(self.get("nodes")) == len(self.machines), 300, 1)
        self.sh("kubectl wait --for condition=Ready nodes --all --timeout 5m")

    def _start_sandbox(self, script: str, name: str, **own: str) -> Sandbox:
        # Nothing is inherited that could point kubectl or Helm at another cluster.
        variables = {
            "PATH": f"/run/bin:{BIN}:{Path(sys.executable).parent}:{os.environ['PATH']}:/usr/sbin",
            "HOME": str(self.home),
            "KUBECONFIG": str(self.home / "kubeconfig"),
        }
        sandbox = Sandbox(script, self.home / name, variables | own)
        self._cleanup.callback(sandbox.stop)
        sandbox.wait_for("network")
        return sandbox

    def _connect(self, number: int) -> None:
        # Process ids are those of the real host, so this enters only the network namespace.
        link = f"link{number} master br0 up type veth peer name eth0 netns {self.machines[number].pid}"
        subprocess.run(["nsenter", f"--target={self.control.pid}", "--net", "ip", "link", "add", *link.split()], check=True)
