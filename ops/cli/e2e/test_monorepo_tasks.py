"""Thirty tasks of a developer's first month in a monorepo, each typed as a newcomer guesses it.

A task passes if the guess works, or if following its message does. Commands, file names and syntax are taken from that message,
and only their placeholders are filled in. The developer has the unedited starter policy. The tasks build on each other.
"""

import json
import random
import re
import shlex
import shutil
import string
import sys

from harness import REPOSITORY, Case, shared_cluster
from testkit.company import PASSWORD

PASSING_MIN = 28
# By number, the tasks that are known to fail, and why.
KNOWN_FAILURES = {24: "only an administrator may create an environment"}
SECRETS_FOUND = 11
STRIPE_KEY = "sk_live_" + "".join(random.Random(1).choices(string.ascii_letters + string.digits, k=24))
SHARED = {"DB_HOST": "db.internal", "DB_PASSWORD": "shared-password", "LOG_LEVEL": "info", "STRIPE_KEY": STRIPE_KEY}
API = {"PORT": "3000", "NPM_TOKEN": "for-the-build", "TLS_KEY": "one\ntwo\n"}
DATABASE_URL = "postgres://app:shared-password@db.internal/shop"
PYTHON = shlex.quote(sys.executable)


def prints(text):
    return lambda done: (done.returncode, done.stdout) == (0, text)


def shows(pattern):
    return lambda done: done.returncode == 0 and re.search(pattern, done.stdout)


def fill(text, placeholders):
    """Replaces words in capitals. A list has a value for each occurrence."""
    values = {name: iter([value] * 9 if isinstance(value, str) else value) for name, value in placeholders.items()}
    return re.sub(r"\b[A-Z_]+\b", lambda word: next(values.get(word[0], iter([])), word[0]), text)


