"""A vendor's API, a node that reaches it, and programs that call it under `holdfast run --proxy`."""

import atexit
import base64
import contextlib
import functools
import http.client
import json
import os
import ssl
from dataclasses import dataclass
from urllib.parse import urlsplit

from command_support import CommandCase
from harness import Cluster, until
from testkit.upstream import HOST, ROUTES, Upstream

# The node can reach this name too, so the vendor's log shows a request that was sent to the wrong host.
OTHER_HOST = "other.vendor.test"
# One caller may have a quarter of them.
CALLS_MAX = 12


@functools.cache
def shared_vendor():
    vendor = Upstream(HOST, OTHER_HOST)
    atexit.register(vendor.__exit__)
    return vendor


@functools.cache
def vendor_cluster():
    return Cluster(1, shared_vendor().node_setting, f"limits.proxy_calls_max={CALLS_MAX}", "log.level=debug")


@dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def outcome(self):
        """The status, and the reason if Holdfast has refused the call."""
        return self.status, self.headers["holdfast-proxy-error"]

    @property
    def message(self):
        return json.loads(self.body)["error"]["message"]

    @property
    def received(self):
        """Everything that the program got."""
        return "".join(f"{name}: {value}\n" for name, value in self.headers.items()).encode("latin-1") + self.body


class Client:
    """Calls the proxy `api` with the variables of a running program. It keeps its connection, and sends targets as they are."""

    def __init__(self, variables, *, by_base_url=False):
        self.variables = variables
        listener = urlsplit(variables["HOLDFAST_PROXY_URL_API" if by_base_url else "HTTPS_PROXY"])
        self.prefix = listener.path if by_base_url else ""
        if by_base_url:
            self.connection = http.client.HTTPConnection(listener.hostname, listener.port, timeout=120)
            return
        self.tls = ssl.create_default_context(cafile=variables["SSL_CERT_FILE"])
        self.connection = http.client.HTTPSConnection(listener.hostname, listener.port, context=self.tls, timeout=120)
        login = base64.b64encode(f"{listener.username}:{listener.password}".encode()).decode()
        self.connection.set_tunnel(HOST, 443, {"proxy-authorization": f"Basic {login}"})

    def open(self, line, body=None, headers=()):
        """Sends `METHOD TARGET`, and returns the response as soon as its head has arrived."""
        method, target = line.split()
        self.connection.request(method, self.prefix + target, body, dict(headers))
        return self.connection.getresponse()

    def call(self, line, body=None, headers=()):
        response = self.open(line, body, headers)
        return Response(response.status, response.headers, response.read())


class UpstreamCase(CommandCase):
    """The secret `vendor/key` has the value `self.key`. The token `self.user` can only use the environment's proxies."""

    def start_cluster(self):
        return vendor_cluster()

    def setUp(self):
        super().setUp()
        self.vendor = shared_vendor()
        self.vendor.routes = dict(ROUTES)
        self.vendor.requests.clear()
        self.vendor.dead_end.requests.clear()
        # A short list of trusted CAs is faster to load than the system's.
        trust = {"SSL_CERT_FILE": str(self.cluster.ca_file), "SSL_CERT_DIR": ""}
        self.variables |= self.vendor.offline_variables | trust | {"URL": self.vendor.url, "CA": str(self.vendor.ca_file)}
        self.key = f"dummy-{os.urandom(16).hex()}"
        self.put("vendor/key", self.key)
        self.user = self.token("$APP:proxy/*:use")

    def put_proxy(self, flags="--allow '* /*'"):
        self.sh(f"holdfast proxy put api --secret vendor/key --url $URL --upstream-ca $CA {flags}")

    def run_program(self, line, **variables):
        """Runs a line of shell under `run --proxy api`, with the user's token."""
        return self.attempt('holdfast run --proxy api -- bash -ec "$LINE"', LINE=line, HOLDFAST_TOKEN=self.user, **variables)

    def output(self, line, **variables):
        done = self.run_program(line, **variables)
        self.assertEqual(done.returncode, 0, f"{line}\n{done.stdout}\n{done.stderr}")
        return done.stdout

    def start_program(self, token=None):
        """Returns the variables of a program that runs until the test ends. The output of `run` is in the file `log`."""
        file = f"variables-{os.urandom(4).hex()}"
        program = f"sh -c 'env -0 > {file}.new; mv {file}.new {file}; exec sleep 600'"
        run = self.spawn(f"holdfast run --proxy api -- {program}", HOLDFAST_TOKEN=token or self.user)
        until("the program has started", lambda: self.read(file) or run.poll() is not None, pause=0.02)
        self.assertIsNone(run.poll(), self.read("log"))
        return dict(entry.split("=", 1) for entry in self.read(file).split("\0") if entry)

    def client(self, variables=None, *, by_base_url=False):
        client = Client(variables or self.start_program(), by_base_url=by_base_url)
        self.enterContext(contextlib.closing(client.connection))
        return client

    def both_clients(self):
        """One program's clients for HTTPS_PROXY and for the base URL."""
        variables = self.start_program()
        return [self.client(variables), self.client(variables, by_base_url=True)]

    def arrived(self):
        return [f"{request.method} {request.target}" for request in self.vendor.requests]

    def uses(self):
        return self.records("-e $APP --operation secret.use --outcome done --limit 1000")

    def stream_after(self, file, first, rest):
        """A body whose rest is sent only after the program has created the file, so that a buffered response never ends."""
        yield from first
        until(f"the program has created {file}", (self.home / file).exists, 30, pause=0.01)
        yield from rest
