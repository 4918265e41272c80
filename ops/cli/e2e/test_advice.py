"""Errors name their cause, their advice works, success is quiet, and tables fit the terminal."""

import contextlib
import fcntl
import os
import re
import struct
import subprocess
import termios

from command_support import CommandCase
from harness import Cluster, free_ports, until
from testkit import Terminal


def commands_in(text):
    return re.findall(r"`(holdfast [^`]*)`", text)


class Advice(CommandCase):
    def test_a_mistyped_environment_is_named_once_and_keeps_its_exit_code(self):
        self.write("a.env", "A=1\nB=2\nC=3\n")
        developer = {"HOLDFAST_TOKEN": self.token("development:*:read,list,create,update,delete")}
        lines = ["get a", "put a @a.env", "ls", "rm a", "import a.env", "import a.env --atomic", "import a.env --dry-run"]
        for line in [*lines, "get a b --reveal", "run --prefix a -- true"]:
            is_write = "a.env" in line and "--dry-run" not in line
            for code, variables in [(3, {}), (3 if is_write else 4, developer)]:
                done = self.fails(code, "next: did you mean development?", f"holdfast -e dev {line}", **variables)
                self.assertEqual((done.stdout + done.stderr).count("environment dev does not exist"), 1, line)
        self.fails(0, "did you mean development?", "holdfast policy test read dev a")
        self.fails(3, "did you mean staging?", "holdfast promote plan --from stage --to $APP a")
        self.fails(3, "did you mean production:a?", "holdfast get prod:a")
        for line in ["audit query", "audit query --format csv", "audit totals"]:
            self.fails(0, "did you mean development?", f"holdfast {line} -e dev")

    def test_advice_follows_the_cause_and_not_the_command(self):
        self.put("a", "1")
        self.write("a.env", "B=1\n")
        self.sh("holdfast policy put $APP --allow 'staging:*:read'")
        for code, line in [(2, "get a//b"), (6, "policy put $APP --allow 'staging:*:list' --if-version 9")]:
            self.assertNotIn("next:", self.fails(code, "why:", f"holdfast {line}").stderr)
        self.fails(3, "next: run `holdfast ls`", "holdfast promote plan --from $APP --to staging none")
        self.fails(3, "next: `holdfast secret history", "holdfast get a --version 9")
        self.fails(6, "next: `holdfast secret history", "holdfast put a @a.env --if-absent")
        self.sh("holdfast env seal $APP --yes")
        self.addCleanup(self.sh, "holdfast env unseal $APP")
        for line in ["get a", "import a.env", "import a.env --skip-existing"]:
            self.fails(6, f"`holdfast env unseal {self.app}`", f"holdfast {line}")

    def test_an_invited_team_gets_a_promotion_approved_by_following_the_messages(self):
        self.write("password", "a long phrase for the test 47")
        self.sh(f"echo 1 | holdfast put staging:$APP/a - && cp {self.cluster.kit}/ca.pem .")
        self.sh('holdfast policy put $APP --allow "*:$APP/*:read,promote,approve"')
        self.sh("holdfast user create $APP --policy root --password-file password")
        self.sh("holdfast login $APP --password-file password --out lead")
        self.fails(2, "next: give --policy", "holdfast user invite $APP-ben")
        for name in ["ben", "cleo"]:
            said = self.sh(f"holdfast user invite $APP-{name} --policy $APP --no-totp --token-file lead 2>&1 > link")
            self.assertIn("cannot approve each other's requests", said)
            self.sh(f'env -i PATH="$PATH" {commands_in(said)[0]} @link --password-file password')
            self.sh(f"holdfast login $APP-{name} --password-file password --out {name}")
        plan = self.json("holdfast promote plan --from staging --to $APP $APP/a --token-file ben")["id"]
        apply = f"holdfast promote apply {plan} --token-file ben"
        approve = commands_in(self.fails(6, "is not approved yet: it has 0 of 1 approvals", apply).stderr)[0]
        self.fails(4, f"next: ask another approver to run `{approve}`", f"{approve} --token-file lead")
        self.sh(f"{approve} --token-file cleo && {apply}")

    def test_a_promotion_does_not_show_a_withheld_size_as_zero(self):
        self.put("a", "old")
        self.sh("printf newer | holdfast put staging:$APP/a -")
        plan = "holdfast promote plan --from staging --to $APP $APP/a=a -o table"
        self.assertIn("3 → 5", self.sh(plan))
        self.assertIn("? → ", self.sh(plan, HOLDFAST_TOKEN=self.token("staging:$APP/*:read,promote", "$APP:*:promote")))

    def test_the_advice_after_deleting_a_folder_restores_it_without_a_warning(self):
        self.sh("holdfast import - --format dotenv --prefix many", "".join(f"K{number}=1\n" for number in range(21)))
        [undelete] = commands_in(self.sh("holdfast rm -r $APP:many --yes 2>&1"))
        self.assertNotIn("warning", self.sh(f"{undelete} 2>&1"))
        self.assertEqual(len(self.json("holdfast export --prefix many")), 21)

    def test_a_tokens_name_leads_to_its_accessor(self):
        token = self.token("staging:*:read")
        said = self.fails(2, "the accessor of the token of", "holdfast token revoke $APP").stderr
        self.sh("holdfast token revoke " + re.findall(r"[0-9a-f]{24}", said)[0])
        self.fails(5, "the token of HOLDFAST_TOKEN", "holdfast ls", HOLDFAST_TOKEN=token)
        self.assertNotIn("hunter2", self.fails(2, "holdfast token list", "holdfast token revoke hunter2").stderr)

    def test_the_commands_that_a_kit_prints_restore_a_backup(self):
        old = Cluster(1)
        self.addCleanup(old.stop)
        self.sh("echo kept | holdfast put staging:a - && holdfast snapshot save --to $PWD/BACKUPS", **old.variables)
        node = "id=11,zone=a,client=127.0.0.1:{},peer=127.0.0.1:{}".format(*free_ports(2))
        printed = self.sh(f"holdfastd kit --out new --around {old.kit}/node1 --node {node}")
        restore, server, export = (line for line in printed.splitlines() if not line.startswith("#"))
        status = commands_in(self.sh(restore))[-1]
        self.spawn(server)
        fresh = f"unset ${{!HOLDFAST_*}}; {export};"
        until("the restored node answers", lambda: self.attempt(f"{fresh} {status}").returncode == 0)
        self.assertEqual(self.sh(f"{fresh} holdfast get staging:a").strip(), "kept")


