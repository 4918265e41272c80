"""The agent, `run --watch` and the SDK under random faults.

Each of them always holds a complete set of values, never goes back to an older one, and holds the newest once the faults end.
HOLDFAST_FAULT_SEEDS=1,2,3 chooses other sequences of faults. Their timing is not reproducible.
"""

import contextlib
import json
import os
import random
import re
import signal
import subprocess
import threading
import time
from pathlib import Path

import pytest
from testkit import TIED, until

import holdfast
from holdfast import config

ROUNDS = 3
CONSUMERS = ["agent", "run", "sdk", "settings"]
AGENT = """
[auth]
method = "machine"
role_id = "ROLE_ID"
secret_id_file = "secret-id"
token_sink = "token"
[[template]]
contents = '{% for _, db in secrets("app/") | items %}{{ db.user }}{% endfor %}'
destination = "user"
command = "echo $(cat user) $(cat password) >> agent.held"
[[template]]
contents = '{{ [secret("app/db").password] | join }}'
destination = "password"
command = "echo $(cat user) $(cat password) >> agent.held"
"""
PROGRAM = "echo $DB_USER $DB_PASSWORD >> run.held; exec sleep 600"


def held(consumer):
    """The generation of each set of values that the consumer has had."""
    lines = Path(f"{consumer}.held").read_text().split("\n")[:-1]
    assert all(re.fullmatch(r"user-(\d+) password-\1", line) for line in lines), f"{consumer} had an incomplete set: {lines}"
    generations = [int(line.rpartition("-")[2]) for line in lines]
    assert generations == sorted(generations), f"{consumer} went back to older values"
    return generations


class Deployment:
    """Four consumers behind a relay. The agent logs in, and the others use its token file."""

    def __init__(self, cluster, root, relay, policy, stack):
        self.cluster, self.root, self.relay, self.policy, self.stack = cluster, root, relay, policy, stack
        self.generation, self.hours = 0, 1
        for consumer in CONSUMERS:
            Path(f"{consumer}.held").touch()
        self.rotate()
        machine = json.loads(cluster.run("machine", "create", policy, "--policy", policy, "--ttl", "1h", "-o", "json"))
        cluster.run("machine", "secret-id", "create", policy, "--out", "secret-id")
        Path("agent.toml").write_text(AGENT.replace("ROLE_ID", machine["role_id"]))
        self.agent = self.spawn("agent", "--config", "agent.toml")
        until("the agent has logged in", Path("token").exists)
        self.run = self.spawn("run", "--token-file", "token", "--prefix", "app", "--watch", "--", "sh", "-c", PROGRAM)
        self.stopped = threading.Event()
        for use in (self.use_sdk, self.use_settings):
            application = threading.Thread(target=use)
            application.start()
            stack.callback(application.join)
        stack.callback(self.stopped.set)

    def spawn(self, *arguments):
        variables = {"HOME": str(Path.cwd()), "HOLDFAST_ADDR": self.relay.address, "HOLDFAST_ENV": self.root.environment}
        process = subprocess.Popen(
            [*TIED, "holdfast", *arguments], env=self.cluster.variables | variables, start_new_session=True
        )
        self.stack.callback(process.wait)
        self.stack.callback(process.terminate)
        self.stack.callback(self.heal)
        return process

    def use_sdk(self):
        """An application that keeps its values when the SDK raises an error. Only a push refreshes its cache in time."""
        options = {
            "profile": self.cluster.profile,
            "environment": self.root.environment,
            "token_file": "token",
            "cache_ttl": 3600,
        }
        with holdfast.Client(self.relay.address, **options) as client, Path("sdk.held").open("a", buffering=1) as log:
            while not self.stopped.wait(0.05):
                with contextlib.suppress(holdfast.SecretsManagementError):
                    db = client.get("app/db")
                    log.write(f"{db.field('user').reveal()} {db.field('password').reveal()}\n")

    def use_settings(self):
        """An application that reloads its settings, and would take a default for whatever is missing."""
        options = {"profile": self.cluster.profile, "environment": self.root.environment, "token_file": "token"}
        with holdfast.Client(self.relay.address, **options) as client, Path("settings.held").open("a", buffering=1) as log:
            while not self.stopped.wait(0.1):
                with contextlib.suppress(holdfast.SecretsManagementError):
                    values = {name: secret.reveal() for name, secret in config.load("app", client=client).items()}
                    log.write(f"{values.get('DB__USER')} {values.get('DB__PASSWORD')}\n")

    def rotate(self, fields=("user", "password")):
        self.generation += 1
        self.root.put("app/db", {field: f"{field}-{self.generation}" for field in fields})
        self.is_complete = "password" in fields

    def drop_field(self):
        self.rotate(["user"])

    def delete(self):
        self.root.delete("app/db")
        self.is_complete = False

    def revoke(self):
        self.hours += 1
        self.cluster.run("machine", "grant", self.policy, "--policy", self.policy, "--ttl", f"{self.hours}h", "--yes")

    def cut(self):
        self.relay.cut()

    def heal(self):
        self.relay.is_down = False

    def send_signals(self):
        self.agent.send_signal(signal.SIGHUP)
        self.run.send_signal(signal.SIGWINCH)

    def rotate_while_suspended(self):
        with contextlib.ExitStack() as stack:
            for process in (self.agent, self.run):
                process.send_signal(signal.SIGSTOP)
                stack.callback(process.send_signal, signal.SIGCONT)
            self.rotate()

    def settle(self):
        # Before the outage ends, so that no later change makes up for one that was missed.
        if not self.is_complete:
            self.rotate()
        self.heal()
        for name in CONSUMERS:
            until(f"{name} has generation {self.generation}", lambda name=name: self.generation in held(name))
        assert (self.agent.poll(), self.run.poll()) == (None, None)


@pytest.mark.parametrize("seed", os.environ.get("HOLDFAST_FAULT_SEEDS", "1").split(","))
def test_every_consumer_holds_a_complete_set_and_ends_with_the_newest(cluster, root, relay, policy, seed):
    chance = random.Random(seed)
    faults = ["rotate", "rotate_while_suspended", "drop_field", "delete", "revoke", "cut", "heal", "send_signals"]
    with contextlib.ExitStack() as stack:
        deployment = Deployment(cluster, root, relay, policy("read", "list"), stack)
        deployment.settle()
        for _ in range(ROUNDS):
            for fault in chance.sample(faults, len(faults)):
                print(fault, flush=True)
                getattr(deployment, fault)()
                # Some faults overlap and others are noticed one by one. No assertion depends on these times.
                time.sleep(chance.choice([0, 0.05, 0.3]))
            deployment.settle()
    assert (deployment.agent.returncode, deployment.run.returncode) == (0, -signal.SIGTERM)
    assert [held(name)[-1] for name in CONSUMERS] == [deployment.generation] * len(CONSUMERS)
