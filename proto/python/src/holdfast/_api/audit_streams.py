"""Streams of the journal (audit log) to a SIEM."""

import builtins
from typing import Literal

from .. import _wire
from .._audit_models import AuditStream
from .._auth import Credential, read_credential
from .._models import parse
from .._transport import Transport

_STREAMS = "/audit/streams"


class AsyncAuditStreams:
    """`AsyncClient.audit_streams`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def put(
        self,
        name: str,
        *,
        kind: Literal["file", "syslog", "http", "splunk"],
        address: str,
        credential: Credential | None = None,
        ca_pem: str | None = None,
        client_certificate: str | None = None,
        private_key: Credential | None = None,
        from_seq: int | None = None,
        description: str = "",
    ) -> AuditStream:
        """Creates or replaces a stream of the records of all environments. They arrive in order, and at least once.

        Args:
            address: A file name in the nodes' `journal.stream_directory`, `host:port` of a TLS syslog listener, or a URL.
            credential: For `http`, a bearer token or a whole Authorization header. For `splunk`, the HEC token.
            ca_pem: The receiver's certificate authority.
            client_certificate: For `syslog`, as PEM, with its `private_key`.
            from_seq: The first record. By default a new stream starts now, and a replaced one keeps its position.
        """
        body = {
            "kind": kind,
            "address": address,
            "credential": None if credential is None else read_credential(credential),
            "ca_pem": ca_pem,
            "client_certificate": client_certificate,
            "private_key": None if private_key is None else read_credential(private_key),
            "from_seq": from_seq,
            "description": description,
        }
        return parse(AuditStream, await self._transport.call("PUT", f"{_STREAMS}/{_wire.url_name(name)}", body))

    async def list(self) -> builtins.list[AuditStream]:
        """All streams, with their lag."""
        return [parse(AuditStream, stream) for stream in (await self._transport.call("GET", _STREAMS))["streams"]]

    async def delete(self, name: str) -> None:
        """Deletes a stream. Records that it has not delivered yet are not sent."""
        await self._transport.call("DELETE", f"{_STREAMS}/{_wire.url_name(name)}")
