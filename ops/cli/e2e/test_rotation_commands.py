"""`holdfast rotate`, `connection` and `lease`. The rotation target is a mock webhook."""

from command_support import CommandCase, parse_table
from harness import until


class Rotation(CommandCase):
    def version(self, path):
        return self.json(f"holdfast get {path}")["version"]["version"]

    def test_schedules_are_listed_and_removed_by_path_folder_and_type(self):
        self.assertIn("there is no secret db yet", self.attempt("holdfast rotate schedule create db --never").stderr)
        self.sh("holdfast rotate schedule create api/ --every weekly --strategy immediate")
        self.sh("holdfast rotate schedule create --type password --cron '0 3 * * 1' --time-zone Europe/Berlin")
        rows = {row["PATH"]: row for row in parse_table(self.sh("holdfast rotate schedule list"))}
        self.assertEqual(
            {name: row["STRATEGY"] for name, row in rows.items()},
            {"db": "graceful", "api/": "immediate", "type password": "graceful"},
        )
        self.assertEqual(rows["type password"]["TIME ZONE"], "Europe/Berlin")
        for target in ["db", "api/", "--type password"]:
            self.sh(f"holdfast rotate schedule delete {target}")
        self.assertEqual(self.json("holdfast rotate schedule list")["schedules"], [])
        self.assertIn("no matching secret has a rotation schedule", self.attempt("holdfast rotate status").stderr)

    def test_a_secret_that_cannot_be_rotated_does_not_stop_the_others(self):
        self.sh("holdfast put generated --generate 32")
        self.put("manual", "issued elsewhere")
        self.fails(2, "an empty path", "holdfast rotate now ''")
        self.fails(2, "several environments", "holdfast rotate now generated development:other")
        self.fails(2, "--ics", "holdfast rotate status --ics -o json")
        partial = self.fails(9, "", "holdfast rotate now generated manual")
        answers = {row["PATH"]: row["RESULT"] for row in parse_table(partial.stdout)}
        self.assertEqual(answers["generated"], "will change now")
        self.assertRegex(answers["manual"], "^refused: .*schedule")
        until("the secret is rotated", lambda: self.version("generated") == 2)
        self.assertEqual(self.version("manual"), 1)

    def test_an_emergency_rotation_waits_for_another_person(self):
        self.sh("holdfast put key --generate 32 && holdfast env update $APP --emergency-approvals 1")
        self.sh('holdfast policy put $APP --allow "$APP:*:approve"')
        self.write("password", "a long password for the tests")
        self.sh("holdfast user create $APP-ben --policy $APP --password-file password")
        self.sh("holdfast user create $APP-ana --policy root --password-file password")
        self.sh("for name in ana ben; do holdfast login $APP-$name --password-file password --out $name; done")
        request = "holdfast --token-file ana rotate now key --emergency --reason leaked --yes"
        rejected = self.json(request)["emergency"]["id"]
        self.fails(4, "", f"holdfast --token-file ana rotate approve {rejected}")
        self.assertIn("nothing is rotated", self.sh(f"holdfast --token-file ben rotate reject {rejected} --reason drill"))
        self.assertEqual((self.json("holdfast rotate status")["emergencies"], self.version("key")), ([], 1))
        self.sh(f"holdfast --token-file ben rotate approve {self.json(request)['emergency']['id']}")
        until("the secret is rotated", lambda: self.version("key") == 2)


