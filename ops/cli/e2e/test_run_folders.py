"""A program gets the folders that were named, never more, and does not start without them."""

from harness import Case


class Folders(Case):
    def setUp(self):
        super().setUp()
        for environment in "development", "staging":
            self.put("shop/KEY", f"key of {environment}", environment)

    def test_a_whole_environment_is_given_only_on_request(self):
        self.sh("holdfast env create $APP && holdfast put $APP:payroll/KEY - <<< x")
        self.variables["HOLDFAST_ENV"] = self.app
        for before in "true", "holdfast init -q":
            self.assertEqual(self.fails(2, "--all", f"{before} && holdfast run -- echo started").stdout, "")
            for option in "--all", "--only PAYROLL_KEY":
                self.sh(f"holdfast run {option} -- printenv PAYROLL_KEY")
        self.fails(2, "-e NAME", "holdfast export", HOLDFAST_ENV="")
        self.assertEqual(list(self.json("holdfast export -e $APP")), ["payroll/KEY"])

    def test_an_environment_is_exported_as_empty_only_if_the_token_could_see_all_its_secrets(self):
        self.sh("holdfast env create $APP")
        self.assertEqual(self.sh("holdfast export -q -e $APP --format json 2>&1").strip(), "{}")
        self.sh("holdfast put $APP:payroll/KEY - <<< x")
        token = self.token("$APP:other/*:read,list")
        self.assertEqual(self.fails(3, "this token may list", "holdfast export -e $APP", HOLDFAST_TOKEN=token).stdout, "")

    def test_every_command_refuses_an_empty_prefix(self):
        self.write("a.env", "A=1")
        lines = ["run {} -- true", "export {}", "export --all {}", "import a.env {}", "rotate now {}", "snapshot restore {}"]
        for line in [*lines, "promote plan --from development --to staging {}", "scan --own a.env {}"]:
            for prefix in "''", "staging:":
                self.fails(2, "--prefix is empty", "holdfast " + line.format(f"--prefix {prefix}"))

    def test_a_folder_without_secrets_stops_the_command_unless_it_is_optional(self):
        self.sh("holdfast init $APP/shop --shared $APP/typo")
        self.addCleanup(self.attempt, "holdfast session end")
        both = "--prefix $APP/shop --prefix $APP/typo"
        for line in [f"run {both} {{}} -- true", f"export {both} {{}}", "run {} -- true", "export {}", "session start {}"]:
            self.fails(3, f"no secrets below {self.app}/typo/", "holdfast " + line.format(""))
            self.sh("holdfast " + line.format("--optional $APP/typo"))
        self.assertIn("no secrets below", self.fails(3, "1 problem", "holdfast check").stdout)
        self.sh("holdfast check --optional $APP/typo")
        self.fails(2, "not one of the folders", "holdfast check --optional other")

    def test_a_new_project_starts_without_secrets_only_in_development(self):
        self.sh("holdfast init $APP/new")
        self.assertEqual(self.sh("holdfast run -- echo started 2>&1 && holdfast check > /dev/null"), "started\n")
        self.fails(3, "no secrets below", "holdfast run -e staging -- true")
        self.fails(4, "may not list", "holdfast run -- true", HOLDFAST_TOKEN=self.token("development:other/*:read,list"))

    def test_a_required_variable_cannot_be_empty(self):
        self.sh("holdfast init $APP/shop --require KEY && holdfast check")
        self.write(".holdfast.local.env", "KEY=\n")
        self.assert_empty_is_refused()
        self.sh("rm .holdfast.local.env && holdfast put KEY - --allow-empty")
        self.assert_empty_is_refused()
        self.sh("holdfast run --optional KEY -- true && KEY=own holdfast run --preserve-env -- true")

    def assert_empty_is_refused(self):
        for line in "run -- true", "export":
            self.fails(3, "KEY is empty (required)", f"holdfast {line}")
        self.assertIn("KEY is empty", self.fails(3, "1 problem", "holdfast check").stdout)

    def test_a_program_inherits_its_environment_without_a_project_file(self):
        for options in "-e staging --prefix $APP/shop", "--prefix staging:$APP/shop":
            self.assertEqual(self.sh(f"holdfast run {options} -- holdfast get $APP/shop/KEY"), "key of staging")
