"""Thirty tasks of a developer's first month, each typed as a newcomer guesses it.

She has the unedited starter policy `developer`, on a server with a private CA. The tasks build on each other.
"""

import json
import re
import subprocess

import pytest
from testkit import Cluster, Terminal
from testkit.company import PASSWORD

USAGE, NOT_FOUND, DENIED, UNAUTHENTICATED, CONFLICT, UNAVAILABLE, SECRETS_FOUND = 2, 3, 4, 5, 6, 7, 11
DOTENV = {"DATABASE_URL": "postgres://db/shop", "PORT": "8080", "STRIPE_KEY": "test", "A": "a", "X": "first"}
TYPED_VALUE = "typed-as-an-argument"


class Workstation:
    """Commands run in the repository `shop`. `guesses` has, for each task, whether it needed no other command."""

    def __init__(self, cluster, name, guesses):
        self.url, self.guesses, self.folder = cluster.addresses[0], guesses, cluster.home / name / "shop"
        (self.folder / "src").mkdir(parents=True)
        (self.folder / "ca.pem").write_bytes(cluster.ca_file.read_bytes())
        self.variables = cluster.variables | {"HOME": str(self.folder.parent)}
        del self.variables["HOLDFAST_CONFIG"]

    def sh(self, script, code=0, stdin=""):
        command = ["bash", "-ec", script]
        done = subprocess.run(command, cwd=self.folder, env=self.variables, input=stdin, capture_output=True, text=True)
        assert done.returncode == code, f"{script}\n{done.stdout}\n{done.stderr}"
        return done.stdout

    def json(self, command):
        return json.loads(self.sh(f"{command} -o json"))

    def values(self, folder="shop/"):
        return self.json(f"holdfast export --prefix {folder}")

    def types(self, line, *answers, code=0):
        """Runs it at a terminal, and returns the screen."""
        with Terminal(line, self.folder, self.variables | {"NO_COLOR": "1"}) as terminal:
            for prompt, answer in answers:
                terminal.answer(prompt, answer)
            return terminal.finish(code).replace("\r", "")

    def works(self, task, line, *answers, code=0):
        self.guesses.setdefault(task, True)
        return self.types(line, *answers, code=code)

    def is_advised(self, task, line, code=USAGE, **placeholders):
        """The commands that the answer prints."""
        self.guesses[task] = False
        screen = self.types(line, code=code)
        assert TYPED_VALUE not in screen
        commands = re.findall(r"`(holdfast [^`]+)`", screen)
        assert commands, screen
        return [re.sub(r"[A-Z]+", lambda word: placeholders.get(word[0], word[0]), command) for command in commands]


@pytest.fixture
def people(tmp_path):
    with Cluster(1, home=tmp_path) as cluster:
        cluster.run("policy", "init")
        for name, policy in [("devi", "developer"), ("ada", "administrator")]:
            cluster.run("user", "create", name, "--policy", policy, "--password-file", "-", stdin=PASSWORD)
        guesses = {}
        dev, admin = (Workstation(cluster, name, guesses) for name in ("devi", "ada"))
        admin.sh(f"holdfast login {admin.url} --user ada --ca-file ca.pem --password-file -", stdin=PASSWORD)
        admin.sh("holdfast put development:payroll/KEY --generate 32; holdfast put production:billing/stripe --generate 32")
        yield dev, admin


def test_a_first_guess_works_or_prints_the_command_that_does(people):
    dev, admin = people
    log_in(dev)
    set_up_the_project(dev)
    write_and_read(dev)
    compare_and_copy(dev, admin)
    rename_and_undo(dev)
    export_and_run(dev)
    administer(admin)
    search(dev)
    assert "complete" in dev.works(30, "holdfast completion bash")
    dev.works(30, "holdfast logout")
    dev.sh("holdfast whoami", UNAUTHENTICATED)

    assert sorted(dev.guesses) == list(range(1, 31))
    assert sum(dev.guesses.values()) >= 24
    records = admin.json("holdfast audit query --actor devi --limit 10000")["records"]
    assert records
    assert TYPED_VALUE not in json.dumps(records)
    assert not [record for record in records if record["outcome"] in ("denied", "violation")]


def entering(value):
    return ("value:", value), ("value again:", value)


def log_in(dev):
    (login,) = dev.is_advised(1, f"holdfast login {dev.url}", UNAVAILABLE)
    dev.types(login, ("user name:", "devi"), ("password of devi:", PASSWORD), ("authenticator code", ""))
    assert re.search(r"policies +developer\n", dev.works(2, "holdfast whoami"))
    assert "staging" in dev.works(3, "holdfast env list")


