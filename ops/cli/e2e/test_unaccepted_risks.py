"""A risky change is refused until its caller accepts the risk, and a restriction that would protect nothing is refused."""

import contextlib
import json

from harness import Case, Cluster
from http_support import Session, request
from testkit.terminal import Terminal

FENCED = "holdfast policy put $APP --allow '*:*:read,list' --deny \"development:$APP/pay/*:read\""
UNFENCED = "holdfast policy put $APP --allow '*:*:read,list'"


class RestCase(Case):
    def refusal(self, method, path, body=None, risks=""):
        with contextlib.closing(Session(self.cluster)) as session:
            status, text = session.attempt(method, f"/api/v1{path}", body, risks=risks)
        self.assertEqual(status, 400, text)
        return json.loads(text)

    def is_fenced(self):
        return any(rule["deny"] for rule in request(self.cluster, "GET", f"/api/v1/policies/{self.app}")["rules"])


class Risks(RestCase):
    def test_a_script_needs_yes_to_drop_a_deny_rule(self):
        self.sh(FENCED)
        self.assertIn("pass --yes", self.fails(2, "the deny rule for", UNFENCED).stderr)
        with Terminal(UNFENCED, self.home, {**self.variables, "CI": "true"}) as terminal:
            self.assertIn("CI is set", terminal.finish(2))
        self.assertTrue(self.is_fenced())
        self.assertEqual(self.json(f"{UNFENCED} --yes")["edits"][0]["risk_kinds"], ["deny-rule"])
        self.assertFalse(self.is_fenced())

    def test_a_rest_call_must_accept_the_kind_of_each_risk(self):
        self.sh(FENCED)
        path = f"/policies/{self.app}"
        body = {"rules": [{"environment": "*", "path": "*", "capabilities": ["read"]}]}
        update = {"key": {"name": self.app}, "updates": [{"field": "rules", "values": [json.dumps(body["rules"][0])]}]}
        for problem in [
            self.refusal("PUT", path, body),
            self.refusal("PUT", f"{path}?report=true", body),
            self.refusal("PUT", path, body, risks="safeguard,unheard-of"),
            self.refusal("PATCH", "/objects/policy", update),
        ]:
            self.assertEqual((problem["code"], problem["fields"]["kinds"]), ("unaccepted-risk", "deny-rule"))
        self.assertTrue(self.is_fenced())
        self.assertEqual(len(self.records("--operation policy.put --outcome refused --subject $APP")), 4)
        request(self.cluster, "PUT", f"/api/v1{path}", body, risks="safeguard, deny-rule")
        self.assertFalse(self.is_fenced())

    def test_a_grpc_call_of_the_objects_own_method_is_checked(self):
        self.cluster = Cluster(1)
        self.addCleanup(self.cluster.stop)
        self.variables |= {**self.cluster.variables, "HOME": str(self.home)}
        self.sh(f"{UNFENCED} && HOLDFAST_ENV= holdfast export --all --out all.json && {FENCED}")
        restore = "HOLDFAST_ENV= holdfast import --all all.json --overwrite"
        self.assertIn("the deny rule for", self.attempt(f"{restore} 2>&1").stdout)
        self.assertTrue(self.is_fenced())
        self.sh(f"{restore} --yes")
        self.assertFalse(self.is_fenced())

    def test_no_move_or_copy_takes_a_secret_from_under_a_deny_rule_unasked(self):
        self.put("pay/key", "payroll-key")
        self.sh(FENCED)
        for command in ["mv $APP/pay/ $APP/open/", "mv $APP/pay/key $APP/open/key", "cp $APP/pay/key $APP/open/key"]:
            self.fails(2, "deny rule", f"holdfast {command}")
        body = {"from": f"{self.app}/pay/key", "to": f"{self.app}/open/key"}
        for route in ["move", "copy", "transfer"]:
            self.assertEqual(self.refusal("POST", f"/environments/development/{route}", body)["fields"]["kinds"], "deny-rule")
        self.fails(3, "does not exist", "holdfast get $APP/open/key")
        self.assertEqual(self.attempt("holdfast cp $APP/pay/key $APP/pay/old").stderr, "")
        request(self.cluster, "POST", "/api/v1/environments/development/move", body, risks="all")
        self.assertEqual(self.sh("holdfast get $APP/open/key"), "payroll-key")

    def test_widening_on_purpose_is_quiet_and_an_omitted_restriction_is_not(self):
        self.sh(f"{UNFENCED} && holdfast machine create $APP --policy $APP --bind-env staging --bind-cidr 10.0.0.0/8 --ttl 1h")
        for flags in ["--ttl 2h", "--add-bind-env production", "--add-bind-cidr 192.0.2.0/24"]:
            done = self.attempt(f"holdfast machine update $APP {flags}")
            self.assertEqual((done.returncode, done.stderr), (0, ""), flags)
        self.fails(2, "a restriction is dropped", "holdfast machine grant $APP --policy $APP")

    def test_a_first_maximum_ttl_that_shortens_logins_is_no_risk(self):
        self.sh(f"{UNFENCED} && holdfast machine create $APP --policy $APP --ttl 8h")
        self.fails(2, "ttl_ms_max", "holdfast machine grant $APP --policy $APP --ttl 8h --max-ttl 9h")
        self.sh("holdfast machine grant $APP --policy $APP --ttl 1h --max-ttl 2h")

    def test_old_root_keys_are_dropped_only_on_confirmation(self):
        self.cluster = Cluster(1)
        self.addCleanup(self.cluster.stop)
        self.variables |= {**self.cluster.variables, "HOME": str(self.home)}
        self.sh("holdfast operator rotate")
        self.fails(2, "earlier copy of seal.json", "holdfast operator rotate --drop-old")
        self.assertEqual(self.refusal("POST", "/keys/root/drop", {})["fields"]["kinds"], "snapshots")
        self.sh("holdfast operator rotate --drop-old --yes")


