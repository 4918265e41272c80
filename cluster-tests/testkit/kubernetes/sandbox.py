"""One host of the cluster: a script in its own namespaces, which have no route out. Its processes end with it."""

import os
import subprocess
from collections.abc import Mapping
from pathlib import Path

from ..processes import TIED, until
from .cgroup import Cgroup

HERE = Path(__file__).parent
NAMESPACES = ("--net", "--mount", "--uts", "--ipc", "--cgroup")


class Sandbox:
    """Runs `script` of this folder in `home`, where it also logs."""

    def __init__(self, script: str, home: Path, variables: Mapping[str, str]) -> None:
        home.mkdir()
        self.home = home
        self._variables = dict(variables)
        self._cgroup = Cgroup(home.name)
        unshare = ["unshare", *NAMESPACES, "--pid", "--fork", "--kill-child", "--mount-proc", "catatonit", "--"]
        command = [*TIED, *self._cgroup.command(), *unshare, "bash", str(HERE / script)]
        with (home / "boot.log").open("wb") as log:
            self._process = subprocess.Popen(command, cwd=home, env=variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.pid = self._process.pid

    def wait_for(self, file: str) -> None:
        """Until the script has created this file."""
        until(f"{self.home.name} has {file}", lambda: (self.home / file).exists() or self._process.poll() is not None, 300)
        assert self._process.poll() is None, f"{self.home.name} did not start:\n{(self.home / 'boot.log').read_text()}"

    def command(self, folder: Path) -> list[str]:
        """Before a command: it runs on this host, in that folder, and inherits no variable."""
        enter = ["nsenter", f"--target={self.pid}", *NAMESPACES, f"--pid=/proc/{self.pid}/ns/pid_for_children"]
        variables = [f"{name}={value}" for name, value in self._variables.items()]
        return [*self._cgroup.command(), *enter, "env", "--ignore-environment", f"--chdir={os.fspath(folder)}", *variables]

    def stop(self) -> None:
        self._process.kill()
        self._process.wait()
        self._cgroup.remove()
