"""Answers of the command line that state their coverage."""

import json
import subprocess

INCOMPLETE = 9


def is_answered(done: subprocess.CompletedProcess[str]) -> bool:
    """Whether a command with `-o json` succeeded, or failed only because of gaps that its document names."""
    if done.returncode == INCOMPLETE and done.stdout and "the answer is incomplete" in done.stderr:
        document = json.loads(done.stdout)
        return bool(document.get("coverage", document).get("gaps"))
    return done.returncode == 0