class IneffectiveRestrictions(RestCase):
    def test_a_deny_rule_needs_an_environment_that_exists(self):
        for flag in ["", "--yes", "--propose"]:
            self.fails(2, "did you mean production?", f"holdfast policy put $APP --deny 'prod:*:read' {flag}")
        self.fails(3, "does not exist", "holdfast policy get $APP")

    def test_a_policy_can_be_edited_after_the_environment_of_its_deny_rule_is_deleted(self):
        self.sh('holdfast env create $APP && holdfast policy put $APP --deny "$APP:*:read" && holdfast env delete $APP --yes')
        self.sh("holdfast policy update $APP --add-allow 'staging:*:list'")
        self.fails(2, "would protect nothing", "holdfast policy update $APP --add-deny 'prod:*:read'")

    def test_a_deny_rule_for_a_folder_needs_its_star(self):
        self.put("pay/key", "payroll-key")
        self.fails(2, "pay/*", 'holdfast policy put $APP --deny "development:$APP/pay:read"')
        self.sh('holdfast policy put $APP --deny "development:$APP/pay/key:read" --deny "development:$APP/later:read"')

    def test_an_approval_rule_cannot_name_a_secret(self):
        self.put("stripe", "vendor-key")
        for name in ["$APP/stripe", "$APP/stripe/", "$APP/stripe/ --propose", "$APP/strip"]:
            self.fails(2, "secret", f"holdfast change require {name}")
        self.assertNotIn(self.app, self.sh("holdfast change rule list"))

    def test_a_value_rule_needs_a_constraint_and_a_detection_rule_must_be_on(self):
        self.assertIn("no constraints", self.refusal("PUT", f"/value-rules/{self.app}", {"path": "*"})["detail"])
        self.fails(2, "is off", "holdfast detect rule update distinct-secrets --threshold 200")

    def test_a_schedule_for_a_folder_needs_its_slash(self):
        self.put("db/password", "hunter2-hunter2")
        body = {"path": f"{self.app}/db", "every": "never"}
        self.assertIn("is a folder", self.refusal("PUT", "/environments/development/schedules", body)["detail"])
