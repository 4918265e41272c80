"""Everything that expires is announced in time, with a command that fixes it."""

import base64
import json
import re
import unittest

from harness import REPOSITORY, Case, Cluster, until
from testkit.fake_clock import FakeClock

DOMAIN = REPOSITORY / "node/domain/src"
REGISTER = REPOSITORY / "node/areas/src/posture/findings/deadlines/register.txt"
TYPE = re.compile(r"^(?:pub\S* )?(?:struct|enum) (\w+)[^\n;]*\{\n(.*?)^\}", re.MULTILINE | re.DOTALL)
DATE = re.compile(r"(\w+): (?:Option<)?(?:Stamp|OptionalStamp|ClockTime)\b")
# A row that is one date, and a field that holds such a row.
DATE_ROW = re.compile(r"(\w+)(?:\(\d+\))? = \|\w+: &Stamp\|")
SINGLE = re.compile(r"Single<(\w+)>")
LIFETIME = re.compile(r"const (\w*(?:TTL|_AGE|VALID|PENDING|APPROVED|REVIEW|IDLE|LIFETIME|EXPIRY)_[MU]S)")
# Fields with such names say when something happened.
PAST = re.compile(r"\w*(ed|since|begins)|(first|last|oldest)\w*|at|begun|cleaned_up|clock|log|now|retention|stamp|written")


def dates_in(source):
    date_rows = DATE_ROW.findall(source)
    source = SINGLE.sub(lambda single: "Stamp" if single[1] in date_rows else single[0], source)
    fields = {
        f"{name}.{field}" for name, body in TYPE.findall(source) for field in DATE.findall(body) if not PAST.fullmatch(field)
    }
    return fields | set(LIFETIME.findall(source))


def register():
    """For each date, the kind of finding that announces it, or `none` with the reason."""
    lines = [line.split(" = ") for line in REGISTER.read_text().splitlines() if line and not line.startswith("#")]
    return {name: notice for names, notice in lines for name in names.split()}


class Register(unittest.TestCase):
    def test_every_date_in_the_state_is_registered(self):
        dates = set().union(*(dates_in(path.read_text()) for path in DOMAIN.rglob("*.rs")))
        self.assertEqual(dates, set(register()), f"update {REGISTER}")

    def test_a_new_date_is_found_whatever_it_is_called(self):
        source = (
            "pub struct Pass {\n    pub created: Stamp,\n    pub good_through: Option<Stamp>,\n}\nconst PASS_TTL_MS: u64 = 1;"
        )
        self.assertEqual(dates_in(source), {"Pass.good_through", "PASS_TTL_MS"})


def jwt(days):
    claims = json.dumps({"iat": FakeClock.now(), "exp": FakeClock.now() + days * 86_400})
    return f"e30.{base64.urlsafe_b64encode(claims.encode()).decode().rstrip('=')}.c2ln"


CERTIFICATE = "openssl req -x509 -newkey ed25519 -nodes -keyout key.pem -days 90 -subj /CN=shop"
EXPECTED = {
    ("token-expiring", "billing"),
    ("token-expiring", "periodic"),
    ("secret-id-expiring", "shipping"),
    ("ca-expiring", "web"),
    ("credential", "auth/kubernetes"),
    ("expiring", "certificate"),
    ("expiring", "limited"),
    ("overdue", "hourly"),
}


