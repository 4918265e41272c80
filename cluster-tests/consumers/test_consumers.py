"""Real programs get the same values from one project, whatever characters those contain."""

import json
import shlex
import shutil
import sys
from urllib.parse import quote, unquote, urlsplit

from harness import REPOSITORY, Case
from testkit import Guide

PASSWORD = "p@ss:w/rd?#%41+ $$ ${HOME} 'ö\\"
SHARED = {"db-password": PASSWORD, "db-host": "hidden by the override", "QUOTES": "hidden by the folder", "EMPTY": ""}
OWN = {
    "quotes": 'it\'s "x" `id` $(id) \\n \\$z !! \\',
    "lines": " one\r\n\ttwo # three\n\n",
    "unicode": "Köln € 🔑",
    "looks.typed": "007",
    "mail": {"user": "a=b;c", "port": 25},
}
PROJECT = """version = 3
environment = "development"
folder = "$APP/api/"
shared = ["$APP/shared/"]

[variables]
DATABASE_URL = "postgres://app:${DB_PASSWORD|url}@${DB_HOST}/shop"
PRICE = "$$5 for ${UNICODE}"
"""
EXPECTED = {
    "DATABASE_URL": f"postgres://app:{quote(PASSWORD, safe='')}@localhost/shop",
    "DB_HOST": "localhost",
    "DB_PASSWORD": PASSWORD,
    "EMPTY": "",
    "LINES": OWN["lines"],
    "LOOKS_TYPED": "007",
    "MAIL": '{"port":25,"user":"a=b;c"}',
    "MAIL_PORT": "25",
    "MAIL_USER": "a=b;c",
    "PRICE": "$5 for Köln € 🔑",
    "QUOTES": OWN["quotes"],
    "UNICODE": OWN["unicode"],
}
PYTHON = shlex.quote(sys.executable)
PRINT_VARIABLES = f"{PYTHON} -c 'import json, os; print(json.dumps(dict(os.environ)))'"


class ProjectCase(Case):
    def setUp(self):
        super().setUp()
        for folder, secrets in {"shared": SHARED, "api": OWN}.items():
            self.sh(f"holdfast import - --format json --prefix $APP/{folder} --literal", json.dumps(secrets))
        self.write(".holdfast.toml", PROJECT)
        self.write(".holdfast.local.env", "DB_HOST=localhost\n")
        del self.variables["HOLDFAST_ENV"]

    def assert_prints_the_variables(self, line, **variables):
        found = json.loads(self.sh(line, **variables))
        self.assertEqual({name: found.get(name) for name in EXPECTED}, EXPECTED, line)
        return found


class Runtimes(ProjectCase):
    def test_node(self):
        self.require(shutil.which("node"), "Node.js is not installed")
        script = "const password = decodeURIComponent(new URL(process.env.DATABASE_URL).password)"
        script += "; console.log(JSON.stringify({ ...process.env, password }))"
        self.assertEqual(self.assert_prints_the_variables(f"holdfast run -- node -e '{script}'")["password"], PASSWORD)
        self.assert_prints_the_variables("holdfast export --out env.json && node -p 'JSON.stringify(require(\"./env.json\"))'")

    def test_python(self):
        found = self.assert_prints_the_variables(f"holdfast run -- {PRINT_VARIABLES}")
        self.assertEqual(unquote(urlsplit(found["DATABASE_URL"]).password), PASSWORD)
        loads = PRINT_VARIABLES.replace("os;", "os, holdfast; holdfast.load_env();")
        self.assert_prints_the_variables(loads, PYTHONPATH=str(REPOSITORY / "proto/python/src"))

    def test_a_shell(self):
        self.assert_prints_the_variables(f'set -a; eval "$(holdfast export --format dotenv)"; {PRINT_VARIABLES}')


class Tools(ProjectCase):
    """These need the programs of the phase `consumers`."""

    def compose(self, service, line):
        """`config` resolves the files as `up` does, and needs no Docker engine. It prints each `$` twice."""
        self.write("compose.yaml", json.dumps({"name": "shop", "services": {"web": {"image": "example/shop", **service}}}))
        resolved = self.sh(f"{line} docker-compose config --format json", DOCKER_HOST=f"unix://{self.home}/none")
        return json.loads(resolved.replace("$$", "$"))["services"]["web"]["environment"]

    def test_compose_under_run(self):
        for environment in list(EXPECTED), {name: f"${{{name}}}" for name in EXPECTED}:
            self.assertEqual(self.compose({"environment": environment}, "holdfast run --"), EXPECTED)

    def test_compose_with_an_env_file(self):
        self.assertEqual(self.compose({"env_file": "api.env"}, "holdfast export --format compose --out api.env &&"), EXPECTED)

    def test_direnv_as_the_guide_sets_it_up(self):
        self.write(".envrc", Guide("use/run.md").blocks("Load the variables with direnv", "bash")[0])
        self.assert_prints_the_variables(f'direnv allow && eval "$(direnv export bash)" && {PRINT_VARIABLES}')

    def test_direnv_with_an_export(self):
        self.write(".envrc", 'set -a; eval "$(holdfast export --format dotenv)"')
        self.assert_prints_the_variables(f"direnv allow && direnv exec . {PRINT_VARIABLES}")
