"""In a project, the everyday commands mean its variables."""

import json

from command_support import parse_table
from harness import Case


class ProjectCase(Case):
    def setUp(self):
        super().setUp()
        self.variables["HOLDFAST_ENV"] = ""
        self.shared, self.own = f"{self.app}/shared/", f"{self.app}/api/"
        secrets = '{"shared/db/password": "pw", "shared/LEVEL": "info", "api/LEVEL": "debug", "api/session-key": "old"}'
        self.sh("holdfast import - --format json -e development --prefix $APP", secrets)

    def append(self, text):
        self.write(".holdfast.toml", self.read(".holdfast.toml") + text)


class Init(ProjectCase):
    def test_options_convert_and_extend_the_file_and_keep_its_comments(self):
        self.sh("git init --quiet . && mkdir below && printf target > .gitignore")
        self.write(
            ".holdfast.toml", '# ours\nenvironment = "development"\nprefixes = [\n  "$APP/shared", # team\n  "$APP/api"\n]\n'
        )
        self.assertIsNone(self.json("holdfast init --upgrade")["folder"])
        self.sh("cd below && holdfast init --require LEVEL,DB_PASSWORD && holdfast init --require LEVEL")
        found = self.json("holdfast init $APP/api --shared $APP/more")
        expected = [3, self.own, [self.shared, f"{self.app}/more/"], ["LEVEL", "DB_PASSWORD"]]
        self.assertEqual([found[key] for key in ("version", "folder", "shared", "required")], expected)
        self.assertRegex(self.read(".holdfast.toml"), r"(?s)^# ours\n.*# team\n")
        self.assertEqual(self.read(".gitignore"), "target\n.holdfast.local.env\n")
        self.assertEqual(self.sh("holdfast run --optional $APP/more -- printenv LEVEL DB_PASSWORD"), "debug\npw\n")

    def test_a_mistake_changes_nothing_and_names_the_command(self):
        self.fails(2, "`holdfast init b --shared a`", "holdfast init a b")
        self.fails(2, "needs a folder", "holdfast init --require A b")
        self.fails(2, "own folder", "holdfast init a --shared a/")
        self.fails(2, "not a folder", "holdfast init a --shared staging:")
        self.assertNotIn("hunter2", self.fails(2, "not a variable name", "holdfast init a --require A=hunter2").stderr)
        self.assertEqual(self.read(".holdfast.toml"), "")
        self.sh("holdfast init a")
        for other in ["b --shared c", "a --shared c -e staging"]:
            self.fails(6, "--overwrite", f"holdfast init {other}")
        self.assertNotIn("shared", self.read(".holdfast.toml"))


