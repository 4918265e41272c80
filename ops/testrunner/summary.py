"""What a run reports, and what it keeps for the next one: the prices and the failures."""

import json
import os
from collections import Counter
from collections.abc import Collection, Sequence
from pathlib import Path

from . import catalog
from .environment import OUTPUT, PROCESSORS
from .jobs import Job
from .selection import Selector
from .suites import Price, Result

Finished = Sequence[tuple[Job, Result]]
FAILURES = OUTPUT / "failures.json"


def print_phases(finished: Finished) -> None:
    print(f"\n== summary\n{'phase':11} passed failed skipped    CPU")
    for phase in catalog.PHASES:
        results = [result for job, result in finished if job.suite.phase == phase]
        if counts := Counter(outcome for result in results for outcome in result.outcomes.values()):
            cpu = sum(price.cpu for result in results for price in result.prices.values())
            print(f"{phase:11} {counts['passed']:6} {counts['failed']:6} {counts['skipped']:7} {cpu:4.0f} s")


def print_prices(finished: Finished, table: Path, build_seconds: float, test_seconds: float) -> None:
    """Writes the price of every file to `table`, and prints the ten highest."""
    prices: list[tuple[Price, str, str]] = [
        (price, job.suite.phase, file) for job, result in finished for file, price in result.prices.items()
    ]
    prices.sort(key=lambda row: -row[0].cpu)
    rows = [f"{price.cpu:.1f}\t{price.wall:.1f}\t{phase}\t{file}\n" for price, phase, file in prices]
    table.write_text("".join(["cpu_seconds\twall_seconds\tphase\tfile\n", *rows]))
    print(f"\n    CPU    wall  costliest files, with their servers; all are in {os.path.relpath(table)}")
    for price, phase, file in prices[:10]:
        print(f"{price.cpu:5.0f} s {price.wall:5.0f} s  {phase}:{file}")
    floor = sum(price.cpu for price, _, _ in prices) / PROCESSORS
    print(f"\nBuild: {build_seconds:.0f} s. Tests: {test_seconds:.0f} s; their CPU time fills all processors for {floor:.0f} s.")


def failures_of(finished: Finished) -> list[Selector]:
    return [Selector(job.suite.phase, test) for job, result in finished for test in result.failures]


def load_failures() -> list[Selector]:
    return [Selector(*pair) for pair in json.loads(FAILURES.read_text())] if FAILURES.exists() else []


def save_failures(finished: Finished, repeated: Collection[Selector], unfinished: Collection[Selector]) -> None:
    """An earlier failure stays on the list until it passes, or until a run has `repeated` it and found no test of that id."""
    outcomes = {Selector(job.suite.phase, test): outcome for job, result in finished for test, outcome in result.outcomes.items()}

    def is_settled(old: Selector) -> bool:
        return outcomes[old] == "passed" if old in outcomes else any(one.covers(old) for one in repeated)

    kept = [old for old in load_failures() if not is_settled(old)]
    # A list that a full disk cut short would stop every later run.
    draft = FAILURES.with_suffix(f".{os.getpid()}")
    draft.write_text(json.dumps(sorted({*kept, *failures_of(finished), *unfinished})))
    draft.replace(FAILURES)
