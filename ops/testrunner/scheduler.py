"""One queue for all jobs. The next one starts as soon as enough slots are free."""

import os
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from threading import Event

from .jobs import Job
from .suites import Price, Result

PROVIDE = Path(__file__).with_name("provide.sh")
# How much of a failed job's output is printed. The log has all of it.
LOG_LINES = 300


@dataclass(frozen=True)
class Running:
    job: Job
    folder: Path
    temporary: str
    process: subprocess.Popen[bytes]


class Scheduler:
    """`folder` takes one folder for each job. `measure` is the program of measure.c."""

    def __init__(self, folder: Path, measure: Path, slots: int) -> None:
        self.folder, self.measure, self.slots = folder, measure, slots
        self.finished: list[tuple[Job, Result]] = []
        # Stops a `run` in another thread.
        self.cancelled = Event()

    def run(self, jobs: Sequence[Job]) -> None:
        waiting = list(jobs)
        for job in jobs:
            job.slots = min(job.slots, self.slots)
        running: list[Running] = []
        try:
            while (waiting or running) and not self.cancelled.is_set():
                while waiting and sum(map(self._slots_of, [waiting[0], *(one.job for one in running)])) <= self.slots:
                    running.append(self._start(waiting.pop(0)))
                time.sleep(0.05)
                for one in [one for one in running if one.process.poll() is not None]:
                    running.remove(one)
                    self._finish(one)
        finally:
            for one in running:
                one.process.terminate()
            for one in running:
                one.process.wait()
                shutil.rmtree(one.temporary, ignore_errors=True)

    def _slots_of(self, job: Job) -> int:
        return self.slots if job.suite.exclusive else job.slots

    def _start(self, job: Job) -> Running:
        name = re.sub(r"\W+", "-", job.label.rpartition("/")[2])[:40]
        folder = Path(tempfile.mkdtemp(prefix=f"{job.suite.phase}-{name}-", dir=self.folder))
        # Outside the checkout, whose project file and repository the programs under test would find.
        temporary = tempfile.mkdtemp(prefix="hf-")
        own = {"TEST_JOB_FOLDER": str(folder), "TEST_JOB_TEMPORARY": temporary}
        command = [self.measure, folder / "price", PROVIDE, *job.needs, "--", *job.command(folder, self.measure)]
        with (folder / "log").open("wb") as log:
            variables = {**job.suite.variables, **os.environ, **own}
            process = subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return Running(job, folder, temporary, process)

    def _finish(self, ended: Running) -> None:
        job, measured, log = ended.job, ended.folder / "price", ended.folder / "log"
        shutil.rmtree(ended.temporary, ignore_errors=True)
        price = Price(*map(float, measured.read_text().split("\t")[:2])) if measured.exists() else Price(0, 0)
        result = job.result(ended.folder, ended.process.returncode, price)
        self.finished.append((job, result))
        if result.outcomes:
            verdict = "FAILED" if result.failures else "passed" if "passed" in result.outcomes.values() else "skipped"
            print(f"{verdict:7} {price.wall:5.0f} s  {job.suite.phase:10} {job.label} ({len(result.outcomes)})", flush=True)
        if result.failures:
            print(*log.read_text(errors="replace").splitlines()[-LOG_LINES:], f"The log is {log}\n", sep="\n", flush=True)