def set_up_the_project(dev):
    advice = dev.is_advised(4, "holdfast init", 0, FOLDER="shop")
    dev.types(next(command for command in advice if command.startswith("holdfast init")))
    (dev.folder / ".env").write_text("".join(f"{name}={value}\n" for name, value in DOTENV.items()))
    dev.works(5, "holdfast import .env")
    assert dev.values() == DOTENV
    listing = dev.works(6, "holdfast ls")
    assert "DATABASE_URL" in listing
    assert "payroll" not in listing
    for folder in (".", "src"):
        assert dev.works(7, f"cd {folder}; holdfast run -- printenv PORT") == "8080\n"


def write_and_read(dev):
    put = dev.is_advised(8, f"holdfast put NAME={TYPED_VALUE}")[0]
    dev.types(put, *entering("name"))
    dev.works(9, "holdfast put shop/TOKEN", *entering("token"))
    (dev.folder / "key.pem").write_text("one\ntwo\n")
    dev.works(10, "holdfast put shop/TLS_KEY < key.pem")
    assert dev.works(11, "holdfast get DATABASE_URL | cat") == DOTENV["DATABASE_URL"]
    dev.works(12, "EDITOR='sed -i s/first/second/' holdfast edit shop/")
    assert dev.values() == DOTENV | {"NAME": "name", "TOKEN": "token", "TLS_KEY": "one\ntwo\n", "X": "second"}


def compare_and_copy(dev, admin):
    assert re.search(r"PORT +only in development", dev.works(13, "holdfast diff development staging"))
    shown = dev.works(14, "holdfast diff .env")
    assert re.search(r"X +value changed\n4 different, 4 equal", shown)
    assert "second" not in shown
    # Staging requires an approval, which these commands request.
    for task, line, copied in [
        (15, "holdfast cp shop/X --to staging", {"X": "second"}),
        (16, "holdfast cp -r shop/ shop/ --to-env staging", dev.values()),
    ]:
        admin.sh(re.findall(r"holdfast promote approve \d+", dev.works(task, line, code=CONFLICT))[0])
        dev.works(task, line)
        assert dev.values("staging:shop/") == copied


def rename_and_undo(dev):
    expected = {"B" if name == "A" else name: value for name, value in dev.values().items()}
    dev.works(17, "holdfast mv shop/A shop/B")
    assert ".holdfast.toml" in dev.works(18, "holdfast mv shop/ store/")
    assert dev.values("store/") == expected
    dev.sh("holdfast mv store/ shop/")
    assert "v2" in dev.works(21, "holdfast history shop/X")
    assert "value changed" in dev.works(21, "holdfast diff shop/X@1 shop/X@2")
    dev.works(22, "holdfast rollback shop/X")
    dev.works(23, "holdfast rm shop/X")
    assert "X" not in dev.values()
    dev.works(23, "holdfast undelete shop/X")
    assert dev.values() == expected | {"X": "first"}


def export_and_run(dev):
    # Docker's env files cannot hold a line break.
    dev.sh("holdfast rm shop/TLS_KEY")
    dev.works(24, "holdfast export --format docker > docker.env")
    assert dict(line.split("=", 1) for line in (dev.folder / "docker.env").read_text().splitlines()) == dev.values()
    dev.works(25, "holdfast export --format json > shop.json")
    assert json.loads((dev.folder / "shop.json").read_text()) == dev.values()
    assert dev.works(28, "PORT=9 holdfast run --preserve-env -- printenv PORT X") == "9\nfirst\n"
    dev.works(29, "holdfast put shop/X --note 'for the checkout'", *entering("third"))
    assert dev.json("holdfast history shop/X")["secret"]["description"] == "for the checkout"
    dev.sh("holdfast session start; test $(holdfast run -- printenv X) = third; holdfast session end")


def administer(admin):
    admin.works(26, "holdfast env create pr-12 --from development")
    assert admin.values("pr-12:shop/") == admin.values("development:shop/")
    admin.works(26, "holdfast env delete pr-12", ("Type yes", "y"))
    admin.sh("holdfast env get pr-12", NOT_FOUND)
    placeholders = {"NAME": "ci", "ENVIRONMENT": "development", "FOLDER": "shop"}
    policy, token = admin.is_advised(27, "holdfast token create ci --read shop/", **placeholders)
    admin.sh(f"{policy}; {token} --out ci.token")
    assert admin.sh("holdfast get development:shop/PORT --token-file ci.token") == "8080"
    admin.sh("holdfast get development:payroll/KEY --token-file ci.token", DENIED)


def search(dev):
    found = dev.works(19, "holdfast search stripe")
    for path in ("\nshop/STRIPE_KEY", "staging:shop/STRIPE_KEY", "production:billing/stripe"):
        assert path in found
    assert "staging" not in dev.types("holdfast search stripe -e development") + dev.sh("holdfast search stripe 2>&1")
    value = dev.sh("holdfast put shop/SESSION_KEY --generate 40 -q; holdfast get shop/SESSION_KEY")
    (scan,) = dev.is_advised(20, f"holdfast search --value {TYPED_VALUE}")
    assert "shop/SESSION_KEY" in dev.sh(scan, SECRETS_FOUND, stdin=value)
