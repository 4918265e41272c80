"""Single HTTP requests to one node. Unlike a client's, they are never retried, so every wrong answer shows."""

import http.client
import json
import ssl
import time
from contextlib import closing
from typing import Any, NamedTuple

from testkit import Cluster

ENVIRONMENT = "/api/v1/environments/production"


class Answer(NamedTuple):
    # 0 if nothing listens, or the connection is closed, as it can be while a node starts.
    status: int
    text: str
    # By `time.monotonic`.
    received: float


def probe(address: str, path: str = "/health/ready") -> Answer:
    """Asks a health port, as a kubelet does."""
    return _exchange(http.client.HTTPConnection(address, timeout=60), "GET", path, None, {})


def connect(cluster: Cluster, address: str) -> http.client.HTTPSConnection:
    return http.client.HTTPSConnection(address, timeout=60, context=ssl.create_default_context(cafile=cluster.ca_file))


def authorization(cluster: Cluster) -> dict[str, str]:
    return {"authorization": f"Bearer {cluster.root_token}"}


def read(cluster: Cluster, address: str, path: str) -> Answer:
    return _exchange(connect(cluster, address), "GET", f"{ENVIRONMENT}/secrets/{path}", None, authorization(cluster))


def write(cluster: Cluster, address: str, path: str) -> Answer:
    headers = authorization(cluster) | {"content-type": "application/json"}
    body = json.dumps({"value": {"text": "written"}})
    return _exchange(connect(cluster, address), "PUT", f"{ENVIRONMENT}/secrets/{path}", body, headers)


def indicators(health: Any) -> dict[str, Any]:
    return {indicator["name"]: indicator for indicator in health["indicators"]}


def _exchange(
    connection: http.client.HTTPConnection, method: str, path: str, body: str | None, headers: dict[str, str]
) -> Answer:
    with closing(connection):
        try:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
        except (ConnectionError, ssl.SSLEOFError):
            return Answer(0, "", time.monotonic())
        return Answer(response.status, response.read().decode(), time.monotonic())
