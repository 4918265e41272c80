"""A base class for tests that connect a real cluster to stores. Each test has an environment and stores of its own."""

import atexit
import base64
import functools
import json
import re
import ssl
import time
import uuid
from contextlib import ExitStack
from http.client import HTTPException, HTTPSConnection
from urllib.parse import quote

from fakes import start
from fakes.openbao import ROOT_TOKEN, openbao, program
from fakes.server import Server
from fakes.vault import VaultProxy
from harness import Case, until

RETRY_SECONDS = 120


class ApiError(AssertionError):
    def __init__(self, request, status, problem):
        super().__init__(f"{request} failed with {status}: {problem}")
        self.status, self.problem = status, problem


class Api:
    """The REST API, for one thread. A request goes to the next node until one answers, and is applied once."""

    def __init__(self, home, environment):
        kit = home / "kit"
        self.environment, self.token = environment, (kit / "root-token").read_text().strip()
        context = ssl.create_default_context(cafile=kit / "ca.pem")
        addresses = re.findall(r"https://([\d.:]+)", (kit / "client.toml").read_text())
        self.connections = [HTTPSConnection(address, context=context, timeout=60) for address in addresses]

    def close(self):
        for connection in self.connections:
            connection.close()

    def call(self, method, path, body=None):
        """A path without a leading slash is below the environment."""
        target = f"/api/v1{path}" if path.startswith("/") else f"/api/v1/environments/{self.environment}/{path}"
        headers = {"Authorization": f"Bearer {self.token}"}
        if method != "GET":
            headers |= {"Idempotency-Key": str(uuid.uuid4()), "Content-Type": "application/json"}
        deadline = time.monotonic() + RETRY_SECONDS
        while True:
            connection = self.connections[0]
            try:
                connection.request(method, quote(target, safe="/?=&"), None if body is None else json.dumps(body), headers)
                response = connection.getresponse()
                status, text = response.status, response.read().decode()
            except (OSError, HTTPException) as error:
                status, text = 503, repr(error)
            if status < 300:
                return json.loads(text)
            if status not in (503, 504) or time.monotonic() > deadline:
                raise ApiError(f"{method} {target}", status, text)
            self.connections.append(self.connections.pop(0))
            connection.close()
            time.sleep(0.1)

    def put(self, path, value, **metadata):
        value = {"$base64": base64.b64encode(value).decode()} if isinstance(value, bytes) else value
        return self.call("PUT", f"secrets/{path}", {"value": value, **({"metadata": metadata} if metadata else {})})

    def put_many(self, values):
        items = [{"path": path, "put": {"value": value}} for path, value in values.items()]
        for first in range(0, len(items), 128):
            self.call("POST", "transactions", {"items": items[first : first + 128]})

    def get(self, path, version=0):
        """Text, fields or bytes. None if there is no readable value."""
        try:
            value = self.call("GET", f"secrets/{path}?version={version}")["value"]
        except ApiError as error:
            if error.status in (404, 410):
                return None
            raise
        return base64.b64decode(value["$base64"]) if isinstance(value, dict) and "$base64" in value else value

    def history(self, path):
        """The value of every version, oldest first."""
        numbers = sorted(version["version"] for version in self.call("GET", f"history/{path}")["versions"])
        return [self.get(path, number) for number in numbers]

    def status(self, route):
        return self.call("GET", f"route-status?name={route}")["routes"][0]

    def copies(self):
        return {copy["path"]: copy for copy in self.call("GET", "store-copies?limit=10000")["copies"]}


class Remote:
    """A store as its other users see it. Secrets are named by their paths in Holdfast."""

    def __init__(self, kind, name, server):
        self.kind, self.name, self.server, self.service = kind, name, server, server.service
        self.inject, self.clear, self.counts = server.inject, server.clear, server.traffic.counts
        self.facts = server.describe()

    def remote_name(self, path):
        separator = {"azure": "-", "gcp": "_"}.get(self.kind, "/")
        return path.replace("/", separator)

    def credential(self):
        fields = {
            "vault": ["token"],
            "aws": ["access_key_id", "secret_access_key"],
            "azure": ["tenant_id", "client_id", "client_secret"],
        }
        return self.facts["service_account"] if self.kind == "gcp" else {key: self.facts[key] for key in fields[self.kind]}

    def flags(self):
        more = {"vault": "--mount {mount}", "aws": "--region {region}"}.get(self.kind, "")
        more = {"azure": "--auth-endpoint {authority}", "gcp": "--auth-endpoint {endpoint}/token"}.get(self.kind, more)
        trust = " --remote-ca {ca_file}" if self.facts["ca_file"] else ""
        return f"--kind {self.kind} --endpoint {{endpoint}} {more}{trust}".format(**self.facts)

    def text(self, value):
        """Vault holds text as the field `value`."""
        if value is None:
            return None
        is_wrapped = self.kind == "vault" and list(json.loads(value)) == ["value"]
        return json.loads(value)["value"] if is_wrapped else value.decode(errors="surrogateescape")

    def get(self, path):
        with self.server.lock:
            return self.text(self.service.current(self.remote_name(path)))

    def history(self, path):
        with self.server.lock:
            return [self.text(value) for value in self.service.versions(self.remote_name(path))]

    def put(self, path, text):
        with self.server.lock:
            self.service.put(self.remote_name(path), text.encode())

    def remove(self, path):
        with self.server.lock:
            self.service.remove(self.remote_name(path))

    def reset_counts(self):
        with self.server.lock:
            self.server.traffic.reset()


