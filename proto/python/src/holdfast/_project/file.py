"""Checks `.holdfast.toml`. The file comes with a checkout, so it is not trusted, and unknown settings are refused."""

import os
import re
from dataclasses import dataclass
from pathlib import Path
from typing import cast

from .._errors import cannot_use
from .._files import read_text
from .._session import PROJECT_FILE, project_settings
from .._stored import Converted
from .._wire import Json
from .composition import Expression, ExpressionError
from .document import read_project
from .names import NAME

_SETTINGS = (
    *("version", "environment", "folder", "shared", "required", "proxies", "variables"),
    *("env_files", "keep_case", "ttl", "cache_ttl", "policies", "template"),
)
# The command line's limits.
_SHARED_MAX = 32
_NAMES_MAX = 1000
_ENVIRONMENT = re.compile(r"[a-z][a-z0-9-]*")
_SEGMENT = re.compile(r"[A-Za-z0-9_.@=,+~-]+")
_UNQUOTED_LINE = re.compile(r"^[ \t]*(\w+)[ \t]*=[ \t]*([\w+-][^#\n]*)", re.MULTILINE)


@dataclass(frozen=True)
class ProjectFile:
    environment: str
    # The shared folders and the project's own, lowest precedence first. A shared one may start with `ENVIRONMENT:`.
    folders: list[str]
    own_folder: str | None
    # False if the file names no source of variables and no template.
    has_selection: bool
    env_files: list[Path]
    keep_case: bool
    required: list[str]
    composed: dict[str, Expression]
    # See `Converted`.
    may_expect_full_paths: bool
    may_expect_plain_values: bool


class _SettingError(Exception):
    pass


def read_project_file(root: Path) -> ProjectFile:
    try:
        return _parse(root, read_project(root))
    except _SettingError as error:
        raise cannot_use(root / PROJECT_FILE, str(error)) from None


def has_proxies(root: Path) -> bool:
    return bool(project_settings(root).get("proxies"))


def check_no_proxies(root: Path) -> None:
    """Only `holdfast run` can serve a proxy, and it withholds the proxy's secret even if a folder of the project contains it."""
    if has_proxies(root):
        why = "it names proxies, whose keys this process must not read; start the program with `holdfast run -- COMMAND`"
        raise cannot_use(root / PROJECT_FILE, why)


def _parse(root: Path, converted: Converted) -> ProjectFile:
    table = converted.settings
    _check_settings(table)
    _strings(table, "proxies")
    environment = table.get("environment")
    if not isinstance(environment, str) or not _ENVIRONMENT.fullmatch(environment.strip()):
        raise _SettingError("environment must be a name of lower-case letters, digits and dashes")
    if not isinstance(keep_case := table.get("keep_case", False), bool):
        raise _SettingError("keep_case must be true or false, without quotes")
    own_folder = _folder("folder", table["folder"]) if "folder" in table else None
    folders = [_shared_folder(text) for text in _strings(table, "shared")] + ([own_folder] if own_folder else [])
    if len(set(folders)) < len(folders):
        raise _SettingError("shared lists a folder that the project already has")
    return ProjectFile(
        environment.strip(),
        folders,
        own_folder,
        has_selection=bool(folders) or any(table.get(key) for key in ("env_files", "variables", "template")),
        env_files=[root / (os.path.expanduser(name) if name.startswith("~/") else name) for name in _strings(table, "env_files")],
        keep_case=keep_case,
        required=[_name("required", name) for name in dict.fromkeys(_strings(table, "required"))],
        composed=_composed(root, table.get("variables", {})),
        may_expect_full_paths=converted.may_expect_full_paths,
        may_expect_plain_values=converted.may_expect_plain_values,
    )


def _check_settings(table: Json) -> None:
    for key in table:
        if key not in _SETTINGS:
            raise _SettingError(f"unknown setting {key!r}; valid settings are {', '.join(_SETTINGS)}")
    for key, limit in ("shared", _SHARED_MAX), ("required", _NAMES_MAX), ("variables", _NAMES_MAX):
        if isinstance(table.get(key), list | dict) and len(table[key]) > limit:
            raise _SettingError(f"{key} has {len(table[key])} entries, and the limit is {limit}")


def _strings(table: Json, key: str) -> list[str]:
    items = table.get(key, [])
    if not isinstance(items, list) or not all(isinstance(item, str) for item in cast("list[object]", items)):
        raise _SettingError(f'{key} must be a list of quoted strings, such as ["one", "two"]')
    return cast("list[str]", items)


def _shared_folder(text: str) -> str:
    """Only the cluster knows whether the text before a colon is an environment or a part of the path."""
    text = text.strip().removeprefix("/")
    if ":" not in text:
        return _folder("each entry of shared", text)
    return text if text.endswith((":", "/")) else f"{text}/"


def _folder(what: str, text: object) -> str:
    segments = text.strip().removeprefix("/").removesuffix("/").split("/") if isinstance(text, str) else [""]
    if not all(_SEGMENT.fullmatch(segment) and segment not in (".", "..", "+") for segment in segments):
        raise _SettingError(f"{what} must be the path of a folder, such as app/")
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
