"""One real node for the tests of a process, and a base class that runs `holdfast` against it."""

import functools
import json
import os
import shlex
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[3] / "cluster-tests"))
import testkit
from testkit import BIN, REPOSITORY, TIED, free_ports, node_flags, until

__all__ = ["BIN", "REPOSITORY", "TIED", "Case", "Cluster", "free_ports", "node_flags", "openssl", "shared_cluster", "until"]
Result = subprocess.CompletedProcess[str]

# Under nohup, programs would inherit that this signal is ignored.
signal.signal(signal.SIGHUP, signal.SIG_DFL)


def openssl(folder: Path, line: str, data: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *shlex.split(line)], cwd=folder, input=data, capture_output=True, check=True).stdout


class Cluster(testkit.Cluster):
    """A running cluster that trusts the client certificates of `client-ca.pem`. `$HOME` in a setting is its folder."""

    def __init__(self, size: int, *settings: str, shipped_defaults: bool = False) -> None:
        super().__init__(size, shipped_defaults=shipped_defaults)
        key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        openssl(self.home, f"req -x509 {key} -subj /CN=clients -keyout client-ca.key -out client-ca.pem")
        self.settings = [setting.replace("$HOME", str(self.home)) for setting in ("tls.client_ca=$HOME/client-ca.pem", *settings)]
        self.start()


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
        done = self.attempt(f"{line} -o json")
        self.assertTrue(testkit.is_answered(done), f"{line}\n{done.stderr}")
        return json.loads(done.stdout)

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
