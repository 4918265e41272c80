"""A missing folder, field, variable or session never replaces what works."""

from harness import Case

FOLDER = '{% for name, value in secrets("$APP/web") | items %}{{ name }}={{ value }};{% endfor %}'


class Templates(Case):
    def test_an_empty_folder_replaces_no_file_unless_it_is_optional(self):
        self.put("web/a", "1")
        self.put("web/b", "2")
        self.write("t.j2", FOLDER)
        render = "holdfast template t.j2 --out out --exec 'cat out >> ran'"
        self.sh(render)
        self.fails(3, f"no secrets below {self.app}/web/ in staging", f"{render} -e staging")
        self.assertEqual((self.read("out"), self.read("ran")), ("a=1;b=2;", "a=1;b=2;"))
        self.fails(3, f"web/: {self.app}/web/b", f"holdfast rm $APP/web/b --yes && {render}")
        self.assertEqual(self.read("out"), "a=1;b=2;")
        self.assertEqual(self.sh(f"rm out && {render} && cat out"), "a=1;")
        self.write("t.j2", FOLDER.replace('")', '", optional=true)'))
        self.assertEqual(self.sh(f"{render} -q -e staging 2>&1 && cat out"), "warning: the new contents of out are empty\n")

    def test_a_folder_that_is_empty_from_the_start_writes_nothing(self):
        self.write("t.j2", FOLDER + "text")
        self.write("agent.toml", '[[template]]\nsource = "t.j2"\ndestination = "out"\n')
        for line in ["template t.j2 --out out", "template t.j2", "agent --config agent.toml --once"]:
            self.assertEqual(self.fails(3, "no secrets below", f"holdfast {line}").stdout + self.read("out"), "")

    def test_no_filter_hides_a_missing_field(self):
        self.put("db", {"user": "ana", "none": None})
        for words, expression in [
            ("does not exist", "db.typo | tojson"),
            ("does not exist", '{"a": [db.typo]} | tojson(indent=2)'),
            ("does not exist", '[db.user, db.typo] | join(":")'),
            ("does not exist", '[db] | join(attribute="typo")'),
            ("does not exist", '[db] | map(attribute="typo") | join'),
            ("does not exist", '"%s" | format(db.typo)'),
            ("does not exist", "db.typo | int"),
            ("null", "[db.none] | join"),
            ("null", "db.none | trim"),
            ("null", '("p=" ~ db.none) | b64encode'),
            ("null", '"%(none)s" | format(db)'),
        ]:
            self.write("t.j2", '{% set db = secret("$APP/db") %}{{ ' + expression + " }}")
            self.fails(2, words, "holdfast template t.j2")

    def test_filters_keep_defaults_and_the_digits_of_numbers(self):
        self.sh("holdfast put $APP/db - --json", '{"a": 0.25, "b": 1.10, "c": 123456789012345678901, "d": "0.25", "e": null}')
        cases = {
            'db | tojson | replace(" ", "")': '{"a":0.25,"b":1.10,"c":123456789012345678901,"d":"0.25","e":null}',
            '"v" + db.b': "v1.10",
            'db.a == "0.25"': "true",
            "db.a | string | tojson": '"0.25"',
            "db.d | split(none) | first": "0.25",
            '"-" if db.e is none else "p" ~ db.e': "-",
            'db.e == "x"': "false",
            "db.b | float": "1.1",
            "db.typo | default(1) | tojson": "1",
            '[db.a, db.b, 1 if false] | join(",")': "0.25,1.10,",
            '[db] | join(attribute="a")': "0.25",
            '"%(d)s" | format(db)': "0.25",
        }
        self.write("t.j2", '{% set db = secret("$APP/db") %}' + "".join("{{ " + case + " }}\n" for case in cases))
        self.assertEqual(self.sh("holdfast template t.j2").splitlines(), list(cases.values()))


