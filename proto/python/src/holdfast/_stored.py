"""Reads what earlier releases stored on this machine: project files and local servers. No other module sees their versions."""

import re
from pathlib import Path
from typing import NamedTuple, cast

from ._errors import cannot_use
from ._files import read_text
from ._wire import Json

_VERSION = 3
# The comment with which `holdfast init` started a file implies version 1.
_HEADER = re.compile(r"^[ \t]*# Holdfast's settings for this repository", re.MULTILINE)
# The settings that earlier versions lack, with the first version that has each.
_FIRST_VERSIONS = {"folder": 2, **dict.fromkeys(("shared", "required", "variables", "proxies"), _VERSION)}
# A file in the kits of local servers that were created after 0.4.0.
_SEALABLE = "sealable"


class Converted(NamedTuple):
    """The settings of a project file, and the cases in which its author may have meant something else."""

    settings: Json
    # Outside sessions, programs may expect variables that are named after the full paths of their secrets.
    may_expect_full_paths: bool
    # Programs in other environments may expect the plain values of the env files.
    may_expect_plain_values: bool


def convert_project(path: Path, settings: Json) -> Converted:
    """Converts the settings of the project file at `path` to the current version, in memory."""
    version = settings.pop("version") if "version" in settings else int(bool(_HEADER.search(read_text(path, "project file"))))
    if type(version) is not int:
        raise cannot_use(path, f"version must be a whole number; write it without quotes, as in version = {_VERSION}")
    if version not in range(_VERSION + 1):
        raise cannot_use(path, f"it has version {version}, and this release knows version {_VERSION}; upgrade holdfast-sdk")
    for key, first in _FIRST_VERSIONS.items():
        if key in settings and version < first:
            raise cannot_use(path, f"{key} needs the line version = {first}")
    if "prefixes" in settings:
        if version == _VERSION:
            raise cannot_use(path, f"version {_VERSION} has no prefixes; list the shared folders in shared")
        settings["shared"] = _shared(path, settings.pop("prefixes"), settings.get("folder"))
    return Converted(settings, may_expect_full_paths=version == 0, may_expect_plain_values=version < _VERSION)


def may_seal_unasked(kit: Path) -> bool:
    """Whether a master key may replace the key file of a local server. Programs that share an older one may not have the key."""
    return (kit / _SEALABLE).exists()


def allow_sealing_unasked(kit: Path) -> None:
    (kit / _SEALABLE).touch()


def _shared(path: Path, prefixes: object, folder: object) -> list[str]:
    """`prefixes` could repeat a folder. Its last place decided its precedence."""
    if not isinstance(prefixes, list) or not all(isinstance(item, str) for item in cast("list[object]", prefixes)):
        raise cannot_use(path, 'prefixes must be a list of quoted strings, such as ["one", "two"]')
    names = dict.fromkeys(prefix.strip().strip("/") for prefix in reversed(cast("list[str]", prefixes)))
    return [name for name in reversed(names) if name != (folder.strip().strip("/") if isinstance(folder, str) else None)]
