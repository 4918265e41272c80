"""Queries of the journal (audit log)."""

from datetime import datetime
from typing import Literal

from .. import _wire
from .._models import AuditRecord, Totals, parse
from .._transport import Transport

# Old records are fetched from the backup store.
_IDLE_SECONDS = 120.0


class AsyncAudit:
    """`AsyncClient.audit`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def query(
        self,
        path: str | None = None,
        *,
        actor: str | None = None,
        operation: str | None = None,
        outcome: Literal["done", "denied", "refused", "violation"] | None = None,
        since: datetime | None = None,
        until: datetime | None = None,
        request_id: str | None = None,
        accessor: str | None = None,
        all_environments: bool = False,
        limit: int | None = 1000,
    ) -> list[AuditRecord]:
        """The matching records, newest first; all of them if `limit` is None. A `path` that ends in `/` is a folder.

        `all_environments` also includes records that belong to no environment, such as logins. `accessor` selects one token.
        """
        filters = {
            "environment": None if all_environments else self._transport.environment,
            "subject": path,
            "actor": actor,
            "operation": operation,
            "outcome": outcome,
            "from": _wire.format_time(since),
            "to": _wire.format_time(until),
            "request_id": request_id,
            "accessor": accessor,
        }
        records: list[AuditRecord] = []
        while (count := 1000 if limit is None else min(1000, limit - len(records))) > 0:
            query = _wire.query({**filters, "limit": count, "to_seq": records[-1].seq - 1 if records else None})
            stream = self._transport.stream("GET", f"/audit/records{query}", None, _IDLE_SECONDS)
            page = [parse(AuditRecord, record) async for record in stream]
            records += page
            if len(page) < count or page[-1].seq <= 1:
                break
        return records

    async def totals(self, prefix: str = "", *, since: datetime | None = None) -> list[Totals]:
        """How often each secret below a folder was read, changed and refused, in the records that the nodes still hold."""
        query = _wire.query({"environment": self._transport.environment, "prefix": prefix, "from": _wire.format_time(since)})
        return [parse(Totals, totals) for totals in (await self._transport.call("GET", f"/audit/totals{query}"))["secrets"]]
