"""A private one-node `holdfastd`, which clients use for development when no cluster is configured.

`python -m holdfast.local start|status|stop|seal` controls it from a shell.
"""

import contextlib
import fcntl
import functools
import http.client
import json
import logging
import os
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import time
from collections.abc import Generator
from pathlib import Path

from ._errors import BackendUnavailableError, SecretsManagementError, misconfigured
from ._files import locked, state_directory, variable
from ._master_key import MASTER_KEY, Verifier
from ._programs import find_program
from ._stored import allow_sealing_unasked, may_seal_unasked
from ._wire import Json

__all__ = ["LocalServer"]

_log = logging.getLogger("holdfast")
_WAIT_SECONDS = 60.0
# The certificates of a kit are valid for a year.
_RENEW_AFTER_SECONDS = 180 * 86400
_SETTINGS = (
    "log.level=warn",
    "backup.incremental_every_ms=0",
    f"backup.keep_ms={90 * 86400 * 1000}",
    "backup.drill_every_ms=0",
)
# These say where the machine's AWS role is found. None of them is a credential.
_ROLE_VARIABLES = (
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_EC2_METADATA_DISABLED",
    "AWS_EC2_METADATA_SERVICE_ENDPOINT",
    "AWS_PROFILE",
    "AWS_ROLE_ARN",
    "AWS_SHARED_CREDENTIALS_FILE",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
)


