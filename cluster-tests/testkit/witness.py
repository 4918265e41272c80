"""Witnesses of C2SP tlog-witness: the real litewitness, and a fake for machines without it."""

import base64
import contextlib
import hashlib
import http.server
import json
import runpy
import socket
import subprocess
import threading
import time
from pathlib import Path

from .processes import REPOSITORY, until
from .server import Server


class Witness(Server):
    kind = "witness"
    public = b""

    @property
    def name(self) -> str:
        return f"witness.example/{self.port}"

    @property
    def key_id(self) -> bytes:
        return hashlib.sha256(self.name.encode() + b"\n\x04" + self.public).digest()[:4]

    @property
    def policy(self) -> str:
        key = base64.b64encode(b"\x04" + self.public).decode()
        return f"witness one {self.name}+{self.key_id.hex()}+{key} http://127.0.0.1:{self.port}\nquorum one\n"

    def register(self, origin: str, keys: list[str]) -> None:
        raise NotImplementedError

    def run(self, *command: str | Path) -> bytes:
        return subprocess.run(command, cwd=self.home, capture_output=True, check=True).stdout


class LiteWitness(Witness):
    def __init__(self, programs: Path) -> None:
        super().__init__()
        self.programs = programs
        self.run("ssh-keygen", "-t", "ed25519", "-N", "", "-f", "key")
        self.public = base64.b64decode((self.home / "key.pub").read_text().split()[1])[-32:]
        # ssh-agent is setgid, which clears TIED. `timeout` is not, and passes the signal on.
        agent = ["setpriv", "--pdeathsig", "TERM", "timeout", "1h", "ssh-agent", "-D", "-a", str(self.home / "agent")]
        self.agent = subprocess.Popen(agent, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        add = ["env", "SSH_AUTH_SOCK=agent", "ssh-add", "key"]
        until("the agent has the key", lambda: subprocess.run(add, cwd=self.home, capture_output=True).returncode == 0)

    def as_nobody(self, command: list[str]) -> list[str]:
        """The agent answers only its own user."""
        return command

    def command(self) -> list[str]:
        fingerprint = self.run("ssh-keygen", "-l", "-f", "key").decode().split()[1]
        flags = [f"-name={self.name}", f"-key={fingerprint}", "-ssh-agent=agent", "-db=db", f"-listen=127.0.0.1:{self.port}"]
        return [str(self.programs / "litewitness"), *flags]

    def answers(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def register(self, origin: str, keys: list[str]) -> None:
        self.run(self.programs / "witnessctl", "add-log", "-db=db", f"-origin={origin}")
        for key in keys:
            self.run(self.programs / "witnessctl", "add-key", "-db=db", f"-origin={origin}", f"-key={key}")

    def remove(self) -> None:
        self.agent.terminate()
        self.agent.wait()
        super().remove()


class FakeWitness(Witness):
    """Checks consistency proofs, but not the signatures of the nodes."""

    def __init__(self, key: Path | None = None) -> None:
        super().__init__()
        self.key = key or self.home / "key"
        if not self.key.exists():
            self.run("openssl", "genpkey", "-algorithm", "ed25519", "-out", self.key)
        self.public = self.run("openssl", "pkey", "-in", self.key, "-pubout", "-outform", "der")[-32:]
        self.trees: dict[str, tuple[int, bytes]] = {}
        self.both_roots = runpy.run_path(str(REPOSITORY / "ops/audit/verify-audit.py"))["both_roots"]
        self.fixed_answer: tuple[int, str] | None = None
        self.server: http.server.HTTPServer | None = None

    def register(self, origin: str, keys: list[str]) -> None:
        assert keys
        self.trees[origin] = 0, b""

    def start(self) -> None:
        add_checkpoint = self.add_checkpoint

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                status, body = add_checkpoint(self.rfile.read(int(self.headers["content-length"])).decode())
                with contextlib.suppress(ConnectionError):
                    self.send_response_only(status)
                    self.end_headers()
                    self.wfile.write(body.encode())

        self.server = http.server.HTTPServer(("127.0.0.1", self.port), Handler)
        threading.Thread(target=self.server.serve_forever, args=[0.05], daemon=True).start()

    def crash(self) -> None:
        if self.server:
            self.server.shutdown()
            self.server.server_close()

    def add_checkpoint(self, request: str) -> tuple[int, str]:
        if self.fixed_answer:
            return self.fixed_answer
        proof, head, _ = request.split("\n\n")
        (old, *path), (origin, size, encoded) = proof.split("\n"), head.split("\n")
        if origin not in self.trees:
            return 404, ""
        (known, known_root), root = self.trees[origin], base64.b64decode(encoded)
        if old != f"old {known}":
            return 409, f"{known}\n"
        if known and self.both_roots(known, int(size), [base64.b64decode(one) for one in path], known_root) != (known_root, root):
            return 422, ""
        self.trees[origin], now = (int(size), root), int(time.time())
        (self.home / "message").write_text(f"cosignature/v1\ntime {now}\n{head}\n")
        signature = self.run("openssl", "pkeyutl", "-sign", "-rawin", "-inkey", self.key, "-in", "message")
        return 200, f"— {self.name} {base64.b64encode(self.key_id + now.to_bytes(8, 'big') + signature).decode()}\n"


class PersistentWitness(FakeWitness):
    """Keeps its key and what it has cosigned in `folder`, and writes `folder`/policy. The first log that asks is registered."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir(exist_ok=True)
        super().__init__(folder.resolve() / "key")
        self.file = folder / "trees.json"
        if self.file.exists():
            self.trees = {log: (size, bytes.fromhex(root)) for log, size, root in json.loads(self.file.read_text())}
        (folder / "policy").write_text(self.policy)

    @property
    def name(self) -> str:
        return "witness.example/persistent"

    def add_checkpoint(self, request: str) -> tuple[int, str]:
        if not self.trees:
            self.trees[request.split("\n\n")[1].partition("\n")[0]] = 0, b""
        answer = super().add_checkpoint(request)
        self.file.write_text(json.dumps([(log, size, root.hex()) for log, (size, root) in self.trees.items()]))
        return answer
