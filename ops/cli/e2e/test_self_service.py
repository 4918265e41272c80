"""What a developer with the starter policy does without an administrator: see who changed what, and create a narrower token."""

import json

from harness import Case, shared_cluster
from http_support import request

PASSWORD = "a long phrase for the test 47"


class Team(Case):
    def start_cluster(self):
        return shared_cluster("self-service")

    def setUp(self):
        super().setUp()
        self.write("password", PASSWORD)
        self.sh("holdfast policy init")
        self.ana = self.developer("ana")

    def developer(self, name):
        """The variables that make a command run as a new user."""
        self.sh(f"holdfast user create $APP-{name} --policy developer --password-file password")
        return {"HOLDFAST_TOKEN": self.sh(f"holdfast login $APP-{name} --password-file password -o raw").strip()}

    def assert_status(self, status, method, target, token, body=None):
        with self.assertRaisesRegex(AssertionError, f": {status} "):
            request(self.cluster, method, target, body, token["HOLDFAST_TOKEN"])


class History(Team):
    def changes(self, arguments, who):
        found = json.loads(self.sh(f"holdfast history {arguments} -o json", **who))["changes"]
        rows = [[one["actor"], one["change"], one["path"] or "?", one["moved_to"] or ""] for one in reversed(found)]
        return [" ".join(row).strip().replace(f"{self.app}-", "").replace(f"{self.app}/", "") for row in rows]

    def test_a_folder_shows_who_wrote_moved_deleted_and_restored_what_but_no_reads(self):
        ben = self.developer("ben")
        self.sh("for name in api/a api/b other/c; do echo 1 | holdfast put $APP/$name -; done", **self.ana)
        self.sh(
            "set -e; holdfast get $APP/api/a; holdfast rm $APP/api/a --yes; holdfast undelete $APP/api/a;"
            "holdfast mv $APP/api/b $APP/other/b --yes; holdfast mv $APP/other/c $APP/api/c --yes; holdfast rm $APP/api/c --yes",
            **ben,
        )
        moves = ["ben move api/b other/b", "ben move other/c api/c"]
        everything = ["ana put api/a", "ana put api/b", "ben delete api/a", "ben undelete api/a", *moves, "ben delete api/c"]
        self.assertEqual(self.changes("$APP/api/ --since 1d", self.ana), everything)
        self.assertEqual(self.changes("$APP/api/ --since 2999-01-01", self.ana), [])
        self.assertEqual(self.changes("$APP/api/c --since 1d", self.ana), ["ana put other/c", moves[1], "ben delete api/c"])
        done = self.attempt("holdfast history $APP/api/ --limit 2", **self.ana)
        self.assertEqual((len(done.stdout.splitlines()), "more changes match" in done.stderr), (3, True), done)
        self.assertIn(f"{self.app}-ben deleted v1", self.attempt("holdfast history $APP/api/c", **self.ana).stderr)
        self.fails(3, f"{self.app}-ben moved it to {self.app}/other/b", "holdfast history $APP/api/b", **self.ana)
        self.fails(3, f"`holdfast history {self.app}/api/`", "holdfast history $APP/api --since 1d", **self.ana)

        narrow = {"HOLDFAST_TOKEN": self.token("development:$APP/api/*:list")}
        visible = [*everything[:4], "ben move api/b", "ben move ? api/c", everything[-1]]
        self.assertEqual(self.changes("$APP/", narrow), visible)
        self.assertEqual(self.changes("$APP/api/c --since 1d", narrow), visible[-2:])
        self.fails(4, "may not list", "holdfast history $APP/other/", **narrow)

        pages, before = [], 0
        while not pages or before:
            target = f"/api/v1/environments/development/activity?prefix={self.app}/api&limit=3&before_index={before}"
            page = request(self.cluster, "GET", target, token=self.ana["HOLDFAST_TOKEN"])
            pages.append([change["change"] for change in page["changes"]])
            before = int(page.get("next_before_index", 0))
        self.assertEqual(pages, [["delete", "move", "move"], ["undelete", "delete", "put"], ["put"]])

    def test_a_project_shows_its_folders_and_finds_a_variable_wherever_it_is(self):
        for path in ["shared/stripe-key", "shared/gone", "api/PORT", "web/PORT"]:
            self.put(path, "1")
        self.sh("holdfast rm $APP/shared/gone --yes", **self.ana)
        version_2 = 'version = 2\nenvironment = "development"\nfolder = "$APP/api/"\nprefixes = ["$APP/shared/"]\n'
        self.write(".holdfast.toml", version_2)
        everything = ["root put shared/stripe-key", "root put shared/gone", "root put api/PORT", "ana delete shared/gone"]
        self.assertEqual(self.changes("--since 1d", self.ana), everything)
        version_3 = version_2.replace("version = 2", "version = 3").replace("prefixes", "shared")
        self.write(".holdfast.toml", version_3 + '[variables]\nURL = "http://localhost:${PORT}"\n')
        self.assertEqual(self.changes("--since 1d", self.ana), everything)
        self.assertEqual(self.json("holdfast history STRIPE_KEY")["secret"]["path"], f"{self.app}/shared/stripe-key")
        self.assertIn(f"{self.app}-ana deleted v1", self.attempt("holdfast history GONE", **self.ana).stderr)
        self.fails(3, "`holdfast history PORT`", "holdfast history URL", **self.ana)

    def test_a_new_environment_does_not_show_the_changes_of_a_deleted_one(self):
        self.sh("holdfast env create $APP")
        self.put("old", "1", self.app)
        self.sh("holdfast secret destroy $APP:$APP/old --all --yes")
        self.sh("holdfast env delete $APP --yes && holdfast env create $APP")
        self.assertEqual(self.changes("$APP:", {}), [])