class LocalServer:
    """The server whose keys and data are in `directory`, by default `$XDG_STATE_HOME/holdfast/local`.

    It listens on loopback, and keeps running after the process that started it. Any number of processes can share it.
    For the default directory, FEDZK_ENCRYPTION_MASTER_KEY replaces the key file as the server's seal.
    A server that 0.4.0 or earlier created keeps its key file until `seal` is called.
    """

    def __init__(self, directory: str | os.PathLike[str] | None = None) -> None:
        self.directory = Path(directory or state_directory() / "local").absolute()
        self.profile = self.directory / "client.toml"
        self._kit = self.directory / "kit"
        self._log_file = self.directory / "server.log"

    def start(self) -> "LocalServer":
        """Creates and starts the server if necessary, and waits until it answers."""
        with self._exclusive():
            self._ensure_running()
            self._open(self._master_key(), may_seal=may_seal_unasked(self._kit))
        return self

    def seal(self) -> None:
        """Replaces the key file with FEDZK_ENCRYPTION_MASTER_KEY. All programs that share the server then need that key."""
        if not (master_key := self._master_key()):
            raise misconfigured(f"cannot seal {self.directory}: set {MASTER_KEY}, which applies only to the default directory")
        with self._exclusive():
            self._ensure_running()
            self._open(master_key, may_seal=True)

    def stop(self) -> None:
        """Stops the server if it runs. Its data stays."""
        with self._exclusive():
            self._stop()

    @property
    def pid(self) -> int | None:
        """The server's process ID, or None. The server holds a lock on its PID file, so a reused ID is never mistaken for it."""
        try:
            with open(self.directory / "server.pid") as file:
                try:
                    fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
                except BlockingIOError:
                    return int(file.read() or 0) or None
        except FileNotFoundError:
            pass
        return None

    @property
    def shares_aws_role(self) -> bool:
        """Whether the server was started with the variables by which this process would find its AWS role."""
        file = self.directory / "aws-role.json"
        return (json.loads(file.read_text()) if file.exists() else {}) == _role_variables()

    @contextlib.contextmanager
    def _exclusive(self) -> Generator[None]:
        try:
            self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            with locked(self.directory / "lock"):
                yield
        except OSError as error:
            raise misconfigured(f"cannot use the local server in {self.directory}: {error}") from None

    def _master_key(self) -> str | None:
        return variable(MASTER_KEY) if self.directory == (state_directory() / "local").absolute() else None

    def _ensure_running(self) -> None:
        if not self._kit.exists():
            self._create()
        # The kit has the root token and the seal key, and its directory may be in a repository, such as one for dotfiles.
        if not (ignore_file := self._kit / ".gitignore").exists():
            ignore_file.write_text("*\n")
        if time.time() - (self._kit / "node1/tls/client.pem").stat().st_mtime > _RENEW_AFTER_SECONDS:
            self._stop()
            _run("kit", "--out", str(self._kit), "--renew")
        if self.pid is None:
            self._launch()

    def _create(self) -> None:
        # The kit gets its name only when it is complete.
        draft = self.directory / "kit.new"
        shutil.rmtree(draft, ignore_errors=True)
        client, peer = _free_ports(0)
        _run("kit", "--out", str(draft), "--node", f"id=1,zone=local,client=127.0.0.1:{client},peer=127.0.0.1:{peer}")
        allow_sealing_unasked(draft)
        draft.rename(self._kit)

    def _launch(self) -> None:
        port_file = self.directory / "port"
        client, peer = _free_ports(int(port_file.read_text() or 0) if port_file.exists() else 0)
        port_file.write_text(str(client))
        draft = self.profile.with_suffix(".new")
        draft.write_text(
            f'addr = "https://127.0.0.1:{client}"\nca_file = "kit/ca.pem"\ntoken_file = "kit/root-token"\n'
            'environment = "development"\n'
        )
        draft.replace(self.profile)
        (self.directory / "aws-role.json").write_text(json.dumps(_role_variables()))
        listen = (f"listen.client=127.0.0.1:{client}", f"listen.peer=127.0.0.1:{peer}")
        settings = [f"--set={setting}" for setting in (*_SETTINGS, *listen, f"backup.to={self.directory / 'backups'}")]
        command = [find_server(), "server", "--config", str(self._kit / "node1/holdfast.toml"), *settings]
        with open(self.directory / "server.pid", "w") as pid_file, open(self._log_file, "w") as log:
            fcntl.flock(pid_file, fcntl.LOCK_EX)
            # The shell detaches the server, so it is nobody's child to wait for. Its standard output keeps the PID file locked.
            subprocess.run(
                ["/bin/sh", "-c", '"$@" 3>&1 1>&2 & echo $!', "sh", *command],
                stdin=subprocess.DEVNULL,
                stdout=pid_file,
                stderr=log,
                cwd=self.directory,
                env={**_environment(), **_role_variables()},
                start_new_session=True,
                check=True,
            )

    def _open(self, master_key: str | None, *, may_seal: bool) -> None:
        """Waits until the server is ready. It is unsealed with the master key, or may get that as its new seal."""
        key_file, verifier = self._kit / "node1/seal.key", Verifier(self.directory / "master-key.check")
        seal = json.loads(self._wait_for("/api/v1/seal"))
        has_passphrase = seal["kind"] == "passphrase"
        if has_passphrase and seal["phase"] == "sealed":
            if not master_key:
                raise misconfigured(f"master encryption key not found: set {MASTER_KEY} to unseal {self.directory}")
            self._post("/seal/unseal", {"passphrase": master_key}, f"{MASTER_KEY} does not unseal {self.directory}")
            verifier.save(master_key)
        elif has_passphrase and master_key and not verifier.accepts(master_key):
            raise misconfigured(f"{MASTER_KEY} is not the key that seals {self.directory}")
        self._wait_for("/readyz")
        if master_key and may_seal and not has_passphrase:
            failure = f"cannot seal {self.directory} with {MASTER_KEY}"
            staged = self._post("/keys/rekey", {"current": [key_file.read_text()], "passphrase": master_key}, failure)
            verifier.save(master_key)
            self._post("/keys/rekey/confirm", {"id": staged["id"], "without_proof": True}, failure)
            _log.warning(
                "the secrets in %s are now sealed with %s; every program that uses them needs it", self.directory, MASTER_KEY
            )
            has_passphrase = True
        if has_passphrase:
            key_file.unlink(missing_ok=True)
        elif master_key:
            _warn_once_of_unused_key(self.directory)

    def _post(self, path: str, body: Json, failure: str) -> Json:
        try:
            status, content = self._request("POST", f"/api/v1{path}", body, _WAIT_SECONDS)
        except (OSError, http.client.HTTPException) as error:
            raise BackendUnavailableError(f"{failure}: {error}", reason="unavailable") from None
        if status != 200:
            raise misconfigured(f"{failure}: {json.loads(content).get('detail')}")
        return json.loads(content)

    def _request(self, method: str, path: str, body: Json | None, timeout: float) -> tuple[int, bytes]:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self._kit / "ca.pem")
        headers = {"content-type": "application/json"} if body else {}
        if path.startswith("/api/v1/keys/"):
            headers["authorization"] = f"Bearer {(self._kit / 'root-token').read_text().strip()}"
        port = int((self.directory / "port").read_text())
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", port, timeout=timeout, context=context)) as connection:
            connection.request(method, path, json.dumps(body) if body else None, headers)
            with connection.getresponse() as response:
                return response.status, response.read()

    def _wait_for(self, path: str) -> bytes:
        deadline = time.monotonic() + _WAIT_SECONDS
        while self.pid is not None and time.monotonic() < deadline:
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, content = self._request("GET", path, None, 5)
                if status == 200:
                    return content
            time.sleep(0.02)
        last_lines = "\n".join(self._log_file.read_text(errors="replace").splitlines()[-5:])
        message = f"the local server did not start; {self._log_file} ends with:\n{last_lines}"
        raise BackendUnavailableError(message, reason="unavailable")

    def _stop(self) -> None:
        pid = self.pid
        if not pid:
            return
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
        deadline = time.monotonic() + _WAIT_SECONDS
        while self.pid == pid:
            if time.monotonic() > deadline:
                raise SecretsManagementError(f"the local server (process {pid}) did not stop", reason="late")
            time.sleep(0.02)


