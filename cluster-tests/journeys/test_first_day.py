"""The guides for one server and for a team, as written. They start with an installation, so they have a server of their own."""

import json
import re
import shutil
import subprocess

import pytest
from testkit import Guide, Machine, Terminal, accept_invitation, until

URL = "https://holdfast.example.org:7100"
USAGE, DENIED, UNAUTHENTICATED = 2, 4, 5
POLICIES, SSO, SCIM = "Create starter policies", "Connect single sign-on", "Remove leavers automatically"
COLLEAGUE, PROTECT, ROOT = "Add a second administrator", "Protect a folder", "Revoke the root token"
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
        restored.follow(Guide("use/team.md", {"kit/root-token": "new/root-token"}), ROOT)
        restored.sh("holdfast env list --token-file old-token", UNAUTHENTICATED)


def browser(company, who):
    """The variables of a browser that logs in to this account at the provider."""
    return {"USER": who, "BROWSER": company.variables(who)["BROWSER"]}


@pytest.fixture(scope="module")
def team_server(server, company):
    """The first sections of the team guide. At the provider, ada is ivy@example.org, and max is the second administrator."""
    port = f"--callback-port {company.callback_port}"
    groups = {"admins=": "access-admins=", "engineering=": "on-call="}
    places = {URL: server.url, "https://example.okta.com": f"{company.provider.url} {port}"}
    guide = Guide("use/team.md", groups | places | {"--ca-file ca.pem": f"--ca-file ca.pem {port}"})
    server.follow(guide, POLICIES)
    with Terminal(guide.script(SSO), server.home, server.variables | browser(company, "ivy")) as terminal:
        terminal.answer("client secret", company.provider.client_secret)
        terminal.answer("(empty to skip):", "ivy@example.org")
        screen = terminal.finish()
    assert "linked the user ada with ivy@example.org" in screen
    assert "warning" not in screen
    assert company.provider.client_secret not in screen
    server.follow(guide, SCIM)
    home, variables = server.workstation("max")
    guide.run(COLLEAGUE, cwd=home, variables=variables | browser(company, "max"))
    server.follow(guide, PROTECT)
    return server


def test_the_guides_take_at_most_twelve_commands_from_an_installed_server_to_a_team():
    sections = [("operate/one-server.md", "Log in")]
    sections += [("use/team.md", heading) for heading in (POLICIES, SSO, SCIM, COLLEAGUE, PROTECT, ROOT)]
    script = "".join(block for page, heading in sections for block in Guide(page).blocks(heading))
    commands = [command for command in re.split(r"[\n;|&]", script.replace("\\\n", "")) if command.strip()]
    assert len(commands) <= 12, commands
    assert all(command.startswith(("holdfast ", "rm ")) for command in commands), commands


def test_two_administrators_approve_for_each_other_and_neither_login_approves_her_own_change(team_server, company):
    server = team_server
    assert "root" not in [token["principal"] for token in json.loads(server.sh("holdfast token list -o json"))["tokens"]]
    assert [mount["mount"] for mount in json.loads(server.sh("holdfast scim status -o json"))["mounts"]] == ["oidc"]
    login = f"holdfast login {server.url} --ca-file ca.pem --callback-port {company.callback_port}"
    server.run_as("ivy", login, **browser(company, "ivy"))

    def run(who, command, code=0):
        return server.sh(command, code) if who == "ada" else server.run_as(who, command, code)

    put = "holdfast put production:payments/key --generate 32"
    for requester, other_login, approver in [("ada", "ivy", "max"), ("ivy", "ada", "max"), ("max", "max", "ada")]:
        change = json.loads(run(requester, f"{put} --propose --yes -o json"))["id"]
        run(other_login, f"holdfast change approve {change} --yes", DENIED)
        run(approver, f"holdfast change approve {change} --yes")
        run(requester, f"holdfast change apply {change} --yes")


def test_a_colleagues_browser_session_is_never_linked(team_server, company):
    server = team_server
    before = server.sh("holdfast entity get ada -o json")
    variables = " ".join(f"{name}={value}" for name, value in browser(company, "max").items())
    link = f"{variables} holdfast sso link --yes --callback-port {company.callback_port}"
    assert "--account" in server.sh(link, USAGE)
    assert "logged in as max@example.org, not as ivy@example.org" in server.sh(f"{link} --account ivy@example.org", USAGE)
    assert json.loads(server.sh("holdfast entity get ada -o json"))["aliases"] == json.loads(before)["aliases"]


def test_a_later_set_up_changes_only_what_it_names(team_server, company):
    server = team_server
    before = json.loads(server.sh("holdfast sso get -o json"))
    assert (before["user_claim"], before["scopes"], before["policies"]) == ("sub", ["profile", "email", "groups"], [])
    assert {f"{server.url}/ui/", "http://localhost:8250/oidc/callback"} == set(before["redirect_uris"])
    server.sh(f"holdfast sso setup --client-secret-file - --group web-leads=auditor < {company.provider.client_secret_file}")
    assert "every account" in server.sh("holdfast sso setup --policy developer", USAGE)
    assert "every account" in server.sh("holdfast sso setup --policy developer --require-claim amr=mfa", USAGE)
    assert "through this provider" in server.run_as("max", "! holdfast sso delete --yes 2>&1")
    assert "--mount" in server.sh(f"holdfast sso setup --url {company.provider.url}/other", USAGE)
    added = {"alias": "web-leads", "name": "web-leads", "policies": ["auditor"]}
    assert json.loads(server.sh("holdfast sso get -o json")) == before | {"groups": [*before["groups"], added]}
    assert "nothing to confirm" in server.attempt("holdfast issuer confirm oidc.people --propose").stderr


def test_the_first_administrator_invites_people_and_gives_ci_access(team_server, company, issuer):
    server = team_server
    (server.home / "jwks.json").write_text(json.dumps(issuer.key_set))
    guide = Guide("use/team.md", {"--issuer github": "--issuer github --jwks-file jwks.json"})
    ben, cleo = server.links(server.follow(guide, "Invite people"))
    server.follow(guide, "Give CI access")

    connection = {"HOLDFAST_ADDR": server.url, "HOLDFAST_CA_FILE": "ca.pem"}
    accept(server, "ben", ben)
    accept(server, "cleo", cleo)
    accept(server, "eve", server.sh("holdfast user invite eve --policy administrator").strip())
    login = f"holdfast login {server.url} --ca-file ca.pem --callback-port {company.callback_port}"
    server.run_as("ana", login, **browser(company, "ana"))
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
