"""A project's variables without a client. The code in `_project` is loaded on first use, which keeps `import holdfast` fast."""

import os
from collections.abc import Generator, Iterable
from contextlib import contextmanager

from ._api.secrets import Secrets
from ._errors import SecretNotFoundError, misconfigured
from ._runtime import run_blocking
from ._secret import Secret, from_bytes
from ._session import find_project
from ._settings import Settings, discover
from ._transport import Transport

_TIMEOUT_SECONDS = 10
# How long `holdfast run` waits for the cluster while a session has a cache to fall back on.
_FALLBACK_SECONDS = 3


def load_env(
    *,
    environment: str | None = None,
    preserve_env: bool = False,
    allow: Iterable[str] = (),
    optional: Iterable[str] = (),
    all_secrets: bool = False,
) -> dict[str, str]:
    """Sets the variables that `holdfast run` would give this program in `os.environ`, and returns them.

        holdfast.load_env()
        engine = create_engine(os.environ["DATABASE_URL"])

    They come from the `.holdfast.toml` in the working directory or above it. After an error, no variable has changed.
    If `holdfast run` has started the program, its variables stay as they are, and nothing is read. A project that has
    `proxies` works only that way.

    Args:
        environment: Like `run -e`. By default HOLDFAST_ENV, or else the project's environment.
        preserve_env: Variables that are already set keep their values. By default they are replaced, as by `run`.
        allow: Variables that the project may set although they control how programs run, like `run --allow`.
        optional: Folders of the project that may have no readable secret, like `run --optional`. Otherwise that is an error.
        all_secrets: Read the whole environment instead of the project's variables, like `run --all`.
    """
    from ._project.environment import inherited_from_run

    if inherited := inherited_from_run(environment):
        return inherited.variables
    with _connect(environment) as api:
        return run_blocking(api.load_env(preserve_env=preserve_env, allow=allow, optional=optional, all_secrets=all_secrets))


def variable(name: str, *, environment: str | None = None, optional: Iterable[str] = (), all_secrets: bool = False) -> Secret:
    """Reads one of the variables of `load_env`, and only the secrets that it needs. It does not change `os.environ`.

    url = holdfast.variable("DATABASE_URL").reveal()
    """
    from ._project.environment import inherited_from_run
    from ._project.file import has_proxies

    inherited = inherited_from_run(environment)
    if inherited and name in inherited.variables:
        return from_bytes(name, os.fsencode(inherited.variables[name]))
    if inherited and (root := find_project()) and has_proxies(root):
        message = f"`holdfast run` gave this program no variable {name}, and a project with proxies reads no others"
        raise SecretNotFoundError(message, reason="not-found")
    with _connect(inherited.environment if inherited else environment) as api:
        return run_blocking(api.variable(name, optional=optional, all_secrets=all_secrets))


@contextmanager
def _connect(environment: str | None) -> Generator[Secrets]:
    from ._project.environment import no_project
    from ._project.file import check_no_proxies
    from ._runtime.threads import ThreadRuntime

    if environment is not None and not environment:
        raise misconfigured("environment is empty; pass a name, or None to use HOLDFAST_ENV")
    # Otherwise the search for settings might start the local server.
    if (root := find_project()) is None:
        raise no_project()
    # A missing token must not hide this error: a token would not help.
    check_no_proxies(root)
    settings = discover(Settings(environment=environment), None)
    timeout = _FALLBACK_SECONDS if settings.session and settings.session.cache_file.exists() else _TIMEOUT_SECONDS
    transport = Transport(settings, ThreadRuntime(settings), timeout)
    try:
        yield Secrets(transport, cache_ttl=0, max_stale=0, push=False)
    finally:
        run_blocking(transport.close())
