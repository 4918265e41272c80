"""Audit events: queries of the cluster's audit log, and a local file of this application's own calls."""

import contextlib
import json
import logging
import os
from collections.abc import Generator
from dataclasses import asdict, dataclass
from datetime import datetime, timezone
from pathlib import Path

import holdfast

_log = logging.getLogger("holdfast.fedzk")

# The server's operations that access a secret, by their names in this interface.
_OPERATIONS = {
    "secret.read": "read",
    "secret.put": "write",
    "secret.patch": "write",
    "secret.rollback": "write",
    "secret.transact": "write",
    "secret.set-metadata": "write",
    "secret.delete": "delete",
    "secret.destroy": "delete",
    "rotation.finished": "rotate",
}


@dataclass(frozen=True)
class SecretAccessEvent:
    secret_name: str
    operation: str
    timestamp: datetime
    user: str | None
    success: bool
    error_message: str | None


class AuditLog:
    def __init__(self, client: holdfast.Client) -> None:
        self._client = client
        self._file = Path("logs/secrets_audit.log").absolute()
        self._user: str | None = None

    def get_audit_events(
        self, secret_name: str | None = None, operation: str | None = None, start_time: datetime | None = None
    ) -> list[SecretAccessEvent]:
        """Accesses by all clients, from the cluster's audit log, oldest first. `operation` is read, write, delete or rotate."""
        if operation is not None and operation not in _OPERATIONS.values():
            raise ValueError(f"operation must be read, write, delete or rotate, not {operation!r}")
        records = self._client.audit.query(secret_name, since=start_time, limit=None)
        events = [_event(record) for record in reversed(records) if record.operation in _OPERATIONS]
        return [event for event in events if operation in (None, event.operation)]

    @contextlib.contextmanager
    def recorded(self, secret_name: str, operation: str) -> Generator[None]:
        """Appends the outcome of the enclosed call to the local file."""
        try:
            yield
        except holdfast.SecretsManagementError as error:
            self._append(secret_name, operation, error)
            raise
        self._append(secret_name, operation, None)

    def _append(self, secret_name: str, operation: str, error: holdfast.SecretsManagementError | None) -> None:
        if self._user is None and not isinstance(error, holdfast.BackendUnavailableError):
            with contextlib.suppress(holdfast.SecretsManagementError):
                self._user = self._client.request("GET", "/tokens/self")["principal"]
        now = datetime.now(timezone.utc)
        event = SecretAccessEvent(secret_name, operation, now, self._user, error is None, str(error) if error else None)
        line = json.dumps({**asdict(event), "timestamp": now.isoformat()}) + "\n"
        try:
            self._file.parent.mkdir(exist_ok=True)
            with open(self._file, "ab", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
                file.write(line.encode())
        except OSError as failure:
            # The cluster has recorded the call, so a read-only working directory need not stop the application.
            _log.warning("cannot write %s: %s", self._file, failure)


def _event(record: holdfast.AuditRecord) -> SecretAccessEvent:
    success = record.outcome == "done"
    operation = _OPERATIONS[record.operation]
    return SecretAccessEvent(record.subject, operation, record.stamp, record.actor, success, None if success else record.reason)
