"""A project's sources of variables in one environment. Loading them reads only local files."""

import contextlib
import logging
import os
import re
import subprocess
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

from .._errors import SecretsManagementError, misconfigured
from .._files import read_verbatim
from .._reference import Reference, is_meant_as_reference, parse_reference
from .._secret import Secret
from .._session import PROJECT_FILE, VARIABLES_VERSION, Project
from .composition import Expression
from .dotenv import DotenvError, parse_dotenv
from .file import ProjectFile, cannot_use, check_no_proxies, check_owner, read_project_file
from .names import is_client_setting, is_connection_setting, is_protected

OVERRIDE_FILE = ".holdfast.local.env"

_log = logging.getLogger("holdfast")
_GIT_SECONDS = 10
# `resolve` takes it for the newest version, but `holdfast run` refuses it.
_VERSION_ZERO = re.compile(r"\?version=[vV]?0+\b")

# What a line sets its variable to. A `Secret` is literal text.
Line: TypeAlias = Secret | Reference | Expression


@dataclass(frozen=True)
class Sources:
    file: ProjectFile
    # The last line for each name, from the env files, `[variables]` and the personal override. Lines hide folders.
    lines: dict[str, Line]
    # The names of the lines that come from the personal override.
    overridden: Sequence[str] = ()
    # The names of the lines that were written for another environment, which files before version 3 still apply.
    foreign: Sequence[str] = ()
    has_full_paths: bool = False

    def is_setting(self, name: str) -> bool:
        """Whether this variable configures a client of Holdfast, so that the project always needs consent to set it."""
        return is_client_setting(name) if self.file.version >= VARIABLES_VERSION else is_connection_setting(name)

    def check_consent(self, allow: Collection[str], *, is_in_session: bool) -> None:
        """By starting a session, the user trusts the repository to set protected variables.

        Connection settings always need explicit consent, because they could redirect a token.
        """
        unsafe = [name for name in self.lines if self.is_setting(name) or (is_protected(name) and not is_in_session)]
        if refused := [name for name in unsafe if name not in allow]:
            why = f"the project sets variables that control how programs run or connect: {', '.join(refused)}"
            raise misconfigured(f"{why}; if you trust this repository, pass allow={refused!r}")


def load_sources(project: Project, environment: str) -> Sources:
    if project.is_ignored:
        return Sources(ProjectFile(0, environment, [""]), {})
    file = read_project_file(project.root)
    check_no_proxies(project.root)
    lines = _env_files(project, file, environment)
    foreign = [name for name, line in lines.items() if environment != file.environment and not _refers_to(line, environment)]
    for name in (name for name, expression in file.composed.items() if expression.has_reference):
        _log.warning("%s is set as written: [variables] resolves only ${NAME}, so put the reference in one of env_files", name)
    personal = _personal_override(project.root / OVERRIDE_FILE, file, environment)
    return Sources(file, {**lines, **file.composed, **personal}, list(personal), foreign, project.has_full_paths)


def _env_files(project: Project, file: ProjectFile, environment: str) -> dict[str, Line]:
    if environment == file.environment or not (file.version >= VARIABLES_VERSION or project.has_full_paths):
        return {name: line for path in file.env_files for name, line in _read_env_file(path).items()}
    # Values must not cross environments. Developers often do not commit their env files.
    kept: dict[str, Line] = {}
    skipped = [str(path) for path in file.env_files if not path.exists()]
    for name, line in (item for path in file.env_files if path.exists() for item in _read_env_file(path).items()):
        if _refers_to(line, environment):
            kept[name] = line
        else:
            skipped.append(name)
    if skipped:
        _log.warning("not used in %s, because %s is for %s: %s", environment, PROJECT_FILE, file.environment, ", ".join(skipped))
    return kept


def _refers_to(line: Line, environment: str) -> bool:
    return isinstance(line, Reference) and line.environment in ("", environment)


def _personal_override(path: Path, file: ProjectFile, environment: str) -> dict[str, Line]:
    if not os.path.lexists(path):
        return {}
    if file.version < VARIABLES_VERSION:
        _log.warning("%s is not used, because it needs version = 3 in %s; run `holdfast init --upgrade`", path, PROJECT_FILE)
        return {}
    if environment != file.environment:
        _log.warning("%s is not used in %s, because it applies only to %s", path, environment, file.environment)
        return {}
    check_owner(path)
    if _could_be_committed(path):
        _log.warning("git tracks or does not ignore %s, so it could apply to your colleagues too; add it to .gitignore", path)
    return _read_env_file(path)


def _could_be_committed(path: Path) -> bool:
    """False outside a repository, and without Git."""
    command = ["git", "-c", "core.fsmonitor=false", "check-ignore", "--quiet", "--", path.name]
    with contextlib.suppress(OSError, subprocess.TimeoutExpired):
        return subprocess.run(command, cwd=path.parent, capture_output=True, timeout=_GIT_SECONDS).returncode == 1
    return False


def _read_env_file(path: Path) -> dict[str, Line]:
    try:
        entries = parse_dotenv(read_verbatim(path, "env file"))
    except DotenvError as error:
        raise cannot_use(path, str(error)) from None
    lines: dict[str, Line] = {}
    for entry in entries:
        if entry.looks_expandable:
            _log.warning("%s, line %d: %s is set as written, without expansion", path, entry.line, entry.name)
        if is_meant_as_reference(entry.value) and _VERSION_ZERO.search(entry.value):
            raise cannot_use(path, f"line {entry.line}: versions start at 1; omit the number for the newest")
        try:
            lines[entry.name] = (
                parse_reference(entry.value) if is_meant_as_reference(entry.value) else Secret(entry.name, entry.value)
            )
        except SecretsManagementError as error:
            raise cannot_use(path, f"line {entry.line}: {error}") from None
    return lines
