"""Administrators who may read no secret grant policies and confirm logins by approving each other's requests."""

import re

from harness import Case, Cluster, until
from http_support import request

DENIED = 4
CAPABILITIES = (
    "read,create,update,list,metadata,delete,destroy,promote,approve,scan,audit,governance,"
    "tokens,identities,policies,environments,cluster,keys,alerts"
)


class Administration(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.node = Cluster(1)
        cls.addClassCleanup(cls.node.stop)

    def start_cluster(self):
        return self.node

    def setUp(self):
        """`by ada …` runs a command as the user $APP-ada. The policy $APP reads one secret."""
        super().setUp()
        self.write("password", "a long phrase for the test 47")
        self.write("functions", 'by() { holdfast --token-file "$1" "${@:2}"; }; set -e')
        self.variables |= {"HOLDFAST_YES": "true", "BASH_ENV": str(self.home / "functions")}
        self.sh("""holdfast put $APP/key --generate 32; holdfast policy put $APP --allow "development:$APP/*:read"
            holdfast policy put access --allow '*:*:identities,policies,approve,tokens'""")

    def administrators(self, *names):
        for name in names or ("ada", "abe"):
            self.sh(f"holdfast user create $APP-{name} --policy access --password-file password")
            self.log_in(name)

    def log_in(self, name):
        self.sh(f"rm -f {name}; holdfast login $APP-{name} --password-file password --out {name}")

    def invite(self, inviter, name):
        self.sh(f"by {inviter} user invite $APP-{name} --policy access --no-totp -o raw > link")
        self.accept(name)

    def accept(self, name):
        self.sh("holdfast user accept @link --password-file password")
        self.log_in(name)

    def propose(self, who, command):
        return self.json(f"by {who} {command} --propose")["id"]

    def approved(self, command, requester="ada", approver="abe"):
        change = self.propose(requester, command)
        self.sh(f"by {approver} change approve {change}; by {requester} change apply {change}")

    def advice(self, command):
        return re.search(r"`holdfast ([^`]+) --propose`", self.fails(DENIED, "--propose", command).stderr)[1]

    def test_a_refusal_names_the_request_after_which_the_command_works(self):
        self.administrators()
        for command in (
            "machine create $APP",
            "user invite $APP",
            "group put $APP",
            "cert-role put $APP --common-name a",
            "issuer put $APP --url https://127.0.0.1 --jwks-url https://127.0.0.1 --audience a --bound-claim sub=a",
            "user grant $APP-abe --policy access",
        ):
            self.approved(self.advice(f"by ada {command} --policy $APP"))
            self.sh(f"by ada {command} --policy $APP")
        self.sh("by ada machine secret-id create $APP")
        self.fails(DENIED, "--propose", "by ada machine create other --policy $APP")
        self.fails(DENIED, "--propose", "by ada token create other --policy $APP")
        self.fails(DENIED, "at your request", "by ada policy put $APP --allow '*:*:read'")

    def test_an_approval_covers_only_the_reviewed_policy_and_its_requester(self):
        self.administrators()
        change = self.propose("ada", "policy grant $APP --to user/$APP-ada")
        self.fails(6, "0 of 1", f"by ada change apply {change}")
        self.sh(f"by abe change approve {change}")
        self.approved("policy grant $APP --to machine/$APP --delegate")
        self.sh("by abe token create $APP-ada --policy access --out namesake")
        for who in ("abe", "namesake"):
            self.fails(DENIED, "--propose", f"by {who} machine create $APP --policy $APP")
        self.sh("by ada policy put $APP --allow '*:*:read'")
        self.fails(6, "propose it again", f"by ada change apply {change}")
        self.fails(DENIED, "--propose", "by ada machine create $APP --policy $APP")
        self.fails(2, "root cannot be granted", "by ada policy grant root --to user/$APP-ada --propose")

    def test_two_administrators_edit_a_policy_that_both_hold(self):
        self.administrators()
        edit = self.advice('by ada policy update access --add-allow "development:$APP/*:read"')
        stale = self.propose("ada", edit)
        shown = self.sh(f"by abe change get {stale}")
        for text in ("permanently", f"Allows development:{self.app}/*:read"):
            self.assertIn(text, shown)
        self.assertNotIn("lock out", shown)
        self.fails(DENIED, "", f"by ada change approve {stale}")
        self.fails(6, "0 of 1", f"by ada change apply {stale}")
        self.approved(edit)
        self.sh("by ada get $APP/key")
        self.fails(6, "propose it again", f"by abe change approve {stale}")
        self.assertIn("lock out", self.sh("by ada policy delete access --propose"))
        self.fails(2, "root cannot be changed", "by ada policy put root --allow '*:*:read' --propose")
        self.fails(6, "v99", "by ada policy put access --allow '*:*:read' --if-version 99 --propose")
        self.fails(2, "--dry-run", f"by ada {edit} --propose --dry-run")

    def test_two_administrators_remove_a_deny_policy_that_applies_to_them(self):
        self.administrators()
        self.sh("""holdfast policy put $APP --deny '*:*:tokens'; holdfast entity put $APP; holdfast entity link $APP $APP-ada
            holdfast group put $APP --member $APP --policy $APP; holdfast policy grant $APP --to $APP-abe""")
        self.log_in("abe")
        self.approved(self.advice("by ada user update $APP-abe --remove-policy $APP"))
        self.log_in("abe")
        self.approved(self.advice("by ada group update $APP --remove-policy $APP"))
        self.sh("by ada token list; by abe token list")
        proposals = self.sh("holdfast audit query --operation change.propose --detail -o json", HOLDFAST_ENV="")
        self.assertIn(f"group/{self.app}", proposals)
        self.fails(2, "no other change", "by ada group update $APP --add-policy $APP --meta a=b --propose")

    def test_a_request_for_a_policy_does_not_reveal_its_rules(self):
        self.sh("holdfast user create $APP-dev --policy $APP --password-file password")
        self.log_in("dev")
        shown = self.sh("by dev policy grant access --propose")
        self.assertIn("permanently", shown)
        self.assertNotIn("Allows", shown)

    def test_a_requester_without_permissions_ends_their_temporary_grant(self):
        self.administrators("abe")
        self.sh("holdfast policy put $APP-list --allow 'development:*:list'")
        self.sh("holdfast user create $APP-dev --policy $APP-list --password-file password")
        self.log_in("dev")
        self.approved("policy grant $APP --duration 1h", requester="dev")
        self.log_in("dev")
        self.sh("by dev get $APP/key; by dev policy end-grant $APP")
        self.fails(5, "", "by dev get $APP/key")
        self.log_in("dev")
        self.fails(DENIED, "", "by dev get $APP/key")

    def test_one_approval_grants_temporary_access_to_a_named_secret(self):
        self.administrators("abe")
        self.sh("holdfast policy put $APP-list --allow 'development:*:list'; holdfast put $APP/other --generate 32")
        self.sh("holdfast user create $APP-dev --policy $APP-list --password-file password")
        self.log_in("dev")
        self.fails(2, "names no environment", "by dev policy grant --read $APP/key --duration 1h --propose")
        change = self.propose("dev", "policy grant --read development:$APP/key --duration 1h")
        self.assertIn(f"Allows development:{self.app}/key:read.", self.sh(f"by abe change get {change}"))
        self.assertEqual(self.json(f"by abe change approve {change}")["state"], "applied")
        self.log_in("dev")
        self.sh("by dev get $APP/key")
        self.fails(DENIED, "", "by dev get $APP/other")
        self.sh(f"by dev policy end-grant access-{change}")
        self.assertNotIn(f"access-{change}", self.sh("holdfast policy list"))

    def test_a_temporary_grant_cannot_be_passed_on_and_expires(self):
        self.administrators()
        self.approved("policy grant $APP --duration 1h")
        self.log_in("ada")
        self.sh("by ada get $APP/key")
        self.assertIn(f"user/{self.app}-ada", self.sh("by abe policy expiring"))
        for command in ("policy grant $APP --to user/$APP-ada", "machine create $APP --policy $APP"):
            self.fails(DENIED, "limited time", f"by ada {command}")
        self.sh("holdfast group put $APP; holdfast policy grant $APP --to group/$APP --duration 1h")
        group = request(self.cluster, "GET", f"/v1/identity/group/name/{self.app}")["data"]["id"]
        request(self.cluster, "POST", f"/v1/identity/group/id/{group}", {"name": "renamed"})
        self.sh("for to in group/renamed user/$APP-ada; do holdfast policy grant $APP --to $to --duration 1s; done")
        until("both expire", lambda: all(one["policy"] != self.app for one in self.json("by abe policy expiring")["grants"]))
        self.fails(5, "", "by ada get $APP/key")
        self.assertEqual(self.json("holdfast user get $APP-ada")["grants"]["policies"], ["access"])
        self.assertEqual(self.json("holdfast group get renamed")["policies"], [])

    def test_one_person_cannot_approve_alone_but_a_confirmed_colleague_can(self):
        self.administrators()
        for inviter, name in (("ada", "ben"), ("ada", "twin"), ("ben", "early")):
            self.invite(inviter, name)
        grant, confirm = "policy grant $APP --to user/$APP-ada", "user confirm $APP-ben"
        for requester, command, approvers in (
            ("ada", grant, "ada ben"),
            ("ben", grant, "ada twin"),
            ("abe", confirm, "ada ben twin"),
        ):
            change = self.propose(requester, command)
            for approver in approvers.split():
                self.fails(DENIED, "approve", f"by {approver} change approve {change}")
        self.fails(DENIED, "--propose", f"by ada {confirm}")
        change, earlier = self.propose("ada", grant), self.propose("ben", grant)
        self.approved(self.advice(f"by ben change approve {change}"))
        self.fails(DENIED, "one person", f"by early change approve {change}")
        self.fails(DENIED, "cancel and repeat", f"by ada change approve {earlier}")
        self.approved(grant, "ben", "ada")

        self.fails(0, "user confirm", "by ada user reset $APP-ben -o raw > link")
        self.fails(2, "own password", f"by ada {confirm} --propose")
        self.accept("ben")
        self.fails(DENIED, "reset the credentials", f"by ben change approve {change}")
        self.sh(f"holdfast {confirm}; by ben change approve {change}")

    def test_an_administrator_cannot_create_the_approver_of_a_protected_change(self):
        self.sh("""holdfast policy put $APP --allow "*:$APP/*:read,create,update,promote,approve,governance"
            holdfast put staging:$APP/new --generate 32
            holdfast user create $APP-ada --policy access,$APP --password-file password""")
        self.log_in("ada")
        self.administrators("abe")

        def invite(name):
            self.sh(f"by ada user invite $APP-{name} --policy access,$APP --no-totp -o raw > link")
            self.accept(name)

        invite("ben")
        invite("cleo")
        self.sh("by ada change require $APP/")
        invite("late")
        self.sh("by ada token create $APP-token --policy $APP --out token")
        put = "put $APP/key --generate 32"
        self.approved(put, "ben", "cleo")
        self.sh("by ada user reset $APP-cleo -o raw > link")
        self.accept("cleo")
        removal = self.propose("ben", "change rule delete $APP/")
        plan = self.json("by ben promote plan --from staging --to development $APP/new")["id"]
        for command in (f"change approve {self.propose('ben', put)}", f"change approve {removal}", f"promote approve {plan}"):
            for who, why in (("late", "must be confirmed"), ("cleo", "must be confirmed"), ("token", "own login")):
                self.fails(DENIED, why, f"by {who} {command}")
        self.approved("user confirm $APP-late", "late", "abe")
        self.sh(f"by late change approve {removal}; by ben change apply {removal}")

    def test_a_user_stays_tied_to_the_person_behind_the_token_or_deleted_user_that_invited_them(self):
        self.administrators()
        self.sh("by ada token create $APP-abe --policy access --out namesake")
        for inviter, name in (("namesake", "one"), ("ada", "gone"), ("gone", "two")):
            self.invite(inviter, name)
        self.sh("by ada user delete $APP-gone")
        for approver in ("one", "two"):
            with self.subTest(approver):
                change = self.propose("ada", "policy grant $APP")
                self.fails(DENIED, "one person", f"by {approver} change approve {change}")

    def test_invitees_approve_each_others_grants_after_their_inviter_has_left(self):
        self.sh(f"""holdfast policy put $APP-all --allow '*:*:{CAPABILITIES}'
            holdfast user create $APP-ada --policy $APP-all --password-file password""")
        self.log_in("ada")
        for name in ("ben", "cleo"):
            self.invite("ada", name)
        self.sh("holdfast offboard $APP-ada --revoke")
        self.approved("policy grant $APP", "ben", "cleo")

    def test_any_independent_approver_confirms_a_reset(self):
        self.administrators()
        self.sh("""holdfast policy put $APP-review --allow "development:$APP/*:approve"
            holdfast user create $APP-dev --policy $APP-review --password-file password
            by ada user reset $APP-abe -o raw > link""")
        self.accept("abe")
        self.log_in("dev")
        self.approved("user confirm $APP-abe", "ada", "dev")
        self.approved("policy grant $APP")

    def test_the_vault_api_shows_the_policies_that_a_role_was_granted(self):
        role = {"role_type": "jwt", "user_claim": "sub", "bound_audiences": "a", "bound_subject": "a", "token_policies": "access"}
        key = self.sh("openssl ecparam -name prime256v1 -genkey -noout | openssl pkey -pubout")
        request(self.cluster, "POST", "/v1/sys/auth/ci", {"type": "jwt"})
        request(
            self.cluster, "POST", "/v1/auth/ci/config", {"jwt_validation_pubkeys": [key], "bound_issuer": "https://127.0.0.1"}
        )
        request(self.cluster, "POST", "/v1/auth/ci/role/job", role)
        self.sh("holdfast policy grant $APP --to issuer/ci.job")
        self.assertEqual(request(self.cluster, "GET", "/v1/auth/ci/role/job")["data"]["token_policies"], ["access", self.app])

    def test_resending_an_invitation_is_a_reset_only_if_someone_else_does_it(self):
        self.administrators()
        self.sh("by ada user invite $APP --policy access")
        self.assertNotIn("one person", self.fails(0, "", "by ada user reset $APP").stderr)
        self.fails(0, "one person", "by abe user reset $APP")

    def test_an_update_keeps_policies_that_the_caller_lacks_but_does_not_widen_them(self):
        self.administrators("ada")
        self.sh("holdfast policy put $APP-no --deny 'development:x:read'")
        kept = "--policy $APP,$APP-no"
        self.sh(f"holdfast user invite $APP {kept} --bind-env development --bind-cidr 10.0.0.0/8 --ttl 2h")
        narrow = f"by ada user grant $APP {kept} --policy access --bind-env development --bind-cidr 10.1.0.0/16 --ttl 1h"
        self.sh(narrow)
        for old, new in ((",$APP-no", ""), ("--bind-env development", ""), ("10.1.", "10.2."), ("1h", "2h")):
            self.fails(DENIED, "--propose", narrow.replace(old, new))

    def test_ready_made_policies_replace_none_and_their_administrator_works_alone(self):
        self.sh("holdfast policy put auditor --allow '*:mine:audit'")
        self.assertEqual(self.json("holdfast policy init")["kept"], ["auditor"])
        self.assertEqual(self.json("holdfast policy get auditor")["version"], 1)
        self.fails(3, "agent", "holdfast policy get agent")
        self.sh("""holdfast token create lead --policy administrator --out lead; holdfast role put all --policy root
            by lead machine create $APP --policy application; by lead policy put application --allow 'staging:app/*:read'
            holdfast policy put $APP-no --deny 'production:x:read'
            holdfast policy put $APP-lan --when address=127.0.0.0/8 \\
                --allow "*:*:$(holdfast policy get administrator -o json | jq -r '.rules[0].capabilities | join(",")')" """)
        for flags in ("--policy root", "--role all"):
            self.fails(DENIED, "only the holder", f"by lead machine create other {flags}")
        for flags in ("administrator,$APP-no", "administrator --bind-env staging", "$APP-lan"):
            self.sh(f"rm lead; holdfast token create lead --policy {flags} --out lead")
            self.fails(DENIED, "", "by lead machine create other --policy application")
