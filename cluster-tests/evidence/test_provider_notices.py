"""A report states how long a leaver kept access after the provider's notice, and both verifiers recompute that offline."""

import json

from support import VERIFIERS, Case, until
from testkit.scim import ScimClient


class ProviderNotices(Case):
    def test_the_time_after_a_notice_is_verified_and_a_refused_notice_is_an_exception(self) -> None:
        self.sh("""set -e; openssl genpkey -algorithm ed25519 | openssl pkey -pubout > provider.pem
            holdfast policy put staff --allow 'development:*:list'; holdfast audit keys --out trusted.keys""")
        keys = {"bound_issuer": "https://idp.example.org", "jwt_validation_pubkeys": [self.read("provider.pem")]}
        self.http("POST", "/v1/auth/jwt/config", keys)
        role = {"role_type": "jwt", "user_claim": "email", "bound_audiences": "a", "token_policies": "staff"}
        self.http("POST", "/v1/auth/jwt/role/people", role)
        self.sh("holdfast entity put ana && holdfast entity link ana jwt/people/00uana")
        provider = ScimClient(json.loads(self.cluster.run("scim", "enable", "jwt", "-o", "json")), self.cluster.kit / "ca.pem")
        provider.create(userName="ana@example.org", externalId="00uana", active=False)
        until("her access ends", lambda: not self.http("GET", "/api/v1/scim")["mounts"][0]["leavers"][0].get("has_access"))
        self.sh("holdfast audit report --framework soc2 --out report")
        report = json.loads(self.read("report/report.json"))
        (leaver,) = report["reported_leavers"]
        assert report["questions"]["provider_notices"]["verdict"] == "pass" and 0 < leaver["kept_access_ms"] < 60_000
        assert f"evidence/{leaver['end']}.tlog-proof" in self.read("report/report.html")
        for verifier in VERIFIERS:
            self.sh(f"{verifier} --keys trusted.keys --report report")

        self.sh("""sed -i 's/"kept_access_ms": [0-9]*/"kept_access_ms": 0/' report/report.json""")
        self.record_again()
        for verifier in VERIFIERS:
            self.sh(f"! {verifier} --keys trusted.keys --report report > out 2>&1 && grep 'proofs contradict' out")

        self.sh("""set -e; holdfast policy put audits --allow '*:*:audit'
            holdfast token create audrey --policy audits --out audrey
            holdfast --token-file audrey scim status; holdfast --token-file audrey offboard ana -o json | grep entity:ana
            ! holdfast --token-file audrey offboard ana --revoke --yes""")

        self.cluster.run("scim", "enable", "jwt", "-o", "json")
        assert provider.call("GET", "/Users")[0] == 401
        assert "replaced SCIM token" in self.cluster.run("alert", "list", "-o", "json")
        self.sh("holdfast audit report --framework soc2 --out second")
        assert json.loads(self.read("second/report.json"))["questions"]["provider_notices"]["verdict"] == "exception"
