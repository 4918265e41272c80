"""An operator's shell on a terminal. Its variables, functions and background jobs last from one script to the next."""

import os
import pty
import re
import select
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

from .sandbox import Sandbox

FINISHED = "the script has finished"
# Each line on the pipe, whose descriptor is $1, starts the file .script.
LOOP = f"""set -Eeuo pipefail
trap 'echo "failed: $BASH_COMMAND"' ERR
export NO_COLOR=1 HOLDFAST_TIMEOUT=60s
while read -r -u "$1"; do . ./.script; echo '{FINISHED}'; done"""

# A regular expression for a prompt, and what to type. A function gets the output so far.
Answer = tuple[str, str | Callable[[str], str]]


class Shell:
    """Bash on that host, with `folder` as its home. It exits at the first command that fails."""

    def __init__(self, host: Sandbox, folder: Path) -> None:
        self.folder = folder
        self._terminal, device = pty.openpty()
        reader, self._pipe = os.pipe()
        command = ["setsid", "--ctty", *host.command(folder), f"HOME={folder}", "bash", "-c", LOOP, "bash", str(reader)]
        self._process = subprocess.Popen(command, stdin=device, stdout=device, stderr=device, pass_fds=[reader])
        os.close(device)
        os.close(reader)

    def __enter__(self) -> "Shell":
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self._pipe)
        with suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        os.close(self._terminal)

    def run(self, script: str, answers: Sequence[Answer] = (), seconds: float = 900) -> str:
        """Answers these prompts in their order, asserts that the script succeeds, and returns what the terminal showed."""
        (self.folder / ".script").write_text(script)
        os.write(self._pipe, b"\n")
        deadline = time.monotonic() + seconds
        pending = list(answers)
        output = ""
        answered = 0
        while FINISHED not in output:
            shown = self._read()
            output += shown
            assert shown or self._process.poll() is None, f"the script failed:\n{script}\n{output}"
            assert time.monotonic() < deadline, f"not finished within {seconds:.0f} s:\n{script}\n{output}"
            if pending and re.search(pending[0][0], output[answered:]):
                answer = pending.pop(0)[1]
                os.write(self._terminal, f"{answer if isinstance(answer, str) else answer(output)}\r".encode())
                answered = len(output)
        assert not pending, f"nothing asked {pending[0][0]!r}:\n{output}"
        return output.partition(FINISHED)[0]

    def _read(self) -> str:
        # Linux reports the end of a terminal as an error.
        with suppress(OSError):
            if select.select([self._terminal], [], [], 0.5)[0]:
                return os.read(self._terminal, 65536).decode(errors="replace").replace("\r", "")
        return ""
