"""The same cases through `holdfast run` and through the SDK."""

from pathlib import Path

import pytest

import holdfast
from holdfast import config
from servers import eventually

pytestmark = pytest.mark.usefixtures("configured")

INVALID, MISSING, UNSET = "is invalid", "is missing", "is not set"
REFERENCES = {
    "holdfast:///key": "new",
    "holdfast://ENV/key": "new",
    " HoldFast://ENV/key ": "new",
    "holdfast:///key?version=1": "old",
    "holdfast:///key?version=v1": "old",
    "holdfast:///db#user?version=1": "app",
    "holdfast:///db?version=1#user": "app",
    "holdfast:///db#a%23b": "hash",
    "holdfast:///db#gr%C3%BCn": "green",
    "holdfast:///db#rate": "0.25",
    "holdfast:///db#tls": "true",
    "holdfast:///db#empty": "",
    "https://holdfast:7100/": "https://holdfast:7100/",
    "holdfast:///db#none": UNSET,
    "holdfast:///typo": MISSING,
    "holdfast:///deleted": MISSING,
    "holdfast:///db#typo": MISSING,
    "holdfast:///key?version=9": MISSING,
    "holdfast:/ENV/key": INVALID,
    "holdfast://ENV": INVALID,
    "holdfast:///db/": INVALID,
    "holdfast://${STAGE}/key": INVALID,
    "holdfast:///a b": INVALID,
    "holdfast:///db#": INVALID,
    "holdfast:///db#a#b": INVALID,
    "holdfast:///key?v=1": INVALID,
    "postgres://app:holdfast:///key@db": INVALID,
}


def test_a_reference_means_the_same(root, cli, monkeypatch):
    for path, value in ("key", "old"), ("key", "new"), ("deleted", "x"):
        root.put(path, value)
    root.delete("deleted")
    fields = {"user": "app", "a#b": "hash", "grün": "green", "rate": 0.25, "tls": True, "empty": "", "none": None}
    root.put("db", fields, allow_empty=True)

    def by_cli(text):
        Path("app.env").write_text(f"VALUE='{text}'\n")
        done = cli("run", "--env-file", "app.env", "--", "sh", "-c", f'printf %s "${{VALUE-{UNSET}}}"', check=False)
        # A deleted version is a conflict.
        return {0: done.stdout, 2: INVALID, 3: MISSING, 6: MISSING}.get(done.returncode, done.stderr)

    def by_sdk(text):
        monkeypatch.setenv("APP_SECRETS__VALUE", text)
        try:
            secret = config.load("app", client=root, optional=True).get("VALUE")
        except holdfast.SecretNotFoundError:
            return MISSING
        except holdfast.SecretsManagementError as error:
            return INVALID if error.reason == "invalid" else error
        return secret.reveal() if secret else UNSET

    for read in by_cli, by_sdk:
        assert {text: read(text.replace("ENV", root.environment)) for text in REFERENCES} == REFERENCES, read.__name__


def test_a_first_start_with_an_empty_folder_fails_unless_it_is_optional(root, cli, caplog):
    assert not cli("run", "--prefix", "app/", "--optional", "app/", "--", "true").stderr
    assert config.load("app", optional=True) == {} and not caplog.text
    assert cli("run", "--prefix", "app/", "--", "true", check=False).returncode == 3
    with pytest.raises(holdfast.SecretNotFoundError, match=f"there are no secrets below app/ in {root.environment}"):
        config.load("app")


def test_an_emptied_folder_does_not_replace_what_works(root, cli):
    root.put("app/key", "first")
    Path("app.j2").write_text('{% for name, value in secrets("app/") | items %}{{ value }}{% endfor %}')
    cli("template", "app.j2", "--out", "app.conf")
    assert config.load("app")["KEY"].reveal() == "first"
    root.delete("app/key")
    assert cli("template", "app.j2", "--out", "app.conf", check=False).returncode == 3
    assert Path("app.conf").read_text() == "first"
    with pytest.raises(holdfast.SecretNotFoundError, match="no longer has a value for KEY"):
        config.load("app")
    assert config.load("app", optional=True) == {}


def test_a_moved_or_ended_session_does_not_lead_to_the_environment_of_the_profile(cluster, root, cli, monkeypatch):
    profile = f'addr = "{cluster.addresses[0]}"\nca_file = "{cluster.ca_file}"\ntoken_file = "{cluster.kit}/root-token"\n'
    Path("client.toml").write_text(profile + 'environment = "production"\n')
    Path("repository").mkdir()
    Path("repository/.holdfast.toml").write_text(f'version = 2\nenvironment = "{root.environment}"\nfolder = "app/"\n')
    monkeypatch.setenv("HOLDFAST_CONFIG", str(Path("client.toml").absolute()))
    monkeypatch.delenv("HOLDFAST_ENV")
    monkeypatch.chdir("repository")
    root.put("app/origin", "the project")
    cli("session", "start")
    try:
        Path.cwd().rename("../moved")
        with holdfast.Client() as client:
            assert client.environment == root.environment
    finally:
        cli("session", "end")
    assert cli("run", "--no-mask", "--", "printenv", "ORIGIN").stdout == "the project\n"
    with holdfast.Client() as client:
        assert client.environment == root.environment
    holdfast.Client(environment="production").close()
    Path("../client.toml").write_text(profile)
    with holdfast.Client() as client:
        assert client.environment == root.environment


def test_rotating_a_secret_without_a_schedule_names_the_remedy(root, cli):
    root.put("api-key", "leaked")
    rotate = ("secrets", "rotate", "--name", "api-key", "--emergency", "--yes")
    assert "`holdfast rotate schedule create api-key --never --generate`" in cli(*rotate, check=False).stderr
    with pytest.raises(holdfast.RotationFailedError, match="every='never'"):
        root.rotation.rotate("api-key", emergency=True, reason="leaked")
    cli("rotate", "schedule", "create", "api-key", "--never", "--generate")
    cli(*rotate)
    eventually(lambda: root.get("api-key").reveal() != "leaked")
