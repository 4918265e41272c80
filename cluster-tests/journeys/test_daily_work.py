"""A developer's everyday tasks. She logs in with SSO, and has only her team's folder: see `cast.GROUPS`."""

import json
import os
import re
import subprocess

import pytest
from conftest import require
from team import ADMIN
from testkit import REPOSITORY, Cluster, Guide, Terminal, until

CONFLICT, PARTIAL = 6, 9
AWKWARD = {"DB_PASSWORD": "pa$$word ${HOME} #1", "QUOTES": 'it\'s "x" `y` \\n \\$z \\', "LINES": " one\r\nKöln\n"}


class Developer:
    """Each test has a working directory, and in `$APP` a folder of secrets."""

    def __init__(self, company, folder):
        self.company, self.folder, self.app = company, folder, f"web/{os.urandom(4).hex()}"
        self.own = {"APP": self.app, "HOLDFAST_ENV": "development"}
        self.variables = company.variables("devi") | self.own

    def sh(self, script, code=0, **variables):
        return self.company.sh("devi", f"cd {self.folder}\n{script}", code, **self.own | variables)

    def json(self, command, code=0):
        return json.loads(self.sh(f"{command} -o json", code))

    def put(self, values, environment="development"):
        for name, value in values.items():
            self.sh(f'printf %s "$VALUE" | holdfast put {environment}:$APP/{name}', VALUE=value)

    def values(self, folder="$APP"):
        return self.json(f"holdfast export --prefix {folder}")

    def versions(self):
        entries = self.json("holdfast ls -r $APP")["entries"]
        return {entry["path"].removeprefix(f"{self.app}/"): entry["newest_version"] for entry in entries}

    def terminal(self, script, **variables):
        return Terminal(script, self.folder, self.variables | variables)


@pytest.fixture(scope="module")
def logged_in(company):
    company.login("devi", "lee")
    company.sh(ADMIN, "holdfast env create finance; holdfast put finance:stripe --generate 20")
    yield company
    records = company.json(ADMIN, "holdfast audit query --actor devi@example.org --limit 10000")["records"]
    assert records
    assert not [record for record in records if record["outcome"] in ("denied", "violation")]


@pytest.fixture
def dev(logged_in, tmp_path):
    return Developer(logged_in, tmp_path)


def test_set_get_and_list(dev):
    key = "-----BEGIN EXAMPLE-----\n" + "hidden\tline\n" * 500 + "-----END EXAMPLE-----\n"
    with dev.terminal("holdfast put $APP/typed && holdfast put $APP/pasted && holdfast ls $APP") as terminal:
        terminal.answer("value:", "wrong\x15hiddenö\x7f\x1b[D!")
        terminal.expect("value again:")
        terminal.paste("hidden!\n")
        terminal.expect("value:")
        terminal.paste(key)
        terminal.answer("502 lines pasted", "")
        assert "hidden" not in terminal.finish()
    assert dev.sh("printf one | holdfast set $APP/piped -q; holdfast get $APP/piped") == "one"
    assert dev.values() == {"typed": "hidden!", "pasted": key, "piped": "one"}


def test_import_a_dotenv_file_and_run_an_application(dev):
    (dev.folder / ".env").write_text('\ufeff# local\r\nexport PORT=8080\r\nURL="db://${DB_USER}@host"\r\n')
    dev.sh("holdfast import .env --prefix $APP --literal")
    assert dev.sh("holdfast run --prefix $APP -- printenv PORT URL", CI="") == "8080\ndb://${DB_USER}@host\n"


@pytest.mark.parametrize("form", ["dotenv", "compose", "json", "yaml"])
def test_export_edit_and_import_changes_only_what_was_edited(dev, form):
    values = {"api-key": "before", "db/login": {"port": 5432}, **{name.lower(): value for name, value in AWKWARD.items()}}
    (dev.folder / "values.json").write_text(json.dumps(values))
    # Only the quotes of an env file show that `${HOME}` is meant as text.
    literal = "--literal" if form in ("json", "yaml") else ""
    dev.sh(
        f"""holdfast import values.json --prefix $APP --literal
        holdfast export --prefix $APP --variables --format {form} | sed s/before/after/ > edited
        holdfast import edited --format {form} --prefix $APP --overwrite {literal}"""
    )
    assert dev.values() == values | {"api-key": "after"}
    assert dev.versions() == dict.fromkeys(values, 1) | {"api-key": 2}


