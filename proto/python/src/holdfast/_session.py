"""Finds the development session that `holdfast session start` created for the project in the working directory."""

import contextlib
import json
import os
import time
from pathlib import Path
from typing import NamedTuple

from ._errors import SecretsManagementError, misconfigured
from ._files import read_text, state_directory
from ._wire import Json

PROJECT_FILE = ".holdfast.toml"
# `holdfast run` sets it to `ENVIRONMENT:NAME,NAME:DIRECTORY`: what it gave the program, and from which project.
RUN_MARKER = "HOLDFAST_RUN_PROJECT"


class SessionCache(NamedTuple):
    root: Path
    cache_file: Path


class Project(NamedTuple):
    root: Path
    # Whether an argument, a variable or a profile names an environment, be it the project's own. What `run` chose does not count.
    has_named_environment: bool


def find_project() -> Path | None:
    try:
        start = Path.cwd()
    except OSError:
        return None
    return next((folder for folder in (start, *start.parents) if os.path.isfile(folder / PROJECT_FILE)), None)


def find_session() -> tuple[Json, Path] | None:
    """The session's description and token file, unless there is no session or it has expired."""
    if (root := find_project()) is None:
        return None
    folder = state_directory() / "sessions" / _project_id(root)
    description = folder / "session.json"
    if not os.path.isfile(description) and _may_have_moved(root):
        from ._programs import run_cli

        # The command line can tell a move from a reused inode, and brings the session along.
        with contextlib.suppress(SecretsManagementError):
            run_cli("session", "status", "--output=json", cwd=root, timeout=60)
    if not os.path.isfile(description):
        return None
    try:
        session = json.loads(read_text(description, "session file"))
        return (session, folder / "token") if session["expires_at_ms"] > time.time() * 1000 else None
    except (ValueError, KeyError, TypeError):
        raise misconfigured(f"the session file {description} is damaged; run `holdfast session start` again") from None


def project_settings(root: Path) -> Json:
    """Read on demand, so that a broken file affects only the clients that need it."""
    from ._project.document import read_project

    return read_project(root).settings


def project_environment(root: Path) -> str | None:
    name = project_settings(root).get("environment")
    return name.strip() if isinstance(name, str) else None


def has_ended_session(root: Path) -> bool:
    """The command line leaves folders in `projects` when it wipes a session: one by path, and one by inode."""
    return any(any(state_directory().glob(f"projects/{name}")) for name in (_project_id(root), f"{root.stat().st_ino}-*"))


def has_had_session(root: Path) -> bool:
    """Whether a session was ever started in this project on this machine."""
    return (state_directory() / "sessions" / _project_id(root)).exists() or has_ended_session(root) or _may_have_moved(root)


def _may_have_moved(root: Path) -> bool:
    """Whether a session was started in a folder with this one's inode."""
    own = root.stat()
    for description in state_directory().glob("sessions/*/session.json"):
        with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
            known = json.loads(description.read_bytes())["root_id"]
            if (known["device"], known["inode"]) == (own.st_dev, own.st_ino):
                return True
    return False


def _project_id(root: Path) -> str:
    import hashlib

    return hashlib.sha256(os.fsencode(root.resolve())).hexdigest()[:32]
