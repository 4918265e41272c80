"""Prompts and `holdfast edit`, in a real terminal."""

import signal

from harness import Case, until
from testkit import Terminal


class Prompts(Case):
    def test_no_line_of_a_paste_reaches_the_shell(self):
        self.put("key", "kept")
        prompts = {
            "TERM=dumb holdfast put $APP/key": "value:",
            "TERM=dumb holdfast put $APP/key password=?": "password:",
            "holdfast user create $APP --policy root": "new password",
            "holdfast login $APP": "password",
            "holdfast operator root --out root-token": "key file:",
            "holdfast rm -r $APP": "Type yes",
        }
        for command, prompt in prompts.items():
            script = f'{command}; read -rp "exit $?, shell: " line; echo "got <$line>"'
            with self.subTest(command), Terminal(script, self.home, self.variables) as terminal:
                terminal.expect(prompt)
                terminal.paste("".join(f"line {number}\n" for number in range(6)) + "no line break")
                terminal.answer("shell: ", "typed")
                self.assertRegex(terminal.finish(), r"exit [1-9], shell: typed\s+got <typed>")
        self.assertEqual(self.sh("holdfast get $APP/key"), "kept")

    def test_ctrl_c_restores_the_echo(self):
        with Terminal("holdfast put $APP/key; echo exit $?; stty -a", self.home, self.variables) as terminal:
            terminal.answer("value:", "half\x03")
            self.assertRegex(terminal.finish(), r"(?s)exit 130.* icanon .* echo ")

    def test_a_pipe_is_read_without_a_dash_unless_it_is_empty(self):
        self.assertEqual(self.sh("holdfast put $APP/db --json -q; holdfast get $APP/db --field user", '{"user": "ana"}'), "ana")
        self.fails(2, "standard input is empty", "holdfast put $APP/db")


