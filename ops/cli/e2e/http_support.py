"""Requests to a cluster's HTTP APIs."""

import contextlib
import http.client
import json
import ssl
from typing import Any

from harness import Cluster


def request(cluster: Cluster, method: str, target: str, body: object = None, token: str | None = None) -> Any:
    """The document of a successful response. The target is sent as it is, by default with the root token."""
    host, context = cluster.address(cluster.ids[0]), ssl.create_default_context(cafile=cluster.ca_file)
    headers = {"authorization": f"Bearer {token or cluster.root_token}", "content-type": "application/json"}
    with contextlib.closing(http.client.HTTPSConnection(host, context=context, timeout=120)) as connection:
        connection.request(method, target, None if body is None else json.dumps(body), headers)
        response = connection.getresponse()
        text = response.read()
    assert response.status < 300, f"{method} {target}: {response.status} {text}"
    return json.loads(text or "{}")