class MonorepoTasks(Case):
    def start_cluster(self):
        return shared_cluster("monorepo")

    def setUp(self):
        super().setUp()
        self.require(shutil.which("npm"), "npm is not installed")
        self.sh("holdfast policy init")
        for name in ("ana", "ben"):
            self.sh(f"holdfast user create {name} --policy developer --password-file -", PASSWORD)
        secrets = {"shared": SHARED, "api": API, "web": {"PORT": "8080"}}
        secrets = {f"shop/{folder}/{name}": value for folder, values in secrets.items() for name, value in values.items()}
        self.sh("holdfast import - --format json", json.dumps(secrets))
        self.sh("holdfast login ben --password-file - --out ben.token", PASSWORD)
        self.ben = f"holdfast --token-file {self.home}/ben.token"
        del self.variables["HOLDFAST_CONFIG"], self.variables["HOLDFAST_ENV"]
        self.variables["PYTHONPATH"] = str(REPOSITORY / "proto/python/src")
        self.sh(
            f"holdfast login {self.cluster.addresses[0]} --ca-file {self.cluster.ca_file} --user ana --password-file -", PASSWORD
        )
        self.sh("git init --quiet shop && mkdir shop/api shop/web")
        self.home /= "shop/api"

    def test_a_first_guess_works_or_its_message_leads_to_what_does(self):
        tasks = [getattr(self, name) for name in sorted(dir(self)) if name.startswith("task_")]
        self.assertEqual(len(tasks), 30)
        failures = {}
        for number, task in enumerate(tasks, 1):
            try:
                task()
            except AssertionError as error:
                failures[number] = f"{task.__name__}: {error}"
        report = "\n\n".join([f"{30 - len(failures)} of 30 tasks pass. These do not:", *failures.values()])
        print(report)
        self.assertGreaterEqual(30 - len(failures), PASSING_MIN, report)
        self.assertEqual(sorted(failures), sorted(KNOWN_FAILURES), report)

    def guess(self, line, is_done, **placeholders):
        """Runs the guess, and then the commands in its message, until one has done the task. Returns that result."""
        attempts = [self.attempt(line)]
        commands = iter(re.findall(r"`(holdfast [^`]+)`", attempts[0].stderr))
        while not is_done(attempts[-1]):
            command = next(commands, None)
            self.assertTrue(command, "".join(f"\n$ {done.args[-1]}\n{done.stdout}{done.stderr}" for done in attempts))
            attempts.append(self.attempt(fill(command, placeholders)))
        return attempts[-1]

    def advice(self, line, pattern, stdin=""):
        """What the message of the guess says in the groups of this pattern."""
        message = self.attempt(line, stdin).stderr
        found = re.search(pattern, message, re.DOTALL)
        self.assertTrue(found, f"\n$ {line}\n{message}")
        return found

    def add_line(self, file, line, section=""):
        text = self.read(file)
        self.write(file, f"{text}{'' if section in text else section}\n{line}\n")

    def gives(self, **values):
        """A check that `run` gives these variables."""
        is_done = prints("".join(f"{value}\n" for value in values.values()))
        return lambda _=None: is_done(self.attempt(f"holdfast run -- printenv {' '.join(values)}"))

    def token_can(self, command, cannot):
        """A check that a token was printed which allows only the first command."""

        def is_done(done):
            token = re.search(r"hf_\S+", done.stdout)
            codes = [self.attempt(line, HOLDFAST_TOKEN=token[0]).returncode for line in (command, cannot)] if token else []
            return codes == [0, 4]

        return is_done

    def task_01_set_up_a_service(self):
        self.guess("holdfast init shop/api", self.gives(PORT="3000"))

    def task_02_use_shared_and_own_secrets(self):
        self.guess(
            "holdfast run --prefix shop/shared/ --prefix shop/api/ -- printenv DB_HOST PORT", prints("db.internal\n3000\n")
        )

    def task_03_make_that_permanent(self):
        is_done = self.gives(DB_HOST="db.internal", PORT="3000")
        self.guess("holdfast init shop/shared shop/api", is_done, FOLDER="shop/api", OTHER_FOLDER="shop/shared")

    def task_04_override_a_shared_value(self):
        self.guess("printf debug | holdfast put shop/api/LOG_LEVEL", self.gives(LOG_LEVEL="debug"))

    def task_05_compose_a_url(self):
        value = "postgres://app:${DB_PASSWORD}@${DB_HOST}/shop"
        section, file = self.advice("holdfast put DATABASE_URL", r"(\[\w+\]).*?(\.holdfast\.toml)", value).groups()
        self.add_line(file, f'DATABASE_URL = "{value}"', section)
        self.assertTrue(self.gives(DATABASE_URL=DATABASE_URL)())

    def task_06_give_a_shared_key_another_name(self):
        pattern = r'(\w+ = "\S+").*?(\[\w+\]).*?(\.holdfast\.toml)'
        line, section, file = self.advice("holdfast link shop/shared/DB_PASSWORD PGPASSWORD", pattern).groups()
        self.add_line(file, fill(line, {"NAME": "PGPASSWORD", "OTHER_NAME": "DB_PASSWORD"}), section)
        self.assertTrue(self.gives(PGPASSWORD="shared-password")())

    def task_07_override_a_value_for_oneself(self):
        line, file = self.advice("holdfast put --personal PORT", r"(NAME=value) in (\S+env)", "3001").groups()
        self.add_line(file, line.replace("NAME", "PORT").replace("value", "3001"))
        is_overridden = self.gives(PORT="3001")()
        is_ignored = self.attempt(f"git check-ignore {file}").returncode == 0
        self.sh(f"rm {file}")
        self.assertEqual((is_overridden, is_ignored), (True, True))

    def task_08_run_the_script_of_a_workspace(self):
        self.write("../package.json", json.dumps({"workspaces": ["api"]}))
        self.write("package.json", json.dumps({"name": "api", "scripts": {"dev": "holdfast run -- printenv PORT"}}))
        self.guess("cd .. && npm --silent --offline --no-update-notifier -w api run dev", prints("3000\n"))

    def task_09_run_a_line_of_shell(self):
        self.guess("holdfast run --command 'echo $PORT'", prints("3000\n"), COMMAND="echo $PORT")

    def task_10_restart_on_a_change(self):
        watcher = self.spawn("holdfast run --watch -- sh -c 'echo level $LOG_LEVEL; exec sleep 600'")
        self.expect("log", "level debug")
        self.sh("holdfast put LOG_LEVEL", "trace")
        self.expect("log", "level trace")
        watcher.terminate()

    def task_11_read_in_python(self):
        def program(call):
            return f"{PYTHON} -c {shlex.quote(f'import holdfast; print(holdfast.Client().{call})')}"

        call = self.advice(program('get("PORT").reveal()'), r"Error: .*?(variable\([^)]+\))")[1]
        self.guess(program(fill(call, {"NAME": "PORT"}) + ".reveal()"), prints("3000\n"))

    def task_12_load_all_in_python(self):
        program = 'import holdfast, os; holdfast.load_env(); print(os.environ["DATABASE_URL"])'
        self.guess(f"{PYTHON} -c '{program}'", prints(DATABASE_URL + "\n"))

    def task_13_commit_references(self):
        line = "holdfast run --env-file .env.tpl -- printenv PAYMENT_KEY"
        self.write(".env.tpl", "PAYMENT_KEY=holdfast://shop/shared/STRIPE_KEY\n")
        reference = self.advice(line, r"next: .*?(holdfast://[\w/]+)")[1]
        self.write(".env.tpl", f"PAYMENT_KEY={reference}\n")
        self.guess(line, prints(STRIPE_KEY + "\n"))

    def task_14_render_a_file(self):
        line = "holdfast inject -i config.tpl -o config.ini"
        self.write("config.tpl", "url = " + fill(self.advice(line, r"\{\{.*?\}\}")[0], {"NAME": "DATABASE_URL"}))
        self.guess(line, lambda _: self.read("config.ini").strip() == f"url = {DATABASE_URL}", FILE=["config.tpl", "config.ini"])

    def task_15_give_compose_an_env_file_for_each_service(self):
        self.sh("cd ../web && holdfast init shop/web --shared shop/shared")
        for service, port in {"api": 3000, "web": 8080}.items():
            self.guess(f"cd ../{service} && holdfast export", shows(rf"(?s)DB_HOST=\W?db.internal.*\nPORT=\W?{port}"))

    def task_16_give_a_build_one_secret(self):
        line = "holdfast run --only NPM_TOKEN -- sh -c 'echo $NPM_TOKEN$PORT$DATABASE_URL'"
        self.guess(line, prints("for-the-build\n"))

    def task_17_create_a_read_only_token_for_a_container(self):
        self.guess("holdfast token create --read-only", self.token_can("holdfast run -- true", "holdfast put NEW --generate 32"))

    def task_18_show_a_coding_tool_only_names(self):
        self.guess("holdfast mcp", self.token_can("holdfast ls", "holdfast get PORT"))

    def task_19_mask_the_output_of_tests(self):
        self.guess("holdfast run --mask -- printenv DATABASE_URL", shows(r"^(?!.*shared-password).*\*\*\*"))

    def task_20_look_for_leaks(self):
        self.sh("holdfast export --out leaked.txt")
        self.guess("holdfast scan", lambda done: done.returncode == SECRETS_FOUND and "leaked.txt" in done.stdout)

    def task_21_see_who_changed_a_shared_key(self):
        self.sh(f"{self.ben} put shop/shared/STRIPE_KEY --generate 32")
        self.guess("holdfast history STRIPE_KEY", shows(r"v2 .* ben "))

    def task_22_see_who_changed_what_since_yesterday(self):
        self.sh(f"{self.ben} rm shop/api/NPM_TOKEN --yes")
        self.guess("holdfast log", shows(r"(?m)^(?=.*\bben\b)(?=.*delete).*NPM_TOKEN"), NAME="PORT", FOLDER="shop")

    def task_23_write_an_example_file(self):
        def is_done(done):
            text = done.stdout + self.read(".env.example")
            return all(f"{name}=\n" in text for name in ("DATABASE_URL", "DB_HOST", "PORT"))

        self.guess("holdfast export --keys-only", is_done)

    def task_24_keep_settings_for_a_branch(self):
        def is_done(_):
            return prints("3000\n")(self.attempt("holdfast run -e checkout -- printenv PORT"))

        self.guess("holdfast env clone development checkout", is_done, NAME="checkout", ENVIRONMENT="development")

    def task_25_work_offline(self):
        line = "holdfast run --offline -- printenv DATABASE_URL"
        self.guess(line, lambda _: prints(DATABASE_URL + "\n")(self.attempt(line)))
        self.sh("holdfast session end")

    def task_26_load_the_variables_into_a_shell_as_direnv_does(self):
        def is_done(done):
            return prints(f"{DATABASE_URL}\n")(self.attempt('set -a; eval "$(cat)"; printenv DATABASE_URL', done.stdout))

        self.guess("holdfast export --format shell", is_done)

    def task_27_share_a_value_once(self):
        line = "holdfast share DB_PASSWORD"
        unwrap = self.advice(line, r"recipient.*?`holdfast ([^`]+)`")[1]

        def is_done(done):
            first, second = (self.attempt(f"{self.ben} {unwrap}", done.stdout) for _ in range(2))
            return "shared-password" in first.stdout and second.returncode != 0

        self.guess(line, is_done, PATH="DB_PASSWORD")

    def task_28_give_a_program_a_key_file(self):
        self.guess("holdfast run --file TLS_KEY -- sh -c 'cat $TLS_KEY'", prints(API["TLS_KEY"]))

    def task_29_require_a_variable(self):
        def is_done(_):
            done = self.attempt("holdfast run -- echo started")
            return (done.returncode, done.stdout) == (3, "") and "SENTRY_DSN" in done.stderr

        self.guess("holdfast run --require SENTRY_DSN -- true", is_done, NAME="SENTRY_DSN")
        self.sh("holdfast put SENTRY_DSN", "dsn")
        self.assertTrue(self.gives(SENTRY_DSN="dsn", DATABASE_URL=DATABASE_URL)())

    def task_30_read_several_values_as_json(self):
        option = self.advice("holdfast get PORT DB_HOST --json", r"`(-[^`]+)`")[1]
        self.guess(f"holdfast get PORT DB_HOST {option}", shows(r'(?s)^\{.*"3000".*"db.internal"'))
