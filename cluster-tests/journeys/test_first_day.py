"""The guides for one server and for a team, as written. They start with an installation, so they have a server of their own."""

import copy
import json
import re
import shutil
import subprocess

import pytest
from testkit import Guide, Machine, accept_invitation, until
from testkit.company import set_up
from testkit.company.api import Api

URL = "https://holdfast.example.org:7100"
DENIED, UNAUTHENTICATED = 4, 5
SESSION = """mkdir shop; cd shop; holdfast init shop
    holdfast session start; holdfast run -- printenv KEY; holdfast session end"""


class Server(Machine):
    first_findings: list[dict[str, str]]

    def guide(self, examples):
        places = {URL: self.url, "/var/backups/holdfast": self.home / "var/backups/volume", "--host 10.0.0.1": self.host}
        commands = {"apt-get install": ":", "holdfast install": f"{self.install} --backup-to var/backups/volume"}
        return Guide("operate/one-server.md", examples | places | commands)

    def follow(self, guide, *headings):
        return guide.run(*headings, cwd=self.home, variables=self.variables)

    def workstation(self, who):
        """The folder and the variables of someone who has only been sent the CA certificate."""
        home = self.home / who
        home.mkdir(exist_ok=True)
        shutil.copy(self.home / "kit/ca.pem", home)
        return home, self.variables | {"HOME": str(home)}

    def run_as(self, who, script, code=0, **more):
        home, variables = self.workstation(who)
        done = subprocess.run(["sh", "-ec", script], cwd=home, env=variables | more, input="", capture_output=True, text=True)
        assert done.returncode == code, f"{who}: {script}\n{done.stderr}"
        return done.stdout

    def links(self, output):
        return re.findall(rf"(?m)^{self.url}/\S+", output)


@pytest.fixture(scope="module")
def server(company, tmp_path_factory):
    """Its own commands run as the first administrator."""
    with Server(tmp_path_factory.mktemp("one-server")) as server:
        guide = server.guide({"--admin ada": f"--admin ada --set outgoing.ca={company.ca_file}"})
        (link,) = server.links(server.follow(guide, "Install"))
        accept_invitation(guide.script("Log in"), link, server.home, server.variables)
        server.first_findings = json.loads(server.sh("holdfast posture --fail-on never --exclude health -o json"))["findings"]
        server.sh("printf first | holdfast put shop/key - -e production")
        server.follow(guide, "Test the backup and keep the kit")
        yield server


def test_a_new_installation_lacks_only_the_drill_that_the_guide_runs_next(server):
    assert [found["kind"] for found in server.first_findings] == ["no-drill"]


def test_the_released_commands_restore_a_lost_server_from_the_backups_and_the_kit(server, tmp_path):
    server.stop()
    # With a copy of the location, the restored server does not fence the one that the other test uses.
    for folder in ("var/backups", "kit"):
        shutil.copytree(server.home / folder, tmp_path / folder)
    server.sh("sh restart; holdfast env list")
    with Server(tmp_path) as restored:
        backups = tmp_path / "var/backups/volume"
        restored.sh(f"""holdfastd kit --out new --around kit/node1 --like kit --set backup.to={backups} {restored.plan(11)}
            holdfastd restore --config new/node11/holdfast.toml --from {backups} --take-over --kit new --token-file new/root-token
            {restored.install} --from new/node11""")
        restored.variables |= {"HOLDFAST_CONFIG": "new/client.toml"}
        assert restored.sh("holdfast get shop/key -e production -o raw") == "first"
        restored.sh("holdfast snapshot save; cp new/root-token old-token")
        restored.follow(Guide("use/team.md", {"kit/root-token": "new/root-token"}), "Revoke the root token")
        restored.sh("holdfast env list --token-file old-token", UNAUTHENTICATED)


def test_the_first_administrator_sets_up_a_team_without_a_root_token(server, company, issuer):
    (server.home / "jwks.json").write_text(json.dumps(issuer.key_set))
    guide = Guide("use/team.md", {"engineering": "on-call", "--issuer github": "--issuer github --jwks-file jwks.json"})
    ben, cleo = server.links(server.follow(guide, "Create starter policies", "Invite people"))
    without_groups = copy.copy(company)
    without_groups.groups = {}
    token = server.sh("cat .local/state/holdfast/logins/*").strip()
    set_up.configure_sso(without_groups, Api(server.url, server.home / "kit/ca.pem", token))
    server.follow(guide, "Use single sign-on", "Give CI access")

    connection = {"HOLDFAST_ADDR": server.url, "HOLDFAST_CA_FILE": "ca.pem"}
    accept(server, "ben", ben)
    accept(server, "cleo", cleo)
    accept(server, "eve", server.sh("holdfast user invite eve --policy administrator").strip())
    login = f"holdfast login {server.url} --ca-file ca.pem --callback-port {company.callback_port}"
    server.run_as("ana", login, USER="ana", BROWSER=company.variables("ana")["BROWSER"])
    server.sh("holdfast alert sink put security --log --kind violation")
    for developer in ("ana", "cleo"):
        server.run_as(developer, "for env in development staging; do printf x | holdfast put shop/key - -e $env; done")
        assert "key" in server.run_as(developer, "holdfast ls shop/ -e production")
        server.run_as(developer, "holdfast get shop/key -e production", DENIED)
        assert "development:shop/key" in server.run_as(developer, "holdfast get production:shop/key 2>&1", DENIED)
        server.run_as(developer, SESSION)
    alerts = [alert for alert in json.loads(server.sh("holdfast alert list -o json"))["alerts"] if alert["kind"] == "violation"]
    assert [alert["severity"] for alert in alerts] == ["warning", "warning"]
    until("the sink has both", lambda: json.loads(server.sh("holdfast alert sink list -o json"))["sinks"][0]["delivered"] == 2)
    server.run_as("ana", "printf proposed | holdfast put production:shop/new - --propose")
    server.sh("""for env in staging production; do holdfast put $env:app/key --generate 32; done
        holdfast token create shop --policy application-staging --ttl 1h --out shop.token
        holdfast get staging:app/key --token-file shop.token""")
    server.sh("holdfast get production:app/key --token-file shop.token", DENIED)
    server.run_as("ben", "printf second | holdfast put shop/url - -e production")
    server.run_as("eve", "holdfast user invite dan --policy auditor")
    claims = {"iss": "https://token.actions.githubusercontent.com", "environment": "production"}
    job = """holdfast pipeline run shop -- sh -c 'test "$KEY $URL" = "first second"'"""
    server.run_as("ci", job, HOLDFAST_ID_TOKEN=issuer.token("github", "holdfast", claims), **connection)


def accept(server, who, link):
    """Accepts the invitation and logs in at a terminal."""
    script = Guide("use/team.md", {URL: server.url, "--user ada": f"--user {who}"}).script("Accept an invitation")
    accept_invitation(script, link, *server.workstation(who))
