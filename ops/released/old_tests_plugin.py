"""The pytest plugin of old_tests.py: writes the outcome of each test to OLD_TESTS_REPORT."""

import json
import os
from pathlib import Path

import pytest

REPORT = Path(os.environ["OLD_TESTS_REPORT"])
outcomes: dict[str, str] = {}


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """A test has a report for its set-up, its call, each subtest and its teardown."""
    name = report.nodeid.partition("::")[2]
    outcomes[name] = max(outcomes.get(name, "passed"), report.outcome, key=["passed", "skipped", "failed"].index)


def pytest_sessionfinish() -> None:
    REPORT.write_text(json.dumps(outcomes))
