"""A secret value that never prints itself, and its form in JSON."""

import base64
import copy
import json
from collections.abc import Mapping
from datetime import datetime
from typing import Any, NoReturn, TypeAlias, Union, cast

from ._errors import SecretNotFoundError, invalid
from ._models import Source

Value: TypeAlias = Union[str, bytes, Mapping[str, Any], "Secret"]
_BYTES = "$base64"


class Number(float):
    """A number in a field, which remembers how it was written: `holdfast run` passes on `1.10`, not `1.1`."""

    text: str

    def __new__(cls, text: str) -> "Number":
        number = super().__new__(cls, text)
        number.text = text
        return number

    def __deepcopy__(self, _memo: object) -> float:
        """`reveal_fields` returns a copy, and so plain floats."""
        return float(self)


VALUE_DECODER = json.JSONDecoder(parse_float=Number)


class Secret:
    """One version of a secret. Printing or logging it shows the path and version; only the `reveal` methods give the value.

    >>> login = Secret("db/login", {"user": "app", "password": "hunter2"}, version=3)
    >>> print(login)
    <Secret db/login v3>
    >>> login.reveal("password")
    'hunter2'

    `source` is None unless the value was pulled from an external store.
    """

    __slots__ = ("_value", "expires_at", "path", "source", "version")

    def __init__(
        self,
        path: str,
        value: str | bytes | dict[str, Any],
        *,
        version: int = 0,
        expires_at: datetime | None = None,
        source: Source | None = None,
    ) -> None:
        self.path = path
        self.version = version
        self.expires_at = expires_at
        self.source = source
        self._value = value

    @property
    def fields(self) -> tuple[str, ...] | None:
        """The field names of a structured secret; None for text and bytes."""
        return tuple(self._value) if isinstance(self._value, dict) else None

    def field(self, name: str) -> "Secret":
        """One field of a structured secret, still hidden. Other types than string become JSON text; null is an error."""
        if not isinstance(self._value, dict):
            raise invalid(f"{self.path} is a single value without fields; call reveal() without a field name")
        if name not in self._value:
            raise SecretNotFoundError(f"{self.path} has no field {name!r}; it has {', '.join(self._value)}", reason="not-found")
        if (value := self._value[name]) is None:
            raise SecretNotFoundError(f"the field {name!r} of {self.path} is null", reason="null")
        text = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
        return Secret(f"{self.path}#{name}", text, version=self.version, expires_at=self.expires_at, source=self.source)

    def reveal(self, field: str | None = None) -> str:
        """The value, or one field of a structured secret, as text."""
        if field is not None:
            return self.field(field).reveal()
        if isinstance(self._value, str):
            return self._value
        if isinstance(self._value, bytes):
            raise invalid(f"{self.path} is binary; call reveal_bytes()")
        raise invalid(f"{self.path} has the fields {', '.join(self._value)}; call reveal(field) or reveal_fields()")

    def reveal_bytes(self) -> bytes:
        """The value as bytes. Text is encoded as UTF-8."""
        return self._value if isinstance(self._value, bytes) else self.reveal().encode()

    def reveal_fields(self) -> dict[str, Any]:
        """A copy of all fields of a structured secret, with their JSON types."""
        if not isinstance(self._value, dict):
            raise invalid(f"{self.path} is a single value without fields; call reveal()")
        return copy.deepcopy(self._value)

    def __repr__(self) -> str:
        return f"<Secret {self.path} v{self.version}>"

    def __format__(self, spec: str) -> str:
        return format(repr(self), spec)

    def __copy__(self) -> "Secret":
        return self

    def __deepcopy__(self, _memo: object) -> "Secret":
        return self

    def __reduce__(self) -> NoReturn:
        raise TypeError(f"{self!r} cannot be pickled; read the secret in the process that needs it")


def as_variable(secret: Secret, field: str | None = None) -> Secret | None:
    """A secret or one of its fields as `holdfast run` passes it on, where fields are compact, sorted JSON. None for null."""
    value = secret._value  # pyright: ignore[reportPrivateUsage]
    if field is not None:
        if not isinstance(value, dict) or field not in value:
            known = f"it has {', '.join(value)}" if isinstance(value, dict) else "it is a single value"
            raise SecretNotFoundError(f"{secret.path} has no field {field!r}; {known}", reason="not-found")
        if (value := value[field]) is None:
            return None
    path = secret.path if field is None else f"{secret.path}#{field}"
    text = value if isinstance(value, str | bytes) else _compact_json(value)
    return Secret(path, text, version=secret.version, expires_at=secret.expires_at, source=secret.source)


def from_bytes(name: str, value: bytes) -> Secret:
    """Text if it is UTF-8, like a secret that was read."""
    try:
        return Secret(name, value.decode())
    except UnicodeDecodeError:
        return Secret(name, value)


def encode(value: object) -> object:
    if isinstance(value, Secret):
        return encode(value.reveal_bytes() if value.fields is None else value.reveal_fields())
    if isinstance(value, str):
        return value
    if isinstance(value, bytes):
        return {_BYTES: base64.b64encode(value).decode()}
    if not isinstance(value, Mapping):
        raise TypeError(f"a secret value is a str, bytes or a mapping of fields, not {type(value).__name__}")
    fields = dict(cast("Mapping[str, Any]", value))
    if _is_bytes(fields):
        raise invalid(f"a single field named {_BYTES} is reserved for binary values; pass bytes instead")
    return fields


def decode(value: str | dict[str, Any]) -> str | bytes | dict[str, Any]:
    return base64.b64decode(value[_BYTES]) if isinstance(value, dict) and _is_bytes(value) else value


def _is_bytes(fields: dict[str, Any]) -> bool:
    return len(fields) == 1 and isinstance(fields.get(_BYTES), str)


def _compact_json(value: object) -> str:
    if isinstance(value, dict):
        members = sorted(cast("dict[str, object]", value).items())
        return "{" + ",".join(f"{_compact_json(name)}:{_compact_json(member)}" for name, member in members) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(_compact_json, cast("list[object]", value))) + "]"
    return value.text if isinstance(value, Number) else json.dumps(value, ensure_ascii=False)
