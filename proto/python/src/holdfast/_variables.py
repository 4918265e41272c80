"""Maps the secrets of a folder to configuration variables, for `holdfast.config` and `holdfast.pydantic`."""

import logging
import os
import re
from collections.abc import Callable
from contextlib import nullcontext

from ._client import Client
from ._errors import SecretNotFoundError, SecretsManagementError, misconfigured
from ._read_folders import Listing
from ._reference import is_meant_as_reference
from ._runtime import run_blocking
from ._secret import Secret

_log = logging.getLogger("holdfast")
_FOLDERS_MAX = 256
# By cluster, environment and folder: each name that had a value in this process, with the name of its secret.
_loaded: dict[tuple[str, str], dict[str, str]] = {}
# By variable: what `set_variables` wrote, and what was there before. Its own writes must not override newer versions.
_exported: dict[str, tuple[str | None, str]] = {}


def read_variables(
    app: str, client: Client | None, folder: str | None, only: Callable[[str], bool] | None, optional: bool, all_secrets: bool
) -> dict[str, Secret | None]:
    """The values by `<NAME>`. None is a field that is null."""
    prefix = _prefix(app)
    if all_secrets and folder:
        raise misconfigured("pass only one of folder and all_secrets")
    folder = "" if all_secrets else (app if folder is None else folder).strip().strip("/")
    # An empty name often comes from a variable that is not set.
    if not folder and not all_secrets:
        raise misconfigured("the folder's name is empty; pass one, or all_secrets=True for every secret of the environment")
    wanted: Callable[[str], bool] = only or (lambda _: True)
    variables = {
        name.upper().removeprefix(prefix): _given(name) for name in (*_exported, *os.environ) if name.upper().startswith(prefix)
    }
    variables = {name: text for name, text in variables.items() if text and wanted(name)}
    with nullcontext(client) if client else Client(cache_ttl=0) as client:
        api = client._api  # pyright: ignore[reportPrivateUsage]
        # The server cannot evaluate `only`.
        listings = None if only else run_blocking(api.read_folders([folder], variables))
        paths, results = listings[0] if listings else Listing(client.paths(folder), {})
        names = {path: variable_name(path.removeprefix(f"{folder}/")) for path in paths}
        stored = run_blocking(
            api.read_listed([path for path, name in names.items() if wanted(name) and name not in variables], results)
        )
        values: dict[str, Secret | None] = {}
        origins: dict[str, str] = {}
        for path, secret in stored.items():
            for name, value in _flatten(names[path], secret):
                if (other := values.get(name)) and value and name not in variables:
                    raise misconfigured(f"{other.path} and {value.path} both give {prefix}{name}; rename one of them")
                values[name] = value or other
                if value:
                    origins[name] = names[path]
        # In this order, SMTP__USER overrides one field of what SMTP refers to.
        for name, text in sorted(variables.items()):
            values.update(_flatten(name, _resolve(client, prefix + name, text)))
        if optional:
            return values
        _check_none_lost(client, folder, origins, lambda name: wanted(name) and name not in variables)
        if not names:
            message = f"there are no secrets below {folder}/ in {client.environment} that this token may list"
            raise SecretNotFoundError(f"{message}; if that is intended, pass optional=True", reason="not-found")
        if only:
            _warn_of_deleted(client, folder, lambda name: wanted(name) and name not in (*variables, *values, *names.values()))
    return values


def set_variables(app: str, values: dict[str, Secret | None]) -> list[str]:
    """Sets all variables in `os.environ` or none, and returns the names of those that have a value."""
    texts = {_prefix(app) + name: secret and secret.reveal() for name, secret in values.items()}
    if unfit := [name for name, text in texts.items() if text and "\0" in text]:
        raise misconfigured(f"{', '.join(unfit)}: an environment variable cannot contain a NUL character")
    for name, text in texts.items():
        _exported[name] = (text, _given(name))
        if text is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = text
    return sorted(name for name, text in texts.items() if text is not None)


def _given(variable: str) -> str:
    text, exported = os.environ.get(variable), _exported.get(variable)
    return exported[1] if exported and exported[0] == text else text or ""


def _check_none_lost(client: Client, folder: str, origins: dict[str, str], is_needed: Callable[[str], bool]) -> None:
    """When settings are loaded again, a default must not take the place of a secret that has gone."""
    key = (repr(client), folder)
    earlier = _loaded.get(key, {})
    if lost := [name for name, origin in earlier.items() if name not in origins and is_needed(name) and is_needed(origin)]:
        message = (
            f"{folder}/ in {client.environment} no longer has a value for {', '.join(lost)}; if it may go, pass optional=True"
        )
        raise SecretNotFoundError(message, reason="not-found")
    if key in _loaded or len(_loaded) < _FOLDERS_MAX:
        _loaded[key] = {**earlier, **origins}


def _warn_of_deleted(client: Client, folder: str, is_missed: Callable[[str], bool]) -> None:
    if client._api.offline.is_offline:  # pyright: ignore[reportPrivateUsage]
        return
    for info in client.list(folder, include_deleted=True):
        if is_missed(variable_name(info.path.removeprefix(f"{folder}/"))):
            _log.warning("%s is deleted in %s, so its setting has no value from Holdfast", info.path, client.environment)


def _resolve(client: Client, variable: str, text: str) -> Secret | None:
    if not is_meant_as_reference(text):
        return Secret(variable, text)
    try:
        return client.resolve(text)
    except SecretsManagementError as error:
        if error.reason == "null":
            return None
        error.args = (f"{variable}: {error.args[0]}",)
        raise


def _flatten(name: str, secret: Secret | None) -> list[tuple[str, Secret | None]]:
    if secret is None or secret.fields is None:
        return [(name, secret)]
    fields = secret.reveal_fields().items()
    return [(f"{name}__{variable_name(field)}", None if value is None else secret.field(field)) for field, value in fields]


def _prefix(app: str) -> str:
    return f"{variable_name(app)}_SECRETS__"


def variable_name(path: str) -> str:
    return re.sub(r"[^A-Z0-9]", "_", path.replace("/", "__").upper())
