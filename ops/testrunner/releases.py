"""The earlier releases whose tests run against today's programs. ops/released/old_tests.py runs them."""

import functools
import subprocess
from fnmatch import fnmatchcase

from .environment import ROOT

# The commit of each, newest first.
RELEASES = {"0.5.0": "fa04b90a", "0.4.0": "e90013cc", "0.3.0": "c2d100c9"}
SDK_TESTS = "proto/python/tests/"
CLI_TESTS = "ops/cli/e2e/"


@functools.cache
def files_of(release: str) -> list[str]:
    """Its test files. Empty in a checkout without that history."""
    command = ["git", "ls-tree", "--name-only", RELEASES[release], SDK_TESTS, CLI_TESTS]
    try:
        listed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True).stdout
    except FileNotFoundError:
        return []
    return [file for file in listed.splitlines() if fnmatchcase(file, "*/test_*.py")]


def all_files() -> list[str]:
    """The SDK's come first, because they take longest."""
    return sorted({file for release in RELEASES for file in files_of(release)}, reverse=True)
