"""Resolves the configuration variables `<APP>_SECRETS__<NAME>` from Holdfast.

For the application `shop`, the secrets below `shop/` give the variables:

    shop/api-key                      SHOP_SECRETS__API_KEY
    shop/db/password                  SHOP_SECRETS__DB__PASSWORD
    field `user` of shop/smtp         SHOP_SECRETS__SMTP__USER

A variable that is set in the environment wins. It contains a value, or a reference such as `holdfast://production/db/login#user`.
"""

from collections.abc import Callable

from ._client import Client
from ._secret import Secret
from ._variables import read_variables, set_variables

__all__ = ["export", "load"]


def load(
    app: str,
    *,
    client: Client | None = None,
    folder: str | None = None,
    only: Callable[[str], bool] | None = None,
    optional: bool = False,
    all_secrets: bool = False,
) -> dict[str, Secret]:
    """The application's secrets by `<NAME>`, such as `DB__PASSWORD`. A field that is null gives none.

    `folder` defaults to `app`; `all_secrets` reads the whole environment instead.
    If `only` is given, a secret is read only if it accepts the secret's name.
    Unless `optional` is true, a folder without a readable secret is an error.
    So is a value that has gone since an earlier call.
    """
    return {name: secret for name, secret in read_variables(app, client, folder, only, optional, all_secrets).items() if secret}


def export(
    app: str, *, client: Client | None = None, folder: str | None = None, optional: bool = False, all_secrets: bool = False
) -> list[str]:
    """Sets the variables in `os.environ`, for code that only reads them there, and returns their names.

    Child processes inherit them. Another call updates them.
    """
    return set_variables(app, read_variables(app, client, folder, None, optional, all_secrets))