class Variables(ProjectCase):
    def setUp(self):
        super().setUp()
        self.sh("holdfast init $APP/api --shared $APP/shared")
        self.append('[variables]\nURL = "db://${DB_PASSWORD}"\n')

    def test_ls_and_get_find_a_variable_in_every_source(self):
        self.put("api/login", {"user": "ana"})
        self.write(".holdfast.local.env", "LEVEL=trace\n")
        rows = {row["VARIABLE"]: (row["SOURCE"], row["HIDES"]) for row in parse_table(self.sh("holdfast ls"))}
        self.assertEqual(rows["LEVEL"], (".holdfast.local.env", f"{self.own}LEVEL, {self.shared}LEVEL"))
        self.assertEqual((rows["DB_PASSWORD"][0], rows["URL"][0]), (f"{self.shared}db/password", "[variables], from DB_PASSWORD"))
        self.assertEqual([row["name"] for row in self.json("holdfast ls session-key")["variables"]], ["SESSION_KEY"])
        self.assertEqual(len(self.json("holdfast ls .")["entries"]), 3)
        names = "LEVEL ./LEVEL URL DB_PASSWORD DB_PASSWORD@v1 LOGIN_USER"
        self.assertEqual(
            self.sh(f"for name in {names}; do holdfast get $name; echo; done"), "trace\ndebug\ndb://pw\npw\npw\nana\n"
        )
        self.assertEqual(self.sh('eval "$(holdfast get URL db-password -o env)"; echo $URL $DB_PASSWORD'), "db://pw pw\n")
        self.fails(2, "only a stored secret", "holdfast get URL --version 1")
        self.fails(3, f"{self.own}NONE", "holdfast get NONE")

    def test_a_write_goes_to_the_secret_that_supplies_the_variable(self):
        self.assertIn(f"{self.own}session-key is at v2", self.sh("holdfast put SESSION_KEY", "new"))
        self.sh("holdfast edit SESSION_KEY && holdfast rollback SESSION_KEY 2", EDITOR="sed -i s/new/newer/")
        self.sh("holdfast import - --format json --overwrite", '{"Session.Key": "imported"}')
        self.assertEqual(self.sh("holdfast get ./session-key@v3; holdfast run -- printenv SESSION_KEY"), "newerimported\n")
        self.assertIn(f"{self.own}session-key", self.sh("holdfast rm SESSION_KEY"))
        self.sh("holdfast undelete SESSION_KEY")

    def test_a_name_never_changes_or_hides_a_shared_secret(self):
        for verb in ["put", "edit"]:
            done = self.fails(6, f"`holdfast {verb} {self.shared}db/password`", f"holdfast {verb} DB_PASSWORD <<< x")
            self.assertIn(f"`holdfast {verb} ./DB_PASSWORD`", done.stderr)
        self.put("shared/KEY", "x", "staging")
        self.fails(6, "`holdfast put staging:./KEY`", "holdfast put KEY -e staging <<< x")
        self.fails(6, "[variables]", "holdfast put URL <<< x")
        for command in ["rm DB_PASSWORD", "rollback DB_PASSWORD 1", "secret destroy DB_PASSWORD --yes", "mv DB_PASSWORD X"]:
            self.fails(3, f"by its path: {self.shared}db/password", f"holdfast {command}")
        self.write(".env", "DB_PASSWORD=own\nNEW=1\n")
        self.fails(6, "--prefix ./", "holdfast import .env")
        self.assertIn("1 written, 1 skipped", self.sh("holdfast import .env --skip-existing"))
        self.fails(0, f"hides {self.shared}db/password", "holdfast import .env --prefix ./ --skip-existing")
        self.fails(0, f"DB_PASSWORD now comes from {self.shared}db/password", "holdfast rm DB_PASSWORD")
        self.fails(0, f"{self.own}LEVEL hides {self.shared}LEVEL", "holdfast put -q $APP/shared/LEVEL <<< x")
        self.fails(0, "DB_PASSWORD is missing (used by URL)", "holdfast rm -q $APP/shared/db/password")

    def test_a_write_that_would_stop_run_is_refused(self):
        self.put("api/login", {"user": "ana"})
        self.write("two.json", '{"a-b": "1", "a.b": "2"}')
        lines = ["put ./SESSION_KEY <<< x", "put LOGIN_USER <<< x", "put session key=- <<< x", "import two.json", "edit"]
        for line in lines:
            self.fails(6, "would both be", f"holdfast {line}", EDITOR="sed -i '$aSESSION_KEY: x'")
        self.sh("holdfast put LOGIN_URL <<< x && holdfast edit", EDITOR="sed -i s/session-key/SESSION_KEY/")
        for line in ["undelete session-key", "undelete -r ./", "rollback ./session-key 1"]:
            self.fails(6, "would both be SESSION_KEY", f"holdfast {line}")
        self.sh("cd / && holdfast undelete $APP/api/session-key -e development")
        self.fails(2, "ambiguous", "holdfast get SESSION_KEY")
        self.sh("holdfast rm session-key; holdfast rm session-key; holdfast run -- printenv SESSION_KEY")

    def test_a_copy_or_move_is_checked_before_it_writes(self):
        self.put("other/SESSION_KEY", "x")
        self.put("fields/session", {"key": "x"})
        before = self.sh("holdfast ls -r $APP/")
        lines = ["mv LEVEL SESSION_KEY", "cp LEVEL Session.Key --dry-run", "cp $APP/other/ ./", "mv $APP/fields/session ./"]
        for line in lines:
            self.fails(6, "would both be SESSION_KEY", f"holdfast {line}")
        for verb in ["cp", "mv"]:
            self.fails(6, f"`holdfast {verb} LEVEL ./DB_PASSWORD`", f"holdfast {verb} LEVEL DB_PASSWORD")
        self.fails(0, f"hides {self.shared}db/password", "holdfast cp LEVEL ./DB_PASSWORD --dry-run")
        self.assertEqual(self.sh("holdfast ls -r $APP/"), before)
        self.sh("holdfast mv session-key SESSION_KEY && holdfast cp --overwrite LEVEL $APP/shared/db/password")
        self.fails(0, "DB_PASSWORD is missing", "holdfast mv $APP/shared/db/password $APP/other/password")

    def test_a_rollback_does_not_restore_a_field_that_collides(self):
        self.put("api/login", {"user": "ana"})
        self.sh("holdfast put $APP/api/login - --replace", "text")
        self.put("api/LOGIN_USER", "ben")
        self.fails(6, "would both be LOGIN_USER", "holdfast rollback login")

    def test_a_deleted_own_secret_points_to_the_shared_one(self):
        self.sh("holdfast put ./DB_PASSWORD <<< x && holdfast rm DB_PASSWORD")
        self.fails(3, f"by its path: {self.shared}db/password", "holdfast cp DB_PASSWORD --to staging")
        self.fails(0, f"comes from {self.shared}db/password", "holdfast undelete DB_PASSWORD")

    def test_a_write_to_another_project_needs_confirmation_of_a_collision_there(self):
        self.put("worker/DB_PASSWORD", "x")
        self.fails(2, "same variable name", "holdfast put $APP/worker/db-password <<< x")
        done = self.fails(0, "outside the folders", "holdfast put $APP/worker/db-password --yes <<< x")
        self.assertNotIn(self.own + self.app, done.stderr)

    def test_only_commands_that_need_an_env_file_fail_without_it(self):
        self.write(".holdfast.toml", 'env_files = ["gone.env"]\n' + self.read(".holdfast.toml"))
        for line in ["put NEW <<< x", "get NEW", "history NEW", "cp NEW OTHER", "rm NEW", "ls"]:
            self.assertEqual(self.fails(0, "env_files in .holdfast.toml", f"holdfast {line}").stderr.count("gone.env"), 1)
        for line in ["run -- true", "check", "export"]:
            self.assertIn(".holdfast.local.env", self.fails(2, "env_files in .holdfast.toml", f"holdfast {line}").stderr)
        self.write(".holdfast.local.env", "not a line\n")
        self.fails(0, "ignoring the personal override", "holdfast get LEVEL")

    def test_ls_and_get_consider_a_field_that_hides_a_shared_secret(self):
        self.put("api/db", {"password": "field"})
        for line in ["ls", "ls DB_PASSWORD"]:
            self.fails(0, f"DB_PASSWORD may come from a field of {self.own}db", f"holdfast {line}")
        self.assertEqual(self.sh("holdfast get DB_PASSWORD; holdfast run -- printenv DB_PASSWORD"), "fieldfield\n")

    def test_the_personal_override_hides_no_difference_and_no_problem(self):
        self.sh("holdfast init --require MINE")
        self.append('OTHER = "${PART}"\n')
        self.put("api/LEVEL", "warn", "staging")
        self.write(".holdfast.local.env", "LEVEL=warn\nMINE=1\nPART=1\n")
        self.write(".env", "LEVEL=warn\n")
        for operands in ["development staging", ".env"]:
            done = self.fails(6, "leaves out your .holdfast.local.env", f"holdfast diff {operands} --exit-code -o json")
            found = {row["name"]: row["status"] for row in json.loads(done.stdout)["differences"]}
            self.assertEqual((found["LEVEL"], found.get("MINE")), ("changed", None))
        done = self.fails(3, "2 problems", "holdfast check")
        self.assertIn("without your .holdfast.local.env, MINE is missing", done.stdout)

    def test_check_and_run_agree_on_protected_variables(self):
        def assert_exit_code(code, options=""):
            for line in [f"check {options}", f"run {options} -- true"]:
                self.fails(code, "--allow" if code else "", f"holdfast {line}")

        self.put("api/PYTHONPATH", "lib")
        assert_exit_code(0)
        self.sh("holdfast init --require PYTHONPATH")
        assert_exit_code(3)
        self.append('NODE_OPTIONS = "--trace-warnings"\n')
        assert_exit_code(2)
        assert_exit_code(0, "--allow NODE_OPTIONS,PYTHONPATH")

    def test_hints_lead_to_what_the_user_can_do(self):
        for operands in ["dev staging", "staging dev"]:
            self.fails(3, "did you mean development?", f"holdfast diff {operands}")
        token = self.token("development:*:read,list")
        for options in ["", "--from development"]:
            self.fails(4, "ask an administrator", f"holdfast env create branch {options}", HOLDFAST_TOKEN=token)

    def test_names_work_without_the_list_permission(self):
        token = self.token(f"development:{self.own}*:read,create,update")
        self.assertEqual(self.sh("exec 2>&1; printf 1 | holdfast put -q NEW; holdfast get NEW", HOLDFAST_TOKEN=token), "1")
        self.assertEqual(self.records("--actor $APP --outcome denied"), [])

    def test_diff_compares_the_variables(self):
        def differences(line, **variables):
            done = self.attempt(f"holdfast diff {line} --exit-code -o json", **variables)
            self.assertEqual(done.returncode, 6, done.stderr)
            return {row["name"]: row["status"] for row in json.loads(done.stdout)["differences"]}

        self.put("shared/LEVEL", "debug", "staging")
        self.put("api/DB_PASSWORD", "other", "staging")
        missing = {"SESSION_KEY": "only_in_from"}
        self.assertEqual(differences("development staging --names-only"), missing)
        self.assertEqual(differences("development staging"), missing | {"DB_PASSWORD": "changed", "URL": "changed"})
        token = self.token("development:*:read,list", "staging:*:list")
        unread = dict.fromkeys(["DB_PASSWORD", "LEVEL", "URL"], "not_compared")
        self.assertEqual(differences("development staging", HOLDFAST_TOKEN=token), missing | unread)
        self.write(".env", "DB_PASSWORD=pw\nLEVEL=info\nSESSION_KEY=old\n")
        self.assertEqual(differences(".env"), {"LEVEL": "changed", "URL": "only_in_to"})

    def test_check_lists_every_problem_and_reads_no_value(self):
        token = self.token("development:*:list")
        self.assertIn("4 variables, 0 required, 0 problems", self.sh("holdfast check", HOLDFAST_TOKEN=token))
        self.append('A = "${B}"\nB = "${A}"\n')
        self.assertIn("cycle", self.fails(2, "1 problem", "holdfast check").stdout)
        self.append('C = "${GONE}"\n')
        self.write(".holdfast.toml", 'env_files = ["app.env"]\n' + self.read(".holdfast.toml"))
        self.write("app.env", "REFERENCE=holdfast:///$APP/none\nFINE=holdfast:///$APP/api/LEVEL\n")
        self.put("api/login", {"user": "ana"})
        self.sh("holdfast init --require LOGIN_USER LEVEL_MAX")
        self.sh("cd / && holdfast put development:$APP/api/SESSION_KEY --yes <<< x")
        done = self.fails(3, "cannot run in development", "holdfast check -o json", HOLDFAST_TOKEN=token)
        expected = dict.fromkeys(["GONE", "LEVEL_MAX", "REFERENCE"], "missing")
        expected |= {"SESSION_KEY": "collision", "A": "cycle", "LOGIN_USER": "unverified"}
        self.assertEqual({row["name"]: row["kind"] for row in json.loads(done.stdout)["problems"]}, expected)

    def test_the_example_has_the_names_of_the_team_and_replaces_no_value(self):
        self.write(".holdfast.local.env", "MINE=1\n")
        self.sh("holdfast check --write-example && holdfast init --require NEW")
        done = self.fails(3, "1 problem", "holdfast check --write-example")
        self.assertEqual((done.stdout + done.stderr).count("NEW is missing"), 1)
        self.assertEqual(self.read(".env.example").splitlines()[1:], ["DB_PASSWORD=", "LEVEL=", "NEW=", "SESSION_KEY=", "URL="])
        self.fails(6, "--overwrite", "holdfast check --write-example .holdfast.local.env")
        self.assertEqual(self.read(".holdfast.local.env"), "MINE=1\n")