class Edit(Case):
    def setUp(self):
        super().setUp()
        self.scratch = self.home / "run"
        self.scratch.mkdir()
        self.variables |= {"XDG_RUNTIME_DIR": str(self.scratch), "VISUAL": "bash editor"}
        self.put("a", "old")

    def tearDown(self):
        self.assertEqual(list(self.scratch.iterdir()), [])

    def edit(self, editor):
        self.write("editor", editor)
        return Terminal("exec holdfast edit $APP", self.home, self.variables)

    def values(self):
        return self.json("holdfast export --prefix $APP")

    def test_one_secret_keeps_its_form(self):
        self.put("db", {"password": "old", "port": 5432, "pin": "007"})
        self.sh("holdfast edit $APP/a && holdfast edit $APP/db", VISUAL="sed -i s/old/new/")
        self.sh("holdfast edit $APP/b", VISUAL="echo created >")
        self.assertEqual(self.values(), {"a": "new", "b": "created", "db": {"password": "new", "port": 5432, "pin": "007"}})

    def test_an_empty_file_a_failed_editor_and_an_uncorrected_error_change_nothing(self):
        self.assertIn("nothing was changed", self.sh("holdfast edit $APP", VISUAL=": >"))
        self.write("editor", 'sed -i s/old/new/ "$1"; false')
        self.fails(2, "nothing was changed", "holdfast edit $APP")
        self.fails(2, "line 4", "holdfast edit $APP", VISUAL="echo 'a: twice' >>")
        self.assertEqual(self.values(), {"a": "old"})

    def test_a_conflict_keeps_the_edit_and_overwrites_only_what_was_asked_about(self):
        self.put("b", "untouched")
        with self.edit('sed -i s/old/mine/ "$1"; for name in a b; do printf theirs | holdfast put $APP/$name; done') as terminal:
            terminal.expect(f"(o)verwrite the other change to {self.app}/a,")
            self.assertEqual((self.values()["a"], list(self.scratch.iterdir())), ("theirs", []))
            self.put("a", "even newer")
            terminal.type("o\r")
            terminal.answer("(o)verwrite", "o")
            terminal.finish()
        self.assertEqual(self.values(), {"a": "mine", "b": "theirs"})

    def test_only_changed_values_get_the_checks_of_an_import(self):
        self.put("sealed", "ENC[PKCS7,one]")
        self.put("masked", "********")
        self.assertEqual(self.attempt("holdfast edit $APP", VISUAL="sed -i s/old/new/").stderr, "")
        self.sh("holdfast edit $APP", VISUAL="sed -i s/,one/,two/")
        for path in ["$APP", "$APP/a"]:
            self.fails(2, "eyaml decrypt", f"holdfast edit {path}", VISUAL="sed -i 's/new$/ENC[PKCS7,x]/'")
        self.fails(2, "same secret", "holdfast edit $APP", VISUAL="echo '{a: x, /a: y}' >")
        self.fails(0, "ends with a newline", "holdfast edit $APP/a", VISUAL="echo >>")
        self.fails(0, "--wait", "holdfast edit $APP", VISUAL="true")
        self.fails(2, "too large", "holdfast edit $APP", VISUAL="truncate -s 3G")

    def test_an_expired_secret_is_replaced(self):
        self.sh("for name in b c; do printf old | holdfast put $APP/$name --ttl 1s; done")
        until("they have expired", lambda: self.attempt("holdfast get $APP/c").returncode)
        self.assertIn("(v2)", self.sh("holdfast edit $APP/b", VISUAL="echo new >"))
        self.assertIn("(v2)", self.sh("holdfast edit $APP", VISUAL="echo 'c: new' >>"))

    def test_a_secret_that_is_deleted_meanwhile_returns_only_on_request(self):
        editor = 'sed -i s/old/mine/ "$1"; holdfast rm $APP/a --yes'
        self.write("editor", editor)
        self.fails(6, "deleted or moved", "holdfast edit $APP/a")
        self.put("a", "old")
        with self.edit(editor) as terminal:
            terminal.answer("(o)verwrite", "o")
            terminal.finish()
        self.assertEqual(self.values(), {"a": "mine"})

    def test_a_reader_is_asked_before_the_editor_starts(self):
        self.sh('holdfast policy put $APP --allow "*:$APP/*:read,list"')
        self.sh("holdfast token create $APP --policy $APP --ttl 1h --out token")
        with Terminal("exec holdfast edit $APP/ --token-file token", self.home, self.variables) as terminal:
            terminal.answer("Open it anyway?", "no")
            terminal.finish(4)

    def test_an_edit_outlasts_the_login(self):
        self.write("password", "a long phrase for the test 47")
        login = "holdfast login $APP --password-file password"
        self.sh(f"holdfast user create $APP --policy root --password-file password && {login}")
        with self.edit('sed -i s/old/mine/ "$1"; holdfast logout') as terminal:
            terminal.expect("in another terminal")
            self.sh(login)
            terminal.answer("(r)etry", "r")
            terminal.finish()
        self.assertEqual(self.values(), {"a": "mine"})

    def test_no_signal_leaves_the_file_or_its_backup_behind(self):
        editor = 'sed -i~ s/old/new/ "$1"; echo modes $(stat -c %a "${1%/*}" "$1"); read -r'
        for number in [signal.SIGTERM, signal.SIGHUP, signal.SIGKILL]:
            with self.subTest(number), self.edit(editor) as terminal:
                terminal.expect("modes 700 600")
                self.assertEqual(len(list(self.scratch.glob("*/*"))), 2)
                terminal.process.send_signal(number)
                terminal.finish(-number)
                until("the folder is removed", lambda: not list(self.scratch.iterdir()))
        self.assertEqual(self.values(), {"a": "old"})

    def test_ctrl_c_belongs_to_the_editor(self):
        with self.edit("""trap 'sed -i s/old/new/ "$1"; exit 0' INT; echo ready; while :; do read -rt 1; done""") as terminal:
            terminal.expect("ready")
            terminal.type("\x03")
            terminal.finish()
        self.assertEqual(self.values(), {"a": "new"})
