"""Keeps the personal override out of Git, by the command line's rules."""

import contextlib
import os
import subprocess
from pathlib import Path

from .._errors import cannot_use

_GIT_SECONDS = 10
# Git sets these for hooks. They describe the hook's repository, which need not be the one that contains the file.
_REPOSITORY_VARIABLES = ("GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_INDEX_FILE")


def exclude_from_git(path: Path) -> None:
    """Adds the file's name to `info/exclude`, and fails if Git would still commit it.

    Does nothing without Git or a repository.
    """
    if not _could_be_committed(path):
        return
    found = _git(path.parent, "rev-parse", "--git-path", "info/exclude")
    if found.returncode == 0:
        rules = path.parent / os.fsdecode(found.stdout.rstrip(b"\n"))
        with contextlib.suppress(OSError):
            rules.parent.mkdir(exist_ok=True)
            with rules.open("a+b") as file:
                file.seek(0)
                if os.fsencode(path.name) not in file.read().splitlines():
                    file.write(os.fsencode(f"\n{path.name}\n"))
    if _could_be_committed(path):
        advice = f"add it to .gitignore, and run `git rm --cached {path.name}` if it is tracked"
        raise cannot_use(path, f"Git tracks the file or does not ignore it, so the next commit could contain it; {advice}")


def _could_be_committed(path: Path) -> bool:
    """Git ignores no file that it tracks."""
    return _git(path.parent, "check-ignore", "--quiet", "--", path.name).returncode == 1


def _git(directory: Path, *arguments: str) -> subprocess.CompletedProcess[bytes]:
    # A file system monitor is a program that the repository's settings name.
    command = ["git", "-c", "core.fsmonitor=false", *arguments]
    variables = {name: value for name, value in os.environ.items() if name not in _REPOSITORY_VARIABLES}
    try:
        return subprocess.run(command, cwd=directory, env=variables, capture_output=True, timeout=_GIT_SECONDS)
    except (OSError, subprocess.TimeoutExpired):
        # The exit code with which Git refuses a directory.
        return subprocess.CompletedProcess(command, 128, b"", b"")
