"""`holdfast.load_env` and `variable` give what `holdfast run` gives."""

import json
import os
import random
import subprocess
import sys
from pathlib import Path

import pytest
from testkit import IS_DRILL, REPOSITORY

import holdfast

VECTORS = json.loads((REPOSITORY / "proto/tests/vectors/project.json").read_text())
SOURCES = str(REPOSITORY / "proto/python/src")


@pytest.fixture(autouse=True)
def restored_environment(configured, monkeypatch):
    monkeypatch.setattr(os, "environ", dict(os.environ))


@pytest.fixture
def project(root):
    def write(settings="", version=3, environment=root.environment):
        start = f'version = {version}\nfolder = "api/"\n' if version else ""
        Path(".holdfast.toml").write_text(f'{start}environment = "{environment}"\n{settings}')

    return write


@pytest.fixture
def run(cli):
    """The variables that `holdfast run` adds, or None if it fails."""

    def variables(*options):
        done = cli("run", *options, "--no-mask", "--", "env", "-0", check=False, text=False)
        given = dict(line.split("=", 1) for line in os.fsdecode(done.stdout).split("\0")[:-1])
        return None if done.returncode else {name: text for name, text in given.items() if not is_own(name)}

    return variables


def is_own(name):
    return name.startswith(("HOLDFAST_", "XDG_", "PATH", "LLVM_", "__LLVM_"))


def paths_read(root):
    return sorted(record.subject for record in root.audit.query(operation="secret.read"))


@pytest.mark.parametrize("case", VECTORS["projects"], ids=lambda case: case["name"])
def test_a_shared_vector_holds_for_the_sdk_and_for_run(case, root, run):
    for name, text in {".holdfast.toml": case["project"], **case.get("files", {})}.items():
        Path(name).write_text(text.replace(case.get("environment", "development"), root.environment))
    for path, value in case["secrets"].items():
        root.put(path, value)
    if "error" in case:
        before = dict(os.environ)
        with pytest.raises(holdfast.SecretsManagementError) as raised:
            holdfast.load_env()
        assert all(name in str(raised.value) for name in case["names"]), raised.value
        assert isinstance(raised.value, holdfast.SecretNotFoundError) == (case["error"] == "missing")
        assert os.environ == before and run() is None
        return
    assert holdfast.load_env() == case["variables"]
    assert case["variables"].items() <= os.environ.items()
    assert "reads" not in case or paths_read(root) == case["reads"]
    assert {name: holdfast.variable(name).reveal() for name in case["variables"]} == case["variables"]
    assert run() == case["variables"]


def test_random_env_files_mean_the_same(project, root, run):
    root.put("api/key", "stored")
    project('env_files = ["app.env"]')
    rng = random.Random(117)
    pieces = ["'", '"', "`", "\\", "\\n", " ", "#", " #", "\n", "\r\n", "\r", "\nB=", "\nexport C=", "x", "y=", "$A", "\u00a0"]
    for _ in range(1000 if IS_DRILL else 30):
        quote = rng.choice(["", "", "'", '"', "`"])
        text = f"A={quote}{''.join(rng.choices(pieces, k=rng.randrange(5)))}{quote}\n"
        Path("app.env").write_bytes(text.encode())
        try:
            loaded = holdfast.load_env()
        except holdfast.SecretsManagementError:
            loaded = None
        assert loaded == run(), text


@pytest.mark.parametrize("line", ["A=holdfast:///key?version=0", "A=holdfast:///key#none", "A=holdfast:/key", "\x1cA=1"])
def test_a_line_that_run_refuses_is_refused(project, root, run, line):
    project()
    root.put("key", "canary")
    Path(".holdfast.local.env").write_text(line)
    with pytest.raises(holdfast.SecretsManagementError):
        holdfast.load_env()
    assert run() is None


def test_numbers_keep_their_digits_and_bytes_stay_bytes(project, root, cli, run):
    project()
    Path("db.json").write_text('{"db": {"rate": 1.10, "list": [1e3, {"b": "\\u0001é", "a": 0.5}]}}')
    cli("import", "db.json")
    assert holdfast.load_env() == run() and os.environ["DB_RATE"] == "1.10"
    assert type(root.get("api/db").reveal_fields()["rate"]) is float
    root.put("api/key", b"\xff")
    assert holdfast.load_env() == run()
    assert os.fsencode(os.environ["KEY"]) == holdfast.variable("KEY").reveal_bytes() == b"\xff"


