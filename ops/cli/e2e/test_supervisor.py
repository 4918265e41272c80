"""How `holdfast run` starts, restarts and stops a program, and keeps its token."""

import re
import signal

from harness import Case, until

WATCH = "holdfast run --prefix $APP --watch"
SLEEPER = "sh -c 'echo up $KEY $HOLDFAST_TOKEN; exec sleep 600'"
# After SIGTERM it exits as soon as the file `drained` exists. It is for bash: dash can lose a signal while it starts `sleep`.
SERVER = """
trap 'echo draining; stopping=1' TERM
for name in WINCH ALRM TTIN USR1; do trap "echo got $name" $name; done
echo "up $KEY"
until [ "$stopping" ] && [ -e drained ]; do sleep 0.05; done
echo finished; exit 7
"""


class Supervisor(Case):
    def setUp(self):
        super().setUp()
        self.put("key", "one")

    def serve(self, program: str = "bash server"):
        self.write("server", SERVER)
        process = self.spawn(f"{WATCH} --stop-timeout 5m -- {program}")
        self.addCleanup(self.write, "drained", "")
        self.expect("log", "up one")
        return process

    def test_a_change_does_not_restart_a_program_that_is_stopping(self):
        process = self.serve()
        process.terminate()
        self.expect("log", "draining")
        self.put("key", "two")
        self.expect("log", "was asked to exit")
        self.write("drained", "")
        self.assertEqual((process.wait(90), self.read("log").count("up ")), (7, 1))

    def test_signals_arrive_during_a_restart_and_a_stop_cancels_it(self):
        process = self.serve()
        self.put("key", "two")
        self.expect("log", "draining")
        process.terminate()
        for name in ["WINCH", "ALRM", "TTIN", "USR1"]:
            process.send_signal(signal.Signals[f"SIG{name}"])
            self.expect("log", f"got {name}")
        self.write("drained", "")
        self.assertEqual((process.wait(90), self.read("log").count("up "), self.read("log").count("draining")), (7, 1, 1))

    def test_a_stop_reaches_the_server_below_a_shell(self):
        process = self.serve("sh -c 'bash server; true'")
        self.write("drained", "")
        process.terminate()
        self.assertEqual((process.wait(90), "finished" in self.read("log")), (-signal.SIGTERM, True))

    def test_process_one_reaps_orphans(self):
        unshare = "unshare --map-root-user --pid --kill-child --mount-proc"
        if self.attempt(f"{unshare} true").returncode != 0:
            print("NOT CHECKED: running as process 1 needs user namespaces")
            self.skipTest("no user namespaces")
        program = "orphan=$(sleep 600 >&- & echo $!); kill $orphan; while [ -e /proc/$orphan ]; do sleep 0.05; done; exit 7"
        self.fails(7, "", f"exec {unshare} {WATCH} -- sh -c '{program}'")

    def test_replicas_wait_different_times_and_can_be_stopped_meanwhile(self):
        replicas = [self.spawn(f"{WATCH} --splay {splay} -- {SLEEPER}") for splay in ["9999d", "9999d", "100ms"]]
        until("all are up", lambda: self.read("log").count("up one") == 3)
        self.put("key", "two")
        until("each has its own delay", lambda: len(set(re.findall(r"waiting (\S+) s", self.read("log")))) == 3)
        self.expect("log", "up two")
        for replica in replicas:
            replica.terminate()
            replica.wait(90)
        self.assertEqual(self.read("log").count("up two"), 1)

    def test_a_value_that_is_too_large_is_named_and_stops_no_program(self):
        self.serve()
        self.put("bundle", "a" * 140_000)
        self.fails(126, "variable BUNDLE", "holdfast run --prefix $APP -- true")
        self.expect("log", "128 KiB for one variable; the program keeps its current variables")
        self.assertNotIn("draining", self.read("log"))

    def test_a_script_that_cannot_start_is_not_called_missing(self):
        for words, text in [("Windows line ends", "#!/bin/sh\r\ntrue\r\n"), ('interpreter "/no/shell"', "#! /no/shell -e\n")]:
            self.write("start", text)
            self.fails(127, words, "chmod +x start && holdfast run --prefix $APP -- ./start")
            self.fails(127, words, f"PATH=$PATH:$HOME {WATCH} -- start")

    def test_a_revoked_token_is_replaced_in_the_sink_and_by_all_who_read_it(self):
        self.sh('holdfast policy put $APP --allow "development:$APP/*:read,list"')
        role_id = self.json("holdfast machine create $APP --policy $APP")["role_id"]
        self.sh("holdfast machine secret-id create $APP --out id")
        self.write("agent.toml", f'[auth]\nmethod = "machine"\nrole_id = "{role_id}"\nsecret_id_file = "id"\ntoken_sink = "sink"')
        self.write("t.j2", '{{ secret("$APP/key") }}')
        self.spawn("holdfast agent --config agent.toml")
        first = until("the agent has logged in", lambda: self.read("sink"))
        self.spawn(f"{WATCH} --token-file sink --pass-token -- {SLEEPER}")
        self.spawn("holdfast template t.j2 --out out --watch --token-file sink")
        self.expect("log", f"up one {first}")
        self.expect("out", "one")
        self.sh("holdfast machine grant $APP --policy $APP --ttl 9h --yes")
        self.put("key", "two")
        self.expect("out", "two")
        self.assertNotEqual(self.read("sink"), first)
        self.expect("log", f"up two {self.read('sink')}")

    def test_the_token_is_renewed(self):
        self.sh('holdfast policy put $APP --allow "development:$APP/*:read,list"')
        self.sh("holdfast token create $APP --policy $APP --ttl 12s --renewable 1h --out token")
        self.spawn(f"{WATCH} -- {SLEEPER}", HOLDFAST_TOKEN=self.read("token"))
        until("it has renewed the token", lambda: self.records("--actor $APP --operation token.renew"), pause=0.5)
