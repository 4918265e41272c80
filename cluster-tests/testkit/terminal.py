"""A pseudo-terminal, for commands that prompt."""

import contextlib
import os
import select
import signal
import subprocess
import time
from collections.abc import Iterator, Mapping
from pathlib import Path

TIMEOUT_SECONDS = 60


class Terminal:
    """Runs a shell script in a terminal of its own. A `with` block ends it.

    with Terminal("holdfast put key", folder, variables) as terminal:
        terminal.answer("value:", "hunter2")
    """

    def __init__(self, script: str, cwd: Path, variables: Mapping[str, str]) -> None:
        self.screen, self._seen = "", 0
        self._master, device = os.openpty()
        # A test that runs in the background inherits ignored signals.
        command = ["env", "--default-signal", "TERM=xterm", "setsid", "--ctty", "bash", "-c", script]
        self.process = subprocess.Popen(command, cwd=cwd, env=variables, stdin=device, stdout=device, stderr=device)
        os.close(device)

    def __enter__(self) -> "Terminal":
        return self

    def __exit__(self, *_: object) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        os.close(self._master)

    def expect(self, text: str) -> None:
        """Waits for this text, after what was expected before."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while (at := self.screen.find(text, self._seen)) < 0:
            assert self._read(deadline), f"{text!r} did not appear:\n{self.screen}"
        self._seen = at + len(text)

    def screens(self) -> Iterator[str]:
        """All that was shown, after each output until the end."""
        while self._read(time.monotonic() + TIMEOUT_SECONDS):
            yield self.screen

    def type(self, keys: str) -> None:
        os.write(self._master, keys.encode())

    def answer(self, prompt: str, line: str) -> None:
        self.expect(prompt)
        self.type(line + "\r")

    def paste(self, text: str) -> None:
        """As xterm does it: with carriage returns, and in brackets if the program has asked for them."""
        is_bracketed = self.screen.rfind("\x1b[?2004h") > self.screen.rfind("\x1b[?2004l")
        keys = text.replace("\n", "\r")
        self.type(f"\x1b[200~{keys}\x1b[201~" if is_bracketed else keys)

    def finish(self, code: int = 0) -> str:
        """Waits for the end, asserts the exit code, and returns all that was shown."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while self._read(deadline):
            pass
        assert self.process.wait(TIMEOUT_SECONDS) == code, f"exit code {self.process.returncode}:\n{self.screen}"
        return self.screen

    def _read(self, deadline: float) -> bool:
        assert select.select([self._master], [], [], max(deadline - time.monotonic(), 0))[0], f"timed out:\n{self.screen}"
        try:
            data = os.read(self._master, 65536)
        except OSError:
            # Linux reports a closed terminal as EIO.
            return False
        self.screen += data.decode(errors="replace")
        return bool(data)
