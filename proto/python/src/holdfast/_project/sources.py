"""A project's sources of variables in one environment. Loading them reads only local files."""

import logging
import os
import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TypeAlias

from .._errors import SecretsManagementError, cannot_use, misconfigured
from .._files import read_verbatim
from .._reference import Reference, is_meant_as_reference, parse_reference
from .._secret import Secret
from .._session import PROJECT_FILE, Project, has_had_session
from .composition import Expression
from .document import check_owner
from .dotenv import DotenvError, parse_dotenv
from .file import ProjectFile, check_no_proxies, read_project_file
from .git import exclude_from_git
from .names import is_client_setting, is_protected

OVERRIDE_FILE = ".holdfast.local.env"

_log = logging.getLogger("holdfast")
_NAMED_ENVIRONMENT = re.compile(r"([a-z][a-z0-9-]*):")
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
    overridden: Sequence[str]

    def check_consent(self, allow: Collection[str], *, is_in_session: bool) -> None:
        """By starting a session, the user trusts the repository to set protected variables.

        Connection settings always need explicit consent, because they could redirect a token.
        """
        unsafe = [name for name in self.lines if is_client_setting(name) or (is_protected(name) and not is_in_session)]
        if refused := [name for name in unsafe if name not in allow]:
            why = f"the project sets variables that control how programs run or connect: {', '.join(refused)}"
            raise misconfigured(f"{why}; if you trust this repository, pass allow={refused!r}")


def load_sources(project: Project, environment: str, *, all_secrets: bool, is_one_variable: bool) -> Sources:
    """`all_secrets` is `run --all`: the whole environment replaces a project that has folders, and is the folder of any other."""
    file = read_project_file(project.root)
    check_no_proxies(project.root)
    if all_secrets and file.folders:
        return Sources(replace(file, folders=[""], required=[], keep_case=False), {}, ())
    if all_secrets or (is_one_variable and not file.has_selection):
        file = replace(file, folders=[""])
    elif why := _unclear_folders(project, file, environment):
        raise cannot_use(project.root / PROJECT_FILE, why)
    if names := [name for name, expression in file.composed.items() if expression.has_reference]:
        why = f"{min(names)} in [variables] has a holdfast:// reference, which is not resolved there"
        advice = "write ${NAME} for another variable, or put the reference in one of env_files"
        raise cannot_use(project.root / PROJECT_FILE, f"{why}; {advice}")
    lines = _env_files(project.root, file, environment)
    personal = _personal_override(project.root / OVERRIDE_FILE, file, environment)
    return Sources(file, {**lines, **file.composed, **personal}, list(personal))


def _unclear_folders(project: Project, file: ProjectFile, environment: str) -> str | None:
    """Why the file's folders might give the program other secrets or names than it expects."""
    if not file.has_selection:
        return "it names no folder; run `holdfast init FOLDER`, or pass all_secrets=True for every secret of the environment"
    if file.may_expect_full_paths and file.folders and project.has_named_environment and not has_had_session(project.root):
        return (
            "it has no version, so the program may expect either DB_URL or APP_DB_URL for the secret app/db-url; "
            "for the short names, run `holdfast init --upgrade`; for those of the full paths, pass all_secrets=True"
        )
    foreign = [folder for folder in file.folders if (named := _NAMED_ENVIRONMENT.match(folder)) and named[1] != environment]
    if foreign and environment != file.environment:
        return (
            f"a program in {environment} would get the secrets of {', '.join(foreign)}; list the folder without its environment"
        )
    return None


def _env_files(root: Path, file: ProjectFile, environment: str) -> dict[str, Line]:
    if environment == file.environment:
        return {name: line for path in file.env_files for name, line in _read_env_file(path).items()}
    # Values must not cross environments. Developers often do not commit their env files.
    lines = [item for path in file.env_files if path.exists() for item in _read_env_file(path, uses_text=False).items()]
    skipped = [name for name, line in dict(lines).items() if not _refers_to(line, environment)]
    if skipped and file.may_expect_plain_values:
        why = f"it is for {file.environment}, and its env files would set {', '.join(skipped)} in {environment}"
        advice = (
            "run `holdfast init --upgrade` to leave them out there, and move those that every environment needs to [variables]"
        )
        raise cannot_use(root / PROJECT_FILE, f"{why}; {advice}")
    if skipped := skipped + [str(path) for path in file.env_files if not path.exists()]:
        _log.info("not used in %s, because %s is for %s: %s", environment, PROJECT_FILE, file.environment, ", ".join(skipped))
    return {name: line for name, line in lines if _refers_to(line, environment)}


def _refers_to(line: Line, environment: str) -> bool:
    return isinstance(line, Reference) and line.environment in ("", environment)


def _personal_override(path: Path, file: ProjectFile, environment: str) -> dict[str, Line]:
    if not os.path.lexists(path):
        return {}
    if environment != file.environment:
        _log.warning("%s is not used in %s, because it applies only to %s", path, environment, file.environment)
        return {}
    check_owner(path)
    exclude_from_git(path)
    return _read_env_file(path)


def _read_env_file(path: Path, *, uses_text: bool = True) -> dict[str, Line]:
    """`uses_text` is false if the caller takes only the references."""
    try:
        entries = parse_dotenv(read_verbatim(path, "env file"))
    except DotenvError as error:
        raise cannot_use(path, str(error)) from None
    lines: dict[str, Line] = {}
    names = {entry.name for entry in entries}
    for entry in entries:
        if uses_text and not is_meant_as_reference(entry.value) and entry.expects_expansion(names):
            why = f"line {entry.line}: {entry.name} has a reference that would not be expanded"
            advice = f"compose the value below [variables] in {PROJECT_FILE}, or put it in single quotes to pass it as it is"
            raise cannot_use(path, f"{why}; {advice}")
        if is_meant_as_reference(entry.value) and _VERSION_ZERO.search(entry.value):
            raise cannot_use(path, f"line {entry.line}: versions start at 1; omit the number for the newest")
        try:
            lines[entry.name] = (
                parse_reference(entry.value) if is_meant_as_reference(entry.value) else Secret(entry.name, entry.value)
            )
        except SecretsManagementError as error:
            raise cannot_use(path, f"line {entry.line}: {error}") from None
    return lines