class Output(CommandCase):
    def test_a_long_answer_is_written_whole_and_fails_where_a_terminal_cuts_it(self):
        self.put("$APP/a", "1")
        self.sh("for round in $(seq 21); do holdfast get $(yes $APP/a | head -100) -o json; done")
        query = "holdfast audit query --subject $APP --operation secret.read"
        for output, lines in [("", 2101), ("--format csv", 2101), ("--format jsonl", 2100)]:
            self.assertEqual(len(self.sh(f"{query} {output}").splitlines()), lines, output)
            self.assertNotRegex(self.sh(f"{query} --limit 5 {output} 2>&1"), "warning|with gaps")
        answer = self.json(query)
        self.assertEqual((len(answer["records"]), answer["coverage"]["complete"]), (2100, True))
        yaml = self.sh(f"{query} -o yaml")
        self.assertEqual((re.findall(r"(?m)^\w+", yaml), yaml.count(" seq: ")), (["schema", "records", "coverage"], 2100))
        with Terminal(f'{query}; echo "exit code $?"', self.home, self.variables) as terminal:
            terminal.expect("exit code 9")

    def test_a_table_fits_a_terminal_and_stays_one_line_per_row_in_a_pipe(self):
        self.put("a", "1")
        line = f"holdfast audit query -e {self.app} --operation secret.put --quiet"
        _, row = self.sh(line, COLUMNS="70").splitlines()
        reader, terminal = os.openpty()
        self.addCleanup(os.close, reader)
        fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("4H", 24, 70, 0, 0))
        subprocess.run(line.split(), env=self.variables, stdout=terminal, check=True, timeout=60)
        os.close(terminal)
        shown = ""
        with contextlib.suppress(OSError):  # Linux ends a closed terminal's output with an error.
            while data := os.read(reader, 65536):
                shown += data.decode()
        self.assertGreater(len(row), 70)
        self.assertLessEqual(max(map(len, shown.splitlines())), 70, shown)
        for cell in re.split(" {2,}", row):
            self.assertIn(cell, shown)
