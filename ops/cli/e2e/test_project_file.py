"""`holdfast init`, and what `.holdfast.toml` can and cannot decide."""

import os

from harness import Case


class ProjectFile(Case):
    def setUp(self):
        super().setUp()
        self.variables["HOLDFAST_ENV"] = ""
        self.put("key", "staging", "staging")
        self.sh("holdfast init -e staging --prefix $APP")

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
        self.assertNotIn("=staging", self.sh("holdfast run -- env"))

    def test_a_file_that_another_user_left_is_refused(self):
        if os.geteuid():
            self.skipTest("only root can give a file away")
        os.chown(self.home / ".holdfast.toml", 12345, -1)
        self.fails(2, "belongs to another user", "holdfast run -- true")

    def test_the_file_overrides_the_saved_profile_but_not_one_that_is_named(self):
        self.put("key", "production", "production")
        self.sh(
            """mkdir -p .config/holdfast && cd .config/holdfast && cp "${HOLDFAST_CONFIG%/*}"/{ca.pem,root-token} .
            { echo 'environment = "production"'; grep -v ^environment "$HOLDFAST_CONFIG"; } > client.toml"""
        )
        self.fails(0, "instead of the profile's production", "unset HOLDFAST_CONFIG XDG_CONFIG_HOME; holdfast get $APP/key -q")
        self.assertEqual(self.sh("HOLDFAST_CONFIG=.config/holdfast/client.toml holdfast get $APP/key"), "production")

    def test_an_import_outside_its_folders_is_pointed_out(self):
        self.write(".env", "$APP_NAME=value")
        self.fails(0, f"--prefix {self.app}/", "holdfast import .env --dry-run")
        self.assertNotIn(".holdfast.toml", self.sh("holdfast import .env --prefix $APP 2>&1"))

    def test_init_loses_no_file(self):
        written = self.read(".holdfast.toml")
        self.sh("holdfast init -e staging --prefix $APP/")
        self.fails(6, "--overwrite", "holdfast init")
        self.fails(2, "not a folder", "holdfast init --overwrite --prefix ''")
        self.fails(2, "lower-case", "holdfast init --overwrite -e 'My Env'")
        self.sh("mv .holdfast.toml elsewhere && ln -s elsewhere .holdfast.toml && holdfast init --overwrite")
        self.assertEqual(self.read("elsewhere"), written)
        self.assertIn('environment = "development"', self.read(".holdfast.toml"))

    def test_init_accepts_the_file_of_0_4_0_and_writes_no_setting_that_it_would_refuse(self):
        earlier = self.read(".holdfast.toml").replace(" (version 1)", "")
        self.assertNotIn("version", earlier)
        self.write(".holdfast.toml", earlier)
        self.sh("holdfast init -e staging --prefix $APP")
        self.assertEqual(self.read(".holdfast.toml"), earlier)

    def test_a_newer_version_is_named_before_its_unknown_settings(self):
        self.write(".holdfast.toml", 'later = "a"\nversion = 3\n')
        self.fails(2, "upgrade holdfast", "holdfast ls")

    def test_in_another_environment_a_file_without_a_version_gives_the_names_of_both_releases(self):
        self.put("shop/key", "wanted", "production")
        self.put("payroll/key", "unrelated", "production")
        self.write("dev.env", "APP_DEBUG=wanted\nNAMED=holdfast:///$APP/shop/key")
        file = 'environment = "staging"\nprefixes = ["$APP/shop/"]\nenv_files = ["dev.env"]\n'
        full = f"{self.app.upper().replace('-', '_')}_SHOP_KEY"
        for version, names in [("", {"KEY", "NAMED", full}), ("version = 1\n", {"KEY", "NAMED", "APP_DEBUG"})]:
            self.write(".holdfast.toml", version + file)
            done = self.attempt("holdfast run -e production -- env")
            self.assertEqual({line.split("=")[0] for line in done.stdout.split() if line.endswith("=wanted")}, names)
            self.assertNotIn("unrelated", done.stdout)
            self.assertEqual("warning" in done.stderr, not version)

    def test_a_folder_of_another_environment_gets_no_further_names(self):
        self.write(".holdfast.toml", 'environment = "staging"\nprefixes = ["staging:$APP/"]\n')
        self.assertNotIn("_KEY=staging", self.sh("holdfast run -e production -- env"))
