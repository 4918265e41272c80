"""Every command resolves a path in the same way, and sends no value as one."""

import json
import os
import re
from concurrent.futures import ThreadPoolExecutor

from harness import Case, shared_cluster

# What a command needs besides the argument under test, which replaces {} or is appended.
REQUIRED = {
    "change rule delete": "--propose",
    "connection put": "c --kind redis --address 127.0.0.1:1",
    "copy FROM": "{} a",
    "copy TO": "a",
    "diff FROM": "{} a",
    "diff TO": "a",
    "exposure sign-off": "--reason r",
    "import": "a.env",
    "pipeline put": "p --issuer github --repository-id 1 --bound-claim ref=main",
    "policy explain": "read development",
    "policy test": "read development",
    "promote plan": "--from development --to staging",
    "rotate schedule create --ca": "a --every 9d --generate tls",
    "rotate schedule create": "--every 9d",
    "proxy put": "p --url https://api.vendor.test --allow 'GET /*'",
    "route put": "r --to s",
    "route resolve": "--keep ours",
    "run": "{} -- true",
    "scan": "--own a.env",
    "secret move FROM": "{} a",
    "secret move TO": "a",
    "secret rollback": "{} 1",
    "snapshot restore": "--at 1h",
    "store put": "s --kind vault --endpoint https://127.0.0.1:1",
}
# Local files, mounts, versions and other names. `pipeline deploy` needs a CI job's identity.
EXEMPT = re.compile(
    r"(cluster|drill|entity|group|install|lease|login|man|operator|transit|unwrap|user|wrap|pipeline deploy) .*"
    r"|.* --(optional|mount|auth-mount|oauth-scope)|scan PATH|sso setup --scope|(secret )?put SOURCE|secret diff (FROM|TO)"
)
ARGUMENT = re.compile(r"^\.TP\n(?:(?:-\w, )?(--[\w-]+) )?[<\[](PATH|FOLDER|PREFIX|FROM|TO|SCOPE|SOURCE)\b", re.MULTILINE)


