"""Reads `.holdfast.toml`."""

import os
from pathlib import Path

from .._errors import cannot_use
from .._files import read_toml
from .._session import PROJECT_FILE
from .._stored import Converted, convert_project


def read_project(root: Path) -> Converted:
    path = root / PROJECT_FILE
    check_owner(path)
    return convert_project(path, read_toml(path, "project file"))


def check_owner(path: Path) -> None:
    """Refuses a file that another user planted, for example in /tmp."""
    # A checkout that is mounted into a container has a foreign owner, so the working directory's owner is accepted too.
    if hasattr(os, "geteuid") and path.lstat().st_uid not in (0, os.geteuid(), os.stat(".").st_uid):
        raise cannot_use(path, "it belongs to another user; remove it, or change its owner if you trust it")
