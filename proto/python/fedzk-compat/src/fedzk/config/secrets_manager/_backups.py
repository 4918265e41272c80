"""Named backups, on top of the cluster's snapshots.

The newest backup of each name gets that name on the server. This interface also allows any text as a name, and repeats. So each
name is the description of a marker secret too, `.backup-names/<snapshot file>`. It is soft-deleted, so no program receives it.
"""

import re
from datetime import UTC, datetime, timedelta
from typing import TypedDict

import holdfast
from holdfast.compat.shared_store import SharedStore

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
    def __init__(self, client: holdfast.Client, shared: SharedStore | None = None) -> None:
        self._shared = shared
        self._client = client

    def create_backup(self, name: str | None = None) -> str:
        """Saves a snapshot of the cluster, and returns its location. Without a name, its file name is used."""
        backup = self._client.backups.create()
        if name:
            self._name_on_server(_server_name(name), backup)
            self._client.put(MARKERS + backup.file, backup.file, description=name, ttl=0)
            self._client.delete(MARKERS + backup.file)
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
        if not matches and (named := self._client.backups.named().get(name)):
            matches = [named]
        if not matches:
            return RestoreResult(restored_secrets=0, errors=[f"there is no backup named {name!r}"])
        restored = self._client.backups.restore(matches[-1], dry_run=dry_run)
        paths = [path for path in restored.paths if not path.startswith(MARKERS)]
        if self._shared and not dry_run:
            self._shared.push_restored(paths)
        return RestoreResult(
            restored_secrets=sum(not (self._shared and self._shared.is_reserved(path)) for path in paths), errors=[]
        )

    def cleanup_old_backups(self, keep_days: float = 30) -> int:
        """Deletes older snapshots, except the newest full one and those that others have named. Counts the full ones."""
        cutoff = datetime.now(UTC) - timedelta(days=keep_days)
        for name, backup in self._client.backups.named().items():
            if backup.created_at < cutoff and self._is_own(name, backup):
                self._client.backups.remove_name(name)
        deleted = self._client.backups.prune(timedelta(days=keep_days))
        markers = self._markers().keys()
        for path in markers & {MARKERS + backup.file for backup in deleted}:
            self._client.destroy(path, versions="all")
        return sum(backup.kind == "full" for backup in deleted)

    def _named(self) -> list[tuple[str, holdfast.Backup]]:
        names = {MARKERS + backup.file: name for name, backup in self._client.backups.named().items()} | self._markers()
        backups = (backup for backup in self._client.backups.list() if backup.kind == "full")
        return [(names.get(MARKERS + backup.file, backup.file), backup) for backup in backups]

    def _name_on_server(self, name: str, backup: holdfast.Backup) -> None:
        try:
            if (older := self._client.backups.named().get(name)) and self._is_own(name, older):
                self._client.backups.remove_name(name)
            elif older:
                raise holdfast.SecretsManagementError("another backup has that name there", reason="conflict")
            self._client.backups.set_name(name, backup)
        except holdfast.SecretsManagementError as error:
            # Without a name, the server would prune a backup that the caller expects to be kept.
            error.args = (
                f"the backup is saved as {backup.file}, but cannot be named {name}, so it will expire: {error.args[0]}",
            )
            raise

    def _is_own(self, name: str, backup: holdfast.Backup) -> bool:
        return _server_name(self._markers().get(MARKERS + backup.file, "")) == name

    def _markers(self) -> dict[str, str]:
        return {info.path: info.description for info in self._client.list(MARKERS, include_deleted=True)}


def _server_name(name: str) -> str:
    return re.sub(r"[^A-Za-z0-9._-]", "_", name)
