"""Mistakes in what is typed or fed in are stopped before anything changes, and ordinary input passes quietly."""

import json

from command_support import CommandCase


class InputMistakes(CommandCase):
    def raw(self, path):
        return self.sh(f"holdfast get {path} -o raw | od -An -c | tr -d ' \\n'")

    def rest(self, method, path, body):
        """The status and the body of a response."""
        token = self.token("$APP:*:read,list,create,update,governance")
        curl = f"curl -s --noproxy '*' --cacert {self.cluster.kit}/ca.pem -w '\\n%{{http_code}}' -X {method} -H @headers -d @-"
        self.write("headers", f"authorization: Bearer {token}\ncontent-type: application/json\n")
        text, status = self.sh(f"{curl} {self.cluster.addresses[0]}{path}", json.dumps(body)).rsplit("\n", 1)
        return int(status), text

    def test_an_empty_value_needs_its_own_option(self):
        self.put("key", "working")
        self.put("login", {"user": "app", "password": "working"})
        self.write("empty", "")
        for line in (
            "holdfast put key - --yes",
            "holdfast put key @empty",
            "echo | holdfast put key -",
            "holdfast put key - --propose",
            "holdfast put login password=- --patch",
            """echo '{"password": ""}' | holdfast put login - --json""",
            "holdfast secrets create --name new --value ''",
            "VISUAL=\"sed -i 's/^key:.*/key:/'\" holdfast edit $APP",
            "echo key= | holdfast import - --format dotenv --overwrite",
            """echo '{"login": {"password": ""}}' | holdfast import - --format json --overwrite --atomic""",
        ):
            self.fails(2, "--allow-empty", line)
        self.assertEqual(self.sh("holdfast get key; holdfast get login --field password"), "workingworking")
        self.assertEqual(self.attempt("echo NEW= | holdfast import - --format dotenv --overwrite").stderr, "")
        self.sh("holdfast put key --allow-empty && holdfast copy key copied && holdfast put login --patch --remove user")
        self.put("key", "again")
        self.assertEqual(self.sh("holdfast rollback key 2 >&2 && holdfast get key && holdfast get copied"), "")

    def test_every_api_but_vaults_refuses_an_empty_value(self):
        self.put("login", {"password": "working"})
        base = "/api/v1/environments/$APP"
        for method, path, body in (
            ("PUT", "secrets/key", lambda more: {"value": "", **more}),
            ("PUT", "secrets/key", lambda more: {"value": {"password": "\n"}, **more}),
            ("PATCH", "secrets/login", lambda more: {"set": {"password": ""}, **more}),
            ("POST", "transactions", lambda more: {"items": [{"path": "key", "put": {"value": {}, **more}}]}),
        ):
            status, text = self.rest(method, f"{base}/{path}", body({}))
            self.assertEqual((status, "empty-value" in text), (400, True), text)
            self.assertEqual(self.rest(method, f"{base}/{path}", body({"allow_empty": True}))[0], 200)

    def test_fields_are_dropped_only_on_request(self):
        self.put("login", {"user": "app", "password": "old"})
        self.write("user", "app")
        for arguments in "password=-", "-", "--generate 20", "password=- --propose":
            self.fails(2, "--patch", f"echo new | holdfast put login {arguments}")
        self.assertNotIn("note", self.attempt("echo new | holdfast put login user=@user password=-").stderr)
        self.assertEqual(self.sh("holdfast get login --field password"), "new")
        self.sh("echo new | holdfast put login password=- --replace")
        self.assertNotEqual(self.attempt("holdfast get login --field user").returncode, 0)

    def test_only_a_single_line_on_standard_input_loses_its_line_ending(self):
        for given, stored in (r"a\n", "a"), (r"a\r\n", "a"), (r"a\nb\n", r"a\nb\n"), (r"a\0\n", r"a\0\n"):
            self.sh(f"printf '{given}' | holdfast put key")
            self.assertEqual(self.raw("key"), stored)
        self.sh("echo a > file; holdfast put key @file")
        self.assertEqual(self.raw("key"), r"a\n")

    def test_a_character_that_nobody_sees_needs_confirmation(self):
        for text in "\ufeffvalue", "va\u200blue":
            self.fails(2, "--yes", f"printf %s '{text}' | holdfast put key -")
            self.put("key", text, "--yes")

    def test_a_file_of_another_environment_needs_e(self):
        self.sh("mkdir production")
        for name in ".env.production", ".env.prod", "production.env", ".env.production.local", "prd.env", "production/a.env":
            self.write(name, "KEY=live")
            self.fails(2, "-e production", f"holdfast import {name}")
        self.fails(3, "", "holdfast get KEY")
        self.sh("holdfast import .env.prod -e $APP && mv prd.env .env.local && holdfast import .env.local --overwrite")

    def test_an_export_to_a_file_of_another_environment_needs_e(self):
        self.put("app/KEY", "local")
        self.fails(2, "-e production", "holdfast export --prefix app/ --out .env.production")
        self.sh("test ! -e .env.production && holdfast export --prefix app/ --out .env.local")
        self.sh("holdfast export -e $APP --prefix app/ --out .env.production")

    def test_import_stores_a_placeholder_only_as_a_literal(self):
        for value in "db://${HOST}/shop", "encrypted:BDqDBibm4wsY", "********":
            self.write(".env", f"A=1\nB={value}\n")
            self.fails(2, "--literal", "holdfast import .env --overwrite")
            self.assertEqual(self.sh("holdfast import .env --overwrite --literal >&2 && holdfast get B"), value)
        self.fails(2, "no names with values", "holdfast import - --format dotenv")

    def test_a_second_secret_for_one_variable_is_refused_outside_a_project(self):
        self.put("shop/SESSION_KEY", "one")
        self.put("other", "two")
        for line in (
            "holdfast put shop/session-key --generate 20",
            "holdfast put shop/session/key --generate 20",
            "holdfast secrets create --name shop/session.key --value two",
            "holdfast copy other shop/session-key",
            "holdfast mv other shop/session-key",
            "echo session-key=two | holdfast import - --format dotenv --prefix shop/",
        ):
            self.fails(2, "same variable name", line)
        self.sh("holdfast put shop-session/KEY --generate 20 && holdfast mv shop/SESSION_KEY shop/session-key")
        self.sh("holdfast run --prefix shop/ -- true && holdfast put shop/SESSION_KEY --generate 20 --yes")

    def test_a_put_is_one_request(self):
        self.sh("holdfast policy put $APP --allow $APP:*:create,list")
        self.sh("holdfast token create $APP --policy $APP --uses 1 --out once")
        self.sh("holdfast put shop/key - --token-file once", "value")

    def test_an_environment_is_not_taken_for_the_name_of_a_copy(self):
        self.put("db/pw", "one")
        for line in "copy db/pw staging", "mv db/pw staging", "copy $APP:db/pw prod":
            self.fails(2, "looks like an environment", f"holdfast {line}")
        self.sh("holdfast copy db/pw $APP:staging && holdfast copy db/pw staging-token")

    def test_a_file_that_libraries_misread_is_exported_only_by_name(self):
        self.put("app/KEY", 'it\'s "quoted"')
        self.fails(2, "--format dotenv", "holdfast export --prefix app/ --out .env")
        self.assertEqual(self.read(".env"), "")
        self.sh("holdfast export --prefix app/ --format dotenv --out .env")

    def test_a_route_needs_its_folder(self):
        self.fails(2, "--all", "holdfast route put out --to bao")
        for line in "put out --to bao --prefix /", "put out --to bao --prefix $APP:/", "update out --prefix /":
            self.fails(2, "--all", f"holdfast route {line}")
        self.fails(3, "bao", "holdfast route put out --to bao --all")
        status, text = self.rest("PUT", "/api/v1/environments/$APP/routes/out", {"to": "bao"})
        self.assertEqual((status, "needs a folder" in text), (400, True), text)

    def test_e_is_refused_where_it_has_no_effect(self):
        for line in "token create $APP --policy root", "machine create $APP --policy root", "user list", "cert-role list":
            self.fails(2, "--bind-env", f"holdfast {line} -e staging")
        for line in "policy put $APP --allow '*:*:read'", "audit tail", "key status", "snapshot list":
            self.fails(2, "--env has no effect", f"holdfast -e staging {line}")
        self.assertNotIn(self.app, self.sh("holdfast token list; holdfast machine list; holdfast policy list"))

    def test_e_must_not_contradict_the_only_path(self):
        self.put("key", "one")
        for line in "put $APP:key --generate 20", "rm $APP:key", "get $APP:key":
            self.fails(2, "ambiguous", f"holdfast {line} -e staging")
        self.put("staging:$APP/other", "two")
        self.put("app/key", "three")
        self.sh("holdfast get $APP:key -e $APP && holdfast export --prefix $APP/ --prefix $APP:app/ -e staging")
