"""The calls of External Secrets, the CSI provider, Vault Secrets Operator, cert-manager and Spring Vault.

The clients themselves do not run. The same assertions hold for Holdfast and for the real OpenBao.
"""

import base64
import json
import ssl
import threading
import urllib.error
import urllib.request

from harness import Case, Cluster, openssl, until
from testkit import OpenBao, Postgres
from testkit.token_reviews import TokenReviewApi, pod_claims

POLICY = """
path "apps/*" { capabilities = ["create", "read", "update", "delete", "list"] }
path "database/creds/reader" { capabilities = ["read"] }
path "ca/sign/web" { capabilities = ["update"] }
path "ca/sign-verbatim/web" { capabilities = ["update"] }
"""


class Clients(Case):
    def start_cluster(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.stop)
        return cluster

    def call(self, method, path, status=None, **body):
        data = json.dumps(body).encode() if body else None
        request = urllib.request.Request(f"{self.url}/v1/{path}", data, {"X-Vault-Token": self.vault_token}, method=method)
        try:
            response = self.opener.open(request)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            text = response.read()
        self.assertIn(response.status, [status] if status else [200, 204], f"{method} {path}: {text}")
        return json.loads(text or "{}")

    def test_their_calls_have_the_same_results_as_with_openbao(self):
        self.require(OpenBao.program() and Postgres.is_installed(), "OpenBao or PostgreSQL is not installed")
        bao, self.postgres = self.enterContext(OpenBao()), self.enterContext(Postgres())
        review = self.enterContext(TokenReviewApi())
        threading.Thread(target=review.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(review.shutdown)
        tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.cluster.ca_file))
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), tls)
        self.write_pod_token()
        for name, url, token in [
            ("OpenBao", bao.url, bao.token),
            ("Holdfast", self.cluster.addresses[0], self.cluster.root_token),
        ]:
            self.url, self.root = url, token
            self.configure(f"http://127.0.0.1:{review.server_port}")
            for client in (self.external_secrets, self.csi_provider, self.secrets_operator, self.cert_manager, self.spring):
                with self.subTest(server=name, client=client.__name__):
                    self.log_in()
                    client()

    def write_pod_token(self):
        def encode(data):
            return base64.urlsafe_b64encode(data).rstrip(b"=")

        openssl(self.home, "req -x509 -newkey rsa:2048 -nodes -subj /CN=issuer -keyout issuer.key -out issuer.pem")
        signed = b".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256"}, pod_claims(3600)))
        self.write("pod.jwt", (signed + b"." + encode(openssl(self.home, "dgst -sha256 -sign issuer.key", signed))).decode())

    def configure(self, api):
        self.vault_token, call = self.root, self.call
        call("PUT", "sys/policies/acl/web", policy=POLICY)
        call("POST", "sys/auth/pods", type="kubernetes")
        certificate = self.read("issuer.pem")
        call(
            "POST",
            "auth/pods/config",
            kubernetes_host=api,
            kubernetes_ca_cert=certificate,
            disable_local_ca_jwt=True,
            token_reviewer_jwt=self.read("pod.jwt"),
        )
        account = {"bound_service_account_names": "web", "bound_service_account_namespaces": "shop"}
        call("POST", "auth/pods/role/web", **account, audience="holdfast", policies="web", ttl="1h", max_ttl="3h")
        for path, kind in {"apps": "kv-v2", "ca": "pki", "database": "database"}.items():
            call("POST", f"sys/mounts/{path}", type=kind)
        call("POST", "ca/root/generate/internal", common_name="root", key_type="ec", ttl="100h")
        call("POST", "ca/roles/web", allow_any_name=True, key_type="any")
        url = f"postgresql://{{{{username}}}}:{{{{password}}}}@127.0.0.1:{self.postgres.port}/postgres?sslmode=disable"
        login = {"username": "postgres", "password": self.postgres.password}
        call(
            "POST", "database/config/db", plugin_name="postgresql-database-plugin", connection_url=url, allowed_roles="*", **login
        )
        create = """CREATE ROLE "{{name}}" WITH LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}';"""
        call("POST", "database/roles/reader", db_name="db", creation_statements=create, default_ttl="10m", max_ttl="30m")
        until("the KV mount is ready", self.can_write)

    def can_write(self):
        try:
            return self.call("PUT", "apps/data/shop/db", data={"password": "one"})
        except AssertionError:
            return False

    def log_in(self):
        self.vault_token = ""
        self.login = self.call("POST", "auth/pods/login", role="web", jwt=self.read("pod.jwt"))["auth"]
        self.vault_token = self.login["client_token"]

    def external_secrets(self):
        call = self.call
        token = call("GET", "auth/token/lookup-self")["data"]
        self.assertTrue(token["type"] == "service" and token["ttl"] > 0 and token["expire_time"])
        call("GET", "apps/data/shop/pushed", 404)
        call("PUT", "apps/metadata/shop/pushed", custom_metadata={"managed-by": "external-secrets"})
        call("PUT", "apps/data/shop/pushed", data={"a": "b"}, options={"cas": 0})
        self.assertEqual(call("GET", "apps/metadata/shop?list=true")["data"]["keys"], ["db", "pushed"])
        self.assertEqual(call("GET", "apps/metadata/shop/pushed")["data"]["custom_metadata"], {"managed-by": "external-secrets"})
        self.assertEqual(call("GET", "apps/data/shop/pushed?version=1")["data"]["data"], {"a": "b"})
        call("DELETE", "apps/data/shop/pushed")
        call("DELETE", "apps/metadata/shop/pushed")
        call("GET", "apps/metadata/shop/pushed", 404)

    def csi_provider(self):
        self.call("PUT", "auth/token/revoke-self")
        self.call("GET", "apps/data/shop/db", 403)
        self.log_in()
        self.assertEqual(self.call("GET", "apps/data/shop/db")["data"]["data"], {"password": "one"})
        account = [self.login["metadata"][f"service_account_{key}"] for key in ("name", "namespace", "uid")]
        self.assertEqual(account, ["web", "shop", "1"])

    def secrets_operator(self):
        call = self.call
        for asked, hours in [("2h", 2), ("9h", 3)]:
            self.assertEqual(round(call("PUT", "auth/token/renew-self", increment=asked)["auth"]["lease_duration"] / 3600), hours)
        lease = call("GET", "database/creds/reader")
        user = lease["data"]["username"], lease["data"]["password"]
        self.assertTrue(self.postgres.logs_in(*user))
        self.assertIn(
            call("PUT", "sys/leases/renew", lease_id=lease["lease_id"], increment=3600)["lease_duration"], range(601, 1802)
        )
        self.vault_token = self.root
        call("PUT", "sys/leases/revoke", lease_id=lease["lease_id"])
        self.vault_token = self.login["client_token"]
        # Before and after its user is dropped.
        for _ in range(2):
            self.assertEqual(call("PUT", "sys/leases/renew", 400, lease_id=lease["lease_id"])["errors"], ["lease not found"])
            until("the user is dropped", lambda: not self.postgres.logs_in(*user))

    def cert_manager(self):
        self.call("GET", "sys/health")
        csr = self.sh(
            "openssl req -new -key issuer.key -subj /CN=shop.test -addext subjectAltName=DNS:shop.test "
            "-addext keyUsage=critical,digitalSignature -addext extendedKeyUsage=clientAuth"
        )
        fields = {"common_name": "shop.test", "alt_names": "shop.test", "ip_sans": "", "uri_sans": "", "ttl": "1h0m0s"}
        for path, is_by_role in [("sign", True), ("sign-verbatim", False)]:
            signed = self.call("POST", f"ca/{path}/web", csr=csr, exclude_cn_from_sans="true", **fields)["data"]
            text = self.sh("openssl x509 -noout -text", signed["certificate"])
            found = [words in text for words in ("DNS:shop.test", "Web Client", "Web Server", "Key Encipherment")]
            self.assertEqual(found, [True, True, is_by_role, is_by_role])

    def spring(self):
        mount = self.call("GET", "sys/internal/ui/mounts/apps/shop/db")["data"]
        self.assertEqual((mount["path"], mount["options"]["version"]), ("apps/", "2"))
        self.assertEqual(self.call("GET", "sys/internal/ui/mounts/database/creds/reader")["data"]["type"], "database")
        lease = self.call("GET", "database/creds/reader")["lease_id"]
        self.assertGreater(self.call("PUT", "sys/leases/renew", lease_id=lease, increment="1200")["lease_duration"], 600)
