"""A person's login lasts a day, unless its role or its mount asks for longer."""

from harness import openssl
from http_support import request
from pipeline_support import GITHUB, PipelineCase

HOUR = 3600


class Lifetimes(PipelineCase):
    def setUp(self):
        super().setUp()
        self.mount = f"auth/{self.app}"
        key = openssl(self.home, "pkey -in key -pubout").decode()
        self.vault(f"sys/{self.mount}", type="jwt")
        self.vault(f"{self.mount}/config", bound_issuer=GITHUB, jwt_validation_pubkeys=[key])

    def vault(self, path, **body):
        return request(self.cluster, "POST", f"/v1/{path}", body)

    def longest_hours(self, name, **settings):
        """How long a login lasts after a renewal for as long as possible."""
        role = {"role_type": "jwt", "bound_audiences": "holdfast", "bound_subject": "job", "user_claim": "email"}
        self.vault(f"{self.mount}/role/{name}", **role | settings)
        jwt = self.jwt(email=f"{self.app}@example.org", email_verified=True)
        token = self.vault(f"{self.mount}/login", role=name, jwt=jwt)["auth"]["client_token"]
        return round(self.vault("auth/token/renew", token=token, increment="800h")["auth"]["lease_duration"] / HOUR)

    def test_a_login_lasts_a_day_unless_the_role_asks_for_longer(self):
        for name, settings, hours in [
            ("plain", {}, 24),
            ("renewed", {"token_ttl": "1h"}, 24),
            ("long", {"token_ttl": "72h"}, 72),
            ("week", {"token_ttl": "1h", "token_max_ttl": "168h"}, 168),
            ("longest", {"token_max_ttl": "768h"}, 768),
            ("workload", {"user_claim": "sub"}, 768),
        ]:
            self.assertEqual(self.longest_hours(name, **settings), hours, name)
        findings = self.json("holdfast posture --kind long-lived-login --fail-on never")["findings"]
        roles = {found["subject"].rpartition(".")[2] for found in findings if found["subject"].startswith(self.app)}
        self.assertEqual(roles, {"long", "week", "longest"})

    def test_the_maximum_of_the_mount_replaces_the_default(self):
        self.vault(f"sys/{self.mount}/tune", max_lease_ttl="96h")
        self.assertEqual(self.longest_hours("plain"), 96)
