"""`holdfast store` and `holdfast route` against a mock of Vault. `cluster-tests/drills/stores.sh` tests the sync itself."""

import urllib.parse

from command_support import CommandCase, parse_table

NOT_FOUND = 404, {"errors": []}


def version_time(number):
    return f"2026-01-01T00:00:{number:02}Z"


class MockVault:
    """A KV engine at `secret/`, and a database engine with the static role `app`."""

    def __init__(self):
        self.versions = {}
        self.custom_metadata = {}
        self.rotations = 0
        self.capabilities = ["root"]
        self.accepts_token = True

    def __call__(self, method, url, body):
        path, _, query = url.removeprefix("/v1/").partition("?")
        query = dict(urllib.parse.parse_qsl(query))
        if not self.accepts_token:
            return 403, {"errors": ["permission denied"]}
        if path == "sys/capabilities-self":
            return 200, {"data": dict.fromkeys(body["paths"], self.capabilities)}
        mount, section, name = [*path.split("/", 2), ""][:3]
        if mount == "database":
            return self.static_role(section, name)
        if mount != "secret":
            return 200, {}
        if "list" in query:
            return 200, {"data": {"keys": [key.removeprefix(name) for key in self.versions if key.startswith(name)]}}
        if method == "PATCH":
            self.custom_metadata[name] = body["custom_metadata"]
            return 200, {}
        return self.write(name, body) if method == "POST" else self.read(section, name, int(query.get("version", 0)))

    def write(self, name, body):
        versions = self.versions.setdefault(name, [])
        if body["options"]["cas"] != len(versions):
            return 400, {"errors": ["check-and-set parameter did not match the current version"]}
        versions.append(body["data"])
        return 200, {"data": {"version": len(versions), "created_time": version_time(len(versions))}}

    def read(self, section, name, number):
        if not (versions := self.versions.get(name)):
            return NOT_FOUND
        known = {n: {"version": n, "created_time": version_time(n)} for n in range(1, len(versions) + 1)}
        number = number or len(versions)
        if section == "data":
            return 200, {"data": {"data": versions[number - 1], "metadata": known[number]}}
        return 200, {"data": {"current_version": number, "versions": known, "custom_metadata": self.custom_metadata.get(name)}}

    def static_role(self, section, name):
        if not name:
            return 200, {"data": {"keys": ["app"]}}
        if name != "app":
            return NOT_FOUND
        if section == "rotate-role":
            self.rotations += 1
        login = {"username": "app", "password": f"password-{self.rotations}"}
        return 200, {"data": login | {"last_vault_rotation": version_time(self.rotations)}}


class Stores(CommandCase):
    def add_store(self, name, flags=""):
        vault = MockVault()
        vault.url = self.serve(vault)
        self.put(f"stores/{name}", {"token": "mock-token"})
        self.sh(f"holdfast store put {name} --kind vault --endpoint {vault.url} --credential stores/{name} {flags}")
        self.addCleanup(self.sh, f"holdfast store delete {name}")
        return vault

    def add_route(self, name, flags):
        self.sh(f"holdfast route put {name} {flags}")
        self.addCleanup(self.sh, f"holdfast route delete {name}")

    def test_a_check_tells_a_missing_permission_from_a_refused_login(self):
        vault = self.add_store("bao")
        self.assertEqual(
            self.columns("holdfast store list", "STORE", "KIND", "ADDRESS", "LOGIN", "STATE"),
            [("bao", "vault", vault.url, "stores/bao", "unused")],
        )
        passed = self.sh("holdfast store check bao --remote-prefix app/")
        self.assertIn("no permission is missing", passed)
        self.assertIn('path "secret/data/app/*"', passed)
        vault.capabilities = ["read", "list"]
        self.fails(4, "create on secret/data/app/*", "holdfast store check bao --remote-prefix app/")
        vault.accepts_token = False
        self.fails(7, "refused the token", "holdfast store check bao --remote-prefix app/")
        self.fails(4, "may not", "holdfast store check bao", HOLDFAST_TOKEN=self.token("$APP:*:read"))
        put = f"holdfast store put other --kind vault --endpoint {vault.url}"
        self.fails(2, "--mount is empty", f"{put} --credential stores/bao --mount ''")
        for credential in ("stores/absent", "s.pasted"):
            self.fails(3, "--credential is the path of a secret", f"{put} --credential {credential}")

    def test_a_route_pushes_its_folder_unless_it_is_paused(self):
        vault = self.add_store("bao")
        self.put("app/db", {"password": "first"})
        self.put("other/db", "not routed")
        self.add_route("apps", "--prefix app/ --to bao")
        self.assertEqual(self.columns("holdfast route check apps", "STORE", "SYNCED", "DRIFT"), [("bao", "1", "0")])
        self.assertEqual(vault.versions, {"app/db": [{"password": "first"}]})
        self.assertEqual(self.columns("holdfast store list", "ROUTES", "STATE"), [("apps", "up")])
        self.assertEqual(self.columns("holdfast route copies", "PATH", "VERSION", "STATE"), [("app/db", "v1", "synced")])
        self.fails(6, "apps", "holdfast store delete bao")

        self.sh("holdfast route pause apps")
        self.assertEqual(
            self.columns("holdfast route list", "ROUTE", "SECRETS", "STORES", "EVERY", "ON DRIFT", "STATE"),
            [("apps", "app/*", "to bao", "5m", "stop", "paused")],
        )
        self.put("app/db", {"password": "second"})
        self.assertEqual(self.columns("holdfast route status apps", "STATE"), [("paused",)])
        self.assertEqual(len(vault.versions["app/db"]), 1)
        self.sh("holdfast route resume apps && holdfast route check apps")
        self.assertEqual(vault.versions["app/db"][-1], {"password": "second"})

    def test_drift_in_two_stores_is_resolved_by_naming_the_winner(self):
        vaults = {name: self.add_store(name) for name in ["east", "west"]}
        self.put("app/db", "ours")
        self.add_route("apps", "--prefix app/ --to east --backup west")
        self.sh("holdfast route check apps")
        self.fails(6, "no drift is known there", "holdfast route resolve app/db --keep ours")
        for name, vault in vaults.items():
            vault.versions["app/db"].append({"value": f"edited in {name}"})
        drifted = self.fails(6, "drifted: 2", "holdfast route check apps")
        self.assertEqual([row["DRIFT"] for row in parse_table(drifted.stdout)], ["1", "1"])
        self.fails(2, "name the winner with --store", "holdfast route resolve app/db --keep theirs")
        self.sh("holdfast route resolve app/db --keep theirs --store west")
        self.assertEqual(self.sh("holdfast get app/db"), "edited in west")

    def test_a_pulled_secret_names_its_source_and_is_rotated_by_its_store(self):
        vault = self.add_store("roles", "--engine database")
        self.add_route("roles", "--prefix db/ --from roles --remote-prefix /")
        self.sh("holdfast route check roles")
        self.assert_includes(self.json("holdfast get db/app")["source"], {"store": "roles", "stale": False})
        self.assertIn("store roles rotated db/app, which is at v2", self.sh("holdfast rotate now db/app --by-store"))
        self.assertEqual((vault.rotations, self.sh("holdfast get db/app --field password")), (1, "password-1"))

        self.sh("holdfast route pause roles")
        self.assertIn("db/app may be stale", self.attempt("holdfast get db/app").stderr)
        for flags, hours in [("--every daily", 24), ("--every weekly", 7 * 24), ("--never", 0)]:
            self.assertEqual(
                self.json(f"holdfast rotate schedule create db/app --by-store {flags}")["rotate_every_ms"], hours * 3_600_000
            )
