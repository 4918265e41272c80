"""The life cycle of a third-party server."""

import os
import shutil
import signal
import socket
import subprocess
import tempfile
from pathlib import Path
from typing import TypeVar

from .fake_clock import FakeClock
from .processes import TIED, free_ports, program, until

NOBODY = 65534
S = TypeVar("S", bound="Server")


class Server:
    """A server with a port and a temporary folder. A `with` block starts and removes it."""

    kind = ""
    needs: tuple[str, ...] = ()
    crash_signal = signal.SIGKILL
    # Databases refuse to run as root. Other users may have no access to the checkout, or to a test's files.
    drops_root = True
    follows_fake_clock = False

    def __init__(self, port: int = 0) -> None:
        self.port = port or free_ports(1)[0]
        self.home = Path(tempfile.mkdtemp(prefix=f"holdfast-{self.kind}-"))
        self.process: subprocess.Popen[bytes] | None = None
        self.install()

    def __enter__(self: S) -> S:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.remove()

    @classmethod
    def is_installed(cls) -> bool:
        return all(program(name) for name in cls.needs)

    def install(self) -> None:
        """Creates its files."""

    def command(self) -> list[str]:
        raise NotImplementedError

    def answers(self) -> bool:
        """By default, whether it accepts a connection."""
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def as_nobody(self, command: list[str]) -> list[str]:
        if os.getuid() != 0 or not self.drops_root:
            return command
        subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", self.home], check=True)
        return ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", *command]

    def start(self) -> None:
        # TIED comes last, because a change of user clears it.
        command = self.as_nobody([*TIED, *self.command()])
        variables = os.environ | (FakeClock.variables if self.follows_fake_clock else {})
        with (self.home / "log").open("ab") as log:
            process = self.process = subprocess.Popen(
                command, cwd=self.home, env=variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
        until(f"{self.kind} answers", lambda: process.poll() is not None or self.answers(), 120)
        assert process.poll() is None, f"{self.kind} did not start:\n{(self.home / 'log').read_text()}"

    def crash(self) -> None:
        if self.process:
            self.process.send_signal(self.crash_signal)
            self.process.wait()

    def remove(self) -> None:
        self.crash()
        shutil.rmtree(self.home, ignore_errors=True)
