"""A project's sources of variables in one environment. Loading them reads only local files."""

import logging
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

from .._errors import SecretsManagementError
from .._files import read_verbatim
from .._reference import Reference, is_meant_as_reference, parse_reference
from .._secret import Secret
from .._session import PROJECT_FILE, VARIABLES_VERSION, Project
from .composition import Expression
from .dotenv import DotenvError, parse_dotenv
from .file import ProjectFile, cannot_use, read_project_file
from .names import is_connection_setting, is_protected

OVERRIDE_FILE = ".holdfast.local.env"

_log = logging.getLogger("holdfast")

# What a line sets its variable to. A `Secret` is literal text.
Line: TypeAlias = Secret | Reference | Expression


@dataclass(frozen=True)
class Sources:
    file: ProjectFile
    # The last line for each name, from the env files, `[variables]` and the personal override. Lines hide folders.
    lines: dict[str, Line]
    # The names of the lines that come from the personal override.
    overridden: list[str]
    # Protected variables that may be set.
    allow: Collection[str]
    has_full_paths: bool = False

    def is_withheld(self, name: str) -> bool:
        """Whether a folder may not set this variable."""
        return (is_protected(name) or is_connection_setting(name)) and name not in self.allow


def load_sources(project: Project, environment: str, allow: Collection[str], *, is_in_session: bool) -> Sources:
    if project.is_ignored:
        return Sources(ProjectFile(0, environment, [""]), {}, [], allow)
    file = read_project_file(project.root)
    personal = _personal_override(project.root / OVERRIDE_FILE, file, environment)
    lines = {**_env_files(project, file, environment), **file.composed, **personal}
    # By starting a session, the user trusts the repository to set protected variables. Connection settings always need
    # explicit consent, because they could redirect a token.
    unsafe = [name for name in lines if is_connection_setting(name) or (is_protected(name) and not is_in_session)]
    if refused := [name for name in unsafe if name not in allow]:
        why = f"the project sets variables that control how programs run or connect: {', '.join(refused)}"
        raise cannot_use(project.root / PROJECT_FILE, f"{why}; if you trust this repository, pass allow={refused!r}")
    return Sources(file, lines, list(personal), allow, project.has_full_paths)


def _env_files(project: Project, file: ProjectFile, environment: str) -> dict[str, Line]:
    if environment == file.environment or not (file.version >= VARIABLES_VERSION or project.has_full_paths):
        return {name: line for path in file.env_files for name, line in _read_env_file(path).items()}
    # Values must not cross environments. Developers often do not commit their env files.
    kept: dict[str, Line] = {}
    skipped = [str(path) for path in file.env_files if not path.exists()]
    for name, line in (item for path in file.env_files if path.exists() for item in _read_env_file(path).items()):
        if isinstance(line, Reference) and line.environment in ("", environment):
            kept[name] = line
        else:
            skipped.append(name)
    if skipped:
        _log.warning("not used in %s, because %s is for %s: %s", environment, PROJECT_FILE, file.environment, ", ".join(skipped))
    return kept


def _personal_override(path: Path, file: ProjectFile, environment: str) -> dict[str, Line]:
    if not path.exists():
        return {}
    if file.version < VARIABLES_VERSION:
        _log.warning("%s is not used, because it needs version = 3 in %s; run `holdfast init --upgrade`", path, PROJECT_FILE)
        return {}
    if environment != file.environment:
        _log.warning("%s is not used in %s, because it applies only to %s", path, environment, file.environment)
        return {}
    return _read_env_file(path)


def _read_env_file(path: Path) -> dict[str, Line]:
    try:
        entries = parse_dotenv(read_verbatim(path, "env file"))
    except DotenvError as error:
        raise cannot_use(path, str(error)) from None
    lines: dict[str, Line] = {}
    for entry in entries:
        try:
            lines[entry.name] = (
                parse_reference(entry.value) if is_meant_as_reference(entry.value) else Secret(entry.name, entry.value)
            )
        except SecretsManagementError as error:
            raise cannot_use(path, f"line {entry.line}: {error}") from None
    return lines
