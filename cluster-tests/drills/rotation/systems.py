"""Outside systems of the distribution, each with one user that has one password, and two users that take turns."""

import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import testkit
from cluster import Cluster
from testkit.processes import program
from testkit.server import Server

ADMINISTRATOR, PASSWORD = "holdfast", "of-the-administrator"
# Whom the drill itself logs in as at Redis: the administrator's password rotates, too.
OWNER = "owner"
# Users before the first rotation: one alone, and the first of two.
ALONE, FIRST, BY_HAND = "alone", "first", "set-by-hand"
# The first of two users of an application in PostgreSQL.
POOLED = "pooled"
# The role whose rights temporary users get.
RIGHTS = "readers"
# A fault: the databases are stopped until the nodes have given up every call to them.
SYSTEMS_STILL = "databases stand still"
# Maximum time that a node waits for such a call.
CALL_SECONDS_MAX = 10.0
OPERATE = testkit.REPOSITORY / "ops/docs/operate"


class System(Server):
    """A server whose passwords the cluster rotates."""

    def __init__(self, authority: Path) -> None:
        self.authority = authority
        super().__init__()

    def prepare(self) -> None:
        """Makes its users, once it runs."""

    def connection(self) -> dict[str, Any]:
        """How the cluster reaches it."""
        return {"kind": self.kind, "address": f"127.0.0.1:{self.port}", "tls_off": True, "admin": f"admin/{self.kind}"}

    def logs_in(self, user: str, password: str) -> bool:
        raise NotImplementedError

    def is_open(self, user: str) -> bool:
        """Whether the user may log in, as the system itself says. Its password makes no difference."""
        raise NotImplementedError

    def guests(self) -> set[str]:
        """Users that the cluster has made for a while."""
        raise NotImplementedError

    def refuse(self) -> None:
        """From now on it refuses new passwords."""
        raise NotImplementedError

    def allow(self) -> None:
        """It takes new passwords again."""
        raise NotImplementedError

    def signal(self, signal: int) -> None:
        assert self.process is not None
        self.process.send_signal(signal)


def told(command: list[str], variables: dict[str, str], denials: tuple[str, ...]) -> bool:
    """Whether a login went well. Anything but a denial, or a server that is not there yet, ends the drill."""
    done = subprocess.run(command, env={**os.environ, **variables}, capture_output=True, text=True)
    if done.returncode == 0:
        return True
    if not any(said in done.stderr for said in (*denials, "connect", "starting up", "shutting down")):
        raise AssertionError(f"{command[0]}: {done.stderr}")
    return False


class Postgres(testkit.Postgres, System):
    def prepare(self) -> None:
        self.owner(
            f"CREATE ROLE {ADMINISTRATOR} SUPERUSER LOGIN PASSWORD '{PASSWORD}'; CREATE TABLE orders (id int); CREATE ROLE {RIGHTS};"
            f" GRANT SELECT ON orders TO {RIGHTS};"
            + "".join(f" CREATE ROLE {user} LOGIN PASSWORD '{BY_HAND}'; GRANT {RIGHTS} TO {user};" for user in (ALONE, FIRST, POOLED))
        )

    def is_open(self, user: str) -> bool:
        return self.owner(f"SELECT rolcanlogin FROM pg_roles WHERE rolname = '{user}'").strip() == "t"

    def guests(self) -> set[str]:
        return set(self.owner("SELECT rolname FROM pg_roles WHERE rolname LIKE 'hf!_%' ESCAPE '!'").split())

    def refuse(self) -> None:
        self.owner(f"ALTER ROLE {ADMINISTRATOR} NOSUPERUSER")

    def allow(self) -> None:
        self.owner(f"ALTER ROLE {ADMINISTRATOR} SUPERUSER")


