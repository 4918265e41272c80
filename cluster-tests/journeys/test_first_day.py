"""The guides for one server and for a team, as written. They start from a root token, so they have a server of their own."""

import copy
import json
import os
import re
import select
import shutil
import subprocess

import pytest
from testkit import BIN, Cluster, Guide, free_ports, totp_code
from testkit.company import set_up
from testkit.company.api import Api
from testkit.company.people import PASSWORD

URL = "https://holdfast.example.org:7100"
TOOLS = {"PATH": f"{BIN}:{os.environ['PATH']}", "HOLDFAST_TIMEOUT": "60s"}
DENIED, UNAUTHENTICATED = 4, 5


class Server(Cluster):
    """A folder in place of a machine. The package and its service are tested by cluster-tests/drills/install.sh."""

    def __init__(self, home, backups, heading, *settings):
        folders = {"/etc/holdfast": home / "etc", "/var/lib/holdfast": home / "data", "/var/backups/holdfast": backups}
        for folder in folders.values():
            folder.mkdir(0o700, parents=True, exist_ok=True)
        client, peer = (f"127.0.0.1:{port}" for port in free_ports(2))
        self.url = f"https://{client}"
        addresses = {URL: self.url, "10.0.0.1:7100": client, "10.0.0.1:7200": peer}
        skipped = dict.fromkeys(["apt-get install", "chown -R", "systemctl start"], ":")
        self.guide = Guide("operate/one-server.md", folders | addresses | skipped)
        self.guide.run(heading, "Start the server", cwd=home, variables=TOOLS)
        super().__init__(1, "login.password_memory_kib=8192", *settings, home=home)

    def config(self, node):
        return self.home / "etc/holdfast.toml"

    def follow(self, guide, *headings):
        return guide.run(*headings, cwd=self.home, variables=self.variables)

    def workstation(self, who):
        """The folder and the variables of someone who has only been sent the CA certificate."""
        home = self.home / who
        home.mkdir(exist_ok=True)
        shutil.copy(self.ca_file, home)
        return home, TOOLS | {"HOME": str(home)}

    def sh(self, who, script, code=0, **more):
        home, variables = self.workstation(who)
        done = subprocess.run(["sh", "-ec", script], cwd=home, env=variables | more, input="", capture_output=True, text=True)
        assert done.returncode == code, f"{who}: {script}\n{done.stderr}"
        return done.stdout


@pytest.fixture(scope="module")
def server(company, tmp_path_factory):
    home = tmp_path_factory.mktemp("one-server")
    with Server(home, home / "backups", "Install", f"outgoing.ca={company.ca_file}") as server:
        server.run("put", "shop/key", "-", "-e", "production", stdin="first")
        server.follow(server.guide, "Keep the seal and test the backup")
        yield server


def test_the_backups_and_the_seal_restore_a_lost_server(server, tmp_path):
    server.stop()
    # With a copy of the location, the restored server does not fence the one that the other test uses.
    shutil.copytree(server.home / "backups", tmp_path / "backups")
    server.launch()
    shutil.copytree(server.home / "seal", tmp_path / "seal")
    with Server(tmp_path, tmp_path / "backups", "Restore") as restored:
        assert restored.run("get", "shop/key", "-e", "production", "-o", "raw") == "first"
        restored.run("snapshot", "save")


def test_a_team_works_after_the_root_token_is_revoked(server, company, issuer):
    server.wait()
    (server.home / "jwks.json").write_text(json.dumps(issuer.key_set))
    guide = Guide("use/team.md", {"engineering": "on-call", "--issuer github": "--issuer github --jwks-file jwks.json"})
    invitations = server.follow(guide, "Create starter policies", "Invite people")
    ada, ben, cleo = re.findall(rf"(?m)^{server.url}/\S+", invitations)
    accept(server, "ada", ada)
    without_groups, root_token = copy.copy(company), server.root_token
    without_groups.groups = {}
    set_up.configure_sso(without_groups, Api(server.url, server.ca_file, root_token))
    server.follow(guide, "Use single sign-on", "Give CI access", "Revoke the root token")

    connection = {"HOLDFAST_ADDR": server.url, "HOLDFAST_CA_FILE": "ca.pem"}
    server.sh("root", "holdfast env list", UNAUTHENTICATED, HOLDFAST_TOKEN=root_token, **connection)
    accept(server, "ben", ben)
    accept(server, "cleo", cleo)
    login = f"holdfast login {server.url} --ca-file ca.pem --callback-port {company.callback_port}"
    server.sh("ana", login, USER="ana", BROWSER=company.variables("ana")["BROWSER"])
    for developer in ("ana", "cleo"):
        server.sh(developer, "for env in development staging; do printf x | holdfast put shop/key - -e $env; done")
        assert "key" in server.sh(developer, "holdfast ls shop/ -e production")
        server.sh(developer, "holdfast get shop/key -e production", DENIED)
    server.sh("ben", "printf second | holdfast put shop/url - -e production")
    server.sh("ada", "holdfast user invite dan --policy auditor")
    claims = {"iss": "https://token.actions.githubusercontent.com", "environment": "production"}
    job = """holdfast pipeline run shop -- sh -c 'test "$KEY $URL" = "first second"'"""
    server.sh("ci", job, HOLDFAST_ID_TOKEN=issuer.token("github", "holdfast", claims), **connection)


def accept(server, who, link):
    """Accepts the invitation and logs in at a terminal."""
    script = Guide("use/team.md", {URL: server.url, "--user ada": f"--user {who}"}).script("Accept an invitation")
    (home, variables), (ours, theirs), shown = server.workstation(who), os.openpty(), ""
    command = ["setsid", "--ctty", "bash", "-c", script]
    shell = subprocess.Popen(command, cwd=home, env=variables, stdin=theirs, stdout=theirs, stderr=theirs)
    os.close(theirs)
    with open(ours, "r+b", buffering=0) as terminal:
        while select.select([terminal], [], [], 60)[0]:
            try:
                shown += terminal.read(65536).decode(errors="replace")
            except OSError:  # Linux ends a closed terminal's output with an error.
                break
            if prompt := re.search(r"(link|password|code)[^\n:]*: \Z", shown):
                uri = re.search(r"otpauth:\S+", shown)
                answers = {"link": link, "password": PASSWORD, "code": totp_code(uri[0]) if uri else ""}
                terminal.write(f"{answers[prompt[1]]}\n".encode())
        assert shell.wait(60) == 0, shown
