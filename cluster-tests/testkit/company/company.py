"""The company's servers and workstations."""

import itertools
import json
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from ..answers import is_answered
from ..cluster import Cluster
from ..processes import free_ports
from . import browser, set_up
from .api import Api
from .balancer import Balancer
from .certificates import Certificates
from .directory import Directory
from .people import ADMINISTRATOR, GROUPS, PASSWORD, Groups, Person, default_people
from .provider import Provider

SETTINGS = (
    "http.trusted_proxies=127.0.0.1",
    "journal.keep_ms=1",
    f"storage.segment_bytes={set_up.SEGMENT_BYTES}",
)


class Company:
    """Three nodes behind HAProxy, an OIDC provider and an LDAP directory. A `with` block starts and removes them.

    Settings are `name=value`. `prepare` runs just before the root token is revoked: `sh("root", ...)` works only there.
    With `sso=False` the provider runs, but Holdfast does not know it. Nobody is logged in at first.
    The root token has confirmed that the local and LDAP users have no account at the providers that Holdfast knows.

        with Company() as company:
            company.login("ana")
            company.sh("ana", "holdfast ls -e production")
    """

    administrator = ADMINISTRATOR

    def __init__(
        self,
        *settings: str,
        people: Iterable[Person] | None = None,
        groups: Groups = GROUPS,
        sso: bool = True,
        prepare: Callable[["Company"], object] | None = None,
        home: Path | None = None,
    ) -> None:
        self.groups, self._settings, self._sso, self._prepare, self._home = groups, settings, sso, prepare, home
        administrator = Person(ADMINISTRATOR, "password", ["administrators", *groups])
        self.people = {person.name: person for person in [administrator, *(default_people() if people is None else people)]}
        self._exits = ExitStack()

    def __enter__(self) -> "Company":
        try:
            self._create()
            self._start()
            self._set_up()
        except BaseException:
            self._exits.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._exits.close()

    @staticmethod
    def missing() -> list[str]:
        """The servers that are not installed. install.sh installs them."""
        return [server.kind for server in (Balancer, Provider, Directory) if not server.is_installed()]

    def variables(self, who: str) -> dict[str, str]:
        """The whole environment of a person's workstation, whose home directory is empty at first.

        Any other name is a program, which is also given the address.
        """
        home = self.home / "home" / who
        home.mkdir(parents=True, exist_ok=True)
        variables = {name: value for name, value in self.cluster.variables.items() if not name.startswith("HOLDFAST_")}
        variables |= {"HOME": str(home), "SSL_CERT_FILE": str(self.ca_file), "HOLDFAST_TIMEOUT": "60s"}
        if who in self.people:
            return variables | {"BROWSER": str(self.home / "browser"), "USER": who}
        token = {"HOLDFAST_TOKEN_FILE": str(self.cluster.kit / "root-token")} if who == "root" else {}
        return variables | {"HOLDFAST_ADDR": self.url} | token

    def attempt(self, who: str, script: str, **variables: str) -> subprocess.CompletedProcess[str]:
        """Runs a shell script on that workstation, in the folder `home`, until its first failure."""
        command, variables = ["bash", "-euo", "pipefail", "-c", script], self.variables(who) | variables
        return subprocess.run(command, cwd=self.home, env=variables, input="", capture_output=True, text=True, timeout=300)

    def sh(self, who: str, script: str, code: int = 0, **variables: str) -> str:
        """Like `attempt`, but asserts the exit code and returns standard output."""
        done = self.attempt(who, script, **variables)
        assert done.returncode == code, f"{who}: {script}\nexit code {done.returncode}\n{done.stdout}\n{done.stderr}"
        return done.stdout

    def json(self, who: str, command: str) -> Any:
        done = self.attempt(who, f"{command} -o json")
        assert is_answered(done), f"{who}: {command}\nexit code {done.returncode}\n{done.stdout}\n{done.stderr}"
        return json.loads(done.stdout)

    def unarchived_period(self) -> str:
        """A duration for `--since` or `--within` that excludes the archived records, which would be a gap in an answer."""
        return f"{int(time.monotonic() - self._archived_at)}s"

    def login_command(self, name: str) -> str:
        """What this person types to log in."""
        password = f"--user {name} --password-file {shlex.quote(str(self.password_file))}"
        flags = {"password": password, "ldap": f"--method ldap {password}", "oidc": f"--callback-port {self.callback_port}"}
        return f"holdfast login {self.url} {flags[self.people[name].method]}"

    def login(self, *names: str) -> None:
        for name in names:
            self.sh(name, self.login_command(name))

    def accept_link(self, *names: str) -> None:
        """Each of these linked logins accepts the others. They are logged in."""
        principals = {name: self.json(name, "holdfast token get")["principal"] for name in names}
        for owner, other in itertools.permutations(names, 2):
            self.sh(owner, shlex.join(["holdfast", "entity", "link", principals[owner], principals[other]]))

    def update(self, person: Person) -> None:
        """Adds or replaces an account at the provider or in the directory. Holdfast learns of it at the next login."""
        assert person.method != "password", "a local user is changed with `holdfast user`"
        self.people[person.name] = person
        if person.method == "oidc":
            self.provider.set_accounts(self._accounts("oidc"))
        else:
            self.directory.serve(self._accounts("ldap"))

    def replace_cluster(self, cluster: Cluster) -> None:
        """Starts a restored cluster behind the same address, and revokes its new root token."""
        self.cluster.stop()
        self.cluster = cluster
        cluster.start()
        self.balancer.serve(cluster)
        set_up.revoke_root_token(self)

    def _accounts(self, method: str) -> list[Person]:
        return [person for person in self.people.values() if person.method == method]

    def _create(self) -> None:
        self.home = self._home or Path(tempfile.mkdtemp(prefix="holdfast-company-"))
        if not self._home:
            self._exits.callback(shutil.rmtree, self.home)
        assert not self.missing(), f"{', '.join(self.missing())} not installed. Run cluster-tests/testkit/install.sh."
        self.certificates = Certificates(self.home / "certificates")
        self.ca_file, self.password_file = self.certificates.ca_file, self.home / "password"
        self.password_file.touch(0o600)
        self.password_file.write_text(PASSWORD)
        program = shlex.join([sys.executable, "-IS", browser.__file__, str(self.ca_file)])
        (self.home / "browser").write_text(f'#!/bin/sh\nexec {program} "$USER" {shlex.quote(str(self.password_file))} "$1"\n')
        (self.home / "browser").chmod(0o755)

        self.balancer = self._exits.push(Balancer(self.certificates))
        self.url, self.callback_port = self.balancer.url, free_ports(1)[0]
        # People use the default port. Tests use a free one.
        callbacks = [f"http://localhost:{port}/oidc/callback" for port in (8250, self.callback_port)]
        self.provider = self._exits.push(Provider(self.certificates, [f"{self.url}/ui/", *callbacks]))
        self.directory = self._exits.push(Directory(self.certificates))
        own = [f"http.public_url={self.url}", f"outgoing.ca={self.ca_file}", f"backup.to={self.home}/backups"]
        self.cluster = Cluster(3, *SETTINGS, *own, *self._settings, home=self.home)
        self._exits.callback(lambda: self.cluster.stop())

    def _start(self) -> None:
        # The others start while the nodes elect a leader.
        self.cluster.launch()
        self.directory.serve(self._accounts("ldap"))
        self.provider.set_accounts(self._accounts("oidc"))
        self.provider.start()
        self.cluster.start()
        self.balancer.serve(self.cluster)

    def _set_up(self) -> None:
        root = Api(self.url, self.ca_file, self.cluster.root_token)
        set_up.add_local_users(self)
        set_up.configure_ldap(self, root)
        if self._sso:
            set_up.configure_sso(self, root)
        set_up.archive_audit_log(self, root)
        self._archived_at = time.monotonic()
        set_up.confirm_no_owners(self, root, "password", *(["ldap"] if self._sso else []))
        if self._prepare:
            self._prepare(self)
        set_up.revoke_root_token(self)
