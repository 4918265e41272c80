"""Standard spellings and first guesses, against a cluster."""

from harness import Case

# Each group with what creates an object in it, and what names that object.
OBJECTS = [
    ("alert sink", "put $APP --log --min-severity critical", "$APP"),
    ("cert-role", "put $APP --common-name $APP --policy $APP", "$APP"),
    ("machine", "create $APP --policy $APP", "$APP"),
    ("rule", "put $APP --path $APP/none --max-ttl 90d", "$APP"),
    ("rotate schedule", "create staging:$APP/ --never --generate token --value-prefix sk_", "staging:$APP/"),
]


class Spellings(Case):
    def test_get_shows_the_entry_that_list_has(self):
        self.sh("holdfast policy create $APP --allow development:$APP:read")
        for group, create, name in OBJECTS:
            self.sh(f"holdfast {group} {create}")
            entry = self.json(f"holdfast {group} get {name}")
            self.assertEqual(entry.pop("schema"), "holdfast/v1")
            listing = self.json(f"HOLDFAST_ENV=staging holdfast {group} list")
            [entries] = [value for value in listing.values() if isinstance(value, list)]
            self.assertIn(entry, entries)
            self.assertIn(self.app, self.sh(f"holdfast {group} show {name}"))
            self.fails(3, f"holdfast {group} list", f"holdfast {group} rm {name} --yes && holdfast {group} get {name}")

    def test_a_path_in_place_of_a_verb_leads_to_the_command(self):
        self.fails(2, "holdfast secret readers PATH", "holdfast audit $APP/a")
        self.fails(2, "holdfast rotate now PATH", "holdfast rotate $APP/a")

    def test_a_guess_with_two_meanings_names_both(self):
        self.fails(2, "`holdfast pipeline get NAME`, or `holdfast pipeline history get ID`", "holdfast pipeline show 57")

    def test_first_guesses_work_and_create_replaces_nothing(self):
        self.sh("printf one | holdfast create $APP/a - && printf two | holdfast set $APP/a -")
        self.fails(6, "exists", "printf three | holdfast add $APP/a -")
        self.sh("holdfast rollback $APP/a 1 && holdfast mv $APP/a $APP/b && holdfast del $APP/b && holdfast undelete $APP/b")
        self.assertEqual(self.sh("holdfast cat $APP/b"), "one")
        self.assertEqual(
            self.json("holdfast history $APP/b")["versions"], self.json("holdfast secret history $APP/b")["versions"]
        )
        self.assertIn(f"{self.app}/b", self.sh("holdfast status -q && holdfast search $APP"))
        self.sh("holdfast policy create $APP --allow development:a:read")
        self.fails(6, "", "holdfast policy create $APP --allow development:b:read")

    def test_a_rollback_without_a_version_goes_back_one_and_never_further(self):
        self.put("a", "one")
        self.fails(3, "no earlier version", "holdfast rollback $APP/a")
        self.put("a", "two")
        self.fails(6, "not v1", "holdfast rollback $APP/a --if-version 1")
        self.fails(2, "VERSION", "holdfast rollback $APP/a ''")
        self.assertEqual(self.sh("holdfast rollback $APP/a -q && holdfast get $APP/a"), "one")
        self.fails(6, "v2 is deleted", "holdfast rm $APP/a --versions 2 && holdfast rollback $APP/a")
        self.fails(6, "holdfast undelete", "holdfast rm $APP/a && holdfast rollback $APP/a")

    def differences(self, arguments):
        return {row["name"]: row["status"] for row in self.json(f"holdfast diff {arguments}")["differences"]}

    def test_diff_takes_versions_and_files_unless_a_secret_has_that_name(self):
        for path, value in [("api-key", "one"), ("api-key", "two"), ("b.json", "two")]:
            self.put(path, value)
        for versions in ["$APP/api-key@1", "$APP/api-key@v1 development:$APP/api-key@2"]:
            self.assertIn(
                "- value: one\n+ value: two", self.fails(6, "", f"holdfast diff {versions} --reveal --exit-code").stdout
            )
        self.write(".env", "API_KEY=two\nNEW=1\n")
        self.assertEqual(self.differences(".env $APP"), {"NEW": "only_in_from", "b.json": "only_in_to"})
        self.assertEqual(self.differences("$APP/ $PWD/.env"), {"NEW": "only_in_to", "b.json": "only_in_from"})
        self.fails(2, "no such file", "holdfast diff missing.env")
        self.fails(2, "holdfast secret diff", "holdfast diff $APP/api-key")
        self.put("api-key@1", "two")
        self.sh("mkdir $APP && touch $APP/b.json && holdfast diff $APP/api-key@1 $APP/b.json --exit-code")

    def test_diff_takes_the_same_path_in_an_environment_unless_that_has_the_secrets_at_its_top_level(self):
        self.put("a", "one")
        self.sh("holdfast env create $APP-qa && printf other | holdfast put $APP-qa:a -")
        self.assertEqual(self.differences("$APP/ $APP-qa"), {"a": "changed"})
        self.put("a", "one", "$APP-qa")
        for arguments in ["development:$APP/ $APP-qa", "$APP-qa $APP", "$APP/a $APP-qa"]:
            self.assertEqual(self.differences(arguments), {})
        self.assertEqual(self.differences("$APP/ $APP-qa:")["a"], "changed")
