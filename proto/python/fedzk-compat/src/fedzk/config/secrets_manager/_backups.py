"""Named backups, on top of the cluster's snapshots.

Snapshots have no names. Each name is kept as the description of a marker secret, `.backup-names/<snapshot file>`, so that
every host sees it. A marker never changes, so a restore cannot make it point elsewhere.
"""

from datetime import datetime, timedelta
from typing import TypedDict

import holdfast

MARKERS = ".backup-names/"


class BackupInfo(TypedDict):
    name: str
    created_at: datetime
    secret_count: int
    size_mb: float


class RestoreResult(TypedDict):
    restored_secrets: int
    errors: list[str]


class BackupManager:
    def __init__(self, client: holdfast.Client) -> None:
        self._client = client

    def create_backup(self, name: str | None = None) -> str:
        """Saves a snapshot of the cluster, and returns its location. Without a name, its file name is used."""
        backup = self._client.backups.create()
        if name:
            self._client.put(MARKERS + backup.file, backup.file, description=name, ttl=0)
        return f"{backup.place.rstrip('/')}/{backup.file}"

    def list_backups(self) -> list[BackupInfo]:
        """All full snapshots, oldest first. `secret_count` is that of the whole cluster."""
        return [
            BackupInfo(name=name, created_at=backup.created_at, secret_count=backup.secrets, size_mb=backup.size_bytes / 2**20)
            for name, backup in self._named()
        ]

    def restore_backup(self, name: str, dry_run: bool = False) -> RestoreResult:
        """Restores the secrets of this environment that differ from the newest backup of this name. Newer secrets stay."""
        matches = [backup for own, backup in self._named() if name in (own, backup.file) or name.endswith(f"/{backup.file}")]
        if not matches:
            return RestoreResult(restored_secrets=0, errors=[f"there is no backup named {name!r}"])
        restored = self._client.backups.restore(matches[-1], dry_run=dry_run)
        return RestoreResult(restored_secrets=sum(not path.startswith(MARKERS) for path in restored.paths), errors=[])

    def cleanup_old_backups(self, keep_days: float = 30) -> int:
        """Deletes older snapshots, except the newest full one, and returns the number of full ones."""
        deleted = self._client.backups.prune(timedelta(days=keep_days))
        markers = {info.path for info in self._client.list(MARKERS)}
        for path in markers & {MARKERS + backup.file for backup in deleted}:
            self._client.delete(path)
        return sum(backup.kind == "full" for backup in deleted)

    def _named(self) -> list[tuple[str, holdfast.Backup]]:
        names = {info.path: info.description for info in self._client.list(MARKERS)}
        backups = (backup for backup in self._client.backups.list() if backup.kind == "full")
        return [(names.get(MARKERS + backup.file, backup.file), backup) for backup in backups]
