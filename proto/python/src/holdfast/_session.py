"""Finds the development session that `holdfast session start` created for the project in the working directory."""

import contextlib
import json
import logging
import os
import time
from pathlib import Path
from typing import NamedTuple

from ._errors import SecretsManagementError, misconfigured
from ._files import read_text, read_toml, state_directory
from ._wire import Json

_log = logging.getLogger("holdfast")


class SessionCache(NamedTuple):
    root: Path
    cache_file: Path


def find_project() -> Path | None:
    try:
        start = Path.cwd()
    except OSError:
        return None
    return next((folder for folder in (start, *start.parents) if os.path.isfile(folder / ".holdfast.toml")), None)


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


def _read_project(root: Path) -> Json:
    settings = read_toml(root / ".holdfast.toml", "project file")
    if settings.get("version", 0) not in (0, 1, 2):
        raise misconfigured(f"{root}/.holdfast.toml has a version that this release does not know; upgrade holdfast")
    return settings


def project_environment() -> str | None:
    root = find_project()
    name = _read_project(root).get("environment") if root else None
    return name.strip() if isinstance(name, str) else None


def check_without_session(environment: str) -> None:
    """When a session ends, its application must not move on to the profile's environment, which may be production."""
    if (root := find_project()) is None:
        return
    own = _read_project(root).get("environment", environment)
    if own == environment:
        return
    message = (
        f"{root}/.holdfast.toml names the environment {own}, but no session is active and the profile names {environment}; "
        "run `holdfast session start`, or choose with environment= or HOLDFAST_ENV"
    )
    # The command line leaves folders in `projects` when it wipes a session: one by path, and one by inode.
    traces = (f"sessions/{_project_id(root)}", f"projects/{_project_id(root)}", f"projects/{root.stat().st_ino}-*")
    if any(any(state_directory().glob(trace)) for trace in traces) or _may_have_moved(root):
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
