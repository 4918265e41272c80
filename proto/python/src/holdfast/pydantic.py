"""A pydantic-settings source for the variables of `holdfast.config`. Install it with `holdfast-sdk[pydantic]`."""

from typing import Any, cast, get_args

from pydantic import BaseModel
from pydantic.fields import FieldInfo
from pydantic_settings import BaseSettings, PydanticBaseSettingsSource

from . import config
from ._client import Client
from ._errors import misconfigured
from ._secret import Secret

__all__ = ["HoldfastSettingsSource"]


class HoldfastSettingsSource(PydanticBaseSettingsSource):
    """Fills the field `secrets` of the settings, or their top-level fields if there is no such field.

    `DB__PASSWORD` fills `db.password` or `db_password`. Secrets without a matching field are not read.
    List this source before `env_settings`, so that references are replaced by their values.
    """

    def __init__(
        self, settings_cls: type[BaseSettings], app: str, *, client: Client | None = None, folder: str | None = None
    ) -> None:
        super().__init__(settings_cls)
        self._app = app
        self._client = client
        self._folder = folder

    def get_field_value(self, field: FieldInfo, field_name: str) -> tuple[Any, str, bool]:
        """Required by the base class. `__call__` reads all fields together instead."""
        return None, field_name, False

    def __call__(self) -> dict[str, Any]:
        root = "SECRETS__" if "secrets" in self.settings_cls.model_fields else ""

        def is_wanted(name: str) -> bool:
            return _keys(self.settings_cls, root + name, partial=True) is not None

        values: dict[str, Any] = {}
        for name, secret in config.load(self._app, client=self._client, folder=self._folder, only=is_wanted).items():
            if keys := _keys(self.settings_cls, root + name, partial=False):
                _insert(values, keys, secret)
        return values


def _keys(model: type[BaseModel], name: str, *, partial: bool) -> list[str] | None:
    """The nested keys that a name fills. With `partial`, the name may be a structured secret whose fields fill them."""
    flat = name.replace("__", "_")
    for field_name, field in model.model_fields.items():
        own = field_name.upper()
        key = field.validation_alias if isinstance(field.validation_alias, str) else field_name
        if flat == own or (partial and own.startswith(f"{flat}_")):
            return [key]
        if name.startswith(f"{own}__"):
            rest = name.removeprefix(f"{own}__")
            inner = _model_of(field)
            if keys := _keys(inner, rest, partial=partial) if inner else [rest.lower()]:
                return [key, *keys]
    return None


def _model_of(field: FieldInfo) -> type[BaseModel] | None:
    kinds = (field.annotation, *get_args(field.annotation))
    return next((kind for kind in kinds if isinstance(kind, type) and not get_args(kind) and issubclass(kind, BaseModel)), None)


def _insert(values: dict[str, Any], keys: list[str], secret: Secret) -> None:
    clash = misconfigured(f"{secret.path} and another secret or variable both fill the setting {'.'.join(keys)}")
    for key in keys[:-1]:
        inner = values.setdefault(key, {})
        if not isinstance(inner, dict):
            raise clash
        values = cast("dict[str, Any]", inner)
    if keys[-1] in values:
        raise clash
    content = secret.reveal_bytes()
    try:
        values[keys[-1]] = content.decode()
    except UnicodeDecodeError:
        values[keys[-1]] = content
