"""Compares today's JSON answers with those of a release, for check.sh.

Each line of input names two files, separated by a tab. The reply lists their differences, and ends with a NUL.
"""

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, cast

# Top-level fields that answers no longer have. The changelog names each.
REMOVED_FIELDS = {"automatic"}


def compare(expected: Path, answer: Path) -> list[str]:
    was, now = json.loads(expected.read_text()), json.loads(answer.read_text())
    if "records" in now:  # the journal has grown since: compare the records of then
        was = cast(dict[str, Any], was)["records"] if isinstance(was, dict) else was
        last = max(record["seq"] for record in was)
        now = [record for record in now["records"] if record["seq"] <= last]
    if expected.name.startswith("export-") and was != now:
        return [f"was {was}, is {now}"]
    return list(differing(was, now, ""))


def differing(was: Any, now: Any, at: str) -> Iterator[str]:
    if isinstance(was, dict) and isinstance(now, dict):
        for name, inner in cast(dict[str, Any], was).items():
            if at or name not in REMOVED_FIELDS:
                yield from differing(inner, cast(dict[str, Any], now).get(name), f"{at}/{name}")
    elif isinstance(was, list) and isinstance(now, list) and len(cast(list[Any], was)) == len(cast(list[Any], now)):
        for place, inner in enumerate(cast(list[Any], was)):
            yield from differing(inner, now[place], f"{at}/{place}")
    elif "/warnings/" in at and isinstance(now, str) and now:
        return  # each warning is still given; its wording is for people, and may change
    elif was != now:
        yield f"{at or 'all'}: was {was}, is {now}"


if __name__ == "__main__":
    for line in sys.stdin:
        try:
            found = compare(*map(Path, line.rstrip("\n").split("\t")))
        except (OSError, ValueError, LookupError, TypeError) as error:
            found = [f"cannot compare the answer: {error!r}"]
        print("\n".join(found).replace("\0", "\\0")[:2000], end="\0", flush=True)
