"""`holdfast init`, and what `.holdfast.toml` can and cannot decide."""

import os

from harness import Case


class ProjectFile(Case):
    def setUp(self):
        super().setUp()
        self.variables["HOLDFAST_ENV"] = ""
        self.put("key", "staging", "staging")
        self.sh("holdfast init -e staging --shared $APP")

    def test_a_flag_wins_over_a_variable_and_that_over_the_file(self):
        self.put("key", "development")
        self.put("key", "production", "production")
        for command in ["get $APP/key {}", "run {} -- printenv KEY", "export --prefix $APP {}"]:
            self.assertIn("staging", self.sh(f"mkdir -p below && cd below && holdfast {command.format('')}"))
            self.assertIn("development", self.sh(f"holdfast {command.format('')}", HOLDFAST_ENV="development"))
            self.assertIn("production", self.sh(f"holdfast {command.format('-e production')}", HOLDFAST_ENV="development"))
        found = self.records("--subject $APP/key --operation secret.put")
        self.assertIn("development", [record["environment"] for record in found])

    def test_the_file_cannot_name_a_server_a_ca_or_a_token(self):
        for setting in ["addr", "ca_file", "server_name", "token_file", "cert_file", "profile_file"]:
            self.write(".holdfast.toml", f'environment = "staging"\n{setting} = "other"\n')
            self.fails(2, f"{setting} is unknown", "holdfast ls")
            self.fails(2, f"{setting} is unknown", "holdfast run -e staging -- true")
            self.assertEqual(self.sh("holdfast get $APP/key -e staging"), "staging")

    def test_its_env_files_cannot_do_that_for_the_started_program(self):
        self.write(".holdfast.toml", 'environment = "staging"\nenv_files = ["app.env"]\n')
        self.write("app.env", "PYTHONPATH=other")
        self.fails(2, "--allow PYTHONPATH", "holdfast run -- true")
        self.assertEqual(self.sh("holdfast run --allow PYTHONPATH -- printenv PYTHONPATH"), "other\n")
        self.addCleanup(self.attempt, "holdfast session end")
        self.assertEqual(self.sh("holdfast session start -q && holdfast run -- printenv PYTHONPATH"), "other\n")
        for name in ["HOLDFAST_ADDR", "HOLDFAST_CONFIG", "HOLDFAST_CA_FILE", "SSL_CERT_FILE", "XDG_CONFIG_HOME", "VAULT_ADDR"]:
            self.write("app.env", f"{name}=other")
            self.fails(2, f"--allow {name}", "holdfast run --pass-token -- true")

    def test_nor_can_the_folders_that_it_selects(self):
        self.put("holdfast-addr", "other", "staging")
        done = self.fails(0, "--allow HOLDFAST_ADDR", "holdfast run --pass-token -- env")
        self.assertNotIn("HOLDFAST_ADDR=other", done.stdout)
        self.assertEqual(self.sh("holdfast run --allow HOLDFAST_ADDR -- printenv HOLDFAST_ADDR"), "other\n")

    def test_an_empty_list_of_folders_does_not_select_everything(self):
        self.write(".holdfast.toml", 'environment = "staging"\nprefixes = []\n')
        self.fails(2, "no folder is named", "holdfast run -- env")

    def test_a_file_that_another_user_left_is_refused(self):
        if os.geteuid():
            self.skipTest("only root can give a file away")
        os.chown(self.home / ".holdfast.toml", 12345, -1)
        self.fails(2, "belongs to another user", "holdfast run -- true")

    def test_a_saved_profile_that_disagrees_with_the_file_is_refused_and_a_named_one_wins(self):
        self.put("key", "production", "production")
        self.sh(
            """mkdir -p .config/holdfast && cd .config/holdfast && cp "${HOLDFAST_CONFIG%/*}"/{ca.pem,root-token} .
            { echo 'environment = "production"'; grep -v ^environment "$HOLDFAST_CONFIG"; } > client.toml"""
        )
        saved = "unset HOLDFAST_CONFIG XDG_CONFIG_HOME; holdfast"
        for line in ["get $APP/key", "put $APP/key <<< x", "run --prefix $APP -- true", "export", "check"]:
            self.fails(2, "the environment is ambiguous", f"{saved} {line}")
        self.assertEqual(self.sh(f"{saved} run --no-project --prefix $APP -- printenv KEY"), "production\n")
        self.assertEqual(self.sh("HOLDFAST_CONFIG=.config/holdfast/client.toml holdfast get $APP/key"), "production")

    def test_init_loses_no_file(self):
        written = self.read(".holdfast.toml")
        self.sh("holdfast init -e staging --shared $APP/ && holdfast init")
        self.fails(6, "--overwrite", "holdfast init -e production")
        self.fails(2, "not a folder", "holdfast init --overwrite --shared ''")
        self.fails(2, "lower-case", "holdfast init --overwrite -e 'My Env'")
        self.sh("mv .holdfast.toml elsewhere && ln -s elsewhere .holdfast.toml && holdfast init --overwrite")
        self.assertEqual(self.read("elsewhere"), written)
        self.assertIn('environment = "development"', self.read(".holdfast.toml"))

    def test_init_always_writes_the_current_version(self):
        for folder in "", "shop":
            self.sh(f"holdfast init --overwrite {folder}")
            self.assertIn("\nversion = 3\n", self.read(".holdfast.toml"))

    def test_a_newer_version_is_named_before_its_unknown_settings(self):
        self.write(".holdfast.toml", 'later = "a"\nversion = 3\n')
        self.fails(2, "upgrade holdfast", "holdfast ls")

    def test_a_file_without_a_version_is_refused_where_a_program_may_expect_full_paths(self):
        self.write(".holdfast.toml", 'environment = "staging"\nprefixes = ["$APP/"]\n')
        self.assertEqual(self.sh("holdfast run -- holdfast run -- printenv KEY"), "staging\n")
        self.fails(2, "full paths", "holdfast run -e staging -- true")
        self.assertEqual(
            self.sh("holdfast run -e staging --no-project --only ${APP^^}_KEY -- printenv ${APP^^}_KEY"), "staging\n"
        )
        self.assertEqual(self.sh("holdfast init --upgrade -q && holdfast run -e staging -- printenv KEY"), "staging\n")

    def test_a_folder_of_the_files_environment_never_reaches_another(self):
        self.write(".holdfast.toml", 'version = 1\nenvironment = "staging"\nprefixes = ["staging:$APP/"]\n')
        for before in "true", "holdfast init --upgrade -q":
            self.assertEqual(self.sh(f"{before} && holdfast run -- printenv KEY"), "staging\n")
            for line in ["run -e production -- env", "export -e production", "check -e production"]:
                self.fails(2, f"it shares staging:{self.app}/", f"holdfast {line}")
