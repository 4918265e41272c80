#!/usr/bin/env python3
"""Runs test files of the previous release against today's programs, and compares the failures with exceptions.txt.

Usage: ops/released/old_tests.py [FILE...]    such as ops/cli/e2e/test_run.py; by default all
HOLDFAST_BIN: the directory with holdfast and holdfastd (default: target/debug).
Exits with 3 if the checkout lacks that release's commit.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Collection, Mapping
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1]))
from testrunner.environment import ROOT, TARGET  # noqa: E402
from testrunner.previous_release import COMMIT, SDK_TESTS, test_files  # noqa: E402

HERE = ROOT / "ops/released"
# The runs of a file: with today's SDK, and with the release's own.
NEW_SDK = "new-sdk"
OLD_SDK = "old-sdk"


def main(files: list[str]) -> int:
    if not test_files():
        print("the commit of the previous release is missing; run `git fetch --unshallow`")
        return 3
    listed = parse_exceptions((HERE / "exceptions.txt").read_text())
    problems = [f"exceptions.txt names {run} {file}, which does not exist" for run, file in listed if run not in runs_of(file)]
    problems += [f"the previous release has no {file}" for file in files if not runs_of(file)]
    for file in [] if problems else files or test_files():
        for run in runs_of(file):
            outcomes = run_tests(run, file)
            problems += [f"{run} {file}::{problem}" for problem in compare(outcomes, listed.get((run, file), ()))]
            if "skipped" in outcomes.values():
                print(f"NOT CHECKED: skipped tests of {run} {file}")
    for problem in problems:
        print(f"error: {problem}")
    return 1 if problems else 0


def parse_exceptions(text: str) -> dict[tuple[str, str], set[str]]:
    """The tests that must fail, by run and file."""
    listed: dict[tuple[str, str], set[str]] = {}
    for paragraph in text.strip().split("\n\n"):
        for line in (line for line in paragraph.splitlines() if not line.startswith("#")):
            entry = re.fullmatch(r"(\S+) (\S+?)::(.+)", line)
            if not entry or not re.match(r"# \S", paragraph):
                raise ValueError(f"exceptions.txt needs `RUN FILE::TEST` below a comment with the reason, but has {line!r}")
            for run in entry[1].split(","):
                listed.setdefault((run, entry[2]), set()).add(entry[3])
    return listed


def compare(outcomes: Mapping[str, str], listed: Collection[str]) -> list[str]:
    return [
        *(f"{test} failed" for test, outcome in outcomes.items() if outcome == "failed" and test not in listed),
        *(f"{test} passed; remove it from exceptions.txt" for test in listed if outcomes.get(test) == "passed"),
        *(f"{test} is not in this run; remove it from exceptions.txt" for test in listed if test not in outcomes),
    ]


def runs_of(file: str) -> list[str]:
    if file not in test_files():
        return []
    return [NEW_SDK, OLD_SDK] if file.startswith(SDK_TESTS) else [NEW_SDK]


def run_tests(run: str, file: str) -> dict[str, str]:
    """Returns the outcome of each test."""
    print(f"== {run} {file}", flush=True)
    tools = subprocess.check_output([ROOT / "cluster-tests/testkit/install.sh", "python-tools"], text=True).strip()
    with tempfile.TemporaryDirectory(prefix="hf-") as folder:
        tree, report = Path(folder, "tree"), Path(folder, "report")
        _unpack(tree, with_todays_sdk=run == NEW_SDK)
        variables = {
            **{
                name: value
                for name, value in os.environ.items()
                if name not in ("PYTHONPYCACHEPREFIX", "PYTHONDONTWRITEBYTECODE")
            },
            "HOLDFAST_BIN": os.path.abspath(os.environ.get("HOLDFAST_BIN") or TARGET / "debug"),
            "CARGO_TARGET_DIR": str(TARGET),
            "PYTHONPATH": os.pathsep.join([str(tree / "ops/released"), str(tree / "cluster-tests")]),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
            "OLD_TESTS_REPORT": str(report),
        }
        options = ["-p", "old_tests_plugin", "--quiet", "--tb=short", "-rs", f"--basetemp={folder}/t"]
        code = subprocess.run([f"{tools}/bin/python", "-m", "pytest", *options, file], cwd=tree, env=variables).returncode
        outcomes: dict[str, str] = json.loads(report.read_text()) if report.exists() else {}
    is_explained = code == 0 or (code == 1 and "failed" in outcomes.values())
    return outcomes if is_explained else {**outcomes, "pytest": "failed"}


def _unpack(tree: Path, *, with_todays_sdk: bool) -> None:
    tree.mkdir()
    archive = subprocess.check_output(["git", "archive", COMMIT, ":!ops/released/*.tar.gz"], cwd=ROOT)
    subprocess.run(["tar", "-x"], input=archive, cwd=tree, check=True)
    shutil.copy(HERE / "old_tests_plugin.py", tree / "ops/released")
    for sources in ("proto/python/src", "proto/python/fedzk-compat/src") if with_todays_sdk else ():
        shutil.rmtree(tree / sources)
        shutil.copytree(ROOT / sources, tree / sources)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