class Leases(CommandCase):
    def setUp(self):
        super().setUp()
        self.passwords = {}
        self.url = self.serve(self.webhook)
        self.sh(f"holdfast connection put crm --kind webhook --address {self.url} --no-tls")
        self.addCleanup(self.attempt, "holdfast connection delete crm")

    def webhook(self, _method, _path, body):
        if body["step"] == "create":
            self.passwords[body["user"]] = body["password"]
        if body["step"] == "remove":
            self.passwords.pop(body["user"], None)
        return 200, {"missing": [], "works": self.passwords.get(body.get("user"), "") == body.get("password")}

    def test_a_connection_is_listed_until_it_is_deleted(self):
        self.assertEqual(
            self.columns("holdfast connection list", "NAME", "KIND", "ADDRESS", "TLS", "STATE"),
            [("crm", "webhook", self.url, "off", "in use")],
        )
        self.fails(4, "may not", "holdfast connection delete crm", HOLDFAST_TOKEN=self.token("$APP:*:read"))
        self.sh("holdfast connection delete crm")
        self.fails(3, "crm", "holdfast connection check crm")

    def test_revoking_a_lease_removes_its_user_and_forgetting_it_does_not(self):
        self.sh("holdfast creds role put crm --connection crm --privileges-of readers --ttl 1h --max-ttl 24h")
        self.addCleanup(self.sh, "holdfast creds role delete crm")
        token = self.token("$APP:creds/crm:read")
        self.sh("holdfast creds create crm && holdfast creds create crm", HOLDFAST_TOKEN=token)
        first, second = self.json("holdfast lease list")["leases"]
        self.assertCountEqual(
            self.columns("holdfast lease list crm/", "STATE", "HOLDER", "USER"),
            [("active", self.app, user) for user in self.passwords],
        )
        self.assertGreater(self.json(f"holdfast lease renew {first['name']} --ttl 2h")["expires"], first["expires"])
        self.assertIn("ended 1 lease", self.sh(f"holdfast lease revoke {first['name']}", HOLDFAST_TOKEN=token))
        until("the lease is gone", lambda: len(self.json("holdfast lease list")["leases"]) == 1)
        self.fails(2, "--yes", "holdfast lease revoke --prefix crm/ --force")
        self.assertIn("forgot 1 lease", self.sh("holdfast lease revoke --prefix crm/ --force --yes"))
        self.assertEqual((self.json("holdfast lease list")["leases"], list(self.passwords)), ([], [second["username"]]))

    def test_adding_a_policy_keeps_leases_and_replacing_the_policies_names_them(self):
        self.sh("holdfast creds role put crm --connection crm --privileges-of readers")
        self.addCleanup(self.sh, "holdfast lease revoke --prefix crm/ --force --yes; holdfast creds role delete crm")
        self.sh("holdfast policy put $APP --allow $APP:creds/crm:read && holdfast policy put $APP-more --allow $APP:a:read")
        self.sh("holdfast policy put $APP-deny --deny $APP:a:read")
        role = self.json("holdfast machine create $APP --policy $APP")["role_id"]
        self.sh(
            f"""set -e; holdfast machine secret-id create $APP --out id
            holdfast login --machine {role} --secret-id-file id --out machine; holdfast --token-file machine creds create crm"""
        )
        (lease,) = self.json("holdfast lease list")["leases"]
        for flags in ["--policy $APP,$APP-more", "--add-policy $APP-deny"]:
            (report,) = self.json(f"holdfast machine update $APP {flags} --dry-run")["edits"]
            self.assertIn(lease["name"], " ".join(report["risks"]))
        (report,) = self.json("holdfast machine update $APP --add-policy $APP-more")["edits"]
        self.assertEqual((report["revoked_tokens"], report["risks"]), (0, []))


class SchedulesThatNeverRun(CommandCase):
    def test_a_date_that_does_not_exist_is_refused_and_a_rare_one_is_not(self):
        self.sh("holdfast put key --generate 16")
        for date in ["31 4 *", "30,31 feb *"]:
            self.fails(2, "never matches", f"holdfast rotate schedule create key --cron '0 3 {date}' --time-zone Europe/Berlin")
        self.assertEqual(self.json("holdfast rotate schedule list")["schedules"], [])
        for date in ["29 2 *", "31 4,5 *", "31 4 mon", "L 4 *"]:
            self.sh(f"holdfast rotate schedule create key --cron '0 3 {date}'")

    def test_waiting_for_an_expiry_that_the_value_lacks_gives_a_warning(self):
        self.sh("holdfast put app/undated --generate 16; holdfast put app/dated --generate 16 --ttl 90d")
        line = "holdfast rotate schedule create --before-expiry 7d 2>&1"
        self.assertIn("never rotates at least 1 of", self.sh(f"{line} app/"))
        self.assertIn("never rotates app/undated", self.sh(f"{line} app/undated"))
        self.assertNotIn("never", self.sh(f"{line} app/dated"))