class ScopedTokens(Team):
    def create(self, flags, parent=None):
        creator = self.ana if parent is None else parent
        return {"HOLDFAST_TOKEN": self.sh(f"holdfast token create {flags} -o raw", **creator).strip()}

    def test_a_token_reads_or_lists_only_its_folders_in_the_name_of_its_creator(self):
        for path in ["api/key", "api-eu/key"]:
            self.put(path, "value")
        self.put("api/key", "value", "production")
        reader, names = self.create("--read-only --prefix $APP/api"), self.create("--names-only")
        self.assertEqual(self.sh("holdfast run --prefix $APP/api -- printenv KEY", **reader), "value\n")
        reads = self.records("--subject $APP/api/key --operation secret.read")
        self.assertEqual([record["actor"] for record in reads], [f"{self.app}-ana"])
        self.assertIn(f"{self.app}/api/key", self.sh("holdfast offboard $APP-ana -o json"))
        self.fails(4, f"read-only and limited to {self.app}/api/", "holdfast get $APP/api-eu/key", **reader)
        self.fails(4, "no rule allows it", "holdfast get production:$APP/api/key", **reader)
        self.fails(4, "the token is names-only", "holdfast get $APP/api/key", **names)
        self.assert_status(403, "GET", f"/v1/development/data/{self.app}/api/key", names)
        for command in ["ls -r", "ls $APP", "history $APP/", "search $APP"]:
            self.assertNotIn("api-eu", self.sh(f"holdfast {command}", **reader))
        self.assertIn("api-eu/key", self.sh("holdfast ls -r $APP", **names))
        self.assertIn(f"read-only in {self.app}/api/", self.sh("holdfast whoami", **reader))

    def test_a_token_changes_nothing_and_cannot_widen_itself_even_below_root(self):
        self.put("key", "value")
        self.sh("holdfast init $APP")
        for token in [self.create("--read-only"), self.create("--read-only", {})]:
            self.assertEqual(self.sh("holdfast get key -o raw", **token).strip(), "value")
            for command in [
                "put key --generate 32",
                "rm key --yes",
                "cp key other",
                "get key --wrap-ttl 1m",
                "token create --read-only",
                "token create $APP-ana --policy developer",
                "token list",
                "session start",
                "promote plan --from development --to staging --prefix $APP",
                "user list",
                "transit list",
                "lease list",
                "rotate status",
            ]:
                self.fails(4, "the token is read-only", f"holdfast {command}", **token)
            for path in ["sys/mounts", "sys/auth"]:
                request(self.cluster, "GET", f"/v1/{path}", token=token["HOLDFAST_TOKEN"])
            for path in ["auth/token/create", "auth/token/create-orphan"]:
                self.assert_status(403, "POST", f"/v1/{path}", token, {})
            for path in ["cubbyhole/a", f"development/data/{self.app}/key"]:
                self.assert_status(403, "POST", f"/v1/{path}", token, {"data": {"a": "b"}})

    def test_a_token_follows_its_parents_groups_and_ends_with_the_login(self):
        self.put("key", "value", "production")
        self.sh("holdfast policy put $APP --allow production:$APP/*:read")
        token = self.create("--read-only")
        revoked = json.loads(self.sh("holdfast token create --names-only -o json", **self.ana))
        self.sh("holdfast entity put $APP-ana && holdfast entity link $APP-ana $APP-ana")
        self.sh("holdfast group put $APP --policy $APP --member $APP-ana")
        self.sh("holdfast get production:$APP/key", **token)
        self.sh("holdfast group remove $APP $APP-ana")
        self.fails(4, "no rule allows it", "holdfast get production:$APP/key", **token)
        self.fails(4, "may not", f"holdfast token revoke {revoked['accessor']}", **token)
        self.sh(f"holdfast token revoke {revoked['accessor']}", **self.ana)
        self.fails(5, "", "holdfast whoami", HOLDFAST_TOKEN=revoked["token"])
        self.sh("holdfast token revoke --self", **self.ana)
        self.fails(5, "", "holdfast whoami", **token)

    def test_a_scope_also_limits_vault_policies(self):
        for path in ["a/key", "a/hidden", "b/key"]:
            self.put(path, "value")
        rules = {
            f"development/data/{self.app}/*": ["read", "update"],
            f"development/data/{self.app}/a/hidden": ["deny"],
            "auth/token/*": ["update", "sudo"],
        }
        policy = json.dumps({"path": {path: {"capabilities": granted} for path, granted in rules.items()}})
        request(self.cluster, "PUT", f"/v1/sys/policies/acl/{self.app}", {"policy": policy})
        parent = request(self.cluster, "POST", "/v1/auth/token/create", {"policies": [self.app]})["auth"]
        token = self.create("--read-only --prefix $APP/a", {"HOLDFAST_TOKEN": parent["client_token"]})
        data = f"/v1/development/data/{self.app}"
        request(self.cluster, "GET", f"{data}/a/key", token=token["HOLDFAST_TOKEN"])
        self.assert_status(403, "GET", f"{data}/a/hidden", token)
        self.assert_status(403, "GET", f"{data}/b/key", token)
        self.assert_status(403, "POST", f"{data}/a/key", token, {"data": {"a": "b"}})
        self.assert_status(403, "POST", "/v1/auth/token/create", token, {})
        root = {"HOLDFAST_TOKEN": self.cluster.root_token}
        self.assert_status(400, "POST", "/v1/auth/token/revoke-orphan", root, {"token": parent["client_token"]})

    def test_metadata_that_looks_like_a_scope_is_only_metadata(self):
        self.put("key", "value")
        body = {"policies": ["default"], "no_default_policy": True, "meta": {"holdfast:scope": "read-only"}}
        created = request(self.cluster, "POST", "/v1/auth/token/create", body)["auth"]
        self.assertEqual(created["metadata"], body["meta"])
        self.assert_status(403, "GET", f"/v1/development/data/{self.app}/key", {"HOLDFAST_TOKEN": created["client_token"]})

    def test_the_inventory_shows_only_what_the_scope_leaves_of_the_parents_rules(self):
        for parent, flags, expected in [
            (self.ana, "--names-only", f"allow list on development:{self.app}/api/*"),
            ({}, "--read-only", f"allow read, list on *:{self.app}/api/*"),
        ]:
            token = json.loads(self.sh(f"holdfast token create {flags} --prefix $APP/api -o json", **parent))
            entries = self.json("holdfast audit inventory --kind token")["entries"]
            [entry] = [entry for entry in entries if entry.get("accessor") == token["accessor"]]
            allowed = [rule for rule in entry["rules"] if not rule.get("deny")]
            self.assertIn(expected, [rule["text"] for rule in allowed])
            self.assertEqual({rule["path"] for rule in allowed}, {f"{self.app}/api/*"})
            self.assertLessEqual({word for rule in allowed for word in rule["capabilities"]}, {"read", "list"})
            self.assertFalse(entry.get("administrator") or entry.get("root"), entry)

    def test_the_hint_of_a_denial_fits_its_reason(self):
        self.sh("holdfast user create $APP-bound --policy developer --bind-env development --password-file password")
        bound = {"HOLDFAST_TOKEN": self.sh("holdfast login $APP-bound --password-file password -o raw").strip()}
        for words, parent in [
            ("your token is bound to development", bound),
            ("use-only token cannot create tokens", self.create("--names-only")),
            ("vault:token/create:tokens", {"HOLDFAST_TOKEN": self.token("development:$APP/*:read")}),
        ]:
            self.fails(4, words, "holdfast token create --read-only", **parent)

    def test_options_that_cannot_apply_are_refused(self):
        for words, flags in [
            ("leave out the name", "ci --read-only"),
            ("cannot be used with", "--read-only --policy developer"),
            ("cannot be used with", "--names-only --orphan"),
            ("without --read-only or --names-only", "--prefix shop"),
            ("--prefix shop --bind-env staging", "--read-only --prefix staging:shop"),
            ("--prefix is empty", "--read-only --prefix ''"),
            ("leave the * out", "--read-only --prefix 'shop/*'"),
            ("at most 16 folders", "--read-only" + " --prefix a" * 17),
        ]:
            self.fails(2, words, f"holdfast token create {flags}", **self.ana)
