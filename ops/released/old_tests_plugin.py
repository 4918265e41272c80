"""The pytest plugin of old_tests.py: leaves out the functions in OLD_TESTS_OMIT, and writes outcomes to OLD_TESTS_REPORT."""

import json
import os
from pathlib import Path

import pytest

OMITTED = os.environ["OLD_TESTS_OMIT"].split()
REPORT = Path(os.environ["OLD_TESTS_REPORT"])
outcomes: dict[str, str] = {}


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    items[:] = [item for item in items if item.nodeid.partition("::")[2].partition("[")[0] not in OMITTED]


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """A test has a report for its set-up, its call, each subtest and its teardown."""
    name = report.nodeid.partition("::")[2]
    outcomes[name] = max(outcomes.get(name, "passed"), report.outcome, key=["passed", "skipped", "failed"].index)


def pytest_sessionfinish() -> None:
    REPORT.write_text(json.dumps(outcomes))
