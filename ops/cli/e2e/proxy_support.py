"""A cluster with a public URL and a trusted proxy, and requests to it as a browser or a proxy sends them."""

import contextlib
import functools
import http.client
import json
import ssl

from command_support import CommandCase
from harness import Cluster

PUBLIC_URL = "https://holdfast.example/secrets"
PROXY = "127.0.0.2"
BALANCER = "127.0.0.3"
PASSWORD = "correct horse battery"


@functools.cache
def proxied_cluster():
    proxies = (f"http.trusted_proxies={PROXY},10.9.0.0/16", f"http.proxy_protocol_from={BALANCER}")
    return Cluster(1, f"http.public_url={PUBLIC_URL}/", *proxies, "log.level=debug")


class ProxyCase(CommandCase):
    def start_cluster(self):
        return proxied_cluster()

    def send(self, line, body=None, *, status=200, token=None, headers=(), source="127.0.0.1"):
        """Sends `METHOD TARGET`, by default as root. A relative target is below /api/v1. Sets `self.headers`."""
        method, target = line.replace("$APP", self.app).split()
        token = self.cluster.root_token if token is None else token
        sent = {"content-type": "application/json", **({"authorization": f"Bearer {token}"} if token else {}), **dict(headers)}
        context = ssl.create_default_context(cafile=self.cluster.ca_file)
        address = self.cluster.address(1)
        connection = http.client.HTTPSConnection(address, context=context, timeout=120, source_address=(source, 0))
        with contextlib.closing(connection):
            target = target if target.startswith("/") else f"/api/v1/{target}"
            connection.request(method, target, None if body is None else json.dumps(body), sent)
            response = connection.getresponse()
            text, self.headers = response.read().decode(), response.headers
        if status is not None:
            self.assertEqual(response.status, status, f"{line}: {text}")
        kind = response.headers.get("content-type", "")
        if "ndjson" in kind:
            return [json.loads(line) for line in text.splitlines()]
        return json.loads(text) if "json" in kind else text

    def log_in(self, user, password=PASSWORD, code="", status=200):
        return self.send("POST login/password", {"user": user, "password": password, "code": code}, token="", status=status)