class Mariadb(System):
    kind = "mysql"
    needs = ("mariadb-install-db", "mariadbd", "mariadb")

    def storage_options(self) -> list[str]:
        """On start, MariaDB deletes all temporary tables in `tmpdir`, which crashes another server that is using one."""
        return ["--no-defaults", f"--datadir={self.home / 'data'}", f"--tmpdir={self.home}"]

    def install(self) -> None:
        making = [str(program("mariadb-install-db")), *self.storage_options(), "--auth-root-authentication-method=normal"]
        making += ["--skip-test-db", "--skip-name-resolve"]
        subprocess.run(self.as_nobody(making), cwd=self.home, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def command(self) -> list[str]:
        listening = [f"--socket={self.home / 'socket'}", f"--port={self.port}", "--bind-address=127.0.0.1", "--skip-name-resolve"]
        settings = ["--innodb-flush-log-at-trx-commit=0", "--innodb-buffer-pool-size=16M"]
        return [str(program("mariadbd")), *self.storage_options(), *listening, *settings]

    def answers(self) -> bool:
        return subprocess.run(self.client("-e", "SELECT 1"), capture_output=True).returncode == 0

    def prepare(self) -> None:
        self.owner(
            f"CREATE USER {ADMINISTRATOR} IDENTIFIED BY '{PASSWORD}'; GRANT ALL ON *.* TO {ADMINISTRATOR} WITH GRANT OPTION;"
            f" CREATE DATABASE shop; CREATE TABLE shop.orders (id INT); CREATE ROLE {RIGHTS}; GRANT SELECT ON shop.orders TO {RIGHTS};"
            f" GRANT {RIGHTS} TO {ADMINISTRATOR} WITH ADMIN OPTION;"
            + "".join(f" CREATE USER {user} IDENTIFIED BY '{BY_HAND}'; GRANT SELECT ON shop.* TO {user};" for user in (ALONE, FIRST))
        )

    def client(self, *more: str) -> list[str]:
        return ["mariadb", "--no-defaults", "-uroot", "-N", "-B", f"--socket={self.home / 'socket'}", *more]

    def owner(self, sql: str) -> str:
        return subprocess.run(self.client("-e", sql), check=True, capture_output=True, text=True).stdout

    def logs_in(self, user: str, password: str) -> bool:
        command = ["mariadb", "--no-defaults", "-N", "-B", "-h127.0.0.1", f"-P{self.port}", f"-u{user}", "-e", "SELECT 1"]
        return told(command, {"MYSQL_PWD": password}, ("Access denied", "account is locked"))

    def is_open(self, user: str) -> bool:
        shown = subprocess.run(self.client("-e", f"SHOW CREATE USER '{user}'@'%'"), capture_output=True, text=True)
        return shown.returncode == 0 and "ACCOUNT LOCK" not in shown.stdout

    def guests(self) -> set[str]:
        return set(self.owner("SELECT user FROM mysql.user WHERE user LIKE 'hf!_%' ESCAPE '!'").split())

    def refuse(self) -> None:
        # Whoever may write the server's own tables may change users, too.
        self.owner(f"REVOKE CREATE USER, INSERT, UPDATE ON *.* FROM {ADMINISTRATOR}")

    def allow(self) -> None:
        self.owner(f"GRANT ALL ON *.* TO {ADMINISTRATOR} WITH GRANT OPTION")


class Redis(System):
    kind = "redis"
    needs = ("redis-server",)

    def install(self) -> None:
        users = ["user default off", f"user {RIGHTS} off ~orders:* +get"]
        users += [f"user {user} on >{PASSWORD} ~* &* +@all" for user in (ADMINISTRATOR, OWNER)]
        users += [f"user {user} on >{BY_HAND} ~orders:* +get" for user in (ALONE, FIRST)]
        (self.home / "users").write_text("\n".join(users) + "\n")

    def command(self) -> list[str]:
        settings = ["--bind", "127.0.0.1", "--save", "", "--dir", str(self.home), "--aclfile", str(self.home / "users")]
        return [str(program("redis-server")), "--port", str(self.port), *settings]

    def say(self, user: str, password: str, *words: str) -> tuple[bool, str]:
        """Whether the user got in, and what the server said to the words."""
        try:
            with socket.create_connection(("127.0.0.1", self.port), 5) as server:
                server.sendall(f"AUTH {user} {password}\r\n".encode())
                if not server.recv(4096).startswith(b"+OK"):
                    return False, ""
                server.sendall((" ".join(words) + "\r\n").encode())
                return True, server.recv(1 << 20).decode()
        except OSError:
            return False, ""

    def owner(self, words: str) -> str:
        return self.say(OWNER, PASSWORD, words)[1]

    def answers(self) -> bool:
        return self.logs_in(OWNER, PASSWORD)

    def logs_in(self, user: str, password: str) -> bool:
        return self.say(user, password, "PING")[0]

    def is_open(self, user: str) -> bool:
        return f"user {user} on " in self.owner("ACL LIST")

    def guests(self) -> set[str]:
        return {word for word in self.owner("ACL USERS").split() if word.startswith("hf_")}

    def refuse(self) -> None:
        self.owner(f"ACL SETUSER {ADMINISTRATOR} -acl|setuser")

    def allow(self) -> None:
        self.owner(f"ACL SETUSER {ADMINISTRATOR} +acl|setuser")
        # A crash would bring back what is in the file.
        self.owner("ACL SAVE")


class Webhook(System):
    """The example of the manual."""

    kind = "webhook"
    needs = ("python3",)

    def install(self) -> None:
        users = [f'"{name}": {{"rights": ["orders"]}}' for name in (RIGHTS, ALONE, FIRST)]
        (self.home / "users").write_text("{" + ", ".join(users) + "}")
        # The certificate of a node is one for this machine, too.
        for end in ("pem", "key"):
            shutil.copy(self.authority.parent / f"node1/tls/client.{end}", self.home / f"server.{end}")

    def command(self) -> list[str]:
        files = ["--certificate", str(self.home / "server.pem"), "--private-key", str(self.home / "server.key")]
        program = [sys.executable, "-B", str(OPERATE / "webhook.py"), str(self.home / "users")]
        return ["env", f"HOLDFAST_KEY={PASSWORD}", *program, "--port", str(self.port), *files]

    def connection(self) -> dict[str, Any]:
        address = f"https://127.0.0.1:{self.port}/rotate"
        return {"kind": self.kind, "address": address, "ca_pem": self.authority.read_text(), "admin": f"admin/{self.kind}"}

    def as_nobody(self, command: list[str]) -> list[str]:
        """Runs as the current user: the user `nobody` may not be able to run Python."""
        return command

    def prepare(self) -> None:
        users = self.users()
        for user in (ALONE, FIRST):
            users.set(user, BY_HAND)

    def users(self) -> Any:
        sys.dont_write_bytecode = True
        if str(OPERATE) not in sys.path:
            sys.path.append(str(OPERATE))
        from webhook import Users

        return Users(str(self.home / "users"))

    def answers(self) -> bool:
        with socket.socket() as server:
            return server.connect_ex(("127.0.0.1", self.port)) == 0

    def logs_in(self, user: str, password: str) -> bool:
        return bool(self.users().logs_in(user, password))

    def is_open(self, user: str) -> bool:
        return bool(self.users().read().get(user, {}).get("open"))

    def guests(self) -> set[str]:
        return {user for user in self.users().read() if user.startswith("hf_")}

    def refuse(self) -> None:
        """It knows none of the users that change any more."""
        users = self.users()
        self.known = users.read()
        users.write({RIGHTS: self.known[RIGHTS]})

    def allow(self) -> None:
        self.users().write(self.known)


ALL: tuple[type[System], ...] = (Postgres, Mariadb, Redis, Webhook)


def strike(cluster: Cluster, systems: list[System], fault: str, node: int) -> None:
    """Does what the fault says: the node is killed, the databases crash or stand still. Tasks that wait go on, and all is started again."""
    if fault == SYSTEMS_STILL:
        return stand_still(cluster, systems)
    if "killed" in fault:
        cluster.kill(node)
    if "crash" in fault:
        for system in systems:
            system.crash()
    cluster.let_go()
    if "crash" in fault:
        # Long enough for a try that fails.
        time.sleep(2)
        for system in systems:
            system.start()
    cluster.launch()


def stand_still(cluster: Cluster, systems: list[System]) -> None:
    """Stops the databases, which answer their calls only after the nodes have given them up."""
    for system in systems:
        system.signal(signal.SIGSTOP)
    try:
        cluster.let_go()
        time.sleep(CALL_SECONDS_MAX + 2)
    finally:
        for system in systems:
            system.signal(signal.SIGCONT)
