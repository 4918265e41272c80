"""Queries, checkpoints and proofs of the journal (audit log)."""

import json
import os
import tempfile
from collections.abc import Iterable
from datetime import datetime
from pathlib import Path
from typing import Literal

from .. import _wire
from .._access_models import AccessEntry, parse_entry
from .._audit_models import AuditKeys, AuditList, AuditRetention, AuditSummary, Checkpoint, SecretReads, parse_coverage
from .._errors import SecretNotFoundError
from .._models import AuditRecord, Totals, parse
from .._programs import run_cli
from .._settings import File
from .._transport import Transport
from .._wire import Duration, Json

# Old records are fetched from the backup store.
_IDLE_SECONDS = 120.0
_LIMIT_MAX = 2**32 - 1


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
    ) -> AuditList[AuditRecord]:
        """The matching records, newest first; all of them if `limit` is None. A `path` that ends in `/` is a folder.

        `all_environments` also includes records that belong to no environment, such as logins. `accessor` selects one token.
        The `coverage` of the list says whether the limit, a restore or a move has left records out.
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
            "limit": _LIMIT_MAX if limit is None else min(limit, _LIMIT_MAX),
        }
        if limit is not None and limit < 1:
            return AuditList()
        query = _wire.query(filters)
        records: AuditList[AuditRecord] = AuditList()
        async for event in self._transport.stream("GET", f"/audit/search{query}", None, _IDLE_SECONDS):
            if "record" in event:
                records.append(parse(AuditRecord, event["record"]))
            else:
                records.coverage = parse_coverage(event["coverage"])
        return records

    async def readers(self, path: str, *, since: datetime | None = None) -> AuditList[SecretReads]:
        """Who has read a secret, also at its former paths. It needs `audit` on this path only."""
        return await self._by_secret("readers", path, since)

    async def users(self, path: str, *, since: datetime | None = None) -> AuditList[SecretReads]:
        """Like `readers`, for those who used the secret through a credential proxy. They did not see its value."""
        return await self._by_secret("users", path, since)

    async def _by_secret(self, member: str, path: str, since: datetime | None) -> AuditList[SecretReads]:
        route, environment = self._transport.route("readers", path), self._transport.environment
        query = _wire.query({"from": _wire.format_time(since), "exclude_promotions": True})
        answer = await self._transport.call("GET", route + query)
        reads = (parse(SecretReads, one, environment=environment, path=path) for one in answer[member])
        return AuditList(reads, answer.get("coverage"))

    async def seen(self, principal: str, *, since: datetime | None = None) -> AuditList[SecretReads]:
        """What a person has read by all their logins, in all environments. A name with a slash selects one principal."""
        return await self._by_principal("secrets", principal, since)

    async def used(self, principal: str, *, since: datetime | None = None) -> AuditList[SecretReads]:
        """Like `seen`, for the secrets that the person used through a credential proxy. They did not see those values."""
        return await self._by_principal("used", principal, since)

    async def _by_principal(self, member: str, principal: str, since: datetime | None) -> AuditList[SecretReads]:
        query = _wire.query({"principal": principal, "from": _wire.format_time(since)})
        answer = await self._transport.call("GET", f"/audit/seen{query}")
        names = answer["display_names"]
        logins = ((one, one["principal"]) for one in answer[member])
        reads = (parse(SecretReads, one, principal=login, display_name=names.get(login, "")) for one, login in logins)
        return AuditList(reads, answer.get("coverage"))

    async def access(
        self,
        path: str,
        *,
        capabilities: Iterable[str] = ("read",),
        at: datetime | None = None,
        since: datetime | None = None,
        until: datetime | None = None,
    ) -> AuditList[AccessEntry]:
        """Who has any of these capabilities on a path: now, `at` a past time, or at any time of a period."""
        wanted = _wire.strings(capabilities, "capabilities")
        filters = {"environment": self._transport.environment, "path": path, "capabilities": wanted}
        return await self._access(filters, {"at": at, "from": since, "to": until})

    async def inventory(
        self,
        *,
        kinds: Iterable[str] = (),
        name: str | None = None,
        at: datetime | None = None,
        since: datetime | None = None,
        until: datetime | None = None,
    ) -> AuditList[AccessEntry]:
        """Every identity with its rules, in all environments: now, `at` a past time, or during a period."""
        return await self._access({"kinds": _wire.strings(kinds, "kinds"), "name": name}, {"at": at, "from": since, "to": until})

    async def _access(self, filters: Json, times: dict[str, datetime | None]) -> AuditList[AccessEntry]:
        query = _wire.query(filters | {name: _wire.format_time(moment) for name, moment in times.items()})
        entries: AuditList[AccessEntry] = AuditList()
        async for event in self._transport.stream("GET", f"/audit/access{query}", None, _IDLE_SECONDS):
            if "entry" in event:
                entries.append(parse_entry(event["entry"]))
            elif "summary" in event:
                entries.coverage = parse_coverage(event["summary"]["coverage"])
        return entries

    async def record_event(self, path: str, action: str, result: str, *, principal: str = "", details: str = "") -> int:
        """Adds the application's own event about a secret that it may read, and returns the number of the record.

        The result `violation` raises an alert. Each text has up to 1,024 bytes, and is permanent: never pass a secret.
        """
        body = {"path": path, "principal": principal, "action": action, "result": result, "details": details}
        return (await self._transport.call("POST", self._transport.route("audit-events"), body))["record"]

    async def report(
        self,
        framework: Literal["soc2", "hipaa", "pci", "gdpr"],
        out: File,
        *,
        since: datetime | None = None,
        until: datetime | None = None,
        timeout: Duration = 900,
    ) -> Json:
        """Has the `holdfast` program write a compliance report to the new folder `out`. Returns its `report.json`."""
        settings, folder = self._transport.settings, Path(out)
        flags: Json = {
            "framework": framework,
            "out": folder,
            "since": _wire.format_time(since),
            "until": _wire.format_time(until),
        }
        flags |= {"cert-file": settings.cert_file, "key-file": settings.key_file, "output": "json"}
        token = await self._transport.tokens.current()

        def write() -> Json:
            ca_file = settings.ca_file and os.path.abspath(settings.ca_file)
            profile = {"addr": ",".join(settings.addresses), "ca_file": ca_file, "server_name": settings.server_name}
            with tempfile.NamedTemporaryFile("w", encoding="utf-8", suffix=".toml") as file:
                file.writelines(f"{name} = {json.dumps(value, ensure_ascii=False)}\n" for name, value in profile.items() if value)
                file.flush()
                arguments = (f"--{name}={value}" for name, value in flags.items() if value)
                variables = {"HOLDFAST_CONFIG": file.name, "HOLDFAST_TOKEN": token or "", "HOLDFAST_TIMEOUT": "60s"}
                run_cli("audit", "report", *arguments, variables=variables, timeout=_wire.seconds(timeout))
            return json.loads((folder / "report.json").read_bytes())

        return await self._transport.runtime.offload(write)

    async def totals(self, prefix: str = "", *, since: datetime | None = None) -> AuditList[Totals]:
        """How often each secret below a folder was read, used, changed and refused, in the records that the nodes still hold."""
        query = _wire.query({"environment": self._transport.environment, "prefix": prefix, "from": _wire.format_time(since)})
        answer = await self._transport.call("GET", f"/audit/totals{query}")
        totals = (parse(Totals, one) for one in answer["secrets"])
        return AuditList(totals, answer.get("coverage"))

    async def summary(self, *, since: datetime | None = None, until: datetime | None = None) -> AuditSummary:
        """Counts the records of all environments by operation and outcome. `until` is exclusive."""
        period = {"from": _wire.format_time(since), "to": _wire.format_time(until)}
        counts: dict[tuple[str, str], int] = {}
        from_seq, coverage = 0, None
        while True:
            target = f"/audit/summary{_wire.query({**period, 'from_seq': from_seq})}"
            page = await self._transport.call("GET", target, None, _IDLE_SECONDS)
            coverage = coverage or page.get("coverage")
            for group in page["groups"]:
                key = (group["operation_name"], group["outcome"])
                counts[key] = counts.get(key, 0) + group["count"]
            if not (from_seq := page["next_seq"]):
                return AuditSummary(counts, page["oldest_seq"], parse_coverage(coverage))

    async def checkpoint(self, *, timeout: Duration = 60) -> Checkpoint:
        """Has a majority of the nodes sign a checkpoint that covers every record so far."""
        return parse(Checkpoint, await self._transport.call("POST", "/audit/checkpoints", {}, _wire.seconds(timeout)))

    async def latest_checkpoint(self) -> Checkpoint | None:
        """The newest checkpoint, or None if there is none yet."""
        try:
            return parse(Checkpoint, await self._transport.call("GET", "/audit/checkpoint"))
        except SecretNotFoundError:
            return None

    async def keys(self) -> AuditKeys:
        """The public keys of the nodes, as the file that verifiers read."""
        return parse(AuditKeys, await self._transport.call("GET", "/audit/keys"))

    async def prove(self, record: int, *, checkpoint: Checkpoint | str | None = None, timeout: Duration = 60) -> str:
        """A proof that a record is in the journal, for `holdfast audit verify --proof`. The SDK does not verify it.

        By default it refers to the newest checkpoint, and one is created if none covers the record.
        """
        body = {"records": [record], "checkpoint": _text(checkpoint)}
        return (await self._transport.call("POST", "/audit/proofs", body, _wire.seconds(timeout)))["proofs"][0]["text"]

    async def prove_consistency(
        self, old: Checkpoint | str, new: Checkpoint | str | None = None, *, timeout: Duration = 60
    ) -> str:
        """A proof that a newer checkpoint, by default the newest, extends an older one: no record was changed or removed."""
        body = {"old_checkpoint": _text(old), "new_checkpoint": _text(new)}
        return (await self._transport.call("POST", "/audit/consistency-proofs", body, _wire.seconds(timeout)))["text"]

    async def retention(self) -> AuditRetention:
        """How long records stay on the nodes before they are archived."""
        return _retention(await self._transport.call("GET", "/audit/retention"))

    async def set_retention(self, keep: Duration | None) -> AuditRetention:
        """Keeps the records of the client's environment on the nodes for at least this long. None removes the minimum."""
        body = {"keep_ms": _wire.positive_ms(keep, "keep") or 0}
        return _retention(await self._transport.call("PUT", self._transport.route("audit-retention"), body))


def _text(checkpoint: Checkpoint | str | None) -> str | None:
    # The API takes empty text for the newest checkpoint, so an empty file would be answered with another proof.
    if checkpoint == "":
        raise ValueError("the checkpoint is empty")
    return checkpoint.text if isinstance(checkpoint, Checkpoint) else checkpoint


def _retention(answer: Json) -> AuditRetention:
    return AuditRetention(answer["keep_ms"], {one["environment"]: one["keep_ms"] for one in answer["environments"]})
