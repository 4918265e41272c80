"""`AuditLogger`, with its reports and retention."""

import contextlib
import json
import logging
import tempfile
from collections.abc import Generator
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import cached_property, partial
from pathlib import Path
from typing import Any, Literal

import holdfast

from .client import Facade
from .events import RESOURCE, is_whole_environment, record
from .models import AuditEvent, AuditQuery, aware

_log = logging.getLogger("holdfast")
_APPLICATION_EVENT = "application.event"


@dataclass(frozen=True)
class ReportCriteria:
    """`output_directory` is a new folder for the report with its proofs, which an auditor needs to verify it."""

    framework: Literal["soc2", "hipaa", "pci", "gdpr"] = "soc2"
    start_time: datetime | None = None
    end_time: datetime | None = None
    output_directory: Path | str | None = None


@dataclass(frozen=True)
class ComplianceReport:
    framework: str
    data: dict[str, Any] = field(repr=False)
    html: str = field(repr=False)


@dataclass(frozen=True)
class RetentionPolicy:
    retention_days: float


class RecordedEvent(holdfast.AuditRecord):
    """A record with the members of an `AuditEvent`. For an application's event they are its claims, and `actor` made them."""

    @cached_property
    def _claims(self) -> dict[str, str]:
        return json.loads(self.detail) if self.detail and self.operation == _APPLICATION_EVENT else {}

    @property
    def principal(self) -> str:
        return self._claims.get("principal", self.actor)

    @property
    def action(self) -> str:
        """A claimed action with a dot has the prefix `application:`, so that it cannot pass for an operation of the cluster."""
        claimed = self._claims.get("action", "")
        return f"application:{claimed}" if "." in claimed else claimed or self.operation

    @property
    def resource(self) -> str:
        claimed = self._details.get(RESOURCE, "")
        return claimed if is_whole_environment(claimed, self.environment) else self.subject

    @property
    def result(self) -> str:
        return self._claims.get("result", self.outcome)

    @property
    def timestamp(self) -> datetime:
        return self.stamp

    @property
    def metadata(self) -> dict[str, Any]:
        return {name: value for name, value in self._details.items() if name != RESOURCE}

    @cached_property
    def _details(self) -> dict[str, Any]:
        text = self._claims.get("details", "{}")
        with contextlib.suppress(ValueError, TypeError):
            return {**json.loads(text)}
        return {"details": text}


class AuditLogger(Facade):
    def log_event(self, event: AuditEvent) -> bool:
        """Adds the event to the cluster's audit log. It needs `read` on the event's resource.

        For an event from `AccessContext.to_audit_event`, `read` on anything in the environment is enough.
        """
        record(self.client, event)
        return True

    def search_audit_logs(self, query: AuditQuery) -> list[RecordedEvent]:
        """The matching records of the client's environment, newest first.

        `action` is an operation such as `secret.read`, or the action of a logged event.
        """
        search = partial(self.client.audit.query, since=query.start_time, until=query.end_time)
        found: dict[int, RecordedEvent] = {}
        is_refiled = is_whole_environment(query.secret_id, self.client.environment)
        if query.principal or query.action or is_refiled:
            records = search(None if is_refiled else query.secret_id, operation=_APPLICATION_EVENT, limit=None)
            events = (RecordedEvent(**vars(one)) for one in records)
            found = {
                one.seq: one
                for one in events
                if query.principal in (None, one.principal)
                and query.action in (None, one.action)
                and (not is_refiled or one.resource == query.secret_id)
            }
        with _unless_unknown_operation(
            is_expected=bool(query.action and ("." not in query.action or query.action.startswith("application:")))
        ):
            records = search(query.secret_id, actor=query.principal, operation=query.action, limit=query.limit)
            found |= {one.seq: RecordedEvent(**vars(one)) for one in records}
        return [found[seq] for seq in sorted(found, reverse=True)[: query.limit]]

    def generate_compliance_report(self, criteria: ReportCriteria) -> ComplianceReport:
        """A report on the whole cluster. It needs the `holdfast` program."""
        since, until = (moment and aware(moment) for moment in (criteria.start_time, criteria.end_time))
        with tempfile.TemporaryDirectory() as scratch:
            folder = Path(criteria.output_directory or Path(scratch, "report"))
            data = self.client.audit.report(criteria.framework, folder, since=since, until=until)
            return ComplianceReport(criteria.framework, data, (folder / "report.html").read_text(encoding="utf-8"))

    def archive_logs(self, retention_policy: RetentionPolicy) -> bool:
        """Has the cluster archive this environment's records in the background, once they are that old.

        Returns False, and changes nothing, if the server's settings would keep them on the nodes for longer.
        """
        keep = timedelta(days=retention_policy.retention_days)
        if not timedelta() < timedelta(milliseconds=self.client.audit.retention().keep_ms) <= keep:
            _log.warning("to archive records after %s, set journal.keep_ms on the servers to that time or less", keep)
            return False
        self.client.audit.set_retention(keep)
        return True


@contextlib.contextmanager
def _unless_unknown_operation(*, is_expected: bool) -> Generator[None]:
    try:
        yield
    except holdfast.SecretsManagementError as error:
        if not (is_expected and error.reason == "invalid"):
            raise