@functools.cache
def shared_openbao():
    stack = ExitStack()
    atexit.register(stack.close)
    return stack.enter_context(openbao())


def mounted(upstream):
    """A proxy for a new KV mount, which keeps all versions."""
    proxy = VaultProxy(upstream, ROOT_TOKEN, f"kv-{uuid.uuid4().hex[:8]}")
    proxy.api("POST", f"sys/mounts/{proxy.mount}", {"type": "kv-v2"})
    configure = functools.partial(proxy.send, "POST", f"/v1/{proxy.mount}/config", b'{"max_versions": 1000}')
    until("the mount is ready", lambda: configure({"X-Vault-Token": ROOT_TOKEN}).status < 300)
    return proxy


class StoreCase(Case):
    maxDiff = None
    environment = None

    def setUp(self):
        super().setUp()
        self.stack = ExitStack()
        self.addCleanup(self.stack.close)
        self.api = Api(self.cluster.home, self.environment or self.app)
        self.variables["HOLDFAST_ENV"] = self.api.environment
        if not self.environment:
            self.api.call("POST", "/environments", {"name": self.app})
        self.addCleanup(self.api.close)
        self.addCleanup(self.delete_routes)

    def delete_routes(self):
        """Their stores are about to stop, and another test's server may get the same port."""
        for route in self.api.call("GET", "routes")["routes"]:
            self.api.call("DELETE", f"routes/{route['name']}")
        for store in self.api.call("GET", "stores")["stores"]:
            self.api.call("DELETE", f"stores/{store['name']}")

    def require_openbao(self):
        self.require(program(), "stores with the real OpenBao; put bao into PATH, or set BAO")

    def serve(self, kind, name=None, tls=False):
        if kind == "vault":
            self.require_openbao()
        server = self.stack.enter_context(Server(mounted(shared_openbao()), tls) if kind == "vault" else start(kind, tls))
        self.addCleanup(lambda: self.assertEqual(server.crashes, []))
        return Remote(kind, name or kind, server)

    def store(self, kind, name=None, flags="", tls=False):
        """Starts a store, and tells Holdfast about it."""
        remote = self.serve(kind, name, tls)
        self.api.put(f"stores/{remote.name}", remote.credential())
        self.sh(f"holdfast store put {remote.name} {remote.flags()} --credential stores/{remote.name} {flags}")
        return remote

    def route(self, name, flags, code=0):
        """Creates a route, and waits for its first run."""
        self.sh(f"holdfast route put {name} {flags}")
        return self.check(name, code)

    def check(self, route, code=0):
        """Scans now. Returns what the command printed."""
        done = self.attempt(f"holdfast route check {route} --wait 90s")
        self.assertEqual(done.returncode, code, f"route check {route}\n{done.stdout}\n{done.stderr}\n{self.api.status(route)}")
        return done.stdout + done.stderr

    def arrives(self, place, path, value):
        """Waits until a store, or the API, has this value."""
        try:
            until(f"{path} is {value!r}", lambda: place.get(path) == value)
        except AssertionError as error:
            self.fail(f"{error}; it is {place.get(path)!r}\n{self.api.call('GET', 'route-status')}")

    def alerts(self, words):
        """The alerts of this environment's stores that contain these words."""
        texts = [json.dumps(alert) for alert in self.api.call("GET", "/alerts")["alerts"] if alert["kind"] == "store"]
        return [text for text in texts if self.api.environment in text and words in text]

    def audit(self, filters):
        return self.json(f"holdfast audit query -e {self.api.environment} {filters}")["records"]
