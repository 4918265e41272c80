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
            [entries] = [value for value in self.json(f"holdfast {group} list -e staging").values() if isinstance(value, list)]
            self.assertIn(entry, entries)
            self.assertIn(self.app, self.sh(f"holdfast {group} show {name}"))
            self.fails(3, f"holdfast {group} list", f"holdfast {group} rm {name} --yes && holdfast {group} get {name}")

    def test_a_path_in_place_of_a_verb_leads_to_the_command(self):
        self.fails(2, "holdfast secret readers PATH", "holdfast audit $APP/a")
        self.fails(2, "holdfast rotate now PATH", "holdfast rotate $APP/a")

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
