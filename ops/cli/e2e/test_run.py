"""`holdfast run`: which variables a program gets, masking, and restarts."""

import base64
import json
import random
import signal
import sys
import urllib.parse
from pathlib import Path

from harness import Case, until

# Prints what it has and its process id, and waits as a child of a shell that passes no signal on.
SERVER = """sh -c 'sleep 600 & echo "up $KEY $!"; wait'"""


class Variables(Case):
    def test_later_folders_and_env_files_override_earlier_ones(self):
        for path, value in [("shared/level", "info"), ("shared/smtp", "mail"), ("web/level", "debug"), ("web/TF_VAR_pw", "x")]:
            self.put(path, value)
        self.put("login", {"password": "old"}, "staging")
        self.put("login", {"password": "new", "none": None}, "staging")
        reference = "holdfast://staging/$APP/login"
        lines = f'A={reference}#password\nB="{reference}#password?version=1"\nC=holdfast:///$APP/web/level\nD={reference}#none\nSMTP=own'
        self.write("a.env", lines)
        folders = "holdfast run --prefix $APP/shared --prefix $APP/web"
        self.assertEqual(self.sh(f"{folders} -- printenv LEVEL SMTP TF_VAR_PW"), "debug\nmail\nx\n")
        self.assertEqual(self.sh(f"{folders} --keep-case -- printenv TF_VAR_pw"), "x\n")
        shown = self.sh(f"D=1 {folders} --env-file a.env -- sh -c 'echo $A $B $C ${{D-unset}} $SMTP $LEVEL'")
        self.assertEqual(shown, "new old debug unset own debug\n")
        kept = self.sh(f"D=1 LEVEL= {folders} --env-file a.env --preserve-env -- printenv D LEVEL A")
        self.assertEqual(kept, "1\n\nnew\n")
        self.assertNotIn("LEVEL", self.sh("holdfast run --env-file a.env -- env"))
        self.fails(3, f"no secrets below {self.app}/typo", f"{folders} --prefix $APP/typo -- true")
        self.fails(2, "--keep-case", f"{folders} --only TF_VAR_pw -- true")

    def test_a_leading_slash_changes_nothing_and_a_slash_alone_is_not_the_whole_environment(self):
        self.put("db/key", "one")
        for prefix in ["/$APP", "/$APP/", "development:/$APP"]:
            self.assertEqual(self.sh(f"holdfast run --prefix {prefix} -- printenv DB_KEY"), "one\n")
        self.assertEqual(self.fails(2, "omit the folder", "holdfast run --prefix / -- echo started").stdout, "")

    def test_a_wrong_reference_starts_nothing(self):
        self.put("login", {"user": "ana"})
        for code, words, value in [
            (3, "its fields are user", "holdfast:///$APP/login#password"),
            (3, "missing", "holdfast:///$APP/missing"),
            (3, "three slashes: holdfast:///shop/key", "holdfast://shop/key"),
            (2, "line 1", "holdfast://development"),
            (2, "whole value", "pg://u:holdfast:///$APP/login#user@db"),
        ]:
            self.write("a.env", f"A={value}\n")
            self.assertEqual(self.fails(code, words, "holdfast run --env-file a.env -- echo started").stdout, "")

    def test_credentials_and_loader_variables_are_withheld_unless_asked_for(self):
        self.put("PYTHONPATH", "/from-a-secret")
        token = self.token("development:$APP/*:read,list")
        self.variables |= {"HOLDFAST_TOKEN": token, "VAULT_TOKEN": token, "HOLDFAST_TOKEN_FILE": "token"}
        shown = self.fails(0, "--allow PYTHONPATH", "holdfast run --prefix $APP -- env").stdout
        self.assertEqual([word for word in (token, "TOKEN=", "TOKEN_FILE=token", "PYTHONPATH") if word in shown], [])
        shown = self.sh("holdfast run --prefix $APP --pass-token --allow PYTHONPATH -- printenv HOLDFAST_TOKEN PYTHONPATH")
        self.assertEqual(shown, f"{token}\n/from-a-secret\n")


