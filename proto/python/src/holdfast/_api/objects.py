"""Changes of single fields of users, policies, stores and other configuration objects."""

import json
from collections.abc import Iterable, Mapping
from typing import Any, cast

from .. import _wire
from .._edit_models import AccessChange, EditReport, FieldChange
from .._models import parse
from .._transport import Transport


class AsyncObjects:
    """`AsyncClient.objects`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def update(
        self,
        kind: str,
        key: str | Mapping[str, str],
        fields: Mapping[str, Any] | None = None,
        *,
        add: Mapping[str, Any] | None = None,
        remove: Mapping[str, Any] | None = None,
        unset: Iterable[str] = (),
        dry_run: bool = False,
    ) -> EditReport:
        """Sets `fields`, adds and removes items of lists, and keeps everything else.

        `key` is the object's name, or the fields that identify it, such as `{"environment": "production", "name": "aws"}`.

        Example:
            client.objects.update("user", "ana", add={"grants.policies": ["on-call"]}, dry_run=True).access
        """
        updates: list[dict[str, Any]] = [
            {"field": field, "action": action, "values": _texts(field, value)}
            for action, values in (("set", fields), ("add", add), ("remove", remove))
            for field, value in (values or {}).items()
        ]
        updates += [{"field": field, "action": "unset"} for field in _wire.strings(unset, "unset")]
        body = {"key": {"name": key} if isinstance(key, str) else dict(key), "updates": updates, "options": {"dry_run": dry_run}}
        answer = await self._transport.call("PATCH", f"/objects/{_wire.url_name(kind)}", body)
        changes = [parse(FieldChange, one) for one in answer["changes"]]
        return parse(EditReport, answer, changes=changes, access=[parse(AccessChange, one) for one in answer["access"]])


def _texts(field: str, value: object) -> list[str]:
    if value is None:
        raise ValueError(f"{field} is None: name it in `unset` to remove it")
    items = cast("Iterable[object]", value) if isinstance(value, (list, tuple, set)) else [value]
    return [item if isinstance(item, str) else json.dumps(item) for item in items]
