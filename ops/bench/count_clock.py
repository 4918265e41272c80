"""The clock of the nodes under count.py. It stands still while they work, and advances in steps while all of them sleep."""

import mmap
import os
import subprocess
import threading
import time
from collections.abc import Callable, Generator
from contextlib import contextmanager, suppress
from pathlib import Path

# How often a waiting thread looks at the clock, in real time.
SLICE_MS = 20
# While the clock stands still. On a busy machine, threads that wake often would rarely all be asleep.
PAUSED_SLICE_MS = 500
# Less than the 500 ms within which a peer must answer a ping.
STEP_MS = 100
STEP_NS = STEP_MS * 1_000_000
BUSY_SECONDS_MAX = 120
# The fields of `shared` in count_clock.c.
NOW, SLICE = 0, 1


class Clock:
    """`processes` returns the ids of the nodes, which must start with `variables`."""

    def __init__(self, home: Path, processes: Callable[[], list[int]]) -> None:
        library = home / "clock.so"
        source = Path(__file__).with_suffix(".c")
        subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
        path = home / "clock"
        path.write_bytes(bytes(16))
        with path.open("r+b") as file:
            self._shared = memoryview(mmap.mmap(file.fileno(), 16)).cast("q")
        self._shared[NOW] = time.time_ns()
        self._shared[SLICE] = SLICE_MS
        self._step()
        self._processes = processes
        self.variables = {"LD_PRELOAD": str(library), "COUNT_CLOCK": str(path)}

    def advance(self, milliseconds: int) -> None:
        """Returns when the nodes have done all that was due in that time."""
        for _ in range(milliseconds // STEP_MS):
            self._step()
            time.sleep(1.25 * SLICE_MS / 1000)
            self.wait_until_asleep()

    @contextmanager
    def paused(self) -> Generator[None]:
        self._shared[SLICE] = PAUSED_SLICE_MS
        yield
        self._shared[SLICE] = SLICE_MS
        time.sleep(PAUSED_SLICE_MS / 1000)

    def tick(self, microseconds: int) -> None:
        self._shared[NOW] += microseconds * 1000

    @contextmanager
    def running(self) -> Generator[None]:
        """Advances the clock during the block, for work that waits for timers, such as an election."""
        is_done = threading.Event()

        def run() -> None:
            while not is_done.wait(STEP_MS / 2000):
                # Also if they stay busy: a starting node spins until the clock moves, to calibrate the processor's counter.
                self._sleeps_within(1)
                self._step()

        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            is_done.set()
            thread.join()

    def wait_until_asleep(self) -> None:
        if not self._sleeps_within(BUSY_SECONDS_MAX):
            raise RuntimeError(f"a node has been busy for {BUSY_SECONDS_MAX} s")

    def _step(self) -> None:
        """Ends on a whole step even after ticks. Otherwise periodic timers would miss steps, and idle work would differ."""
        self._shared[NOW] = (self._shared[NOW] // STEP_NS + 1) * STEP_NS

    def _sleeps_within(self, seconds: int) -> bool:
        deadline = time.monotonic() + seconds
        # Twice, because work can move to a thread that the first pass has already seen.
        while self._is_busy() or self._is_busy():
            if time.monotonic() > deadline:
                return False
            time.sleep(0.004)
        return True

    def _is_busy(self) -> bool:
        """Whether a thread runs, or waits for a processor or a disk."""
        for process in self._processes():
            for thread in os.listdir(f"/proc/{process}/task"):
                with (
                    suppress(FileNotFoundError, ProcessLookupError),
                    open(f"/proc/{process}/task/{thread}/stat", "rb", 0) as stat,
                ):
                    if stat.read(64).rpartition(b") ")[2].startswith((b"R", b"D")):
                        return True
        return False
