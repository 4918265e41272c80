"""What the Vault API says of a token's renewal and capabilities is what the token gets."""

from harness import openssl
from http_support import request
from pipeline_support import PipelineCase

HOUR = 3600


class Tokens(PipelineCase):
    def post(self, path, token=None, **body):
        return request(self.cluster, "POST", f"/v1/{path}", body, token)

    def create(self, **body):
        return self.post("auth/token/create", **{"policies": [self.app], **body})["auth"]["client_token"]

    def lookup(self, token):
        return self.post("auth/token/lookup-self", token)["data"]

    def renewed_hours(self, token, increment):
        promised = self.post("auth/token/renew-self", token, increment=increment)["auth"]["lease_duration"]
        hours = round(self.lookup(token)["ttl"] / HOUR)
        self.assertEqual(round(promised / HOUR), hours)
        return hours

    def test_a_token_gets_its_increment_up_to_its_maximum_or_else_its_period(self):
        for settings, increment, hours in [
            ({"ttl": "1h"}, "5h", 5),
            ({"ttl": "1h"}, "0", 1),
            ({"ttl": "1h"}, "9000h", 768),
            ({"ttl": "1h", "policies": ["root"]}, "5h", 5),
            ({"ttl": "1h", "explicit_max_ttl": "3h"}, "5h", 3),
            ({"period": "1h"}, "5h", 1),
            ({"period": "1h", "explicit_max_ttl": "3h"}, "5h", 1),
            ({"period": "1h", "explicit_max_ttl": "3h"}, "1m", 1),
        ]:
            with self.subTest(settings=settings, increment=increment):
                token = self.create(**settings)
                self.assertEqual(self.renewed_hours(token, increment), hours)
                shown = self.lookup(token)
                self.assertEqual((shown["meta"], "period" in shown), (None, "period" in settings))

    def test_the_native_api_still_renews_by_one_period_at_most(self):
        token = self.create(ttl="1h")
        self.sh("holdfast token renew --ttl 5h", HOLDFAST_TOKEN=token)
        self.assertEqual(round(self.lookup(token)["ttl"] / HOUR), 1)

    def test_a_pipeline_run_cannot_stretch_its_heartbeat(self):
        self.define("--issuer github --repository-id 4711 --ttl 9h --yes")
        body = {"jwt": self.jwt(), "heartbeat_ms": HOUR * 1000}
        token = request(self.cluster, "POST", f"/api/v1/pipelines/{self.app}/runs", body)["token"]
        self.assertEqual(self.renewed_hours(token, "5h"), 1)

    def log_in(self, kind, settings):
        mount, settings = f"auth/{self.app}-{kind}", {"token_policies": [self.app], **settings}
        name = f"r{len(settings)}"
        if kind == "userpass":
            self.post(f"{mount}/users/{name}", password="long enough words", **settings)
            return self.post(f"{mount}/login/{name}", password="long enough words")
        if kind == "approle":
            self.post(f"{mount}/role/{name}", **settings)
            role_id = request(self.cluster, "GET", f"/v1/{mount}/role/{name}/role-id")["data"]["role_id"]
            secret_id = self.post(f"{mount}/role/{name}/secret-id")["data"]["secret_id"]
            return self.post(f"{mount}/login", role_id=role_id, secret_id=secret_id)
        keys = [openssl(self.home, "pkey -in key -pubout").decode()]
        if kind == "jwt":
            self.post(f"{mount}/config", jwt_validation_pubkeys=keys)
            settings |= {"role_type": "jwt", "user_claim": "sub", "bound_audiences": "holdfast"}
        else:
            server = {"kubernetes_host": self.cluster.address(1), "kubernetes_ca_cert": self.cluster.ca_file.read_text()}
            self.post(f"{mount}/config", pem_keys=keys, disable_local_ca_jwt=True, **server)
            settings |= {"bound_service_account_names": "web", "bound_service_account_namespaces": "shop", "audience": "holdfast"}
        self.post(f"{mount}/role/{name}", **settings)
        account = {"kubernetes.io": {"namespace": "shop", "serviceaccount": {"name": "web", "uid": "1"}}}
        return self.post(f"{mount}/login", role=name, jwt=self.jwt(sub="system:serviceaccount:shop:web", **account))

    def test_a_login_is_extended_even_if_its_role_has_only_a_ttl(self):
        for kind in ["userpass", "approle", "jwt", "kubernetes"]:
            self.post(f"sys/auth/{self.app}-{kind}", type=kind)
            settings = {}
            for name, value, hours in [("token_ttl", "1h", 5), ("token_max_ttl", "3h", 3), ("token_period", "2h", 2)]:
                settings[name] = value
                with self.subTest(kind, **settings):
                    auth = self.log_in(kind, settings)["auth"]
                    self.assertEqual((auth["renewable"], self.renewed_hours(auth["client_token"], "5h")), (True, hours))

    def test_a_token_has_the_capabilities_of_default_unless_it_was_created_without(self):
        expected = {
            "auth/token/renew-self": ["update"],
            "auth/token/lookup-self": ["read"],
            "auth/token/revoke-self": ["update"],
            "sys/leases/renew": ["update"],
            "cubbyhole/a": ["create", "delete", "list", "read", "update"],
            "sys/seal": ["deny"],
        }
        for token in [self.create(), self.token("development:$APP/*:read")]:
            self.assertEqual(self.post("sys/capabilities-self", token, paths=list(expected))["data"], expected)
        body = {"token": self.create(no_default_policy=True), "paths": list(expected)}
        found = request(self.cluster, "POST", "/v1/sys/capabilities", body)["data"]
        self.assertEqual(found, {path: ["deny"] for path in expected})
