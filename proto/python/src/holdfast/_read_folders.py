"""Lists folders and reads their secrets in one request."""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from ._secret import VALUE_DECODER
from ._transport import Transport
from ._wire import Json

# The server's limits. The last is below its limit for a single string.
_FOLDERS_MAX = 16
_SKIP_NAMES_MAX = 1024
_SKIP_CHARACTERS_MAX = 8192


class Listing(NamedTuple):
    paths: list[str]
    # By path: the value or the refusal of each secret that was read, as in a batch read.
    results: dict[str, Json]


class Folders:
    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def read(self, prefixes: Sequence[str], hidden: Collection[str] | None) -> list[Listing] | None:
        """The complete listings, with the values that fit into one response. None means that the caller must list them itself.

        The caller must be about to read all the folders, from the last to the first, until one fails. With `hidden`, it leaves
        out the secrets that have one of these variable names, or that a later folder overrides.
        """
        names = sorted(hidden or ())
        fits = (
            1 <= len(prefixes) <= _FOLDERS_MAX and len(names) <= _SKIP_NAMES_MAX and sum(map(len, names)) <= _SKIP_CHARACTERS_MAX
        )
        if not fits:
            return None
        body = {
            "folders": [{"prefix": prefix} for prefix in prefixes],
            "skip_names": names,
            "skip_overridden": hidden is not None,
            "stop_early": True,
            "list_rest": True,
        }
        answer = await self._transport.call("POST", self._transport.route("read-folders"), body, decoder=VALUE_DECODER)
        return [await self._listing(prefix, page) for prefix, page in zip(prefixes, answer["folders"], strict=True)]

    async def _listing(self, prefix: str, page: Json) -> Listing:
        entries: list[Json] = page["entries"]
        if page["next_cursor"]:
            query = {"prefix": prefix, "recursive": True, "names_only": True, "cursor": page["next_cursor"]}
            entries += await self._transport.pages(self._transport.route("secrets"), query, "entries")
        return Listing(
            [entry["path"] for entry in entries], {entry["path"]: entry["result"] for entry in entries if "result" in entry}
        )
