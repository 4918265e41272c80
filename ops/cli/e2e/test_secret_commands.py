"""`get`, `put`, `rm`, `secret` and `rule`: output formats, refusals, and what the journal says about them."""

import json

from command_support import CommandCase, parse_facts, parse_table


class Secrets(CommandCase):
    def test_a_patch_changes_only_the_fields_that_it_names(self):
        self.put("login", {"user": "app", "password": "old", "port": "5432"})
        self.sh("holdfast put login password=- --patch", "new")
        self.sh("holdfast put login --patch --remove port")
        self.write("text", "whole")
        self.fails(2, "cannot patch a whole value", "holdfast put login @text --patch")
        self.fails(2, "holdfast secret metadata", "holdfast put login user=@text --patch --owner ana")
        self.fails(6, "v3", "holdfast put login user=@text --patch --if-version 1")
        self.assertEqual(self.json("holdfast get login")["value"], {"user": "app", "password": "new"})

    def test_a_shell_reads_back_what_the_env_format_prints(self):
        self.put("db/api-key", "it's $HOME")
        self.put("login", {"user": "app", "password": "a b", "LD_PRELOAD": "library.so"})
        self.assertEqual(self.sh('eval "$(holdfast get db/api-key -o env)"; printf %s "$API_KEY"'), "it's $HOME")
        self.assertEqual(self.sh('eval "$(holdfast get login --field password -o env)"; printf %s "$password"'), "a b")
        fields = self.attempt("holdfast get login -o env")
        self.assertIn("'a b'", fields.stdout)
        self.assertNotIn("LD_PRELOAD", fields.stdout)
        self.assertRegex(fields.stderr, "LD_PRELOAD.* left out")
        self.sh(r"printf '\xff\xfd' | holdfast put binary -")
        self.fails(2, "the value is not text", "holdfast get binary -o env")

    def test_a_missing_field_is_reported_with_the_names_of_the_others(self):
        self.put("login", {"user": "app"})
        self.put("text", "value")
        self.assert_includes(self.json("holdfast get login --field user"), {"path": "login", "field": "user", "value": "app"})
        self.fails(3, "its fields are user", "holdfast get login --field usr")
        self.fails(3, "the value has no fields", "holdfast get text --field user")

    def test_reading_several_secrets_masks_them_and_reports_each_refusal(self):
        self.put("open", "first-value")
        self.put("closed", "second-value")
        token = self.token("$APP:open:read")
        self.assertNotIn("-value", self.sh("holdfast get open closed -o table"))
        self.assertEqual(
            self.columns("holdfast get open closed -o table --reveal", "PATH", "VERSION", "VALUE"),
            [("open", "v1", "first-value"), ("closed", "v1", "second-value")],
        )
        partial = self.fails(9, "1 of 2", "holdfast get open closed -o json", HOLDFAST_TOKEN=token)
        read, refused = json.loads(partial.stdout)["secrets"]
        self.assertEqual((read["value"], refused["exit"], "value" in refused), ("first-value", 4, False))
        missing = self.fails(9, "1 of 2", "holdfast get open absent -o table")
        self.assertIn("does not exist", parse_table(missing.stdout)[1]["VALUE"])

    def test_arguments_that_do_not_fit_together_are_usage_errors(self):
        self.put("db/a", "value")
        for words, line in [
            ("db/ is a folder", "get db/"),
            ("--wrap-ttl is for one path", "get db/a db/b --wrap-ttl 5m"),
            ("--field is for one path", "get db/a db/b --field user"),
            ("several environments", "get db/a development:db/b -o json"),
            ("several environments", "rm --yes db/a development:db/b"),
            ("apply to a single secret", "rm --yes db/a db/b --all"),
        ]:
            self.fails(2, words, f"holdfast {line}")
        self.assertEqual(self.sh("holdfast get db/a"), "value")

    def test_metadata_is_shown_without_the_value(self):
        self.put("key", "hidden-value", "--owner team-a --tag billing,critical --custom ticket=OPS-7 --max-versions 20")
        shown = self.sh("holdfast secret metadata key")
        expected = {"newest": "v1", "owner": "team-a", "tags": "billing, critical", "custom": "ticket=OPS-7"}
        self.assert_includes(parse_facts(shown), expected | {"versions kept": "20", "deleted": None})
        self.assertNotIn("hidden-value", shown)

    def test_a_deletion_can_be_undone_and_a_destruction_cannot(self):
        for path, value in [("a", "one"), ("a", "two"), ("b", "other")]:
            self.put(path, value)
        self.assertEqual(self.columns("holdfast rm a b --dry-run", "WOULD DELETE", "VERSION"), [("a", "v2"), ("b", "v1")])
        self.fails(3, "it is not deleted", "holdfast secret undelete a b")
        self.sh("holdfast rm a b --yes")
        self.assertIn("a v2 is deleted", self.attempt("holdfast get a").stderr)
        self.sh("holdfast secret undelete a b")
        self.fails(2, "--yes", "holdfast secret destroy a --all")
        self.assertIn("destroyed v1 of a", self.sh("holdfast secret destroy a --versions 1 --yes"))
        self.sh("holdfast rm a")
        self.sh("holdfast secret undelete a --all")
        self.assertIn("a v1 is destroyed", self.attempt("holdfast get a --version 1").stderr)
        self.assertEqual(self.sh("holdfast get a"), "two")

    def test_a_rule_refuses_new_values_and_its_check_finds_old_ones(self):
        self.put("old", "short")
        self.put("good", "long-enough-for-the-rule")
        self.fails(2, "has no constraints", "holdfast rule put $APP --in $APP")
        self.sh("holdfast rule put $APP --in $APP --min-length 16 --max-ttl 1h")
        self.assertIn(
            (self.app, "v1", self.app, "*", "at least 16 characters; valid for at most 1h"),
            self.columns("holdfast rule list", "NAME", "VERSION", "ENVIRONMENT", "PATH", "REQUIRES"),
        )
        found = self.json("holdfast rule check --in $APP")
        self.assertIn(("old", self.app), [(one["path"], one["rule"]) for one in found["findings"]])
        self.assertRegex(self.sh("holdfast rule check --in $APP"), r"(?s)old +v1 .*\n2 secrets checked")
        self.fails(2, "16", "printf tiny | holdfast put new - --ttl 1h")
        self.sh("holdfast rule delete $APP --yes")
        self.assertEqual(self.json("holdfast rule check --in $APP")["findings"], [])