class Masking(Case):
    def test_no_form_of_a_value_passes_either_stream_and_no_other_byte_is_lost(self):
        chance = random.Random(37)
        values = ["".join(chance.choices("abcXYZ019 /+&\"'\\äé€", k=chance.randint(8, 90))) for _ in range(8)]
        self.put("all", {f"v{index}": value for index, value in enumerate(values)})
        encoders = [str, urllib.parse.quote, urllib.parse.quote_plus]
        forms = [encode(value) for encode in encoders for value in values]
        forms += [json.dumps(value)[1:-1] for value in values] + [base64.b64encode(value.encode()).decode() for value in values]
        writes: list[tuple[int, str]] = []
        expected = {1: b"", 2: b""}
        for _ in range(2000):
            stream, noise = chance.choice([1, 2]), bytes(chance.choices([0, 1, 27, 254, 255], k=chance.randint(1, 200)))
            data = chance.choice(forms).encode() + noise
            cut = chance.randrange(len(data))
            writes += [(stream, data[:cut].hex()), (stream, data[cut:].hex())]
            expected[stream] += b"***" + noise
        self.write("writes", json.dumps(writes))
        self.write("app.py", "import json, os\nfor fd, data in json.load(open('writes')): os.write(fd, bytes.fromhex(data))")
        self.sh(f"holdfast run --prefix $APP --mask -- {sys.executable} app.py > 1 2> 2")
        expected[2] += b"warning: masking replaced secret values in the program's standard output and standard error\n"
        self.assertEqual({stream: (self.home / str(stream)).read_bytes() for stream in expected}, expected)

    def test_ci_masks_by_default_and_the_program_ends_as_it_would_alone(self):
        self.put("key", "first line of a rather long value, which base64 wraps at 76 columns\nsecond line")
        run = "holdfast run --prefix $APP"
        self.assertEqual(set(self.sh(f"""{run} -- sh -c 'echo "$KEY" | base64; echo "$KEY" | tac'""", CI="true")), set("*\n"))
        self.assertIn("second", self.sh(f"{run} --no-mask -- printenv KEY", CI="true"))
        self.assertIn("second", self.sh(f"{run} -- printenv KEY", CI="false"))
        run += " --mask --"
        self.assertEqual(self.sh(f"{run} sh -c 'echo 1; echo 2 >&2; cat' 2>&1", "3\n"), "1\n2\n3\n")
        self.assertEqual(self.sh(f"{run} yes | head -1"), "y\n")
        self.fails(42, "", f"{run} sh -c 'exit 42'")
        self.fails(-signal.SIGTERM, "", f"exec {run} sh -c 'kill $$'")
        self.fails(127, "no such program", f"{run} no-such-program")
        # A daemon that keeps the pipe open does not hold the command up.
        self.sh(f"{run} sh -c 'sleep 600 & echo $! > daemon' && kill $(cat daemon)")
        process = self.spawn(f"""{run} sh -c 'trap "exit 7" TERM; echo ready; while :; do sleep 0.1; done'""")
        self.expect("log", "ready")
        process.terminate()
        self.assertEqual(process.wait(), 7)


class Watching(Case):
    def test_a_change_restarts_the_program_with_its_descendants(self):
        self.put("key", "one")
        self.write("a.env", "KEY=holdfast:///$APP/key")
        process = self.spawn(f"holdfast run --env-file a.env --watch -- {SERVER}")
        self.expect("log", "up one")
        first = Path(f"/proc/{self.read('log').split()[-1]}/stat")
        self.put("key", "one")
        self.put("other", "x")
        self.sh("holdfast rm $APP/key --yes")
        self.expect("log", "keeps its current variables")
        self.assertIn(") S ", first.read_text())
        self.put("key", "two")
        self.expect("log", "up two")
        self.assertEqual(self.read("log").count("up "), 2)
        until("the first program's child has exited", lambda: not first.exists() or ") Z " in first.read_text())
        self.sh(f"kill {self.read('log').split()[-1]}")
        self.assertEqual(process.wait(), 0)

    def test_a_program_that_ignores_sigterm_is_killed_and_a_signal_replaces_the_restart(self):
        self.put("key", "one")
        loop = "echo $0 $KEY; while [ -d $HOME ] && kill -0 $PPID; do sleep 0.1; done"
        stubborn = self.spawn(
            f"""holdfast run --prefix $APP --watch --stop-timeout 200ms -- sh -c 'trap "" TERM; {loop}' stubborn"""
        )
        self.addCleanup(stubborn.kill)
        self.spawn(
            f"""holdfast run --prefix $APP --watch --signal HUP -- sh -c 'trap "echo hangup $KEY" HUP; {loop}' signalled"""
        )
        self.expect("log", "stubborn one")
        self.expect("log", "signalled one")
        self.put("key", "two")
        self.expect("log", "stubborn two")
        self.expect("log", "hangup one")

    def test_read_is_enough_to_follow_a_named_secret_also_beside_a_folder(self):
        self.put("key", "one")
        self.put("folder/more", "a")
        self.write("a.env", "KEY=holdfast:///$APP/key")
        token = self.token("development:$APP/key:read", "development:$APP/folder/*:read,list")
        program = "sh -c 'echo $0 $KEY $MORE; while [ -d $HOME ] && kill -0 $PPID; do sleep 0.1; done'"
        self.spawn(f"holdfast run --env-file a.env --watch -- {program} alone", HOLDFAST_TOKEN=token)
        self.spawn(f"holdfast run --env-file a.env --prefix $APP/folder --watch -- {program} both", HOLDFAST_TOKEN=token)
        self.spawn("holdfast watch --path $APP/key --after-seq 1", HOLDFAST_TOKEN=token)
        self.expect("log", "alone one")
        self.expect("log", "both one a")
        self.put("key", "two")
        for line in ["alone two", "both two a", f"{self.app}/key v2"]:
            self.expect("log", line)
        self.put("folder/more", "b")
        self.expect("log", "both two b")
        self.fails(4, "may not read", "holdfast watch --path $APP/key --path $APP/other", HOLDFAST_TOKEN=token)
