"""What the server tells every client about a write: warnings, conflicts, and transactions across environments."""

from proxy_support import PASSWORD, ProxyCase


def policy(*environments):
    return {"rules": [{"environment": name, "path": "*", "capabilities": ["read"]} for name in environments]}


class Warnings(ProxyCase):
    def test_rest_and_the_command_line_show_the_same_warning_once(self):
        self.assertNotIn("warnings", self.send("PUT policies/$APP", policy("*", "production")))
        saved = self.send("PUT policies/$APP", policy("prod", "prod"))
        (warning,) = saved["warnings"]
        self.assertIn("did you mean production?", warning)
        self.assertEqual(self.attempt("holdfast policy put $APP --allow prod:*:read").stderr, f"warning: {warning}\n")
        self.assertEqual(self.send("PUT policies/$APP", saved)["warnings"], [warning])
        many = self.send("PUT policies/$APP", policy(*(f"qa{number}" for number in range(40))))["warnings"]
        self.assertEqual(many[-1], f"further warnings that are not shown: {41 - len(many)}")

    def test_settings_without_the_intended_effect_are_named(self):
        self.send("PUT policies/$APP", policy("*"))
        grants = {"policies": [self.app], "ttl_ms": 120_000, "ttl_ms_max": 60_000}
        user = {"name": self.app, "password": PASSWORD, "grants": grants, "requires_totp": True}
        issuer = {"url": "https://ci.example", "audience": "a", "jwks_url": self.serve(lambda *_: (404, {})), "grants": grants}
        for line, body, words in (
            ("POST users", user, "cannot log in without a second factor"),
            ("PUT users/$APP/grants", grants, "a login lasts 1m"),
            ("POST machines", {"name": self.app, "grants": grants}, "a login lasts 1m"),
            ("PUT issuers/$APP", {**issuer, "bound_claims": {"sub": "repo/*"}}, "matches only a *"),
            ("PUT environments/$APP/schedules", {"path": "db", "every": "never"}, "write db/"),
            ("PUT environments/$APP/audit-retention", {"keep_ms": 86_400_000}, "no effect at present"),
            ("PATCH expiry", {"type": "generic", "lead_ms": 86_400_000}, "has no period"),
            ("PATCH pdca/settings", {"unused_after_ms": 3_600_000}, "idle for only 1h"),
        ):
            with self.subTest(line):
                self.assertIn(words, str(self.send(line, body).get("warnings")))

    def test_rest_repeats_the_warnings_of_other_fields(self):
        for path in ("one", "two"):
            self.put(path, f"a value that {self.app} has twice")
        destroyed = self.send("POST environments/$APP/destroy/one", {"all": True})
        self.assertEqual(destroyed["warnings"], destroyed["copies"])

    def test_a_store_keeps_old_versions_unless_their_loss_is_accepted(self):
        url = self.serve(lambda *_: (404, {}))
        self.put("login", {"audience": "tests", "subject_token": "not-a-real-token"})
        put = (
            f"holdfast store put $APP --kind gcp --project demo-project --endpoint {url} --auth-endpoint {url} --credential login"
        )
        for _ in range(2):
            self.assertNotIn("warning", self.fails(0, "", f"{put} --keep-versions").stderr)
        self.fails(2, "options.keep-versions: removed", put)


class Conflicts(ProxyCase):
    def test_the_second_of_two_edits_is_refused(self):
        reader = self.token("$APP:*:read")
        for target, body in (("policies/$APP-edited", policy("*")), ("roles/$APP-edited", {})):
            for header, tag, status in (
                ("if-match", "*", 412),
                ("if-none-match", "*", 200),
                ("if-none-match", "*", 412),
                ("if-match", '"1"', 200),
                ("if-match", '"1"', 412),
                ("if-match", '"1", "2"', 200),
            ):
                self.send(f"PUT {target}", body, headers={header: tag}, status=status)
            for _ in range(2):
                repeated = self.send(f"PUT {target}", body, headers={"if-match": '"3"', "idempotency-key": target})
                self.assertEqual(repeated["version"], 4)
            self.send(f"PUT {target}", body, headers={"if-match": '"1"'}, token=reader, status=403)
        for line in ("holdfast role put $APP-edited", "holdfast policy put $APP-edited --allow $APP:*:read"):
            self.fails(6, "v4", f"{line} --if-version 3")
            self.sh(f"{line} --if-version 4")


class Transactions(ProxyCase):
    def transact(self, first, second, expect=0, **options):
        parts = [
            {"environment": environment, "items": [{"path": self.app, "put": {"value": value}, **more}]}
            for environment, value, more in ((self.app, first, {}), ("staging", second, {"expect": {"version": expect}}))
        ]
        return self.send("POST transactions", {"transactions": parts}, **options)

    def test_both_environments_change_or_neither(self):
        self.put("$APP", "old")
        self.assertIn(f"staging:{self.app}", self.transact("a", "b", 7, status=409)["detail"])
        self.transact("a", "b", token=self.token("$APP:*:create,update"), status=403)
        self.assertEqual(
            [record["environment"] for record in self.records("--actor $APP --operation secret.transact")], ["staging"]
        )
        self.assertEqual(self.sh("holdfast get $APP"), "old")
        for _ in range(2):
            results = self.transact("a", "b", headers={"idempotency-key": self.app})["results"]
            self.assertEqual([result["versions"] for result in results], [[2], [1]])
        self.assertEqual(self.sh("holdfast get $APP; holdfast get staging:$APP"), "ab")

    def test_a_rule_against_reuse_sees_the_earlier_parts(self):
        self.sh("holdfast rule put $APP --in staging --path $APP --reuse refuse")
        self.assertIn("another environment", self.transact("the same long value", "the same long value", status=422)["detail"])
        self.transact("one long value", "another long value")
