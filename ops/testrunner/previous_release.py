"""The previous release, whose tests ops/released/old_tests.py runs against today's programs."""

import functools
import subprocess
from fnmatch import fnmatchcase

from .environment import ROOT

COMMIT = "34294ccd"
SDK_TESTS = "proto/python/tests/"
CLI_TESTS = "ops/cli/e2e/"


@functools.cache
def test_files() -> list[str]:
    """The SDK's come first, because they take longest. Empty in a checkout without that history."""
    command = ["git", "ls-tree", "--name-only", COMMIT, SDK_TESTS, CLI_TESTS]
    try:
        listed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True).stdout
    except FileNotFoundError:
        return []
    return sorted((file for file in listed.splitlines() if fnmatchcase(file, "*/test_*.py")), reverse=True)
