"""The object that `get_secrets_manager` returns."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum
from typing import Any

import holdfast
from holdfast.compat._schedules import is_rotating, set_schedule
from holdfast.compat.shared_store import CREDENTIAL, SharedStore

from ._audit import AuditLog
from ._backups import MARKERS, BackupInfo, BackupManager, RestoreResult
from ._stores import ExternalStore


class SecretRotationPolicy(Enum):
    NEVER = "never"
    HOURLY = "hourly"
    DAILY = "daily"
    WEEKLY = "weekly"
    MONTHLY = "monthly"
    ON_ACCESS = "on_access"


@dataclass
class SecretMetadata:
    """In an update, what is None stays as it is. `tags` is Holdfast's custom metadata."""

    description: str | None = None
    tags: Mapping[str, str] | None = None


class FEDzkSecretsManager:
    """Every read goes to the cluster, so that audit statistics are exact. Failures raise `holdfast.SecretsManagementError`."""

    def __init__(
        self, client: holdfast.Client, provider: str = "holdfast", store: ExternalStore | SharedStore | None = None
    ) -> None:
        self.client = client
        self.provider = provider
        self._store = store if isinstance(store, ExternalStore) else None
        self._shared = store if isinstance(store, SharedStore) else None
        self.audit_log = AuditLog(client)
        self.backup_manager = BackupManager(client, self._shared)

    def store_secret(self, name: str, value: str | dict[str, Any], description: str | None = None) -> bool:
        """If the provider is an external store, this returns once that store has the value too."""
        with self.audit_log.recorded(name, "write"):
            if self._shared:
                self._shared.write(name, lambda: self.client.put(name, value, description=description))
            elif self._store is None:
                self.client.put(name, value, description=description)
            else:
                store = self._store.store_of(name)
                written = self.client.put(name, value, description=description)
                self.client.routes.wait(name, written.version, store=store)
        return True

    def retrieve_secret(self, name: str) -> Any:
        """The string or dictionary that was stored. Raises `holdfast.SecretNotFoundError` if there is none."""
        with self.audit_log.recorded(name, "read"):
            self._refresh(name)
            secret = self.client.get(name, cached=False)
        return secret.reveal() if secret.fields is None else secret.reveal_fields()

    def delete_secret(self, name: str) -> bool:
        """Returns False if the secret does not exist."""
        try:
            with self.audit_log.recorded(name, "delete"):
                if not self._shared:
                    self.client.delete(name, versions="all")
                elif not self._shared.delete(name):
                    raise holdfast.SecretNotFoundError(f"{name} does not exist", reason="not-found")
        except holdfast.SecretNotFoundError:
            return False
        except holdfast.SecretsManagementError as error:
            # Deleting a deleted secret is a conflict.
            if error.reason == "conflict" and all(version.state != "live" for version in self.client.history(name)):
                return False
            raise
        return True

    def list_secrets(self) -> dict[str, SecretMetadata]:
        infos = (info for info in self.client.list() if not info.path.startswith(MARKERS) and info.path != CREDENTIAL)
        known = {info.path: SecretMetadata(info.description, info.custom) for info in infos}
        if self._shared:
            return {name: known.get(name, SecretMetadata("", {})) for name in self._shared.names()}
        return known

    def update_secret_metadata(self, name: str, metadata: SecretMetadata | Mapping[str, Any]) -> bool:
        if isinstance(metadata, Mapping):
            metadata = SecretMetadata(**metadata)
        with self.audit_log.recorded(name, "write"):
            self._refresh(name)
            self.client.set_metadata(name, description=metadata.description, custom=metadata.tags)
        return True

    def set_rotation_policy(self, name: str, policy: SecretRotationPolicy | str) -> bool:
        """Has the cluster replace the value on this schedule: through its rotation target, or else with a random one.

        ON_ACCESS rotates after the first read of each version, without a grace period.
        """
        if isinstance(policy, str):
            if policy.upper() not in SecretRotationPolicy.__members__:
                raise ValueError(f"unknown rotation policy {policy!r}; use {', '.join(SecretRotationPolicy.__members__)}")
            policy = SecretRotationPolicy[policy.upper()]
        self._refresh(name)
        # A schedule for a misspelt name would be accepted, and rotate nothing.
        self.client.info(name)
        if self._shared and policy is not SecretRotationPolicy.NEVER:
            self._shared.write(name)
        set_schedule(self.client, name, policy.value)
        return True

    def get_audit_stats(self, name: str) -> dict[str, int]:
        """Counts the reads, writes, deletions and rotations of a secret, as `audit_log.get_audit_events` finds them."""
        events = self.audit_log.get_audit_events(secret_name=name)
        successful = sum(event.success for event in events)
        return {"total_accesses": len(events), "successful_accesses": successful, "failed_accesses": len(events) - successful}

    def create_backup(self, name: str | None = None) -> str:
        return self.backup_manager.create_backup(name)

    def list_backups(self) -> list[BackupInfo]:
        return self.backup_manager.list_backups()

    def restore_backup(self, name: str, dry_run: bool = False) -> RestoreResult:
        return self.backup_manager.restore_backup(name, dry_run)

    def get_status(self) -> dict[str, Any]:
        """`rotation_active` is whether any secret has a policy other than NEVER."""
        return {
            "provider": self.provider,
            "total_secrets": len(self.list_secrets()),
            "rotation_active": is_rotating(self.client),
        }

    def _refresh(self, name: str) -> None:
        if self._shared:
            self._shared.refresh(name)
