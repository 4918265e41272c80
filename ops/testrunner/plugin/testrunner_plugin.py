"""The pytest plugin of ops/test.sh: selects tests by `selection.json`, and writes their outcomes and prices to `report`."""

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


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    reports.append(report)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    reports.clear()
    began, cpu_before = time.monotonic(), job_cpu_seconds()
    finished = yield
    skips = [report.longrepr[2].removeprefix("Skipped: ") for report in reports if isinstance(report.longrepr, tuple)]
    output = [text for report in reports for _, text in report.sections]
    output += [reason if "NOT CHECKED" in reason else f"NOT CHECKED: tests of {item.path.name}: {reason}" for reason in skips]
    line = {
        "id": _id(item),
        "outcome": "failed" if any(report.failed for report in reports) else "skipped" if skips else "passed",
        "output": "\n".join(text for text in output if "NOT CHECKED" in text),
        "wall": time.monotonic() - began,
        "cpu": job_cpu_seconds() - cpu_before,
    }
    with (FOLDER / "report").open("a") as file:
        print(json.dumps(line), file=file)
    return finished


def pytest_sessionfinish(session: pytest.Session) -> None:
    # A name may match in another job. The runner reports those that match nowhere.
    if session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and "" not in SELECTION["names"]:
        session.exitstatus = pytest.ExitCode.OK


def _id(item: pytest.Item) -> str:
    return f"{os.path.relpath(item.path, ROOT)}::{item.nodeid.partition('::')[2]}"