def test_share_a_value_between_services(dev):
    dev.put({"shared/DSN": "common", "shared/PORT": "1", "api/PORT": "2"})
    assert dev.sh("holdfast run --prefix $APP/shared --prefix $APP/api -- printenv DSN PORT", CI="") == "common\n2\n"


def test_the_compose_guide_delivers_exact_values(dev):
    tool = subprocess.run([REPOSITORY / "cluster-tests/testkit/install.sh", "compose"], stdout=subprocess.PIPE, text=True)
    if tool.returncode == 3:
        pytest.skip("NOT CHECKED: the guide for Compose, which needs micromamba")
    require(["Docker Compose"] if tool.returncode else [])
    dev.put(AWKWARD)
    # `config` resolves the files as `up` does, and needs no Docker engine.
    config = f"{tool.stdout.strip()}/bin/docker-compose config --format json --output resolved.json"
    guide = Guide("use/compose.md", {"docker compose up -d": config})
    dev.sh("holdfast init $APP --require DB_PASSWORD")
    for section, names in {"Pass variables": ["DB_PASSWORD"], "Write an env file": AWKWARD}.items():
        (dev.folder / "compose.yaml").write_text(guide.blocks(section, "yaml")[0])
        guide.run(section, cwd=dev.folder, variables=dev.variables | {"DOCKER_HOST": f"unix://{dev.folder}/none"})
        resolved = json.loads((dev.folder / "resolved.json").read_text().replace("$$", "$"))
        assert resolved["services"]["web"]["environment"] == {name: AWKWARD[name] for name in names}
    assert not (dev.folder / "shop.env").exists()


def test_run_with_a_token_file_and_an_empty_environment_as_systemd_does(dev):
    dev.put({"KEY": "for the service"})
    dev.sh(f"{dev.company.login_command('devi')} --out service.token")
    flags = f"--addr {dev.company.url} --ca-file {dev.company.ca_file} --token-file service.token -e development"
    assert dev.sh(f"env -i $(which holdfast) run {flags} --prefix $APP -- /usr/bin/printenv KEY") == "for the service\n"


def test_roll_back_and_undelete(dev):
    dev.put({"KEY": "good", "OTHER": "x"})
    dev.sh("printf bad | holdfast put $APP/KEY; holdfast rollback $APP/KEY 1")
    with dev.terminal("holdfast rm -r $APP") as terminal:
        terminal.answer("Type yes", "yes")
        undo = re.findall(r"`(.+?)`", terminal.finish())[0]
    assert dev.versions() == {}
    dev.sh(undo)
    assert dev.values() == {"KEY": "good", "OTHER": "x"}


def test_search_all_environments(dev):
    dev.put({"STRIPE_KEY": "1", "other": "2"})
    dev.put({"stripe/hook": "3"}, "staging")
    found = dev.json("holdfast search stripe --all")
    expected = [f"development:{dev.app}/STRIPE_KEY", f"staging:{dev.app}/stripe/hook"]
    assert [f"{entry['environment']}:{entry['path']}" for entry in found["entries"]] == expected
    assert "finance" in found["not_searched"]
    assert "stripe/hook" in dev.sh("env -u HOLDFAST_ENV holdfast search stripe")
    assert "STRIPE_KEY" in dev.sh("holdfast search stripe")


def test_compare_environments(dev):
    dev.put({"SAME": "1", "KEY": "hidden-a", "NEW": "2"})
    dev.put({"SAME": "1", "KEY": "hidden-b", "OLD": "3"}, "staging")
    shown = dev.sh("holdfast diff development staging")
    assert re.search(r"/OLD +only in staging", shown)
    assert "hidden" not in shown + dev.sh("holdfast diff $APP staging:$APP -o json")
    found = dev.json("holdfast diff $APP staging:$APP --exit-code", CONFLICT)
    expected = {"KEY": "changed", "NEW": "only_in_from", "OLD": "only_in_to"}
    assert ({row["name"]: row["status"] for row in found["differences"]}, found["same"]) == (expected, 1)
    assert "+ value: hidden-b" in dev.sh("holdfast diff $APP/KEY staging:$APP/KEY --reveal")
    assert dev.json("holdfast promote list --open")["promotions"] == []


