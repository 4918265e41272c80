"""Another time of day for a test's processes, by libfaketime. The machine's clock and monotonic clocks stay real."""

import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import ClassVar

LIBRARY = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
OWNER = "import os, sys; print(os.environ.get('FAKETIME_SHARED', '')); sys.stdin.read()"


class FakeClock:
    """Applies to the nodes, clients, load balancers and OIDC providers that are created within its `with` block.

    The test's own process and other servers keep the real time: OpenLDAP crashes under libfaketime.
    """

    # Empty outside a block.
    variables: ClassVar[dict[str, str]] = {}
    _offset_s: ClassVar[int] = 0

    def __enter__(self) -> "FakeClock":
        self._file = Path(tempfile.mkdtemp(prefix="holdfast-clock-"), "offset")
        self.set(0)
        FakeClock.variables = {
            "LD_PRELOAD": str(LIBRARY),
            "FAKETIME_TIMESTAMP_FILE": str(self._file),
            # The file is read again when more whole seconds than this have passed.
            "FAKETIME_CACHE_DURATION": "0",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
            # With this workaround on, timed waits return at once and idle threads spin.
            "FAKETIME_FORCE_MONOTONIC_FIX": "0",
            "NO_FAKE_STAT": "1",
        }
        # libfaketime names a semaphore after each process that inherits none, and fails on one that a killed process left
        # behind. So one process owns it for all.
        self._owner = subprocess.Popen(
            [sys.executable, "-uISc", OWNER], env=FakeClock.variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        assert self._owner.stdout
        if shared := self._owner.stdout.readline().strip():
            FakeClock.variables["FAKETIME_SHARED"] = shared
        return self

    def __exit__(self, *_: object) -> None:
        FakeClock.variables, FakeClock._offset_s = {}, 0
        self._owner.communicate()
        shutil.rmtree(self._file.parent)

    @staticmethod
    def missing() -> list[str]:
        return [] if LIBRARY else ["libfaketime"]

    @staticmethod
    def now() -> int:
        """The time that those processes see, in seconds since 1970."""
        return int(time.time()) + FakeClock._offset_s

    def set(self, days: float) -> None:
        """Puts the clock this far ahead of the real one. Running processes follow within a second."""
        FakeClock._offset_s = round(days * 86_400)
        new = self._file.with_suffix(".new")
        new.write_text(f"{FakeClock._offset_s:+}\n")
        new.replace(self._file)
