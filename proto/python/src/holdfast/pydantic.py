"""A pydantic-settings source for the variables of `holdfast.config`. Install it with `holdfast-sdk[pydantic]`."""

import contextlib
import dataclasses
import json
from collections.abc import Collection, Iterator, Mapping
from types import UnionType
from typing import Annotated, Any, NamedTuple, Union, cast, get_args, get_origin

from pydantic import AliasChoices, AliasPath, BaseModel
from pydantic.fields import FieldInfo
from pydantic_settings import BaseSettings, PydanticBaseSettingsSource

from ._client import Client
from ._errors import misconfigured
from ._secret import Secret
from ._variables import read_variables, variable_name

__all__ = ["HoldfastSettingsSource"]


class HoldfastSettingsSource(PydanticBaseSettingsSource):
    """Fills the field `secrets` of the settings, or their top-level fields if there is no such field.

    `DB__PASSWORD` fills `db.password` or `db_password`, by alias or by name. Secrets without a matching field are not read.
    List this source before `env_settings`, so that references are replaced by their values.
    `optional` and `all_secrets` are those of `holdfast.config.load`.
    """

    def __init__(
        self,
        settings_cls: type[BaseSettings],
        app: str,
        *,
        client: Client | None = None,
        folder: str | None = None,
        optional: bool = False,
        all_secrets: bool = False,
    ) -> None:
        super().__init__(settings_cls)
        self._app = app
        self._client = client
        self._folder = folder
        self._optional = optional
        self._all_secrets = all_secrets

    def get_field_value(self, field: FieldInfo, field_name: str) -> tuple[Any, str, bool]:
        """Required by the base class. `__call__` reads all fields together instead."""
        return None, field_name, False

    def __call__(self) -> dict[str, Any]:
        root = "SECRETS__" if "secrets" in self.settings_cls.model_fields else ""

        def is_wanted(name: str) -> bool:
            return any(_targets(self.settings_cls, root + name, partial=True))

        secrets = read_variables(self._app, self._client, self._folder, is_wanted, self._optional, self._all_secrets)
        found = [(target, name) for name in secrets for target in _targets(self.settings_cls, root + name, partial=False)]
        values: dict[str, Any] = {}
        filled: dict[tuple[str, ...], tuple[tuple[int, ...], str]] = {}
        for target, name in sorted(found, key=lambda pair: pair[0].rank):
            if (earlier := filled.get(target.keys)) and (earlier[0] < target.rank or earlier[1] == name):
                continue
            filled[target.keys] = (target.rank, name)
            is_json = target.is_json and bool(self.config.get("enable_decoding", True))
            _insert(values, target.keys, secrets[name], name, is_json)
        return values


class _Target(NamedTuple):
    """Where a value goes. Of several for the same keys, the lowest rank wins: that of the earliest alias."""

    keys: tuple[str, ...]
    rank: tuple[int, ...]
    is_json: bool


def _targets(model: type[BaseModel], name: str, *, partial: bool) -> Iterator[_Target]:
    """The settings that a name fills. With `partial`, the name may be a structured secret whose fields fill them."""
    flat = name.replace("__", "_")
    for field_name, field in model.model_fields.items():
        kinds = _alternatives(field.annotation)
        for rank, (own, key, is_path) in enumerate(_names(model, field_name, field)):
            if flat == own.replace("__", "_") or (partial and own.startswith(f"{flat}_")):
                yield _Target((key,), (rank,), is_path or (_takes_json(kinds) and not _decodes_itself(field)))
            elif name.startswith(f"{own}__"):
                rest = name.removeprefix(f"{own}__")
                if inner := next((kind for kind in kinds if _is_a(kind, BaseModel)), None):
                    for keys, ranks, is_json in _targets(inner, rest, partial=partial):
                        yield _Target((key, *keys), (rank, *ranks), is_json)
                elif is_path or not any(other.upper() == flat for other in model.model_fields):
                    items = [item for kind in kinds if _is_a(kind, Mapping) for item in get_args(kind)[1:]]
                    yield _Target((key, rest.lower()), (rank,), any(_takes_json(_alternatives(item)) for item in items))


def _names(model: type[BaseModel], field_name: str, field: FieldInfo) -> list[tuple[str, str, bool]]:
    """For each name that fills a field: the name, the key under which pydantic expects it, and whether it is an `AliasPath`."""
    alias = field.validation_alias if model.model_config.get("validate_by_alias", True) else None
    choices = alias.choices if isinstance(alias, AliasChoices) else [alias] if alias else []
    # The built-in sources use the first alias for all, and sources override each other only under the same key.
    key = next((choice for choice in choices if isinstance(choice, str)), field_name)
    return [
        (variable_name(str(one.path[0])), str(one.path[0]), True)
        if isinstance(one, AliasPath)
        else (variable_name(one), key, False)
        for one in (*choices, field_name)
    ]


def _alternatives(annotation: Any) -> list[Any]:
    origin, arguments = get_origin(annotation), get_args(annotation)
    if origin in (Union, UnionType, Annotated):
        return [kind for argument in (arguments[:1] if origin is Annotated else arguments) for kind in _alternatives(argument)]
    return [annotation]


def _is_a(annotation: Any, *bases: type) -> bool:
    kind = get_origin(annotation) or annotation
    return isinstance(kind, type) and issubclass(kind, bases)


def _takes_json(kinds: list[Any]) -> bool:
    return any(
        dataclasses.is_dataclass(kind) or (_is_a(kind, BaseModel, Collection) and not _is_a(kind, str, bytes)) for kind in kinds
    )


def _decodes_itself(field: FieldInfo) -> bool:
    # By name, because a mark is either the class or an instance of it.
    return any(getattr(mark, "__name__", type(mark).__name__) in ("Json", "NoDecode") for mark in field.metadata)


def _insert(values: dict[str, Any], keys: tuple[str, ...], secret: Secret | None, name: str, is_json: bool) -> None:
    clash = misconfigured(
        f"{secret.path if secret else name} and another secret or variable both fill the setting {'.'.join(keys)}"
    )
    for key in keys[:-1]:
        inner = values.setdefault(key, {})
        if not isinstance(inner, dict):
            raise clash
        values = cast("dict[str, Any]", inner)
    if keys[-1] in values:
        raise clash
    values[keys[-1]] = secret and _content(secret, is_json)


def _content(secret: Secret, is_json: bool) -> object:
    try:
        text = secret.reveal_bytes().decode()
    except UnicodeDecodeError:
        return secret.reveal_bytes()
    if is_json and text.lstrip().startswith(("[", "{")):
        # Other text is left to the field's validators.
        with contextlib.suppress(ValueError):
            return json.loads(text)
    return text