def test_a_copy_to_another_environment_waits_for_approval_even_if_she_may_write_there(dev):
    dev.put({"A": "1", "db/B": "2"})
    for target in ["staging", "production"]:
        copy = f"holdfast copy $APP/ {target}:$APP/"
        (promotion,) = dev.json(copy, CONFLICT)["awaiting_approval"]
        assert dev.json(copy, CONFLICT)["awaiting_approval"] == [promotion]
        assert dev.json(f"holdfast ls {target}:$APP/")["entries"] == []
        dev.company.sh("lee", f"holdfast promote approve {promotion}")
        assert "copied 2 secrets" in dev.sh(copy)
    assert dev.values("staging:$APP") == dev.values()
    assert "0 equal, 2 not compared" in dev.sh("holdfast diff $APP production:$APP --exit-code", CONFLICT)
    dev.sh("holdfast diff $APP production:$APP --names-only --exit-code")


def test_rename_a_service(dev):
    dev.put({"api/A": "1", "api/db/B": "2", "api-docs/C": "3"})
    dev.sh("printf 4 | holdfast put $APP/api/A; holdfast mv $APP/api/ $APP/backend/")
    assert dev.versions() == {"backend/A": 2, "backend/db/B": 1, "api-docs/C": 1}


def test_store_a_binary_file(dev):
    (dev.folder / "keystore").write_bytes(bytes(range(256)))
    dev.sh("holdfast put $APP/keystore @keystore; holdfast get $APP/keystore | cmp - keystore")


def test_edit_a_folder_and_correct_a_syntax_error(dev):
    dev.put({"KEY": "old", "GONE": "x", **AWKWARD})
    (dev.folder / "editor").write_text('read -rp "command: " command; sed -i "$command" "$1"')
    with dev.terminal("holdfast edit $APP", VISUAL="bash editor") as terminal:
        terminal.answer("command:", 's/KEY: old/KEY: new/; /GONE/d; $a NEW: "007')
        terminal.answer("Your edit is kept", "")
        terminal.answer("command:", 's/"007/007/')
        terminal.finish()
    assert dev.values() == {"KEY": "new", "NEW": "007", **AWKWARD}
    assert dev.versions() == {"KEY": 2, "NEW": 1, **dict.fromkeys(AWKWARD, 1)}


def test_rotate_and_see_who_has_read_it(dev):
    before = dev.sh("holdfast put $APP/key --generate 32 -q; holdfast get $APP/key")
    dev.sh("holdfast rotate now $APP/key")
    until("the leader has rotated it", lambda: dev.sh("holdfast get $APP/key") != before)
    # The audit log needs a permission of its own, which the team's lead has.
    readers = f"holdfast secret readers development:{dev.app}/key --since {dev.company.unarchived_period()}"
    assert "devi@example.org" in dev.company.sh("lee", readers)


def test_a_full_export_names_what_she_may_not_read(dev):
    dev.put({"KEY": "hers"})
    dev.company.sh(ADMIN, f"holdfast put production:{dev.app}/KEY --generate 20; holdfast put staging:other/KEY --generate 20")
    exported = dev.json("holdfast export --all", PARTIAL)
    assert '{"text": "hers"}' in json.dumps(exported)
    for gap in [f"production:{dev.app}/KEY v1: no read", "environment finance", "of staging: no list", "policies and roles"]:
        assert gap in "\n".join(exported["not_included"])


def test_the_guide_for_leaving_takes_her_folder_to_another_cluster(dev):
    dev.put({"KEY": "first"})
    dev.put({"KEY": "second"})
    examples = {"export --all --out": "export --all --prefix $APP --out", "production": "development", "shop": dev.app}
    guide = Guide("operate/leaving.md", examples)
    guide.run("Export everything", "Load it into another tool", cwd=dev.folder, variables=dev.variables)
    assert json.loads((dev.folder / "values.json").read_text()) == {"KEY": "second"}
    with Cluster(1) as other:
        guide.run("Import it into another cluster", cwd=dev.folder, variables=other.variables)
        assert [other.run("get", f"development:{dev.app}/KEY", "--version", number) for number in "12"] == ["first", "second"]