def find_server() -> str:
    """The path of `holdfastd`: in HOLDFAST_BIN if that is set, else in this Python environment or on the PATH."""
    if program := find_program("holdfastd"):
        return program
    raise misconfigured(
        "no cluster is configured, and holdfastd is not installed. To use a cluster, set HOLDFAST_ADDR or HOLDFAST_CONFIG. "
        "To run a local server, install the holdfast-bin wheel or the Debian package (ops/package.sh builds both), "
        "or set HOLDFAST_BIN to the directory that contains holdfastd"
    )


@functools.cache
def _warn_once_of_unused_key(directory: Path) -> None:
    _log.warning(
        "%s does not protect %s, which has a key file that other programs may need. "
        "Give all of them the variable, then run `python -m holdfast.local seal`",
        MASTER_KEY,
        directory,
    )


def _run(*arguments: str) -> None:
    result = subprocess.run([find_server(), *arguments], capture_output=True, text=True, env=_environment())
    if result.returncode:
        raise misconfigured(f"`holdfastd {arguments[0]}` failed: {result.stderr.strip()}")


def _environment() -> dict[str, str]:
    """The server outlives the application, and must keep neither its secrets nor its HOLDFAST_* settings."""
    return {name: os.environ[name] for name in ("PATH", "HOME", "TZ", "LD_LIBRARY_PATH", "SSL_CERT_FILE") if name in os.environ}


def _role_variables() -> dict[str, str]:
    return {name: os.environ[name] for name in _ROLE_VARIABLES if os.environ.get(name)}


def _free_ports(preferred: int) -> tuple[int, int]:
    """Ports for clients and peers. The first stays the same while it is free, so that running clients survive a restart."""
    with socket.socket() as client, socket.socket() as peer:
        client.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            client.bind(("127.0.0.1", preferred))
        except OSError:
            client.bind(("127.0.0.1", 0))
        peer.bind(("127.0.0.1", 0))
        return client.getsockname()[1], peer.getsockname()[1]


def _main() -> int:
    import argparse

    parser = argparse.ArgumentParser(prog="python -m holdfast.local", description="Control the local Holdfast server.")
    parser.add_argument("action", choices=("start", "status", "stop", "seal"))
    action, server = parser.parse_args().action, LocalServer()
    try:
        if action == "start":
            server.start()
        elif action == "seal":
            server.seal()
        elif action == "stop" and server.pid:
            server.stop()
    except SecretsManagementError as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    pid = server.pid
    print(f"running as process {pid}; for the CLI, set HOLDFAST_CONFIG={server.profile}" if pid else "not running")
    return 3 if action == "status" and not pid else 0


if __name__ == "__main__":
    sys.exit(_main())
