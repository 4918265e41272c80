"""Owners, reload commands and cleanup of the files that Holdfast writes."""

import os

from harness import Case, shared_cluster, until

ONCE = "holdfast agent --config agent.toml --once"
EXPIRE = r"""sed -i -E 's/("expires_at_ms": )[0-9]+/\11/' .local/state/holdfast/sessions/*/session.json"""


def template(field: str, command: str = "") -> str:
    return f'[[template]]\nsecret = "$APP/tls#{field}"\ndestination = "{field}"\n' + (
        f'command = "{command}"\n' if command else ""
    )


class Rendering(Case):
    def test_a_change_keeps_the_owner_and_a_later_chmod(self):
        owner = "65534:65534" if os.getuid() == 0 else f"{os.getuid()}:{max([os.getgid(), *os.getgroups()])}"
        render = "holdfast template - --out out <<<"
        self.sh(f"{render} one && chown {owner} out && chmod 640 out && {render} two && {render} three")
        self.assertEqual(self.sh("stat -c '%u:%g %a' out; cat out"), f"{owner} 640\nthree\n")
        self.fails(0, "from 0644 to 0600", f"install -m 644 /dev/null new && mv -f new out && {render} four")

    def test_a_file_in_a_shared_folder_does_not_choose_who_gets_the_secret(self):
        if os.getuid() != 0:
            self.skipTest("only root can give a file away")
        self.sh("mkdir -m 1777 tmp && install -o 65534 /dev/null tmp/out")
        self.fails(0, "the owner of tmp/out changes", "holdfast template - --out tmp/out <<< one")
        self.assertEqual(self.sh("stat -c %u tmp/out"), "0\n")

    def test_a_failed_command_is_repeated_by_the_next_process_until_it_succeeds(self):
        self.put("tls", {"key": "one"})
        command = "test ! -e busy && echo reloaded"
        self.write("agent.toml", template("key", command))
        for line in [ONCE, f"holdfast template - --out out --exec '{command}' <<< text"]:
            self.fails(9, "runs the command again", f"touch busy; {line}")
            self.assertEqual(self.sh(f"rm busy && {line} && {line}"), "reloaded\n")
        self.fails(9, "run the command yourself", f"touch busy; rm key; HOME= {ONCE}")

    def test_files_that_share_a_command_change_together(self):
        command = "cat cert key >> loaded"
        self.write("agent.toml", template("cert", command) + template("other") + template("key", command))
        self.put("tls", {"cert": "1", "key": "1", "other": "1"})
        self.sh(ONCE)
        self.put("tls", {"cert": "2", "other": "2"})
        self.fails(3, "no field key", ONCE)
        self.assertEqual(self.sh("cat cert key other"), "112")
        self.put("tls", {"cert": "3", "key": "3", "other": "3"})
        self.fails(2, "cannot write key", f"rm key && mkdir key && {ONCE}")
        self.assertEqual((self.read("cert"), list(self.home.glob(".holdfast-*"))), ("1", []))
        self.assertEqual(self.sh(f"rmdir key && {ONCE} && cat loaded"), "1133")


class ReservedFiles(Case):
    def start_cluster(self):
        return shared_cluster("wrong seal key")

    def test_a_refused_request_leaves_no_file_that_blocks_the_retry(self):
        self.fails(3, "does not exist", "holdfast token create $APP --policy $APP --out token")
        self.fails(4, "cannot create a new seal", "echo wrong | holdfast operator rekey --key-file key --yes")
        self.assertEqual([name for name in ["token", "key"] if (self.home / name).exists()], [])


class Cleanup(Case):
    def setUp(self):
        super().setUp()
        self.put("tls", {"cert": "hunter2", "key": "hunter2"})
        self.sh("mkdir repo elsewhere")
        self.write("repo/.holdfast.toml", 'environment = "development"\n' + template("cert") + template("key"))
        self.sh("cd repo && holdfast session start")

    def left(self) -> list[str]:
        return sorted(self.attempt("grep -rl hunter2").stdout.split())

    def test_a_file_that_the_user_changed_is_neither_overwritten_nor_deleted(self):
        self.sh("cd repo && echo own > new && mv cert ../elsewhere && mv new cert && echo ' edited' >> key")
        self.fails(6, "did not write", "cd repo && holdfast session start")
        self.fails(0, "key was changed", "cd repo && holdfast session end")
        self.assertEqual((self.sh("cat repo/cert repo/key"), self.left()), ("own\nhunter2 edited\n", ["repo/key"]))

    def test_moved_files_are_deleted_and_copies_are_not(self):
        self.sh("cd repo && cp key copy && mv key ../elsewhere/old && holdfast session start && mv cert cert~ && cp cert~ cert")
        self.sh("cd repo && holdfast session end")
        self.assertEqual(self.left(), ["repo/copy"])

    def test_a_session_moves_with_its_repository(self):
        self.assertTrue(self.json("mv repo elsewhere/new && cd elsewhere/new && holdfast session end")["ended"])
        self.assertEqual(self.left(), [])

    def test_expiry_finds_the_files_of_a_moved_repository(self):
        self.sh(f"mv repo elsewhere/new && {EXPIRE} && holdfast session prune")
        self.assertEqual(self.left(), [])
        if self.sh("stat -c %W .").strip() != "0":  # the file system has creation times
            self.sh("ls -d .local/state/holdfast/projects/$(stat -c %i elsewhere/new)-*")  # tells the SDK of the end
        self.fails(0, "no development session is active", "cd elsewhere/new && holdfast run -- true", HOLDFAST_ENV="")

    def test_the_next_command_names_a_file_that_the_expiry_kept(self):
        self.sh(f"echo edited >> repo/key && {EXPIRE}")
        until("the background process has wiped the session", lambda: self.left() == ["repo/key"])
        self.fails(0, "key was changed", "holdfast session prune")
        self.assertNotIn("warning", self.sh("holdfast session prune 2>&1"))
