"""A folder in place of a machine, for `holdfast install`. cluster-tests/drills/install.sh tests the package and systemd."""

import os
import re
import subprocess
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path

from .cluster import BUSY_MACHINE, TRUST_STORE
from .company.people import PASSWORD
from .processes import BIN, COVERAGE_VARIABLES, TIED, free_ports
from .terminal import Terminal
from .totp import totp_code


class Machine:
    """`install` is the command for this machine, and `host` its address as flags. A `with` block is its service manager."""

    def __init__(self, home: Path, overrides: Sequence[str] = BUSY_MACHINE) -> None:
        """The service starts with `overrides` as flags, which take precedence over its file."""
        self._overrides = overrides
        self.home, self.settings, self.data = home, home / "etc/holdfast", home / "var/lib/holdfast"
        self.port, self.peer_port = free_ports(2)
        self.url, self.host = (
            f"https://127.0.0.1:{self.port}",
            f"--host 127.0.0.1 --port {self.port} --peer-port {self.peer_port}",
        )
        self.variables = {
            "PATH": f"{BIN}:{os.environ['PATH']}",
            "HOME": str(home),
            "HOLDFAST_TIMEOUT": "90s",
            **COVERAGE_VARIABLES,
        }
        self.install = f"holdfast install --root {home} --start-command 'sh {home}/restart'"
        self.node: subprocess.Popen[bytes] | None = None
        # All that `sh` has printed.
        self.transcript = ""
        home.mkdir(parents=True, exist_ok=True)
        os.mkfifo(home / "requests")
        (home / "restart").write_text(f"cd {home}; echo $$ > requests; until [ -e started-$$ ]; do sleep 0.05; done")
        self._requests = os.open(home / "requests", os.O_RDWR)
        self._manager = threading.Thread(target=self._manage, daemon=True)

    def __enter__(self) -> "Machine":
        self._manager.start()
        return self

    def __exit__(self, *_: object) -> None:
        os.write(self._requests, b"\n")
        self._manager.join()

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(
            ["bash", "-ec", script], cwd=self.home, env=self.variables, input="", capture_output=True, text=True
        )
        self.transcript += done.stdout + done.stderr
        return done

    def sh(self, script: str, code: int = 0) -> str:
        """Asserts the exit code. Returns standard output, or after a failure standard error."""
        done = self.attempt(script)
        assert done.returncode == code, f"{script}: exit code {done.returncode}\n{done.stderr}"
        return done.stderr if code else done.stdout

    def plan(self, node: int) -> str:
        """The flag of `holdfastd kit` for a node on this machine."""
        return f"--node id={node},zone=a,client=127.0.0.1:{self.port},peer=127.0.0.1:{self.peer_port}"

    def stop(self) -> None:
        if self.node:
            self.node.kill()
            self.node.wait()

    def _manage(self) -> None:
        command = [
            *TIED,
            "holdfastd",
            "server",
            f"--config={self.settings}/holdfast.toml",
            *(f"--set={setting}" for setting in self._overrides),
        ]
        variables = self.variables | {"SSL_CERT_FILE": TRUST_STORE, "SSL_CERT_DIR": ""}
        with open(self._requests) as requests, (self.home / "node.log").open("ab") as log:
            while caller := requests.readline().strip():
                self.stop()
                self.node = subprocess.Popen(command, env=variables, stdout=log, stderr=log)
                (self.home / f"started-{caller}").touch()
        self.stop()


def accept_invitation(script: str, link: str, cwd: Path, variables: Mapping[str, str]) -> None:
    """Runs a script with `holdfast user accept` and `holdfast login` at a terminal, and answers their prompts."""
    with Terminal(script, cwd, variables) as terminal:
        for screen in terminal.screens():
            if prompt := re.search(r"(link|password|code)[^\n:]*: \Z", screen):
                uri = re.search(r"otpauth:\S+", screen)
                terminal.type({"link": link, "password": PASSWORD, "code": totp_code(uri[0]) if uri else ""}[prompt[1]] + "\n")
        terminal.finish()
