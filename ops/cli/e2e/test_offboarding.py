"""`holdfast offboard`, and what `user disable`, `user delete` and their Vault equivalents say."""

import json

from command_support import CommandCase
from harness import shared_cluster, until
from test_store_commands import MockVault


class Offboarding(CommandCase):
    """The leaver and her environment are both named `$APP`."""

    def start_cluster(self):
        return shared_cluster("offboarding")

    def setUp(self):
        super().setUp()
        self.write("password", "correct horse battery staple")
        self.sh('holdfast policy put $APP --allow "$APP:*:read,list,update,governance" --allow "*:*:identities,tokens"')
        self.sh("holdfast user create $APP --policy $APP --password-file password")
        self.sh("holdfast login $APP --password-file password --out leaver")
        self.sh("holdfast put app/key --generate 32")

    def as_leaver(self, line):
        return self.sh(f"holdfast --token-file leaver {line}")

    def add_route(self):
        vault = MockVault()
        self.put("stores/team", {"token": f"mock-{self.app}"})
        self.as_leaver(f"store put team --kind vault --endpoint {self.serve(vault)} --credential stores/team")
        self.as_leaver("route put team --prefix app/ --to team")
        self.addCleanup(self.sh, "holdfast route delete team")
        until("the value is pushed", lambda: vault.versions.get("app/key"))
        return vault.versions["app/key"]

    def http(self, method, path, body=None):
        headers = '-H "authorization: Bearer $TOKEN" -H "content-type: application/json"'
        line = f'curl -sS --noproxy "*" --cacert {self.cluster.ca_file} {headers} -X {method} {"-d @-" if body else ""}'
        url = f"https://{self.cluster.address(1)}{path}"
        return json.loads(self.sh(f"{line} {url}", json.dumps(body), TOKEN=self.cluster.root_token) or "null")

    def rotate(self, flags=""):
        """The error of each step, by its item."""
        done = self.attempt(f"holdfast offboard $APP --rotate --yes {flags} -o json")
        errors = {step["item"]: step["error"] for step in json.loads(done.stdout)["steps"]}
        self.assertEqual(done.returncode, 9 if any(errors.values()) else 0)
        return errors

    def test_secrets_are_rotated_only_after_her_route_has_stopped(self):
        pushed = self.add_route()
        old = self.as_leaver("get app/key -o raw")
        self.assertIn(f"route:{self.app}:team", self.attempt("holdfast user disable $APP").stderr)
        self.assertEqual(self.columns("holdfast route list", "STATE", "OWNER"), [("active", f"{self.app} (disabled)")])
        self.assertIn(f"route:{self.app}:team", self.rotate()["secrets"])
        errors = self.rotate("--pause")
        self.assertEqual([item for item, error in errors.items() if error], [f"{self.app}:stores/team"])
        until("the secret is rotated", lambda: self.sh("holdfast get app/key -o raw") != old)
        self.sh("holdfast store check team")
        self.assertEqual(len(pushed), 1)
        self.sh("holdfast route resume team")
        until("the resumed route pushes", lambda: len(pushed) == 2)

    def test_an_entered_value_and_a_password_that_she_reset_are_named_and_left_alone(self):
        self.put("app/bank", "issued by the bank")
        self.sh("holdfast rotate schedule app/ --every monthly")
        self.sh("holdfast user create $APP-ben --policy $APP --password-file password")
        for line in ("get app/bank", "get app/key", "user password $APP-ben --password-file password"):
            self.as_leaver(line)
        errors = self.rotate("--revoke")
        self.assertIn("issued elsewhere", errors[f"{self.app}:app/bank"])
        self.assertIsNone(errors[f"{self.app}:app/key"])
        self.assertIn((f"account:{self.app}-ben",), self.columns("holdfast offboard $APP", "ITEM"))

    def test_a_sync_survives_a_change_of_roles_and_a_transfer(self):
        pushed = self.add_route()
        self.sh('holdfast policy put $APP --allow "development:*:list"; holdfast put app/key --generate 32')
        until("the route pushes", lambda: len(pushed) == 2)
        self.sh("holdfast machine create $APP --policy $APP")
        self.sh("holdfast offboard $APP --revoke --transfer-to machine/$APP --yes; holdfast put app/key --generate 32")
        until("the route still pushes", lambda: len(pushed) == 3)
        self.assertEqual(self.columns("holdfast store list", "OWNER"), [(f"machine/{self.app}",)])
        self.assertEqual(self.columns("holdfast offboard $APP", "ITEM", "STATE"), [(f"user:{self.app}", "disabled")])

    def test_credentials_that_she_issued_are_named_and_then_revoked(self):
        role_id = json.loads(self.as_leaver("machine create $APP --policy $APP -o json"))["role_id"]
        self.as_leaver("machine secret-id $APP -o raw > id")
        self.as_leaver("token create service --policy $APP --orphan --out service")
        login = f"holdfast login --machine {role_id} --secret-id-file id"
        self.assertRegex(self.attempt("holdfast user delete $APP --yes").stderr, "orphan-token:.*secret-id:")
        self.sh(f"{login} --out machine")
        self.fails(2, "--yes", "holdfast offboard $APP --revoke")
        self.fails(2, "has no item orphan", "holdfast offboard $APP --revoke --except orphan --yes")
        self.sh("holdfast offboard $APP --revoke --except orphan-token --yes")
        self.fails(5, "", f"{login} -o raw")
        self.fails(5, "", "holdfast --token-file machine get app/key")
        self.sh("holdfast --token-file service get app/key")
        [item] = self.http("GET", "/api/v1/offboarding/$APP")["items"]
        self.http("POST", "/api/v1/offboarding/$APP", {"item": item["id"], "action": "revoke"})
        self.fails(5, "", "holdfast --token-file service get app/key")
        self.fails(3, "has no login", "holdfast offboard $APP --revoke --yes")

    def test_a_caller_with_fewer_permissions_learns_only_that_more_remains(self):
        self.as_leaver("rotate schedule app/key --every 30d")
        self.sh('holdfast policy put desk --allow "*:*:identities"; holdfast token create desk --policy desk --out desk')
        done = self.fails(9, "cannot list what", "holdfast --token-file desk offboard $APP --revoke --yes -o json")
        self.assertEqual(json.loads(done.stdout)["omitted"], 1)
        self.assertNotIn("app/key", done.stdout + done.stderr)
        self.fails(5, "", "holdfast --token-file leaver get app/key")

    def test_a_login_that_cannot_be_blocked_is_a_failure(self):
        self.sh("holdfast machine create $APP --policy $APP")
        self.assertIn("can still log in", self.fails(9, "", "holdfast offboard machine/$APP --revoke --yes").stdout)
        self.sh("holdfast entity put $APP-bot; holdfast entity link $APP-bot machine/$APP")
        self.sh("holdfast offboard $APP-bot --revoke --yes")
        self.assertTrue(self.json("holdfast entity get $APP-bot")["disabled"])

    def test_vault_clients_get_the_same_effects_and_warnings(self):
        self.as_leaver("rotate schedule app/key --every 30d")
        self.sh("holdfast entity put $APP; holdfast entity link $APP $APP; holdfast token create $APP --policy $APP --out issued")
        user = "/v1/auth/userpass/users/$APP"
        self.assertIn("schedule", self.http("POST", "/v1/identity/entity/name/$APP", {"disabled": True})["warnings"][0])
        self.fails(5, "", "holdfast --token-file issued get app/key")
        self.sh("holdfast entity enable $APP")
        self.assertIn("schedule (1 not shown)", self.http("DELETE", user)["warnings"][0])
        self.fails(5, "", "holdfast --token-file issued get app/key")
        self.assertIn("does not get the entity", str(self.http("POST", user, {"password": self.read("password")})["warnings"]))
        self.assertEqual(self.json("holdfast entity get $APP")["aliases"], [])
