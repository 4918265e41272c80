"""The checks of a report start from every identity, token and secret. What they cannot judge is not covered."""

import json
from urllib.parse import urlsplit

from support import PASSWORD, Cluster
from test_reports import ReportCase, now

# isort: split
from http_support import request
from login_support import Provider

CALLBACK = "http://localhost:8250/oidc/callback"
ANA = "ana@example.org (oidc)"


class Inventory(ReportCase):
    """Each test has a cluster of its own, because one identity decides a verdict for the whole cluster."""

    def start_cluster(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.stop)
        return cluster

    def expect_verdict(self, name, verdict, *words, period=""):
        question = self.report(period, name)[name]
        note = question["note"] or ""
        self.assertEqual((question["verdict"], [word for word in words if word not in note]), (verdict, []), note)

    def add_sso(self):
        self.provider = Provider(self.home)
        self.addCleanup(self.provider.server_close)
        self.addCleanup(self.provider.shutdown)
        self.sh("holdfast policy put staff --allow '*:*:read,tokens'")
        self.http("POST", "/v1/sys/auth/oidc", {"type": "oidc"})
        client = {"oidc_discovery_url": self.provider.url, "oidc_client_id": "cli", "oidc_client_secret": "of the client"}
        self.http("POST", "/v1/auth/oidc/config", client | {"default_role": "people"})
        self.put_role()

    def put_role(self, **settings):
        role = {"user_claim": "sub", "allowed_redirect_uris": [CALLBACK], "token_policies": ["staff"]}
        self.http("POST", "/v1/auth/oidc/role/people", role | settings)

    def sign_on(self, *factors):
        self.provider.claims = {"email": "ana@example.org", "email_verified": True, "amr": factors}
        url = self.http("POST", "/v1/auth/oidc/oidc/auth_url", {"redirect_uri": CALLBACK})["data"]["auth_url"]
        callback = f"/v1/auth/oidc/oidc/callback?{urlsplit(self.provider.redirect(url)).query}"
        return request(self.cluster, "GET", callback)["auth"]["client_token"]

    def test_tokens_and_secrets(self):
        self.expect_verdict("rotations", "pass")
        self.put("key", "x")
        self.expect_verdict("rotations", "not-covered", "1 in development")
        self.sh("holdfast secret metadata $APP/key --ttl 0s")
        self.expect_verdict("rotations", "pass")

        contractor = self.json("holdfast token create contractor --policy root --orphan")
        self.user("ben", "--policy $APP")
        self.sh("holdfast token revoke --self --yes")
        during = now()
        self.expect_verdict("privileges", "exception", "contractor (token ", "never expires")
        rows = [(row["kind"], row["name"], row["expires"] == "never") for row in self.rows("users.csv")]
        self.assertEqual(rows, [("user", "ben", False), ("token", "contractor", True), ("token", self.app, False)])
        self.sh("holdfast token revoke --self --yes", HOLDFAST_TOKEN=contractor["token"])
        self.expect_verdict("privileges", "pass")
        self.expect_verdict("privileges", "exception", "contractor", period=f"--until {during}")

    def test_second_factors_and_lockouts(self):
        self.sh("holdfast user lockout --period 30m; holdfast user create ben --policy $APP --password-file -", PASSWORD)
        before = now()
        self.sh("holdfast user grant ben --require-totp")
        self.expect_verdict("logins", "exception", "ben has no second factor", period=f"--until {before}")
        self.expect_verdict("logins", "pass", period=f"--until {now()}")
        self.expect_verdict("lockout", "pass", period=f"--since {before}")

        self.add_sso()
        self.expect_verdict("logins", "not-covered", "oidc.people (issuer)")
        self.expect_verdict("lockout", "not-covered", "identity provider", period=f"--since {before}")
        self.sign_on("mfa")
        self.expect_verdict("logins", "not-covered", ANA)
        self.put_role(mfa_claims={"amr": ["mfa"]})
        self.sign_on("pwd")
        self.expect_verdict("logins", "exception", f"{ANA} last logged in without")
        self.sign_on("pwd", "mfa")
        self.expect_verdict("logins", "pass")

        self.http("POST", "/v1/sys/auth/ldap", {"type": "ldap"})
        self.http("POST", "/v1/auth/ldap/config", {"url": "ldap://127.0.0.1:1", "userdn": "ou=people"})
        self.expect_verdict("logins", "not-covered", "ldap")

    def test_a_person_with_single_sign_on_is_named_and_can_be_a_leaver(self):
        self.add_sso()
        self.put("key", "x")
        ana = self.sign_on("pwd")
        self.sh("holdfast get $APP/key", HOLDFAST_TOKEN=ana)
        self.report("", "reads")
        (person,) = (row for row in self.rows("users.csv") if row["kind"] == "entity")
        self.assertEqual([person["display_name"], person["email"]], [ANA, "ana@example.org"])
        self.assertIn((person["name"], ANA), [(row["actor"], row["actor_name"]) for row in self.rows("evidence.csv")])
        # As an actor of the question, in its record, and in the list of users.
        self.assertEqual(self.read("report/report.html").count(ANA), 3)
        controls = json.loads(self.read("report/report.json"))["controls_digest"]
        self.sh("holdfast audit export --out all && holdfast audit keys > trusted")
        self.sh(f"holdfast audit verify --keys trusted --report report --controls {controls} --bundle all")

        self.expect_verdict("leavers", "pass")
        self.sh("holdfast machine create ci --policy staff")
        self.sh("holdfast policy put staff --allow '*:*:read,tokens,identities'")
        self.sh("holdfast machine secret-id create ci", HOLDFAST_TOKEN=ana)
        self.expect_verdict("leavers", "not-covered", "does not tell Holdfast who has left")
        self.sh("holdfast entity disable ana@example.org")
        self.expect_verdict("leavers", "exception", ANA, "secret-id")
        self.sh("holdfast offboard ana@example.org --revoke")
        self.expect_verdict("leavers", "exception", ANA, "neither replaced nor signed off")
        self.sh("holdfast offboard ana@example.org --sign-off secrets --reason 'it is public'")
        self.expect_verdict("leavers", "pass")
