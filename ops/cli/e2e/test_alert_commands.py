"""`holdfast alert`, `detect` and `protect`: what an operator sees and changes. test_detection.py tests the rules themselves."""

from command_support import CommandCase, parse_facts, parse_table
from harness import until


class Alerts(CommandCase):
    def row(self, line, title, value):
        """The row with this value in the table that the command prints, if there is one."""
        return next((row for row in parse_table(self.sh(line)) if row[title] == str(value)), None)

    def test_an_alert_is_delivered_and_stays_open_until_it_is_acknowledged(self):
        received = []

        def webhook(_method, _path, body):
            received.append(body)
            return 200, {}

        url = self.serve(webhook)
        self.sh(
            f"holdfast alert sink put $APP --webhook {url} --secret-stdin --min-severity critical", "a-signing-key-for-the-tests"
        )
        self.addCleanup(self.attempt, "holdfast alert sink delete $APP --yes")
        number = self.json("holdfast alert test --severity critical --text $APP")["id"]
        until("the alert is delivered", lambda: self.row("holdfast alert list --open", "ID", number)["STATE"] == "delivered")
        self.assertIn(self.app, str(received))
        self.assert_includes(self.row("holdfast alert sink list", "NAME", self.app), {"MIN SEVERITY": "critical", "KINDS": "all"})

        self.fails(4, "may not", f"holdfast alert ack {number}", HOLDFAST_TOKEN=self.token("$APP:*:read"))
        self.sh(f"holdfast alert ack {number}")
        self.assertIsNone(self.row("holdfast alert list --open", "ID", number))
        shown = parse_facts(self.sh(f"holdfast alert get {number}"))
        self.assert_includes(shown, {"alert": str(number), "severity": "critical", "pending for": None})
        self.assertRegex(shown["acknowledged by"], "^root, ")
        self.sh("holdfast alert sink delete $APP --yes")
        self.assertIsNone(self.row("holdfast alert sink list", "NAME", self.app))

    def test_blocked_attempts_and_refused_values_reach_a_default_sink_once_each(self):
        received = []

        def webhook(_method, _path, body):
            received.append(str(body))
            return 200, {}

        self.sh(f"holdfast alert sink put $APP --webhook {self.serve(webhook)} --secret-stdin", "a-signing-key-for-the-tests")
        self.addCleanup(self.attempt, "holdfast alert sink delete $APP")
        self.write("password", "correct horse battery staple")
        self.sh("""holdfast rule put $APP --in $APP --min-length 20
            holdfast policy put $APP --allow "$APP:*:read,create,update" --allow "staging:*:list"
            holdfast user create $APP --policy $APP --password-file password""")
        self.addCleanup(self.attempt, "holdfast rule delete $APP --yes")
        person = self.sh("holdfast login --user $APP --password-file password -o raw").strip()
        for _ in range(3):
            self.fails(4, "production", "holdfast get production:typo", HOLDFAST_TOKEN=person)
            self.fails(4, "staging", "printf value | holdfast put staging:typo -", HOLDFAST_TOKEN=person)
            self.fails(2, self.app, "printf too-short | holdfast put key -", HOLDFAST_TOKEN=person)
        # A sink gets alerts of one severity in order, so this one comes last.
        self.sh("holdfast alert test --severity warning --text last-of-$APP")
        until("the alerts are delivered", lambda: f"last-of-{self.app}" in str(received))
        for attempt in ("access typo in production", "write typo in staging", f"put a value at {self.app}:key"):
            self.assertEqual(sum(f"{self.app} tried to {attempt}" in body for body in received), 1, received)
        self.assertNotIn("too-short", str(received))

    def test_the_rules_show_their_defaults_and_changes(self):
        self.addCleanup(self.sh, "holdfast detect rule update violations --reset")
        self.sh("holdfast detect rule update violations --off --action suspend --duration 4h")
        rules = {row["RULE"]: row for row in parse_table(self.sh("holdfast detect rule list"))}
        self.assertEqual({name for name, row in rules.items() if row["STATE"] == "off"}, {"violations", "distinct-secrets"})
        self.assert_includes(rules["violations"], {"ACTIONS": "alert, suspend for 4h", "ESCALATION": "never"})
        self.assert_includes(rules["canary"], {"ACTIONS": "alert", "ESCALATION": "after 30m: alert"})

    def test_a_silence_is_listed_until_it_is_ended(self):
        number = self.json("holdfast detect silence create volume --principal $APP --duration 4h --reason migration")["id"]
        self.assert_includes(
            self.row("holdfast detect silence list", "ID", number),
            {"RULE": "volume", "PRINCIPAL": self.app, "SECRETS": "*", "REASON": "migration"},
        )
        self.sh(f"holdfast detect silence delete {number}")
        self.assertIsNone(self.row("holdfast detect silence list", "ID", number))

    def test_a_measure_is_listed_and_lifted_and_a_removed_canary_causes_none(self):
        self.put("bait", "decoy")
        self.sh("holdfast detect canary create bait && holdfast detect rule update canary --action suspend")
        self.addCleanup(self.sh, "holdfast detect rule update canary --reset")
        token = self.token("$APP:bait:read")
        self.sh("holdfast get bait", HOLDFAST_TOKEN=token)
        measure = self.row("holdfast protect list", "PRINCIPAL", self.app)
        self.assert_includes(measure, {"MEASURE": "suspend", "RULE": "canary", "STATE": "active"})
        self.sh(f"holdfast protect lift {measure['ID']} && holdfast detect canary delete bait")
        self.assertEqual(self.row("holdfast protect list --all", "PRINCIPAL", self.app)["STATE"], "lifted by root")
        self.assertEqual(self.sh("holdfast get bait", HOLDFAST_TOKEN=token), "decoy")
        self.fails(3, "has no active measure", "holdfast protect lift --principal $APP")
