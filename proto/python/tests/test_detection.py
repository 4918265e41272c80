"""Every detection rule and measure applies to the CLI, the SDK and a Vault client, each with its default headers.

Rules apply to a whole cluster, so these tests have their own node. It must be a debug build, whose clock can be set.
"""

import contextlib
import subprocess
import uuid

import hvac
import pytest
from testkit import Cluster

import holdfast
from servers import Relay, eventually

HOUR_MS = 3_600_000
EXIT_CONFLICT = 6
EXIT_OVER_LIMIT = 10
# For each rule: its settings, and the reads that trigger it.
RULES = {
    "denials": ({"threshold": 1}, ["closed/a", "closed/b"]),
    "violations": ({"threshold": 1}, ["production:open/a", "production:open/b"]),
    "new-network": ({"learning": 1}, ["open/a"]),
    "volume": ({"threshold": 2, "factor": 1}, ["open/a", "open/a", "open/a"]),
    "unusual-hours": ({"threshold": 1, "learning": 1}, ["open/a", "open/a"]),
    "new-secrets": ({"threshold": 1, "factor": 1}, ["open/a", "open/b"]),
    "secret-failures": ({"threshold": 1}, ["closed/a", "closed/a"]),
    "secret-reads": ({"threshold": 2}, ["open/a", "open/a", "open/a"]),
    "canary": ({}, ["open/bait"]),
    "distinct-secrets": ({"threshold": 1}, ["open/a", "open/b"]),
}


def with_cli(reader, environment, path):
    command = ["holdfast", "--addr", reader.address, "get", path, "-e", environment]
    variables = {**reader.node.variables, "HOLDFAST_TOKEN": reader.token}
    done = subprocess.run(command, env=variables, capture_output=True, text=True)
    return done.returncode or None


def with_sdk(reader, environment, path):
    with holdfast.Client(reader.address, profile=reader.node.profile, token=reader.token, environment=environment) as client:
        try:
            client.get(path)
        except holdfast.SecretsManagementError as error:
            return error.code
    return None


def with_hvac(reader, environment, path):
    client = hvac.Client(reader.address, reader.token, verify=str(reader.node.ca_file))
    client.session.trust_env = False
    # hvac's exceptions have no headers.
    responses = []
    client.session.hooks["response"].append(lambda response, **_: responses.append(response))
    with client.session:
        try:
            client.secrets.kv.v2.read_secret_version(path, mount_point=environment, raise_on_deleted_version=True)
        except hvac.exceptions.VaultError:
            return responses[-1].headers["holdfast-code"]
    return None


class Reader:
    """A new principal that may read `open/` in an environment of the same name."""

    def __init__(self, node, client):
        self.node, self.client, self.address = node, client, node.addresses[0]
        self.name = f"{client.__name__.removeprefix('with_')}-{uuid.uuid4().hex[:8]}"
        self.root = holdfast.Client(profile=node.profile, environment=self.name, cache_ttl=0)
        self.root.request("POST", "/environments", json={"name": self.name})
        rule = {"environment": self.name, "path": "open/*", "capabilities": ["read"]}
        self.root.request("PUT", f"/policies/{self.name}", json={"rules": [rule]})
        token = {"principal": self.name, "policies": [self.name], "ttl_ms": 100 * HOUR_MS}
        self.token = self.root.request("POST", "/tokens", json=token)["token"]
        for path in ("open/a", "open/b", "open/bait"):
            self.root.put(path, uuid.uuid4().hex)
        self.root.protection.add_canary("open/bait")

    def refusal(self, secret):
        """Reads a secret, and returns the error code if that fails. The CLI gives its exit code."""
        environment, _, path = secret.rpartition(":")
        return self.client(self, environment or self.name, path)

    def measures(self):
        return [measure for measure in self.root.protection.measures(include_ended=True) if measure.principal == self.name]


class Node(Cluster):
    offset_ms = 0

    def command(self, node):
        return ["env", f"HOLDFAST_CLOCK_OFFSET_MS={self.offset_ms}", *super().command(node)]

    def skip(self, hours):
        self.stop()
        self.offset_ms += hours * HOUR_MS
        self.start()


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Node(1, home=tmp_path_factory.mktemp("detection")) as node:
        yield node


@pytest.fixture
def readers(node):
    readers = [Reader(node, client) for client in (with_cli, with_sdk, with_hvac)]
    yield readers
    for reader in readers:
        reader.root.close()


def trigger(readers, rule, action, **settings):
    protection, (thresholds, reads) = readers[0].root.protection, RULES[rule]
    protection.set_rule(rule, enabled=True, actions=[action], **thresholds, **settings)
    try:
        for reader in readers:
            for secret in reads:
                reader.refusal(secret)
        for reader in readers:
            eventually(reader.measures)
            assert [(measure.rule, measure.action) for measure in reader.measures()] == [(rule, action)]
    finally:
        # Some rules are off by default.
        with holdfast.accept_risks("restriction"):
            protection.set_rule(rule, reset=True)


def test_no_rule_is_left_out(node):
    with holdfast.Client(profile=node.profile) as root:
        assert {rule.name for rule in root.protection.rules()} == RULES.keys()


@pytest.mark.parametrize("rule", RULES)
def test_each_rule_suspends_each_client(node, readers, rule):
    # These rules compare with earlier reads. Two reads a day apart make an hour usual.
    for hours in {"new-network": [1], "unusual-hours": [24, 12]}.get(rule, []):
        assert [reader.refusal("open/a") for reader in readers] == [None] * 3
        node.skip(hours)
    with contextlib.closing(Relay(node.addresses[0], source="127.1.0.1")) as relay:
        for reader in readers if rule == "new-network" else []:
            reader.address = relay.address
        trigger(readers, rule, "suspend")
        for reader in readers:
            assert reader.refusal("open/a"), reader.name
            reader.root.protection.lift(reader.measures()[0].id)
            assert reader.refusal("open/a") is None


def test_a_rate_limit_applies_to_each_client(readers):
    trigger(readers, "volume", "rate-limit", reads_per_minute=1)
    for reader in readers:
        assert reader.refusal("open/a") is None
        assert reader.refusal("open/b") == (EXIT_OVER_LIMIT if reader.client is with_cli else "throttled")
        # Other limits have the same code, but would outlast the measure.
        reader.root.protection.lift(reader.measures()[0].id)
        assert reader.refusal("open/b") is None


def test_a_seal_applies_to_each_client(readers):
    trigger(readers, "volume", "seal")
    for reader in readers:
        assert reader.refusal("open/a") == (EXIT_CONFLICT if reader.client is with_cli else "protective-seal")
        assert [record.reason_code for record in reader.root.audit.query(actor=reader.name, limit=1)] == ["protective-seal"]


def test_what_each_client_has_read_is_rotated(readers):
    for reader in readers:
        reader.root.rotation.schedule("open/a", every="monthly", generate=True)
    trigger(readers, "volume", "rotate")
    for reader in readers:
        eventually(lambda root=reader.root: root.get("open/a").version == 2)
