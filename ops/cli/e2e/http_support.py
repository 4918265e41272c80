"""Requests to a cluster's HTTP APIs."""

import contextlib
import http.client
import json
import ssl
from typing import Any

from harness import Cluster


class Session:
    """One connection for a loop of requests, where TLS handshakes would cost more than the requests."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster, context = cluster, ssl.create_default_context(cafile=cluster.ca_file)
        self._connection = http.client.HTTPSConnection(cluster.address(cluster.ids[0]), context=context, timeout=120)

    def request(self, method: str, target: str, body: object = None, token: str | None = None, risks: str = "") -> Any:
        """The document of a successful response. The target is sent as it is, by default with the root token."""
        status, text = self.attempt(method, target, body, token, risks)
        assert status < 300, f"{method} {target}: {status} {text}"
        return json.loads(text or "{}")

    def attempt(self, method: str, target: str, body: object, token: str | None = None, risks: str = "") -> tuple[int, bytes]:
        """The status and the body of a response. `risks` are the kinds that the request accepts."""
        headers = {"authorization": f"Bearer {token or self._cluster.root_token}", "content-type": "application/json"}
        headers |= {"holdfast-accept-risks": risks} if risks else {}
        self._connection.request(method, target, None if body is None else json.dumps(body), headers)
        response = self._connection.getresponse()
        return response.status, response.read()

    def close(self) -> None:
        self._connection.close()


def request(cluster: Cluster, method: str, target: str, body: object = None, token: str | None = None, risks: str = "") -> Any:
    """Like `Session.request`, on a connection of its own."""
    with contextlib.closing(Session(cluster)) as session:
        return session.request(method, target, body, token, risks)
