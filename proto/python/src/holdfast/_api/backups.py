"""Snapshots in the cluster's backup store (the server setting `backup.to`)."""

import base64
import builtins
import json
from datetime import UTC, datetime

from .. import _wire
from .._errors import BackendUnavailableError
from .._models import Backup, Restorable, Restored, parse
from .._wire import Duration, Json
from .secrets import Secrets

_SLOW_SECONDS = 900.0


class AsyncBackups:
    """`AsyncClient.backups`."""

    def __init__(self, secrets: Secrets) -> None:
        self._secrets = secrets
        self._transport = secrets.transport

    async def create(self, *, incremental: bool = False, timeout: Duration = 60) -> Backup:
        """Saves a snapshot of the whole cluster."""
        answer = await self._transport.call("POST", "/snapshots", {"incremental": incremental}, _wire.seconds(timeout))
        return _backup(json.loads(base64.b64decode(answer["entry"])), answer["place"])

    async def list(self) -> builtins.list[Backup]:
        """The snapshots in the store, oldest first."""
        answer = await self._transport.call("GET", "/snapshots")
        return [_backup(entry, answer["place"]) for entry in answer["entries"]]

    async def restorable(self) -> Restorable | None:
        """What the store restores. `None` without a store, and until the leader has checked it."""
        found = (await self._transport.call("GET", "/snapshots")).get("restorable")
        return parse(Restorable, found) if found else None

    async def set_name(self, name: str, backup: Backup) -> None:
        """Names a full snapshot. It is not pruned while it has a name."""
        await self._transport.call("PUT", f"/snapshots/names/{_wire.url_name(name)}", {"file": backup.file})

    async def remove_name(self, name: str) -> None:
        """Removes a name. The snapshot stays until it is pruned."""
        await self._transport.call("DELETE", f"/snapshots/names/{_wire.url_name(name)}")

    async def named(self) -> dict[str, Backup]:
        """The snapshots in the store that have a name."""
        names = (await self._transport.call("GET", "/snapshots/names"))["names"]
        backups = {backup.file: backup for backup in await self.list()}
        return {one["name"]: backups[one["file"]] for one in names if one["file"] in backups}

    async def restore(self, backup: Backup, path: str = "", *, dry_run: bool = False, destroyed: bool = False) -> Restored:
        """Writes the values of a snapshot as new versions: of the environment, a folder (ending in `/`) or one secret.

        Values that were destroyed since the snapshot are restored only with `destroyed=True`.
        """
        body = {"path": path, "is_prefix": path.endswith("/"), "at_revision": backup.revision, "dry_run": dry_run}
        if destroyed:
            body["include_destroyed"] = True
        stream = self._transport.stream("POST", self._transport.route("restore"), body, _SLOW_SECONDS)
        try:
            events = [event async for event in stream]
        finally:
            if not dry_run:
                self._secrets.cache.invalidate()
        if not dry_run and not any("done" in event for event in events):
            raise BackendUnavailableError("the restore ended early; run it again", reason="unavailable", outcome_unknown=True)
        differences = [event["difference"] for event in events if "difference" in event]
        return Restored(
            paths=[one["path"] for one in differences if one["kind"] != "newer" and (destroyed or not one.get("destroyed"))],
            newer=[one["path"] for one in differences if one["kind"] == "newer"],
            destroyed=[one["path"] for one in differences if one.get("destroyed")],
        )

    async def prune(self, older_than: Duration, *, keep: int = 1, dry_run: bool = False) -> builtins.list[Backup]:
        """Deletes old snapshots and returns them. The newest `keep` full ones stay, and so does what others depend on."""
        body = {"older_than_ms": _wire.milliseconds(older_than), "keep": keep, "dry_run": dry_run}
        answer = await self._transport.call("POST", "/snapshots/prune", body)
        return [_backup(entry, answer["place"]) for entry in answer["entries"]]


def _backup(entry: Json, place: str) -> Backup:
    created_at = datetime.fromtimestamp(entry["created_ms"] / 1000, UTC)
    return parse(Backup, entry, place=place, created_at=created_at, size_bytes=entry["bytes"])
