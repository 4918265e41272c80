"""Python values as the REST API writes them: times, durations, names in URLs, JSON."""

import json
import re
from collections.abc import Iterable, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, TypeAlias
from urllib.parse import quote, urlencode

from ._errors import invalid

Json: TypeAlias = dict[str, Any]
Duration: TypeAlias = float | timedelta

_PLAIN = re.compile(r"[\w-]+(/[\w-]+)*", re.ASCII)


def seconds(duration: Duration) -> float:
    value = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if not 0 <= value < float("inf"):
        raise ValueError(f"a duration must be finite and not negative, got {duration}")
    return value


def milliseconds(duration: Duration | None) -> int | None:
    if duration is None:
        return None
    # The API reads 0 as "not set", so a short duration must not round down to it.
    return max(1, round(value * 1000)) if (value := seconds(duration)) else 0


def positive_ms(duration: Duration | None, name: str) -> int | None:
    # The API reads 0 as its default, which is longer.
    if duration is not None and not seconds(duration):
        raise ValueError(f"{name} must be positive")
    return milliseconds(duration)


def parse_time(text: str) -> datetime:
    return datetime.fromisoformat(text)


def format_time(moment: datetime | None) -> str | None:
    """A naive datetime is local time, as everywhere in the standard library."""
    return None if moment is None else moment.astimezone(UTC).isoformat()


def url_path(path: str) -> str:
    if _PLAIN.fullmatch(path):
        return path
    # HTTP libraries resolve these segments, which would address another resource.
    if any(segment in ("", ".", "..") for segment in path.split("/")):
        raise invalid(f"invalid path {path!r}: no segment may be empty, '.' or '..'")
    return quote(path)


def url_name(name: str) -> str:
    """One segment. A slash in it would address another operation."""
    if "/" in name:
        raise invalid(f"invalid name {name!r}: it must not contain '/'")
    return url_path(name)


def present(members: Mapping[str, Any]) -> Json:
    return {name: value for name, value in members.items() if value is not None}


def query(parameters: Mapping[str, Any]) -> str:
    words = {name: str(value).lower() if isinstance(value, bool) else value for name, value in present(parameters).items()}
    return "?" + urlencode(words, doseq=True) if words else ""


def body(members: Mapping[str, Any]) -> bytes:
    return json.dumps(present(members), allow_nan=False, separators=(",", ":")).encode()


def strings(items: Iterable[str], name: str) -> list[str]:
    if isinstance(items, str):
        raise TypeError(f"{name} takes a list of strings, not one string")
    return list(items)