class Paths(Case):
    def start_cluster(self):
        return shared_cluster("paths")

    def on_terminal(self, line):
        """The line with a terminal as its standard input, at which nothing is typed."""
        ends = os.openpty()
        for end in ends:
            self.addCleanup(os.close, end)
        return f"{line} < {os.ttyname(ends[1])}"

    def lines_with(self, text):
        """A command line for each argument in the command tree that takes a path."""
        self.sh("holdfast man .")
        for page in self.home.glob("holdfast-*.1"):
            manual = page.read_text().replace("\\-", "-")
            command = re.search(r"SYNOPSIS\n\\fBholdfast ([^\\]+)", manual)[1]
            command = command.replace("secret copy", "copy").replace("schedule update", "schedule create")
            for flag, name in ARGUMENT.findall(re.sub(r"\\f.", "", manual)):
                key = f"{command} {flag or name}"
                if not EXEMPT.fullmatch(key):
                    rest = REQUIRED.get(key, REQUIRED.get(command, "name" if command.endswith(" update") else ""))
                    yield f"holdfast {command} " + (rest if "{}" in rest else rest + " {}").format(f"{flag} {text}")

    def test_no_command_with_a_path_argument_bypasses_the_resolver(self):
        self.write("a.env", "A=1")
        lines = sorted(set(self.lines_with("URL=redis://hunter2")))
        with ThreadPoolExecutor(2) as pool:
            errors = {line: done.stderr for line, done in zip(lines, pool.map(self.attempt, lines), strict=True)}
        self.assertGreater(len(lines), 60)
        wrong = {line: said for line, said in errors.items() if "looks like a value" not in said or "hunter2" in said}
        self.assertFalse(wrong)

    def test_a_value_that_is_a_valid_path_is_neither_sent_nor_repeated(self):
        self.put("a", "1")
        writes = ["put {}", "set {}", "add {}", "edit {}", "secrets create --name {}", "cp $APP/a {}"]
        writes += map(self.on_terminal, ["put {}", "put staging:/{}/x", "put key=hunter2", "put hunter2/x=="])
        for code, lines in [(2, writes), (3, ["get {}", "get {}/x", "rm {}"])]:
            for line in lines:
                done = self.fails(code, "holdfast put NAME", "holdfast " + line.format("$APP/KEY=hunter2"), EDITOR="false")
                self.assertNotIn("hunter2", done.stdout + done.stderr)
        self.assertNotIn("=hunter2", self.sh("holdfast audit query --limit 100 -o json", HOLDFAST_ENV=""))

    def test_a_token_is_not_sent_unless_it_is_an_existing_path(self):
        random = "4eC39HqLyjWD" * 3
        lines = [(2, self.on_terminal("put $APP/sk_live_{}")), (2, "put ghp_{} <<< 1"), (3, "get ghp_{}"), (3, "rm key=ghp_{}")]
        for code, line in lines:
            self.assertNotIn(random, self.fails(code, "looks like a value", "holdfast " + line.format(random)).stderr)
        self.assertNotIn(random, self.sh("holdfast audit query --limit 100 -o json", HOLDFAST_ENV=""))
        for path in [f"$APP/ghp_{random[::-1]}", "sk_live_key", "npm_publishToken2024"]:
            self.assertEqual(self.sh(f"exec 2>&1; printf 1 | holdfast put {path} -q; holdfast get {path}"), "1")

    def test_paths_with_an_equal_sign_or_a_colon_keep_working(self):
        for path in ["$APP/ZONE=eu", "$APP/CN=web", "urn:$APP", "Logging:$APP", "products:$APP"]:
            self.assertEqual(self.sh(f"exec 2>&1; printf 1 | holdfast put {path} > /dev/null; holdfast get {path}"), "1")
        self.sh("holdfast cp $APP/CN=web $APP/CN=api && holdfast edit $APP/CN=api", EDITOR="true")
        self.sh("holdfast cp $APP/ZONE=eu $APP/ZONE=us && holdfast mv $APP/ZONE=us $APP/k/ZONE=ap")
        self.assertEqual(self.sh("holdfast cp -r $APP/k $APP/TIER=web > /dev/null; holdfast get $APP/TIER=web/ZONE=ap"), "1")
        for target in ["KEY=hunter2", "ZONE=ghp_" + "x" * 36]:
            self.fails(2, "looks like a value", f"holdfast cp $APP/ZONE=eu $APP/{target}")
        self.sh("printf 1 | holdfast put $APP/YQ== && holdfast edit $APP/YQ==", EDITOR="true")
        self.sh("holdfast get $APP/ZONE=eu@v1 && holdfast rm $APP/ZONE=eu && holdfast undelete $APP/ZONE=eu")
        self.assertEqual(self.sh("holdfast get $APP/ZONE=eu", HOLDFAST_TOKEN=self.token("development:*:read")), "1")

    def test_a_mistyped_environment_creates_nothing_but_an_existing_path_works(self):
        self.write("a.env", "A=1")
        self.sh("holdfast put /prod:$APP/old @a.env")
        lines = ["put Production:$APP/a @a.env", "put prd:$APP/a @a.env", "import a.env --prefix prd:$APP/a", "edit PROD:$APP/a"]
        for line in lines:
            self.fails(3, f"did you mean production:{self.app}/a?", f"holdfast {line}", EDITOR="false")
        for variables in [{}, {"HOLDFAST_TOKEN": self.token("development:*:read,create,update")}]:
            self.fails(3, "did you mean production:", "holdfast put prod:x$APP/new @a.env", **variables)
            self.assertEqual(self.sh("printf 2 | holdfast put prod:$APP/old -q; holdfast get prod:$APP/old", **variables), "2")
        token = self.token("development:*:read")
        self.assertIn("not in production", self.sh("holdfast put prod:$APP/more @a.env 2>&1"))
        rule = {"environment": "development", "path": f"prod:{self.app}/*", "capabilities": ["read", "list"]}
        self.write("policy.json", json.dumps({"rules": [rule]}))
        self.sh("holdfast policy put $APP policy.json")
        self.assertIn("old", self.sh("holdfast export --prefix prod:$APP/ -o json", HOLDFAST_TOKEN=token))

    def test_in_a_project_commands_mean_its_folder(self):
        self.write(".env", "A=1")
        self.write("local.env", "A=9")
        self.fails(0, "`holdfast init FOLDER`", "holdfast init")
        self.sh(
            """set -e; holdfast init $APP; holdfast import .env; printf 2 | holdfast put B --note why
            printf 3 | holdfast put ./db/c; printf 4 | holdfast put $APP/B; printf 5 | holdfast put staging:A
            holdfast rollback B 1; holdfast cp B C; holdfast mv C D; holdfast rm D; holdfast undelete D"""
        )
        self.fails(0, f"write a path below {self.app}/", "printf 6 | holdfast put $APP-other/E")
        self.assertEqual(self.json("holdfast export"), {"A": "1", "B": "2", "D": "2", "DB_C": "3"})
        self.assertEqual(self.json("holdfast export --prefix $APP-other"), {"E": "6"})
        self.assertEqual(self.json("holdfast history B")["secret"]["description"], "why")
        self.assertEqual(self.sh("for p in A $APP-other/E staging:$APP/A; do holdfast get $p 2>&1; done"), "165")
        self.assertEqual(self.sh("holdfast run --env-file local.env -- printenv A DB_C 2>&1"), "9\n3\n")
        for line in ["ls", "edit", "diff development staging"]:
            self.assertNotIn("-other", self.sh(f"holdfast {line}", EDITOR="cat"))
        self.assertIn(f"{self.app}-other", self.sh("holdfast ls /"))
        self.fails(2, "a version cannot be changed", "holdfast edit B@v1", EDITOR="true")
        self.fails(2, "unset variable", "holdfast rm -rf ''")

    def test_an_invalid_project_file_does_not_move_a_name_to_the_top_level(self):
        for text in ['folder = "a"', 'version = 2\nfolder = "a', 'version = 2\nfolder = "production:a"']:
            self.write(".holdfast.toml", f'environment = "development"\n{text}\n')
            self.fails(2, ".holdfast.toml", "holdfast put KEY --generate 32")

    def test_in_a_project_without_a_folder_a_name_is_at_the_top_level(self):
        self.write("local.env", "A=9")
        self.sh("holdfast init --shared $APP/")
        self.fails(0, "outside the folders of .holdfast.toml", "holdfast put $APP-top @local.env")
        self.assertEqual(self.sh("holdfast get /$APP-top"), "A=9")
        self.assertEqual(self.attempt("holdfast put $APP/a @local.env").stderr, "")
