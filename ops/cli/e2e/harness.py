"""One real node for all tests in this folder, and a base class that runs `holdfast` against it.

HOLDFAST_BIN=target/debug python3 -m unittest discover -s ops/cli/e2e
"""

import atexit
import functools
import json
import os
import shlex
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

REPOSITORY = Path(__file__).resolve().parents[3]
BIN = Path(os.environ.get("HOLDFAST_BIN", REPOSITORY / "target/debug")).resolve()
# Before a command: its process is killed when the tests end, in whatever way.
TIED = ("setpriv", "--pdeathsig", "KILL")
Result = subprocess.CompletedProcess[str]

# Under nohup, programs would inherit that this signal is ignored.
signal.signal(signal.SIGHUP, signal.SIG_DFL)


def until(what: str, is_so: Callable[[], object], seconds: float = 60.0) -> None:
    deadline = time.monotonic() + seconds
    while not is_so():
        if time.monotonic() > deadline:
            raise AssertionError(f"not within {seconds:.0f} s: {what}")
        time.sleep(0.05)


def free_ports(count: int) -> list[int]:
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports: list[int] = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return ports


def openssl(folder: Path, line: str, data: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *shlex.split(line)], cwd=folder, input=data, capture_output=True, check=True).stdout


class Cluster:
    def __init__(self, size: int) -> None:
        self.ids = range(1, size + 1)
        self.home = Path(tempfile.mkdtemp(prefix="holdfast-e2e-"))
        self.nodes: dict[int, subprocess.Popen[bytes]] = {}
        atexit.register(shutil.rmtree, self.home)
        atexit.register(self.kill, *self.ids)
        ports = free_ports(2 * size)
        plans = [f"--node=id={n},zone=z{n},client=127.0.0.1:{ports.pop()},peer=127.0.0.1:{ports.pop()}" for n in self.ids]
        subprocess.run([BIN / "holdfastd", "kit", "--out", self.home / "kit", *plans], check=True, capture_output=True)
        key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        openssl(self.home, f"req -x509 {key} -subj /CN=clients -keyout client-ca.key -out client-ca.pem")
        self.variables = {
            "PATH": f"{BIN}:{os.environ['PATH']}",
            **{name: value for name, value in os.environ.items() if name == "LLVM_PROFILE_FILE"},  # set by ops/coverage
            "HOLDFAST_CONFIG": str(self.home / "kit/client.toml"),
            # On a busy machine, a slow answer must be neither an error nor a reason to use a session's cache.
            "HOLDFAST_TIMEOUT": "60s",
        }
        self.start()

    def start(self) -> None:
        """Starts the nodes that do not run, and waits for a leader."""
        for node in set(self.ids) - self.nodes.keys():
            command = [*TIED, BIN / "holdfastd", "server", "--config", self.home / f"kit/node{node}/holdfast.toml"]
            with (self.home / f"node{node}.log").open("ab") as log:
                settings = ["--set", f"tls.client_ca={self.home / 'client-ca.pem'}"]
                self.nodes[node] = subprocess.Popen([*command, *settings], stdout=log, stderr=log)
        ask = functools.partial(subprocess.run, ["holdfast", "env", "list"], env=self.variables, capture_output=True)
        until("the cluster answers", lambda: ask().returncode == 0)

    def kill(self, *nodes: int) -> None:
        for process in [self.nodes.pop(node) for node in nodes if node in self.nodes]:
            process.kill()
            process.wait()


@functools.cache
def shared_cluster(_group: str = "") -> Cluster:
    """One node for all tests that name the same group."""
    return Cluster(1)


class Case(unittest.TestCase):
    """Each test has a home folder, and in `self.app` a folder of secrets and a name of its own."""

    def start_cluster(self) -> Cluster:
        return shared_cluster()

    def setUp(self) -> None:
        self.cluster = self.start_cluster()
        self.home = Path(tempfile.mkdtemp(dir=self.cluster.home)).resolve()
        self.app = f"t{os.urandom(4).hex()}"
        self.variables: dict[str, str] = {
            **self.cluster.variables,
            "HOME": str(self.home),
            "HOLDFAST_ENV": "development",
            "APP": self.app,
        }

    def attempt(self, line: str, stdin: str = "", **variables: str) -> Result:
        """Runs a line of shell in the home folder. `$APP` is `self.app`."""
        environment = {**self.variables, **variables}
        return subprocess.run(
            ["bash", "-c", line], cwd=self.home, env=environment, input=stdin, capture_output=True, text=True, timeout=120
        )

    def sh(self, line: str, stdin: str = "", **variables: str) -> str:
        done = self.attempt(line, stdin, **variables)
        self.assertEqual(done.returncode, 0, f"{line}\n{done.stderr}")
        return done.stdout

    def fails(self, code: int, words: str, line: str, **variables: str) -> Result:
        done = self.attempt(line, "", **variables)
        self.assertEqual((done.returncode, words in done.stderr), (code, True), f"{line}\n{done.stdout}\n{done.stderr}")
        return done

    def json(self, line: str) -> Any:
        return json.loads(self.sh(f"{line} -o json"))

    def put(self, path: str, value: str | dict[str, Any], environment: str = "development") -> None:
        is_text = isinstance(value, str)
        self.sh(
            f"holdfast put $APP/{path} - -e {environment} {'' if is_text else '--json'}", value if is_text else json.dumps(value)
        )

    def write(self, name: str, text: str) -> None:
        (self.home / name).write_text(text.replace("$APP", self.app))

    def read(self, name: str) -> str:
        try:
            return (self.home / name).read_text()
        except FileNotFoundError:
            return ""

    def expect(self, name: str, text: str) -> None:
        """Waits until the file contains this text."""
        try:
            until(f"{name} contains {text!r}", lambda: text in self.read(name))
        except AssertionError as error:
            self.fail(f"{error}\n{self.read(name)}\n{self.read('log')}")

    def spawn(self, line: str, **variables: str) -> subprocess.Popen[bytes]:
        """Starts a command in the background. Its output goes to the file `log`."""
        command = [*TIED, "bash", "-c", f"exec {line} >> log 2>&1 < /dev/null"]
        process = subprocess.Popen(command, cwd=self.home, env={**self.variables, **variables}, start_new_session=True)
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)
        return process

    def token(self, *rules: str) -> str:
        """A token of the principal `self.app` with a policy of that name."""
        self.sh("holdfast policy put $APP " + " ".join(f'--allow "{rule}"' for rule in rules))
        self.sh("rm -f token; holdfast token create $APP --policy $APP --ttl 1h --out token")
        return self.read("token").strip()

    def records(self, filters: str) -> list[dict[str, Any]]:
        return self.json(f"HOLDFAST_ENV= holdfast audit query {filters}")["records"]

    def require(self, is_there: object, reason: str) -> None:
        if not is_there:
            print(f"NOT CHECKED: {reason}")
            self.assertNotIn("CI", os.environ, reason)
            self.skipTest(reason)