@pytest.mark.parametrize(
    ("value", "message"), [("a\0b", "zero byte"), ("x" * 32 * os.sysconf("SC_PAGE_SIZE"), "Linux allows")], ids=range(2)
)
def test_no_variable_is_set_if_one_does_not_fit(project, root, run, value, message):
    project()
    root.put("api/first", "fits")
    root.put("api/second", value)
    with pytest.raises(holdfast.SecretsManagementError, match=f"SECOND.*{message}"):
        holdfast.load_env()
    assert "FIRST" not in os.environ and run() is None


def test_existing_variables_are_replaced_unless_they_are_preserved(project, root):
    project('[variables]\nURL = "${HOST}"')
    root.put("api/host", "stored")
    root.put("api/db", {"password": None})
    os.environ.update(HOST="shell", DB_PASSWORD="shell")
    loaded = holdfast.load_env(preserve_env=True)
    assert (loaded["HOST"], loaded["DB_PASSWORD"], loaded["URL"]) == ("shell", "shell", "stored")
    loaded = holdfast.load_env()
    assert os.environ["HOST"] == "stored" and "DB_PASSWORD" not in os.environ
    assert repr(loaded) == "<Variables DB, HOST, URL>"


def test_protected_variables_need_consent(project, root, run):
    project('[variables]\nNODE_OPTIONS = "--x"')
    root.put("api/editor", "vi")
    with pytest.raises(holdfast.SecretsManagementError, match=r"allow=\['NODE_OPTIONS'\]"):
        holdfast.load_env()
    assert holdfast.load_env(allow=["NODE_OPTIONS"]) == run("--allow", "NODE_OPTIONS") == {"NODE_OPTIONS": "--x"}
    assert holdfast.load_env(allow=["NODE_OPTIONS", "EDITOR"]) == run("--allow", "NODE_OPTIONS,EDITOR")


def test_one_variable_reads_only_what_it_needs(project, root, connect):
    project('shared = ["shared/"]\nrequired = ["ABSENT"]\n[variables]\nURL = "${DB_USER}@${HOST}"\nBROKEN = "${ABSENT}"')
    for path in "shared/host", "api/host", "api/other":
        root.put(path, path)
    root.put("shared/db", {"user": "ana"})
    client = connect()
    assert client.variable("URL").reveal() == "ana@api/host"
    assert paths_read(root) == ["api/host", "shared/db"]
    assert str(client.variable("DB_USER")) == "<Secret shared/db#user v1>"
    for name, message in ("BROKEN", "ABSENT is missing"), ("NONE", "no variable NONE"), ("db-user", "such as DB_USER"):
        with pytest.raises(holdfast.SecretNotFoundError, match=message):
            client.variable(name)


def test_a_client_loads_the_variables_of_its_own_environment(project, root, connect):
    project(environment="development")
    root.put("api/key", "own")
    del os.environ["HOLDFAST_ENV"]
    assert connect().load_env() == {"KEY": "own"}
    assert os.environ["HOLDFAST_ENV"] == root.environment


def test_get_says_how_to_read_a_variable_only_in_a_project(project, root, connect, token):
    with pytest.raises(holdfast.SecretNotFoundError) as raised:
        connect().get("KEY")
    assert "variable" not in str(raised.value)
    project()
    root.put("api/KEY", "x")
    for client in connect(), connect(token=token("read", "list", path="api/*")):
        with pytest.raises((holdfast.SecretNotFoundError, holdfast.AccessDeniedError), match=r"call variable\('KEY'\)"):
            client.get("KEY")
        assert client.variable("KEY").reveal() == "x"


def test_without_a_project_nothing_is_loaded(root):
    for read in holdfast.load_env, root.load_env, lambda: holdfast.variable("KEY"):
        with pytest.raises(holdfast.SecretsManagementError, match="holdfast init FOLDER"):
            read()


@pytest.mark.parametrize("name", ["KEY", "LOGIN_USER"])
def test_a_required_variable_must_not_be_empty(project, root, run, name):
    project(f'required = ["{name}"]')
    root.put("api/login", {"user": "", "port": 1}, allow_empty=True)
    Path(".holdfast.local.env").write_text("KEY=\n")
    with pytest.raises(holdfast.SecretNotFoundError, match=f"{name} is empty"):
        holdfast.load_env()
    os.environ[name] = ""
    with pytest.raises(holdfast.SecretNotFoundError, match=f"{name} is already set, but empty"):
        holdfast.load_env(preserve_env=True)
    assert run() is None