class Version2(ProjectCase):
    def setUp(self):
        super().setUp()
        self.write(
            ".holdfast.toml", 'version = 2\nenvironment = "development"\nfolder = "$APP/api"\nprefixes = ["$APP/shared"]\n'
        )

    def test_commands_mean_the_variables_as_with_a_current_file(self):
        self.assertIn(f"{self.shared}db/password", self.sh("holdfast ls"))
        self.assertEqual(self.sh("holdfast get DB_PASSWORD"), "pw")
        self.fails(6, "comes from the shared secret", "holdfast put DB_PASSWORD <<< x")

    def test_a_denied_search_of_the_audit_log_points_to_history(self):
        self.fails(4, "`holdfast history --since 1d`", "holdfast audit query", HOLDFAST_TOKEN=self.token("development:*:list"))

    def test_a_reference_in_a_value_points_to_composed_variables(self):
        self.fails(0, "[variables]", "printf 'db://${DB_PASSWORD}' | holdfast put URL")
        self.assertEqual(self.attempt("holdfast put OTHER", "a${%}$b").stderr, "")

    def test_a_file_that_is_named_for_another_environment_is_refused(self):
        self.write(".env.prod", "A=1")
        self.fails(2, "-e production", "holdfast import .env.prod --dry-run")
        self.assertEqual(self.attempt("holdfast import .env.prod --dry-run -e staging").stderr, "")
