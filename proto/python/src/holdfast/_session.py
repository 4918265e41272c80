"""Finds the development session that `holdfast session start` created for the project in the working directory."""

import contextlib
import json
import logging
import os
import re
import time
from pathlib import Path
from typing import NamedTuple

from ._errors import SecretsManagementError, misconfigured
from ._files import read_text, read_toml, state_directory
from ._wire import Json

PROJECT_FILE = ".holdfast.toml"
# The first version of that file with `shared`, `required`, `[variables]` and the personal override.
VARIABLES_VERSION = 3

_log = logging.getLogger("holdfast")
# The comment with which `holdfast init` starts a file implies version 1.
_HEADER = "# Holdfast's settings for this repository"


class SessionCache(NamedTuple):
    root: Path
    cache_file: Path


class Project(NamedTuple):
    """A project, and how `holdfast run` treats its file if that has no version and may have been written for 0.3.0."""

    root: Path
    # The checkout is a deployment, which gets the whole environment.
    is_ignored: bool = False
    # Each secret also gets the variable of its full path.
    has_full_paths: bool = False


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


def read_project(root: Path) -> Json:
    settings = read_toml(root / PROJECT_FILE, "project file")
    if settings.get("version", 0) not in range(VARIABLES_VERSION + 1):
        raise misconfigured(
            f"{root / PROJECT_FILE} has a version that this release does not know; "
            f"write a number up to {VARIABLES_VERSION} without quotes, or upgrade holdfast-sdk"
        )
    return settings


def project_version(root: Path) -> int:
    """0 for a file without a version. It never fails, so that a broken file affects only the clients that need it."""
    text = ""
    with contextlib.suppress(SecretsManagementError):
        text = read_text(root / PROJECT_FILE, "project file")
        if (version := read_project(root).get("version")) is not None:
            return int(version)
    return int(bool(re.search(rf"^[ \t]*({_HEADER}|version)", text, re.MULTILINE)))


def project_environment(root: Path) -> str | None:
    name = read_project(root).get("environment")
    return name.strip() if isinstance(name, str) else None


def has_ended_session(root: Path) -> bool:
    """The command line leaves folders in `projects` when it wipes a session: one by path, and one by inode."""
    return any(any(state_directory().glob(f"projects/{name}")) for name in (_project_id(root), f"{root.stat().st_ino}-*"))


def has_had_session(root: Path) -> bool:
    """Whether a session was ever started in this project on this machine."""
    return (state_directory() / "sessions" / _project_id(root)).exists() or has_ended_session(root) or _may_have_moved(root)


def check_without_session(environment: str) -> None:
    """When a session ends, its application must not move on to the profile's environment, which may be production."""
    if (root := find_project()) is None:
        return
    own = read_project(root).get("environment", environment)
    if own == environment:
        return
    message = (
        f"{root}/.holdfast.toml names the environment {own}, but no session is active and the profile names {environment}; "
        "run `holdfast session start`, or choose with environment= or HOLDFAST_ENV"
    )
    if has_had_session(root):
        raise misconfigured(f"the session has ended: {message}")
    _log.warning("%s", message)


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