class Programs(Case):
    def test_a_program_loses_only_optional_variables(self):
        self.put("web/db", {"password": "one"})
        for path in ["web/flag", "extra/more", "named"]:
            self.put(path, "x")
        self.write("a.env", "NAMED=holdfast:///$APP/named\nNEVER=holdfast:///$APP/never")
        flags = "--prefix $APP/web --prefix $APP/extra --env-file a.env --optional FLAG,NAMED,NEVER,$APP/extra/"
        self.spawn(f"holdfast run {flags} --watch -- sh -c 'echo $DB_PASSWORD-$FLAG$MORE$NAMED >> starts; exec sleep 600'")
        self.expect("starts", "one-xxx\n")
        self.sh("holdfast rm $APP/web/flag $APP/extra/more $APP/named --yes")
        self.expect("starts", "one-\n")
        self.put("web/db", {"renamed": "two"})
        self.expect("log", "no longer a value for DB_PASSWORD")
        self.sh("holdfast rm $APP/web/db --yes")
        self.expect("log", f"no secrets below {self.app}/web")
        self.put("web/db", {"password": "three"})
        self.expect("starts", "one-xxx\none-\nthree-\n")
        self.fails(2, "not one of the folders", "holdfast run --prefix $APP/web --optional typo/ -- true")

    def test_an_overridden_value_is_no_substitute_for_a_deleted_one(self):
        for path in ["shared/db", "web/db", "web/other"]:
            self.put(path, path)
        self.spawn("holdfast run --prefix $APP/shared --prefix $APP/web --watch -- sh -c 'echo up $DB; exec sleep 600'")
        self.expect("log", "up web/db")
        self.sh("holdfast rm $APP/web/db --yes")
        self.expect("log", "no longer a value for DB; the program keeps")

    def test_an_expired_value_is_missing(self):
        self.put("key", "one")
        self.spawn("holdfast run --prefix $APP --watch -- sh -c 'echo up; exec sleep 600'")
        self.expect("log", "up")
        self.sh("holdfast put $APP/key - --ttl 1s", "two")
        self.expect("log", "keeps its current variables")
        for optional in ["KEY", "$APP/"]:
            self.assertNotIn("KEY=", self.sh(f"holdfast run --prefix $APP --optional {optional} -- env"))
        self.write("t.j2", '{{ secrets("$APP", optional=true).key | default(1) }}')
        self.assertEqual(self.sh("holdfast template t.j2"), "1")

    def test_the_end_of_a_session_does_not_widen_what_a_program_gets(self):
        self.put("web/key", "development")
        self.put("other", "foreign")
        self.put("web/key", "production", "production")
        self.write(".holdfast.toml", 'version = 3\nenvironment = "development"\nfolder = "$APP/web"')
        self.write("client.toml", f'environment = "production"\nca_file = "{self.cluster.profile.parent}/ca.pem"')
        self.variables |= {
            "HOLDFAST_TOKEN": self.token("*:$APP/*:read,list", "vault:token/create:tokens"),
            "HOLDFAST_CONFIG": str(self.home / "client.toml"),
            "HOLDFAST_ADDR": self.cluster.addresses[0],
            "HOLDFAST_ENV": "",
        }
        for before, warning, value in [
            ("true", "instead of development from", "production"),
            ("holdfast session start -q && holdfast session end -q", "instead of the profile's production", "development"),
        ]:
            shown = self.fails(0, warning, f"{before} && holdfast run -- env").stdout
            self.assertEqual((f"\nKEY={value}" in shown, "foreign" in shown), (True, False))
        self.assertEqual(self.sh("holdfast run --prefix $APP/web -- printenv KEY"), "development\n")
        self.assertEqual(self.sh("holdfast template -", f'{{{{ secret("{self.app}/web/key") }}}}'), "development")
        self.assertEqual(self.sh("holdfast run --no-project --prefix $APP/web -- printenv KEY"), "production\n")
