"""Audit events: queries of the cluster's audit log, and a local file of this application's own calls."""

import contextlib
import json
import logging
import os
from collections.abc import Generator, Iterator
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from pathlib import Path

import holdfast
from holdfast.compat._permissions import is_allowed_in_system, own_principal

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
    # The address that the cluster saw. The local file does not have it.
    ip_address: str | None = None


class AuditLog:
    def __init__(self, client: holdfast.Client) -> None:
        self._client = client
        self._file = Path("logs/secrets_audit.log").absolute()
        self._user: str | None = None
        self._has_warned = False

    def get_audit_events(
        self, secret_name: str | None = None, operation: str | None = None, start_time: datetime | None = None
    ) -> list[SecretAccessEvent]:
        """Accesses by all clients, from the cluster's audit log, oldest first. `operation` is read, write, delete or rotate.

        A token without the capability `audit` gets its own principal's accesses, from the local file.
        """
        if operation is not None and operation not in _OPERATIONS.values():
            raise ValueError(f"operation must be read, write, delete or rotate, not {operation!r}")
        if is_allowed_in_system(self._client, "audit"):
            records = self._client.audit.query(secret_name, since=start_time, limit=None)
            events = [_event(record) for record in reversed(records) if record.operation in _OPERATIONS]
        else:
            events = [
                event
                for event in self._own_events()
                if secret_name in (None, event.secret_name) and not (start_time and event.timestamp < start_time.astimezone())
            ]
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

    def _own_events(self) -> Iterator[SecretAccessEvent]:
        if not self._has_warned:
            self._has_warned = True
            _log.warning("this token lacks the capability `audit`, so only the accesses in %s are counted", self._file)
        user = own_principal(self._client)
        with contextlib.suppress(FileNotFoundError), open(self._file, "rb") as file:
            for line in file:
                # A crash can leave a partial line.
                with contextlib.suppress(ValueError, TypeError, KeyError):
                    members = json.loads(line)
                    members["timestamp"] = datetime.fromisoformat(members["timestamp"]).astimezone(UTC)
                    if members["user"] == user:
                        yield SecretAccessEvent(**members)

    def _append(self, secret_name: str, operation: str, error: holdfast.SecretsManagementError | None) -> None:
        if self._user is None and not isinstance(error, holdfast.BackendUnavailableError):
            with contextlib.suppress(holdfast.SecretsManagementError):
                self._user = own_principal(self._client)
        now = datetime.now(UTC)
        event = SecretAccessEvent(secret_name, operation, now, self._user, error is None, str(error) if error else None)
        members = {name: value for name, value in asdict(event).items() if name != "ip_address"}
        line = json.dumps({**members, "timestamp": now.isoformat()}) + "\n"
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
    # The source is `NODE/ADDRESS`, and may be followed by other words.
    address = record.source.partition(" ")[0].partition("/")[2] or None
    error = None if success else record.reason
    return SecretAccessEvent(record.subject, operation, record.stamp, record.actor, success, error, address)
