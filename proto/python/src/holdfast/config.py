"""Resolves the configuration variables `<APP>_SECRETS__<NAME>` from Holdfast.

For the application `shop`, the secrets below `shop/` give the variables:

    shop/api-key                      SHOP_SECRETS__API_KEY
    shop/db/password                  SHOP_SECRETS__DB__PASSWORD
    field `user` of shop/smtp         SHOP_SECRETS__SMTP__USER

A variable that is set in the environment wins. It contains a value, or a reference such as `holdfast://production/db/login#user`.
"""

import os
import re
from collections.abc import Callable
from contextlib import nullcontext

from ._client import Client
from ._errors import SecretsManagementError, misconfigured
from ._secret import Secret

__all__ = ["export", "load"]


def load(
    app: str, *, client: Client | None = None, folder: str | None = None, only: Callable[[str], bool] | None = None
) -> dict[str, Secret]:
    """The application's secrets by `<NAME>`, such as `DB__PASSWORD`.

    `folder` defaults to `app`. If `only` is given, a secret is read only if it accepts the secret's name.
    """
    prefix = _prefix(app)
    folder = (app if folder is None else folder).strip("/")
    wanted: Callable[[str], bool] = only or (lambda _: True)
    variables = {name.upper().removeprefix(prefix): text for name, text in os.environ.items() if name.upper().startswith(prefix)}
    variables = {name: text for name, text in variables.items() if text and wanted(name)}
    with nullcontext(client) if client else Client(cache_ttl=0) as client:
        names = {info.path: _name(info.path.removeprefix(f"{folder}/")) for info in client.list(folder)}
        stored = client.get_many(path for path, name in names.items() if wanted(name) and name not in variables)
        secrets: dict[str, Secret] = {}
        for path, secret in stored.items():
            for name, value in _flatten(names[path], secret):
                if name in secrets and name not in variables:
                    raise misconfigured(f"{secrets[name].path} and {value.path} both give {prefix}{name}; rename one of them")
                secrets[name] = value
        # In this order, SMTP__USER overrides one field of what SMTP refers to.
        for name, text in sorted(variables.items()):
            secrets.update(_flatten(name, _resolve(client, prefix + name, text)))
    return secrets


def export(app: str, *, client: Client | None = None, folder: str | None = None) -> list[str]:
    """Sets the variables in `os.environ`, for code that only reads them there, and returns their names.

    Child processes inherit them.
    """
    secrets = load(app, client=client, folder=folder)
    variables = {_prefix(app) + name: secret.reveal() for name, secret in secrets.items()}
    if unfit := [name for name, text in variables.items() if "\0" in text]:
        raise misconfigured(f"{', '.join(unfit)}: an environment variable cannot contain a NUL character")
    os.environ.update(variables)
    return sorted(variables)


def _resolve(client: Client, variable: str, text: str) -> Secret:
    if not text.strip().startswith("holdfast://"):
        return Secret(variable, text)
    try:
        return client.resolve(text)
    except SecretsManagementError as error:
        error.args = (f"{variable}: {error.args[0]}",)
        raise


def _flatten(name: str, secret: Secret) -> list[tuple[str, Secret]]:
    if secret.fields is None:
        return [(name, secret)]
    return [(f"{name}__{_name(field)}", secret.field(field)) for field in secret.fields]


def _prefix(app: str) -> str:
    return f"{_name(app)}_SECRETS__"


def _name(path: str) -> str:
    return re.sub(r"[^A-Z0-9]", "_", path.replace("/", "__").upper())