class AgedCluster(Case):
    def start_cluster(self):
        self.require(not FakeClock.missing(), "deadlines, which need libfaketime")
        self.clock = self.enterContext(FakeClock())
        cluster = Cluster(1)
        self.addCleanup(cluster.kill, 1)
        return cluster

    def findings(self, token=""):
        kinds = ",".join({kind for kind, _ in EXPECTED})
        report = self.json(f"HOLDFAST_ENV= holdfast posture --fail-on never --kind {kinds} {token}")
        return {(found["kind"], found["subject"]): found for found in report["findings"]}

    def alerts(self):
        alerts = [alert for alert in self.json("holdfast alert list")["alerts"] if "posture.md" in alert["text"]]
        return sorted((alert["subject"].replace("development:", ""), alert["severity"], alert["count"]) for alert in alerts)

    def health_warns(self):
        return "deadlines:" in self.attempt("holdfast cluster health -o table").stdout

    def vault(self, path, **body):
        kit = self.cluster.kit
        address = re.search(r'https://[^"]+', (kit / "client.toml").read_text())[0]
        curl = f'curl -sS --fail-with-body --noproxy "*" --cacert {kit}/ca.pem -H "X-Vault-Token: $(cat {kit}/root-token)"'
        return json.loads(self.sh(f"{curl} -d @- {address}/v1/{path}", json.dumps(body)) or "{}").get("data")

    def plant(self):
        self.sh(f"""set -e
            holdfast policy put app --allow 'development:hourly:read' --allow 'development:limited:list' --allow 'staging:*:list'
            holdfast token create billing --policy app --ttl 90d --bind-cidr 127.0.0.0/8 --bind-env development --out billing
            holdfast token create periodic --policy app --renewable 90d
            holdfast token create lasting --policy app --ttl 200d --out lasting
            holdfast machine create shipping --policy app --secret-id-ttl 90d
            holdfast machine secret-id create shipping
            holdfast pki create web --common-name web --ttl 120d
            holdfast pki role put web server --domain example.org --ttl 30d
            holdfast pki ca web > old-ca.pem
            {CERTIFICATE} | holdfast put certificate - --type tls
            printf x | holdfast put limited - --ttl 90d
            holdfast put hourly --generate 32
            holdfast rotate schedule create hourly --every 1h --grace-max 200d
            holdfast get hourly --token-file lasting
            holdfast rotate now hourly
        """)
        self.vault("auth/kubernetes/config", kubernetes_host="https://kubernetes.invalid", token_reviewer_jwt=jwt(90))
        until("the grace period has begun", lambda: '"grace"' in self.sh("holdfast rotate status hourly -o json"))

    def test_each_deadline_is_announced_once_and_its_command_ends_it(self):
        announced = {notice for notice in register().values() if not notice.startswith("none: ")}
        self.assertLessEqual(announced, {kind for kind, _ in EXPECTED})
        self.plant()
        self.assertEqual((self.findings(), self.alerts(), self.health_warns()), ({}, [], False))

        self.clock.set(80)
        until("each has an alert", lambda: len(self.alerts()) >= len(EXPECTED))
        self.assertEqual({tuple(subject.split()) for subject, _, _ in self.alerts()}, EXPECTED)
        self.assertEqual(set(self.findings()), EXPECTED)
        self.assertLessEqual({kind for kind, _ in self.findings("--token-file lasting")}, {"expiring", "overdue"})
        self.assertTrue(self.health_warns())
        self.assertRegex(
            self.sh("HOLDFAST_ENV= holdfast posture --fail-on never -o table"), "(billing, periodic|periodic, billing) "
        )
        self.sh("holdfast pki issue web server example.org --out old.pem --key-out old.key")

        before = self.alerts()
        self.cluster.kill(1)
        self.clock.set(89.5)
        self.cluster.start()
        risen = [
            (subject, "critical", 1) for subject in ["ca-expiring web", "credential auth/kubernetes", "expiring certificate"]
        ]
        until("the last day is critical", lambda: set(risen) <= set(self.alerts()))
        self.assertEqual(self.alerts(), sorted(before + risen))

        values = {"certificate": self.sh(CERTIFICATE), "limited": "y", "auth/kubernetes": jwt(90)}
        self.sh("holdfast policy init && holdfast token create ada --policy administrator --ttl 1h --out ada")
        for (_, subject), found in self.findings().items():
            self.assertTrue(found["due_at"] and (found["needs"] or subject not in values), found)
            self.sh(found["fix"], values.get(subject, ""), HOLDFAST_ENV="", HOLDFAST_TOKEN_FILE="ada")
        until("nothing is left", lambda: not self.findings() and not self.health_warns())
        self.assertIn("127.0.0.0/8", self.sh("holdfast token get -o json --token-file billing-*.token"))
        self.sh("""set -e
            holdfast pki ca web > new-ca.pem
            holdfast pki issue web server example.org --ttl 60d --out new.pem --key-out new.key
            openssl verify -CAfile new-ca.pem old.pem new.pem
            openssl verify -CAfile old-ca.pem new.pem
        """)

    def test_the_ca_of_an_auth_mount_is_announced_until_it_is_replaced(self):
        def configure():
            self.vault("auth/kubernetes/config", kubernetes_host="https://k8s.invalid", kubernetes_ca_cert=self.sh(CERTIFICATE))
            self.assertEqual(self.findings(), {})

        configure()
        self.clock.set(80)
        until("it is listed", lambda: set(self.findings()) == {("ca-expiring", "auth/kubernetes/config")})
        configure()

    def test_a_renewal_keeps_constraints_and_an_intermediate_needs_its_parent(self):
        self.variables["HOLDFAST_ENV"] = "vault"
        for mount in ["root", "issuing"]:
            self.vault(f"sys/mounts/{mount}", type="pki")
        key = {"key_type": "ec", "organization": "Example"}
        limits = {"permitted_dns_domains": "example.org", "max_path_length": 1}
        self.vault("root/root/generate/internal", common_name="root", issuer_name="first", ttl="5d", **limits, **key)
        self.vault("root/roles/pinned", allow_any_name=True, issuer_ref="first", key_type="ec")
        extensions = "basicConstraints,nameConstraints,subjectKeyIdentifier"
        show = f"holdfast pki ca root | openssl x509 -noout -subject -pubkey -ext {extensions}"
        before = self.sh(show)
        self.sh("holdfast pki renew root --ttl 30d")
        self.assertEqual(self.sh(show), before)
        self.vault("root/issue/pinned", common_name="example.org", ttl="20d")

        def sign(request, ttl):
            return self.vault("root/root/sign-intermediate", csr=request, ttl=ttl, use_csr_values=True)["certificate"]

        first = sign(self.vault("issuing/intermediate/generate/internal", common_name="issuing", **key)["csr"], "5d")
        self.vault("issuing/intermediate/set-signed", certificate=first)
        self.write("first.pem", first)
        self.fails(6, "expires later", "holdfast pki renew issuing --signed first.pem")
        self.write("second.pem", sign(self.sh("holdfast pki renew issuing"), "20d"))
        self.sh("holdfast pki renew issuing --signed second.pem")
        self.assertEqual(self.sh("holdfast pki ca issuing").strip(), self.read("second.pem").strip())