class Journal(CommandCase):
    def test_reads_and_refusals_are_counted_by_secret_and_by_principal(self):
        self.put("db/open", "value")
        self.put("db/closed", "value")
        token = self.token("$APP:db/open:read")
        self.sh("holdfast get db/open && holdfast get db/open", HOLDFAST_TOKEN=token)
        self.fails(4, "may not", "holdfast get db/closed", HOLDFAST_TOKEN=token)
        self.assertEqual(self.columns("holdfast secret readers db/open", "WHO", "READ", "TIMES"), [(self.app, "v1", "2")])
        self.assertEqual(self.columns("holdfast secret readers db/closed", "WHO", "READ", "TIMES"), [(self.app, "refused", "1")])
        self.assertEqual(self.columns("holdfast audit seen $APP", "PATH", "VERSION", "TIMES"), [("db/open", "v1", "2")])
        self.assertCountEqual(
            self.columns("holdfast audit totals db", "PATH", "READ", "CHANGED", "REFUSED"),
            [("db/open", "2", "1", "0"), ("db/closed", "0", "1", "1")],
        )
        folder = self.attempt("holdfast audit query --subject $APP:db --operation put")
        self.assertEqual([row["SUBJECT"] for row in parse_table(folder.stdout)], ["db/closed@v1", "db/open@v1"])
        self.assertIn("the records of db/ are shown too", folder.stderr)

    def test_tail_prints_the_newest_records_in_order_and_follows_new_ones(self):
        self.put("before", "value")
        records = self.json("holdfast audit tail -n 20")["records"]
        numbers = [record["seq"] for record in records]
        self.assertEqual(numbers, sorted(set(numbers)))
        first = next(record["seq"] for record in records if (record["environment"], record["subject"]) == (self.app, "before"))
        self.spawn(f"holdfast audit tail -f --from-seq {first}")
        self.expect("log", "before@v1")
        self.put("after", "value")
        self.expect("log", "after@v1")
        self.assertEqual(self.read("log").split()[0], str(first))

    def test_a_retention_warns_while_all_records_are_kept_anyway(self):
        self.assertIn("no effect at present", self.attempt("holdfast audit retention put 400d").stderr)
        self.assertEqual(
            self.columns("holdfast audit retention list", "ENVIRONMENT", "ON THE NODES"),
            [("(all)", "indefinitely"), (self.app, "at least 400d")],
        )
        self.sh("holdfast audit retention delete --yes")
        self.assertEqual(self.json("holdfast audit retention list")["environments"], [])
