"""Sets a project's variables in this process, and finds those that `holdfast run` has already set."""

import os
import sys
from collections.abc import Collection
from typing import TYPE_CHECKING, NamedTuple

from .._errors import SecretsManagementError, misconfigured
from .._files import variable
from .._secret import Secret
from .._session import PROJECT_FILE, RUN_MARKER, find_project
from .reader import Reader
from .resolver import Resolver
from .sources import Sources, load_sources

if TYPE_CHECKING:
    from .._api.secrets import Secrets

# Linux limits one variable, with its name, to this many memory pages (execve(2)).
_VARIABLE_PAGES_MAX = 32


class Variables(dict[str, str]):
    """Prints only its names, because a prompt or a notebook shows the result of a call."""

    def __repr__(self) -> str:
        return f"<Variables {', '.join(self)}>"


class Inherited(NamedTuple):
    environment: str
    variables: Variables


async def read_variable(api: "Secrets", name: str, optional: Collection[str], *, all_secrets: bool) -> Secret:
    sources = await _sources(api, all_secrets=all_secrets, is_one_variable=True)
    return await Resolver(sources, Reader(api), optional).read_one(name)


def no_project() -> SecretsManagementError:
    return misconfigured(
        f"there is no {PROJECT_FILE} in the working directory or above it; "
        "start the program in its repository, or run `holdfast init FOLDER` there"
    )


async def load_env(
    api: "Secrets", allow: Collection[str], optional: Collection[str], *, preserve_env: bool, all_secrets: bool
) -> Variables:
    """Sets all variables or none."""
    sources = await _sources(api, all_secrets=all_secrets, is_one_variable=False)
    sources.check_consent(allow, is_in_session=api.transport.settings.session is not None)
    inherited = {name: text for name, text in os.environ.items() if preserve_env}
    values = await Resolver(sources, Reader(api), optional).read_all(allow, inherited)
    changes = {name: value for name, value in values.items() if name not in inherited}
    for name, value in changes.items():
        if value:
            _check_fits(name, value.reveal_bytes())
    # With a file that may expect full paths, the variable would make the next call fail, as in a reloader's child process.
    if not (sources.file.may_expect_full_paths and api.transport.environment == sources.file.environment):
        os.environ["HOLDFAST_ENV"] = api.transport.environment
    for name, value in changes.items():
        if value:
            # The same bytes as from `run`, whatever the locale.
            os.environ[name] = os.fsdecode(value.reveal_bytes())
        else:
            os.environ.pop(name, None)
    return Variables({name: os.environ[name] for name in sorted(values) if name in os.environ})


def inherited_from_run(environment: str | None) -> Inherited | None:
    """What `holdfast run` gave this process or an ancestor, unless that was for another project or environment."""
    used, _, rest = os.environ.get(RUN_MARKER, "").partition(":")
    listed, _, folder = rest.partition(":")
    if not folder or str(find_project() or folder) != folder or (environment is not None and environment != used):
        return None
    if environment is None and variable("HOLDFAST_ENV") not in (None, used):
        return None
    names = sorted(listed.split(",")) if listed else []
    # A program in between, such as tox, may have passed on only a part of its environment.
    if not all(name in os.environ for name in names):
        return None
    return Inherited(used, Variables({name: os.environ[name] for name in names}))


async def _sources(api: "Secrets", *, all_secrets: bool, is_one_variable: bool) -> Sources:
    if (project := api.transport.settings.project) is None:
        raise no_project()
    return await api.transport.runtime.offload(
        lambda: load_sources(project, api.transport.environment, all_secrets=all_secrets, is_one_variable=is_one_variable)
    )


def _check_fits(name: str, value: bytes) -> None:
    advice = "move its secret out of the project's folders, and read it with Client.get"
    if b"\0" in value:
        raise misconfigured(f"cannot set the variable {name}: its value contains a zero byte; {advice}")
    # This process could hold a larger one, but could then start no other program.
    if sys.platform == "linux" and len(name) + len(value) + 2 > (limit := _VARIABLE_PAGES_MAX * os.sysconf("SC_PAGE_SIZE")):
        why = f"its value has {len(value)} bytes, and Linux allows {limit >> 10} KiB for one variable"
        raise misconfigured(f"cannot set the variable {name}: {why}; {advice}")
