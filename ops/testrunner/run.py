"""One run: install, build, test and report."""

import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from . import build, catalog, rust_sources, selection, summary
from .environment import OUTPUT
from .jobs import Job
from .scheduler import Scheduler
from .selection import Selector
from .suites import Outcome

LOG_RETENTION_SECONDS = 3 * 86_400


class Run:
    def __init__(self, selectors: Sequence[Selector], slots: int) -> None:
        self.selectors, self.began = selectors, time.monotonic()
        self.folder = _new_folder()
        self.scheduler = Scheduler(self.folder, build.compile_measure(self.folder), slots)
        self.build_seconds = 0.0
        self.unchecked: set[str] = set()
        # What this run has set out to test, and the part of it for which no job is queued yet.
        self.attempted: list[Selector] = list(selectors)
        self.unbuilt: Sequence[Selector] = []
        self.queued: list[Job] = []

    def execute(self) -> int:
        """Returns the exit code: 1 if anything failed, and 2 if a name matched no test."""
        try:
            self._test_all()
        except subprocess.CalledProcessError as error:
            return self._report(f"`{shlex.join(map(str, error.cmd))}` failed")
        except KeyboardInterrupt:
            return self._report("the run was interrupted")
        unmatched = [selector for selector in self.selectors if selector.name and not self._outcomes(selector)]
        code = self._report("")
        unmatched_code = report_unmatched(unmatched) if unmatched else 0
        return code or unmatched_code

    def _test_all(self) -> None:
        built = self._test(self.selectors, catalog.DEFAULT_PHASES)
        # A name means the optional phases only if it ran no test of the default ones.
        for selector in (selector for selector in self.selectors if not selector.phase):
            optional = selection.in_phases([selector], catalog.OPTIONAL_PHASES)
            if self._outcomes(selector) - {"skipped"}:
                phases = {job.suite.phase for job in selection.jobs(optional, built)}
                others = [str(other) for other in optional if other.phase in phases]
                self.unchecked |= {f"optional phases that may match too: ops/test.sh {shlex.join(others)}"} if others else set()
            elif selection.can_match(optional):
                self._test([selector], catalog.OPTIONAL_PHASES)

    def _test(self, selectors: Sequence[Selector], phases: Sequence[str]) -> build.TestPrograms:
        chosen = selection.in_phases(selectors, phases)
        self.attempted += chosen
        self.unbuilt = selectors
        began = time.monotonic()
        try:
            built = self._build(chosen)
        finally:
            self.build_seconds += time.monotonic() - began
        jobs = [job for job in selection.jobs(chosen, built) if job.suite not in catalog.CHECKS]
        self.queued += jobs
        self.unbuilt = []
        self.scheduler.run(jobs)
        return built

    def _build(self, chosen: Sequence[Selector]) -> build.TestPrograms:
        """Downloads, and the checks that need no compiler, overlap the build."""
        is_whole = Selector("build", "") in chosen
        # Where every program is built anyway, the programs alone say which tests exist.
        targets = rust_sources.targets() if is_whole else selection.rust_targets(chosen)
        with ThreadPoolExecutor(1) as background:
            checks = background.submit(self._install_and_check, chosen)
            try:
                if is_whole:
                    build.compile_all()
                else:
                    build.compile_some(selection.programs(chosen), targets)
                checks.result()
            except KeyboardInterrupt:
                self.scheduler.cancelled.set()
                raise
        return build.list_tests(targets, self.folder)

    def _install_and_check(self, chosen: Sequence[Selector]) -> None:
        subprocess.run(["cluster-tests/testkit/install.sh"], check=True)
        self.scheduler.run([job for job in selection.jobs(chosen) if job.suite in catalog.CHECKS])

    def _outcomes(self, selector: Selector) -> set[Outcome]:
        finished = [(job, result) for job, result in self.scheduler.finished if selector.phase in ("", job.suite.phase)]
        return {result.outcomes[test] for job, result in finished for test in job.matching(selector.name, result)}

    def _report(self, error: str) -> int:
        finished = self.scheduler.finished
        unfinished = set(self.queued) - {job for job, _ in finished}
        left = [*self.unbuilt, *(Selector(job.suite.phase, name) for job in unfinished for name in job.selects)]
        summary.save_failures(finished, self.attempted, left)
        if any(result.outcomes for _, result in finished):
            summary.print_phases(finished)
            test_seconds = time.monotonic() - self.began - self.build_seconds
            summary.print_prices(finished, self.folder / "prices.tsv", self.build_seconds, test_seconds)
        for what in sorted(self.unchecked.union(*(result.unchecked for _, result in finished))):
            print(f"NOT CHECKED: {what}")
        failures = summary.failures_of(finished)
        for failure in failures:
            print(f"FAILED: {failure}")
        if not failures and not error:
            return 0
        print(f"error: {error or 'tests failed'}. To repeat what did not pass, run: ops/test.sh --failed", file=sys.stderr)
        return 1


def report_unmatched(selectors: Sequence[Selector]) -> int:
    """Returns the exit code."""
    for selector in selectors:
        print(
            f'error: no phase or test matches "{selector}". Give a part of FILE::TEST, or a phase from --list.', file=sys.stderr
        )
    return 2


def _new_folder() -> Path:
    OUTPUT.mkdir(parents=True, exist_ok=True)
    for old in OUTPUT.glob("run-*"):
        if old.stat().st_mtime < time.time() - LOG_RETENTION_SECONDS:
            shutil.rmtree(old, ignore_errors=True)
    return Path(tempfile.mkdtemp(prefix=time.strftime("run-%m%d-%H%M%S-"), dir=OUTPUT))