def test_a_mistyped_folder_does_not_fall_back_to_shared_values(project, root, run):
    project('shared = ["shared/"]')
    root.put("shared/key", "shared")
    for read in holdfast.load_env, lambda: holdfast.variable("KEY"):
        with pytest.raises(holdfast.SecretNotFoundError, match=r"no secrets below api/.*optional=\['api/'\]"):
            read()
    assert "KEY" not in os.environ and run() is None
    assert holdfast.load_env(optional=["api"]) == run("--optional", "api/") == {"KEY": "shared"}
    with pytest.raises(holdfast.SecretsManagementError, match="does not have: typo"):
        holdfast.load_env(optional=["typo/"])


def test_a_new_project_starts_in_development_unless_the_token_cannot_list_its_folder(project, root, run):
    project(environment="development")
    os.environ["HOLDFAST_ENV"] = "development"
    assert holdfast.load_env() == run() == {}
    rule = {"environment": "development", "path": "other/*", "capabilities": ["read", "list"]}
    root.request("PUT", "/policies/other", json={"rules": [rule]})
    os.environ["HOLDFAST_TOKEN"] = root.request("POST", "/tokens", json={"principal": "app", "policies": ["other"]})["token"]
    with pytest.raises((holdfast.SecretNotFoundError, holdfast.AccessDeniedError)):
        holdfast.load_env()
    assert run() is None


def test_a_file_without_a_version_can_be_loaded_twice_and_under_run(project, root, cli):
    project('prefixes = ["api/"]', version=0)
    root.put("api/key", "stored")
    del os.environ["HOLDFAST_ENV"]
    assert holdfast.load_env() == holdfast.load_env() == {"KEY": "stored"}
    program = f"import sys; sys.path.insert(0, {SOURCES!r}); import holdfast; print(holdfast.Client().variable('KEY').reveal())"
    assert cli("run", "--no-mask", "--", sys.executable, "-c", program).stdout == "stored\n"


def test_a_named_profile_chooses_the_environment_as_it_does_for_run(project, cluster, root, run):
    project()
    root.put("api/origin", "project")
    with holdfast.Client(profile=cluster.profile, environment="staging") as staging:
        staging.put("api/origin", "profile")
    profile = Path("client.toml").absolute()
    files = f'ca_file = "{cluster.ca_file}"\ntoken_file = "{cluster.kit}/root-token"\n'
    profile.write_text(f'addr = "{cluster.addresses[0]}"\n{files}environment = "staging"\n')
    del os.environ["HOLDFAST_ENV"]
    os.environ["HOLDFAST_CONFIG"] = str(profile)
    with holdfast.Client() as client:
        assert client.variable("ORIGIN").reveal() == "profile"
    assert run() == holdfast.load_env() == {"ORIGIN": "profile"}


@pytest.mark.parametrize("version", [2, 3])
def test_the_token_is_chosen_as_run_chooses_it(project, cluster, root, cli, run, token, version):
    project(version=version)
    root.put("api/key", "session")
    with holdfast.Client(profile=cluster.profile, environment="production") as production:
        production.put("api/key", "own token")
    cli("session", "start")
    try:
        assert holdfast.variable("KEY", environment="production").reveal() == run("-e", "production")["KEY"] == "own token"
        os.environ["HOLDFAST_TOKEN"] = token("list")
        with pytest.raises(holdfast.AccessDeniedError):
            holdfast.load_env()
        assert run() is None
    finally:
        cli("session", "end")


def test_a_session_works_offline(project, root, policy, relay, cli, connect):
    policies = [policy("read", "list"), policy("read", path="offline-cache")]
    project(f'shared = ["shared/"]\npolicies = {policies}\n[variables]\nURL = "${{HOST}}/${{DB_RATE}}"')
    root.put("shared/host", "db")
    root.put("api/db", {"rate": 0.5})
    os.environ["HOLDFAST_ADDR"] = relay.address
    cli("session", "start")
    try:
        relay.cut()
        assert connect(profile=None, timeout=0.1).load_env()["URL"] == "db/0.5"
    finally:
        relay.is_down = False
        cli("session", "end")


