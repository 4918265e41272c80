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

    def request(self, method: str, target: str, body: object = None, token: str | None = None) -> Any:
        """The document of a successful response. The target is sent as it is, by default with the root token."""
        headers = {"authorization": f"Bearer {token or self._cluster.root_token}", "content-type": "application/json"}
        self._connection.request(method, target, None if body is None else json.dumps(body), headers)
        response = self._connection.getresponse()
        text = response.read()
        assert response.status < 300, f"{method} {target}: {response.status} {text}"
        return json.loads(text or "{}")

    def close(self) -> None:
        self._connection.close()


def request(cluster: Cluster, method: str, target: str, body: object = None, token: str | None = None) -> Any:
    """Like `Session.request`, on a connection of its own."""
    with contextlib.closing(Session(cluster)) as session:
        return session.request(method, target, body, token)
