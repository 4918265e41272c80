"""Files that hold secrets are private, and stay out of Git."""

from harness import Case

GIT = "git -c user.name=ana -c user.email=ana@example.org -c protocol.file.allow=always"
NODE = "id=1,zone=a,client=127.0.0.1:7100,peer=127.0.0.1:7200"
EXPORT = "holdfast export --prefix $APP/ --format json"
WRITERS = [
    f"{EXPORT} --out 'a [1]*.json '",
    f"{EXPORT} > redirected.json",
    "holdfast get $APP/key > server.key",
    "holdfast token create $APP --policy root --ttl 1h --out app.token",
    "holdfast token create $APP --policy root --ttl 1h -o json > token.json",
    "holdfast template - --out config/app.conf <<< text",
    f"holdfastd kit --out kit --node {NODE}",
]


class Git(Case):
    def setUp(self):
        super().setUp()
        self.put("key", "hunter2")
        self.sh(f"git init -q shop && cd shop && echo old > tracked && git add -A && {GIT} commit -qm first")

    def test_git_stages_no_secret_in_a_repository_a_worktree_or_a_submodule(self):
        self.sh(f"git init -q outer && cd outer && {GIT} submodule add -q ../shop && git -C ../shop worktree add -q ../linked")
        for tree in ["linked", "outer/shop", "shop"]:
            written = " && ".join(f"{writer} && git add -A" for writer in WRITERS)
            self.sh(f"mkdir {tree}/in && cd {tree}/in && echo text > code && {written}")
            self.assertEqual(self.sh(f"git -C {tree} status --porcelain"), "A  in/code\n", tree)

    def test_a_secret_is_not_written_where_git_would_commit_it(self):
        for line in [f"{EXPORT} --out tracked --overwrite", "holdfast template - --out tracked <<< new", f"{EXPORT} >> tracked"]:
            self.fails(2, "Git tracks the file", f"cd shop && {line}")
        self.fails(2, "makes Git include", f"cd shop && echo '!*.token' > .gitignore && {WRITERS[3]}")
        self.assertEqual(self.sh("cd shop && ls && cat tracked"), "tracked\nold\n")

    def test_a_file_that_is_left_alone_does_not_become_ignored(self):
        self.fails(2, "already exists", f"cd shop && echo text > mine && {EXPORT} --out mine")
        self.assertEqual(self.sh("git -C shop status --porcelain"), "?? mine\n")

    def test_the_rule_is_added_where_git_is_not_installed(self):
        self.sh("cd shop && PATH=/missing $(command -v holdfast) get $APP/key > server.key && git check-ignore server.key")


class Modes(Case):
    def test_standard_output_becomes_private_only_for_a_secret(self):
        self.put("key", "hunter2")
        secrets = ["get $APP/key", "get $APP/key -o json", "get $APP/key -o env", "export --prefix $APP/ --format json"]
        for command, mode in [*((command, "600") for command in secrets), ("ls $APP/", "644")]:
            self.assertEqual(self.sh(f"umask 022; rm -f out; holdfast {command} > out && stat -c %a out"), f"{mode}\n", command)

    def test_a_token_file_that_others_can_read_is_refused(self):
        self.token("development:*:read,list")
        for mode in ["644", "640"]:
            self.fails(2, "chmod 600 token", f"chmod {mode} token && holdfast --token-file token whoami")
            self.fails(2, "other users can read", "holdfast whoami", HOLDFAST_TOKEN_FILE="token")
        self.sh("holdfast --token-file <(cat token) whoami && chmod 400 token && holdfast --token-file token whoami")

    def test_a_token_on_a_read_only_mount_is_accepted(self):
        self.token("development:*:read,list")
        self.require(self.attempt("unshare -rm true").returncode == 0, "mount namespaces are not available")
        self.sh("chmod 444 token && unshare -rm sh -c 'mount --bind -o ro token token && holdfast --token-file token whoami'")