@pytest.mark.parametrize("version", [2, 3])
def test_under_run_its_variables_stay_and_no_token_is_needed(project, root, cli, token, monkeypatch, version):
    project(version=version, environment="development")
    for name in "host", "key", "plain":
        root.put(f"api/{name}", "stored")
    Path("extra.env").write_text("HOST=extra\n")
    del os.environ["HOLDFAST_ENV"]
    os.environ["HOLDFAST_TOKEN"] = token("read", "list")
    program = (
        f"import sys; sys.path.insert(0, {SOURCES!r}); import holdfast; loaded = holdfast.load_env();"
        "print(*loaded, holdfast.variable('HOST').reveal(), open(loaded['KEY']).read())"
    )
    monkeypatch.setenv("KEPT", "shell")
    root.put("api/kept", "stored")
    options = ("-e", root.environment, "--env-file", "extra.env", "--file", "KEY", "--preserve-env", "--no-mask")
    assert cli("run", *options, "--", sys.executable, "-c", program).stdout == "HOST KEPT KEY PLAIN extra stored\n"
    assert paths_read(root).count("api/plain") == 1


def test_under_run_a_client_never_falls_back_to_a_stronger_token(project, root, cli, token):
    project(environment="development")
    root.put("api/key", "stored")
    os.environ["HOLDFAST_TOKEN"] = token("read", "list")
    program = f"import sys; sys.path.insert(0, {SOURCES!r}); import holdfast; print(holdfast.Client().variable('KEY').reveal())"
    assert "give it --pass-token" in cli("run", "--", sys.executable, "-c", program, check=False).stderr
    assert cli("run", "--pass-token", "--no-mask", "--", sys.executable, "-c", program).stdout == "stored\n"


def test_a_project_with_proxies_works_only_under_run(project, root, cli, connect):
    root.put("api/host", "stored")
    root.put("api/vendor-key", "dummy-key-0123456789")
    project("proxies = []")
    assert holdfast.variable("HOST").reveal() == "stored"
    options = ("--secret", "/api/vendor-key", "--url", "https://127.0.0.1:1", "--allow", "GET /*", "--variable", "VENDOR_KEY")
    cli("proxy", "put", "vendor", *options)
    project('proxies = ["vendor"]')
    client = connect(environment=root.environment)
    for load in holdfast.load_env, client.load_env, lambda: holdfast.variable("VENDOR_KEY"), lambda: client.variable("HOST"):
        with pytest.raises(holdfast.SecretsManagementError, match="start the program with `holdfast run"):
            load()
    program = (
        f"import sys; sys.path.insert(0, {SOURCES!r}); import holdfast; loaded = holdfast.load_env();"
        "print(loaded['HOST'], holdfast.variable('VENDOR_KEY').reveal()); holdfast.variable('OTHER')"
    )
    done = cli("run", "--no-mask", "--", sys.executable, "-c", program, check=False)
    assert done.stdout.startswith("stored ") and "dummy-key" not in done.stdout, done.stderr
    assert "gave this program no variable OTHER" in done.stderr
    assert "api/vendor-key" not in paths_read(root)


def test_the_variables_of_another_run_are_not_taken(project, root):
    project()
    root.put("api/key", "stored")
    for marker in f"{root.environment}:KEY:/elsewhere", f"staging:KEY:{Path.cwd()}", f"{root.environment}:KEY,LOST:{Path.cwd()}":
        os.environ.update(KEY="inherited", HOLDFAST_RUN_PROJECT=marker)
        assert holdfast.load_env() == {"KEY": "stored"}, marker


def test_an_override_is_reported_and_kept_out_of_git(project, root, caplog):
    project()
    root.put("api/key", "stored")
    Path(".holdfast.local.env").write_text("HOST=localhost\n")
    subprocess.run(["git", "init", "--quiet"], check=True)
    holdfast.load_env()
    assert ".holdfast.local.env sets HOST" in caplog.text
    assert "localhost" not in caplog.text
    assert b".holdfast.local.env" not in subprocess.check_output(["git", "add", "--all", "--dry-run"])
    subprocess.run(["git", "add", "--force", ".holdfast.local.env"], check=True)
    with pytest.raises(holdfast.SecretsManagementError, match="git rm --cached"):
        holdfast.load_env()
