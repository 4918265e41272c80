"""`holdfast template`."""

import base64
import os

from harness import Case


class Templates(Case):
    def render(self, text: str) -> str:
        return self.sh("holdfast template -", text.replace("$APP", self.app))

    def test_values_arrive_as_they_are_unless_a_filter_escapes_them(self):
        self.put("pw", "a/b <'c'>")
        self.put("login", {"user": "ana", "port": 5432, "tls": True}, "staging")
        for template, expected in [
            ('{{ secret("$APP/pw") }}\n', "a/b <'c'>\n"),
            (
                '{% set p = secret("$APP/pw") %}{{ p | urlencode }} {{ p | shellquote }}',
                r"a%2Fb%20%3C%27c%27%3E 'a/b <'\''c'\''>'",
            ),
            ('{{ secret("$APP/pw") | b64encode }} {{ "YQ==" | b64decode }}', base64.b64encode(b"a/b <'c'>").decode() + " a"),
            (
                '{% set l = secret("staging:$APP/login") %}{{ l.user }} {{ l.port + 1 }} {{ l.tls }} {{ l.user | tojson }}',
                'ana 5433 true "ana"',
            ),
            ('{{ secret("holdfast://staging/$APP/login#user") }}{{ secret("never/read") if false }}', "ana"),
            (
                '{{ secret("staging:/$APP/login#user") }} {{ secret("/$APP/pw") }} {{ secrets("/$APP/") | length }}',
                "ana a/b <'c'> 1",
            ),
            ('{% for name, value in secrets("$APP") | items %}{{ name }}={{ value }};{% endfor %}', "pw=a/b <'c'>;"),
        ]:
            self.assertEqual(self.render(template), expected)

    def test_a_failed_render_leaves_the_old_file_and_shows_no_value(self):
        self.put("login", {"password": "hunter2", "none": None})
        self.sh(r"printf '\xff\xfd' | holdfast put $APP/binary -")
        self.write("out", "old")
        for code, words, expression in [
            (3, "missing", 'secret("$APP/missing")'),
            (2, "line 2: a variable or field", 'secret("$APP/login").pasword'),
            (2, "null", 'secret("$APP/login").none'),
            (2, "with fields", 'secret("$APP/login")'),
            (2, "b64encode", 'secret("$APP/binary")'),
            (2, "line 2", 'secret("$APP/login").password + 1'),
            (2, "line 2", 'secret("$APP/login").password | int'),
            (2, "line 2", "secret("),
            (2, "steps", "1 }}{% for a in range(9999) %}{% for b in range(9999) %}{% endfor %}{% endfor %}{{ 1"),
        ]:
            self.write("t.j2", "new\n{{ " + expression + " }}")
            said = self.fails(code, words, "holdfast template t.j2 --out out --exec 'touch ran'").stderr
            self.assertNotIn("hunter2", said)
        self.fails(2, "the template is empty", "echo | holdfast template - --out out --exec 'touch ran'")
        self.write("t.j2", "fine")
        self.fails(2, "template itself", "holdfast template t.j2 --out ./t.j2")
        self.assertEqual((self.read("out"), sorted(os.listdir(self.home))), ("old", ["out", "t.j2"]))

    def test_the_file_has_its_mode_and_owner_and_the_command_follows_each_change(self):
        self.put("pw", "one")
        self.write("t.j2", '{{ secret("$APP/pw") }}')
        owner = self.sh("[ $(id -u) = 0 ] && echo daemon || id -un").strip()
        access = f"--mode 0640 --owner {owner} --group $(id -gn {owner})"
        line = f"holdfast template t.j2 --out etc/out {access} --exec 'cat etc/out >> ran'"
        self.sh(f"{line} && {line}")
        self.assertEqual((self.sh("stat -c '%a %U' etc/out"), self.read("ran")), (f"640 {owner}\n", "one"))
        self.spawn(f"{line} --watch")
        self.put("pw", "two")
        self.expect("ran", "onetwo")
        self.fails(9, "was stopped", "holdfast template t.j2 --out slow --exec 'sleep 600' --exec-timeout 100ms")
        self.assertEqual(self.sh("stat -c %a slow"), "600\n")
