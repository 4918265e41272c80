"""What routes do whatever their store is: selection, permissions, staleness, migration and rotation's grace period."""

import json

from fixture import StoreCase
from harness import until


class Routes(StoreCase):
    def setUp(self):
        super().setUp()
        self.remote = self.store("aws")

    def test_a_dry_run_changes_nothing_and_the_route_then_selects_by_type_and_tag(self):
        self.api.put("app/db", {"user": "shop", "password": "one"}, type="database", tags=["eu"])
        self.api.put("app/us", {"password": "two"}, type="database")
        self.api.put("app/key", "three", tags=["eu"])
        flags = "--prefix app/ --type database --tag eu --field password --remote-prefix prod/ --to aws"
        plan = self.json(f"holdfast route put apps {flags} --dry-run")
        self.assertEqual([(item["remote_name"], item["action"]) for item in plan["items"]], [("prod/db", "create")])
        self.assertEqual((self.json("holdfast route list")["routes"], self.remote.get("prod/db")), ([], None))
        self.route("apps", flags)
        self.assertEqual([self.remote.get(f"prod/{name}") for name in ("db", "us", "key")], ["one", None, None])
        self.api.put("app/us", {"password": "four"}, tags=["eu"])
        self.arrives(self.remote, "prod/us", "four")
        reads = self.audit("--actor store/aws --operation secret.read --subject app/")
        self.assertEqual(sorted(read["subject"] for read in reads), ["app/db", "app/us"])

    def test_a_route_for_the_whole_environment_sends_no_credential(self):
        self.api.put("key", "one")
        self.route("all", "--all --to aws")
        self.assertEqual(list(self.api.copies()), ["key"])

    def test_a_route_needs_read_on_all_that_it_covers(self):
        token = self.token("$APP:routes/*:governance", "$APP:stores/aws:governance", "$APP:app/web/*:read")
        self.fails(4, "may not read", "holdfast route put apps --prefix app/ --to aws", HOLDFAST_TOKEN=token)
        self.sh("holdfast route put web --prefix app/web/ --to aws", HOLDFAST_TOKEN=token)

    def test_a_paused_route_sends_nothing_until_it_is_resumed(self):
        self.route("apps", "--prefix app/ --to aws")
        self.sh("holdfast route pause apps")
        self.api.put("app/key", "one")
        self.api.put("other/key", "two")
        self.route("other", "--prefix other/ --to aws")
        self.assertEqual((self.remote.get("app/key"), self.api.status("apps")["stores"][0]["pending"]), (None, 1))
        self.sh("holdfast route resume apps")
        self.arrives(self.remote, "app/key", "one")

    def test_readers_are_warned_of_a_stale_value_and_refused_after_stale_max(self):
        self.remote.put("rds/main", "one")
        self.route("rds", "--prefix rds/ --from aws --every 1s")
        self.assertEqual(self.json("holdfast get rds/main")["source"]["store"], "aws")
        self.fails(6, "pulled from store aws", "echo two | holdfast put rds/main -")
        self.fails(6, "next: create the secret in the store", "echo two | holdfast put rds/other -")
        self.remote.inject("error", count=1_000_000)
        until("the breaker is open", lambda: self.api.status("rds")["state"] == "down")
        self.assertEqual(self.fails(0, "may be stale", "holdfast get rds/main").stdout, "one")
        self.assertIn("is down", self.attempt("holdfast cluster health").stdout)
        self.sh("holdfast route put rds --prefix rds/ --from aws --every 1s --stale-max 2s")
        until("reads are refused", lambda: "is stale" in self.attempt("holdfast get rds/main").stderr)
        self.remote.clear()
        self.sh("holdfast route put rds --prefix rds/ --from aws --every 1s --stale-max 1h --yes")
        until("the value is fresh", lambda: not self.json("holdfast get rds/main")["source"]["stale"])

    def test_a_migration_stops_at_a_conflict_and_ends_with_writable_secrets(self):
        self.remote.put("prod/db", json.dumps({"user": "shop"}))
        self.remote.put("prod/key", "theirs")
        self.api.put("shop/key", "ours")
        migrate = "holdfast route put move --prefix shop/ --from aws --remote-prefix prod/ --once"
        self.fails(6, "have drifted", migrate)
        self.sh("holdfast route resolve shop/ --keep theirs")
        self.assertEqual(self.json(migrate)["pulled"], 2)
        self.assertEqual((self.api.get("shop/db"), self.api.history("shop/key")), ({"user": "shop"}, ["ours", "theirs"]))
        self.api.put("shop/key", "new")
        self.assertEqual(self.remote.get("prod/key"), "theirs")

    def test_a_folder_schedule_does_not_apply_to_a_pulled_secret(self):
        self.api.put("app/own", "one", type="password")
        self.sh("holdfast rotate schedule create app/ --every 30d")
        self.remote.put("app/rds/main", "two")
        self.route("rds", "--prefix app/rds/ --from aws")
        self.assertEqual([found["path"] for found in self.json("holdfast rotate status")["rotations"]], ["app/own"])

    def test_a_grace_period_lasts_until_the_store_has_the_new_value(self):
        for path in ("app/key", "alone/key"):
            self.api.put(path, "old", type="password")
            self.sh(f"holdfast rotate schedule create {path} --never --generate --grace-min 1s --grace-max 1s")
        self.route("apps", "--prefix app/ --to aws")
        self.sh("holdfast route pause apps; holdfast rotate now app/key")
        until("it is rotated", lambda: self.api.get("app/key") != "old")
        # This one begins later, so its end shows that the first would have ended too.
        self.sh("holdfast rotate now alone/key")
        until("the other grace period has ended", lambda: self.api.get("alone/key", 1) is None)
        self.assertEqual(self.api.get("app/key", 1), "old")
        self.assertIn("store/aws", self.sh("holdfast rotate status -o json"))
        self.sh("holdfast route resume apps")
        until("the grace period has ended", lambda: self.api.get("app/key", 1) is None)
        self.assertEqual(self.remote.get("app/key"), self.api.get("app/key"))

    def test_a_credential_that_is_given_instead_of_its_path_is_not_recorded(self):
        for code, credential in ((2, "hvs.pasted"), (2, '{"token":"pasted"}'), (2, "pasted//a b"), (3, "s.pasted")):
            done = self.fails(
                code, "path of a secret", f"holdfast store put new {self.remote.flags()} --credential '{credential}'"
            )
            self.assertNotIn("pasted", done.stderr)
        self.assertNotIn("pasted", json.dumps(self.audit("--operation store.put")))

    def test_an_empty_setting_of_a_store_does_not_select_a_default(self):
        for flag in ("--endpoint", "--role", "--kms-key"):
            put = f"holdfast store put new --kind aws --region eu-west-1 --credential stores/aws {flag} ''"
            self.fails(2, f"{flag} is empty", put)

    def test_a_remote_prefix_may_be_given_without_its_slash(self):
        self.api.put("app/db", "one")
        for prefix, name in (("prod", "prod/db"), ("prod/", "prod/db"), ("prod-", "prod-db"), ("/", "db")):
            plan = self.json(f"holdfast route put apps --prefix app --remote-prefix {prefix} --to aws --dry-run")
            self.assertEqual([item["remote_name"] for item in plan["items"]], [name])

    def test_a_path_inside_a_vault_mount_is_not_taken_for_the_mount(self):
        remote = self.store("vault")
        self.sh(f"holdfast store put inner {remote.flags()}/data --credential stores/vault")
        self.fails(7, "is a path inside the mount", "holdfast store check inner")
