"""Checks `.holdfast.toml`. The file comes with a checkout, so it is not trusted, and unknown settings are refused."""

import os
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import cast

from .._errors import SecretsManagementError, misconfigured
from .._files import read_text
from .._session import PROJECT_FILE, VARIABLES_VERSION, project_version, read_project
from .._wire import Json
from .composition import Expression, ExpressionError
from .names import NAME

# Each setting, with the first version that has it.
_SETTINGS = {
    **dict.fromkeys(("version", "environment", "prefixes", "env_files", "keep_case"), 0),
    **dict.fromkeys(("ttl", "cache_ttl", "policies", "template"), 0),
    "folder": 2,
    **dict.fromkeys(("shared", "required", "variables", "proxies"), VARIABLES_VERSION),
}
# The command line's limits.
_SHARED_MAX = 32
_NAMES_MAX = 1000
_ENVIRONMENT = re.compile(r"[a-z][a-z0-9-]*")
_SEGMENT = re.compile(r"[A-Za-z0-9_.@=,+~-]+")
_UNQUOTED_LINE = re.compile(r"^[ \t]*(\w+)[ \t]*=[ \t]*([\w+-][^#\n]*)", re.MULTILINE)


@dataclass(frozen=True)
class ProjectFile:
    version: int
    environment: str
    # Lowest precedence first. An empty one is the whole environment.
    folders: list[str]
    env_files: list[Path] = field(default_factory=list[Path])
    keep_case: bool = False
    required: list[str] = field(default_factory=list[str])
    composed: dict[str, Expression] = field(default_factory=dict[str, Expression])


class _SettingError(Exception):
    pass


def read_project_file(root: Path) -> ProjectFile:
    check_owner(root / PROJECT_FILE)
    try:
        return _parse(root, read_project(root), project_version(root))
    except _SettingError as error:
        raise cannot_use(root / PROJECT_FILE, str(error)) from None


def has_proxies(root: Path) -> bool:
    return project_version(root) >= VARIABLES_VERSION and bool(read_project(root).get("proxies"))


def check_no_proxies(root: Path) -> None:
    """Only `holdfast run` can serve a proxy, and it withholds the proxy's secret even if a folder of the project contains it."""
    if has_proxies(root):
        why = "it names proxies, whose keys this process must not read; start the program with `holdfast run -- COMMAND`"
        raise cannot_use(root / PROJECT_FILE, why)


def check_owner(path: Path) -> None:
    """Refuses a file that another user planted, for example in /tmp."""
    # A checkout that is mounted into a container has a foreign owner, so the working directory's owner is accepted too.
    if hasattr(os, "geteuid") and path.lstat().st_uid not in (0, os.geteuid(), os.stat(".").st_uid):
        raise cannot_use(path, "it belongs to another user; remove it, or change its owner if you trust it")


def cannot_use(path: Path, why: str) -> SecretsManagementError:
    return misconfigured(f"cannot use {path}: {why}")


def _parse(root: Path, table: Json, version: int) -> ProjectFile:
    _check_settings(table, version)
    _strings(table, "proxies")
    environment = table.get("environment")
    if not isinstance(environment, str) or not _ENVIRONMENT.fullmatch(environment.strip()):
        raise _SettingError("environment must be a name of lower-case letters, digits and dashes")
    if not isinstance(keep_case := table.get("keep_case", False), bool):
        raise _SettingError("keep_case must be true or false, without quotes")
    folders = _strings(table, "prefixes") + [_folder("each entry of shared", text) for text in _strings(table, "shared")]
    folders += [_folder("folder", table["folder"])] if "folder" in table else []
    if version >= VARIABLES_VERSION and len(set(folders)) < len(folders):
        raise _SettingError("shared lists a folder that the project already has")
    # An empty list selects nothing; only a file without any list selects the whole environment.
    has_selection = table.get("template") or table.keys() & {"folder", "prefixes", "env_files"}
    return ProjectFile(
        version,
        environment.strip(),
        folders if has_selection else [""],
        env_files=[root / (os.path.expanduser(name) if name.startswith("~/") else name) for name in _strings(table, "env_files")],
        keep_case=keep_case,
        required=[_name("required", name) for name in dict.fromkeys(_strings(table, "required"))],
        composed=_composed(root, table.get("variables", {})),
    )


def _check_settings(table: Json, version: int) -> None:
    for key in table:
        if key not in _SETTINGS:
            raise _SettingError(f"unknown setting {key!r}; valid settings are {', '.join(_SETTINGS)}")
        if version < _SETTINGS[key]:
            raise _SettingError(f"{key} needs the line version = {_SETTINGS[key]}")
    if version >= VARIABLES_VERSION and "prefixes" in table:
        raise _SettingError(f"version {version} has no prefixes; list the shared folders in shared")
    if version >= VARIABLES_VERSION and "folder" not in table:
        raise _SettingError(f'version {version} needs the setting folder, such as folder = "app/"')
    if type(table.get("version", 0)) is not int:
        raise _SettingError("version must be a whole number")
    for key, limit in ("shared", _SHARED_MAX), ("required", _NAMES_MAX), ("variables", _NAMES_MAX):
        if isinstance(table.get(key), list | dict) and len(table[key]) > limit:
            raise _SettingError(f"{key} has {len(table[key])} entries, and the limit is {limit}")


def _strings(table: Json, key: str) -> list[str]:
    items = table.get(key, [])
    if not isinstance(items, list) or not all(isinstance(item, str) for item in cast("list[object]", items)):
        raise _SettingError(f'{key} must be a list of quoted strings, such as ["one", "two"]')
    return cast("list[str]", items)


def _folder(what: str, text: object) -> str:
    segments = text.strip().removeprefix("/").removesuffix("/").split("/") if isinstance(text, str) else [""]
    if not all(_SEGMENT.fullmatch(segment) and segment not in (".", "..", "+") for segment in segments):
        raise _SettingError(f"{what} must be a path such as app/, without an environment")
    return "/".join(segments) + "/"


def _name(where: str, name: str) -> str:
    if not NAME.fullmatch(name):
        # What follows `=` may be a secret.
        shown = name.partition("=")[0][:64]
        raise _SettingError(
            f"the entry {shown!r} in {where} must be only a name of up to 256 letters, digits and _, with no digit first"
        )
    return name


def _composed(root: Path, table: object) -> dict[str, Expression]:
    if not isinstance(table, dict):
        raise _SettingError("variables must be a table, which starts with the line [variables]")
    values = cast("dict[str, object]", table)
    unquoted = {} if all(isinstance(value, str) for value in values.values()) else _unquoted_values(root)
    composed: dict[str, Expression] = {}
    for name, value in values.items():
        # In TOML, every line after a table's header belongs to that table.
        if name in _SETTINGS:
            raise _SettingError(f"{name} is a setting, but it is in the table [variables]; move that line above [variables]")
        if (text := value if isinstance(value, str) else unquoted.get(_name("[variables]", name))) is None:
            raise _SettingError(f"{name} in [variables] must be a string; write its value in quotes")
        try:
            composed[_name("[variables]", name)] = Expression(text)
        except ExpressionError as error:
            raise _SettingError(f"{name} in [variables]: {error}") from None
    return composed


def _unquoted_values(root: Path) -> dict[str, str | None]:
    """`RATE = 1.10` and `MODE = 0o644` mean their text, which a TOML parser does not keep. None if that is ambiguous."""
    values: dict[str, str | None] = {}
    for line in _UNQUOTED_LINE.finditer(read_text(root / PROJECT_FILE, "project file")):
        values[line[1]] = None if line[1] in values else line[2].rstrip()
    return values
