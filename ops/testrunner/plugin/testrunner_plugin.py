"""The pytest plugin of ops/test.sh: selects tests by `selection.json`, and writes their outcomes and prices to `report`."""

import gc
import json
import os
import time
from collections.abc import Generator
from fnmatch import fnmatchcase
from pathlib import Path

import pytest
from job_cpu import job_cpu_seconds

ROOT = Path.cwd()
FOLDER = Path(os.environ["TEST_JOB_FOLDER"])
SELECTION: dict[str, list[str]] = json.loads((FOLDER / "selection.json").read_text())
# Of the running test: its set-up, call, subtests and teardown.
reports: list[pytest.TestReport] = []


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    config.option.basetemp = os.environ["TEST_JOB_TEMPORARY"]


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    patterns, names = SELECTION["patterns"], SELECTION["names"]
    files = {_id(item).partition("::")[0] for item in items}
    for pattern in patterns:
        if pattern.partition("::")[0] in files and not any(fnmatchcase(_id(item), pattern) for item in items):
            raise pytest.UsageError(f"ops/testrunner/catalog.py names {pattern}, which matches no test")
    in_suite = [item for item in items if any(fnmatchcase(_id(item), pattern) for pattern in patterns)]
    items[:] = [item for item in in_suite if any(name in _id(item) for name in names)]


def pytest_collectreport(report: pytest.CollectReport) -> None:
    if isinstance(report.longrepr, tuple):
        path, _, reason = report.longrepr
        _report(os.path.relpath(path, ROOT), "skipped", [_not_checked(Path(path), reason)])


def pytest_collection_finish(session: pytest.Session) -> None:
    # A later line replaces this one, so a test has failed if the process ends without running it.
    for item in session.items:
        _report(_id(item), "failed", [])
    # The imported modules stay until the end. pytest and Python would search them for garbage several times when they exit.
    gc.freeze()


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    reports.append(report)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    reports.clear()
    began, cpu_before = time.monotonic(), job_cpu_seconds()
    finished = yield
    skips = [_not_checked(item.path, report.longrepr[2]) for report in reports if isinstance(report.longrepr, tuple)]
    output = [text for report in reports for _, text in report.sections if "NOT CHECKED" in text]
    outcome = "failed" if any(report.failed for report in reports) else "skipped" if skips else "passed"
    _report(_id(item), outcome, output + skips, time.monotonic() - began, job_cpu_seconds() - cpu_before)
    return finished


def pytest_sessionfinish(session: pytest.Session) -> None:
    # The runner decides whether a job may be empty.
    if session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
        session.exitstatus = pytest.ExitCode.OK


def _id(item: pytest.Item) -> str:
    return f"{os.path.relpath(item.path, ROOT)}::{item.nodeid.partition('::')[2]}"


def _not_checked(file: Path, reason: str) -> str:
    return reason if "NOT CHECKED" in reason else f"NOT CHECKED: tests of {file.name}: {reason.removeprefix('Skipped: ')}"


def _report(test: str, outcome: str, output: list[str], wall: float = 0, cpu: float = 0) -> None:
    with (FOLDER / "report").open("a") as file:
        print(json.dumps({"id": test, "outcome": outcome, "output": "\n".join(output), "wall": wall, "cpu": cpu}), file=file)
