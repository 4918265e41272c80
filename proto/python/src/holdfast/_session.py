"""Finds the development session that `holdfast session start` created for the project in the working directory."""

import json
import os
import time
from pathlib import Path

from ._errors import misconfigured
from ._files import read_text, state_directory
from ._wire import Json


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
    import hashlib

    folder = state_directory() / "sessions" / hashlib.sha256(os.fsencode(root.resolve())).hexdigest()[:32]
    description = folder / "session.json"
    if not os.path.isfile(description):
        return None
    try:
        session = json.loads(read_text(description, "session file"))
        return (session, folder / "token") if session["expires_at_ms"] > time.time() * 1000 else None
    except (ValueError, KeyError, TypeError):
        raise misconfigured(f"the session file {description} is damaged; run `holdfast session start` again") from None
