"""One play for each kind of credential that a verdict covers: how a leaver gets it, whether it works, and what ends it."""

import base64
import json
import re
import subprocess
import time
from pathlib import Path

from accounts import DatabaseUser, Targets
from support import Json, RotatingCluster
from testkit import until
from testkit.company.api import Api
from testkit.company.people import PASSWORD

PARTIAL = 9
POLICY = "leaver"


def set_up(cluster: RotatingCluster, targets: Targets) -> None:
    """Creates what issues the credentials."""
    targets.postgres.owner("CREATE ROLE readers; GRANT readers TO rotator WITH ADMIN OPTION")
    cluster.run("creds", "role", "put", "reports", "--connection=postgres", "--privileges-of=readers", "--ttl=1h")
    cluster.run("pki", "create", "web", "--common-name=Example root")
    cluster.run("pki", "role", "put", "web", "server", "--domain=example.test", "--subdomains")
    cluster.run("ssh", "create")
    cluster.run("ssh", "role", "put", "deploy", "--user=deploy")
    rules = [f"--allow=production:{folder}/*:read,update" for folder in ("plays", "creds", "pki", "ssh")]
    cluster.run("policy", "put", POLICY, *rules, "--allow=*:*:tokens,identities")


def tool(*arguments: str | Path, stdin: bytes = b"") -> bytes:
    return subprocess.run(arguments, input=stdin, check=True, capture_output=True).stdout


def succeeds(*arguments: str | Path) -> bool:
    return subprocess.run(arguments, capture_output=True).returncode == 0


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def signed_jwt(key: Path, claims: Json) -> str:
    signed = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256"}, claims))
    return f"{signed}.{encode(tool('openssl', 'dgst', '-sha256', '-sign', key, stdin=signed.encode()))}"


class Play:
    kind = ""

    def __init__(self, cluster: RotatingCluster, targets: Targets) -> None:
        self.cluster, self.targets, self.leaver = cluster, targets, f"ana-{type(self).__name__.lower()}"
        self.home = cluster.home / self.leaver
        self.home.mkdir()
        self.as_leaver = cluster.log_in(self.leaver, POLICY)

    def obtain(self) -> None:
        """She gets the credential. If another system accepts it, Holdfast then loses its access to that system."""

    def works(self) -> bool:
        raise NotImplementedError

    def end(self, verdict: Json) -> None:
        """What the verdict tells an administrator to do if `offboard --revoke` is not enough."""

    def is_valid(self, login: str) -> bool:
        return self.cluster.attempt("whoami", login).returncode == 0

    def logs_in(self, *flags: str, stdin: str = PASSWORD) -> bool:
        return self.cluster.attempt("login", *flags, "-o", "raw", stdin=stdin).returncode == 0

    def create_token(self, *flags: str) -> str:
        self.cluster.run("token", "create", f"script-{self.leaver}", "--policy", POLICY, "--out", self.home / "token", *flags)
        return f"--token-file={self.home}/token"

    def item(self, verdict: Json) -> Json:
        return next(item for item in verdict["items"] if item["kind"] == self.kind)

    def sign_off(self) -> None:
        self.cluster.run("offboard", self.leaver, f"--sign-off={self.kind}", "--reason=it was revoked by hand", "--yes")


class User(Play):
    kind = "user"

    def works(self) -> bool:
        return self.logs_in(self.leaver, "--password-file=-")


class Tokens(Play):
    kind = "tokens"

    def works(self) -> bool:
        return self.is_valid(self.as_leaver)


class Login(Play):
    kind = "login"

    def obtain(self) -> None:
        key, keys = self.home / "key", self.home / "keys.json"
        tool("openssl", "genrsa", "-out", key, "2048")
        modulus = tool("openssl", "rsa", "-in", key, "-noout", "-modulus")
        public = {"kty": "RSA", "e": "AQAB", "n": encode(bytes.fromhex(modulus.decode().split("=")[1]))}
        keys.write_text(json.dumps({"keys": [public]}))
        claims = {"iss": "https://idp.example.test", "aud": "holdfast", "sub": "00u1", "exp": int(time.time()) + 3600}
        flags = [f"--url={claims['iss']}", "--audience=holdfast", f"--jwks-file={keys}", "--bound-claim=sub=00u1"]
        self.cluster.run("issuer", "put", "idp", *flags, "--policy", POLICY)
        self.jwt = signed_jwt(key, claims)
        self.cluster.run("entity", "put", self.leaver)
        for login in self.leaver, "jwt/idp/00u1":
            self.cluster.run("entity", "link", self.leaver, login)

    def works(self) -> bool:
        return self.logs_in("--issuer=idp", "--jwt-file=-", stdin=self.jwt)


class ChildName(Play):
    kind, flags = "child-name", ()

    def obtain(self) -> None:
        self.token = self.create_token(self.as_leaver, *self.flags)

    def works(self) -> bool:
        return self.is_valid(self.token)


class OrphanToken(ChildName):
    kind, flags = "orphan-token", ("--orphan",)


class Wrapping(Play):
    kind = "wrapping"

    def obtain(self) -> None:
        self.token = self.cluster.run("wrap", "-", "-o", "raw", self.as_leaver, stdin="a note")

    def works(self) -> bool:
        return self.cluster.attempt("unwrap", "-", "--lookup", stdin=self.token).returncode == 0


class SecretId(Play):
    kind, flags = "secret-id", ()

    def obtain(self) -> None:
        created = self.cluster.run("machine", "create", self.leaver, "--policy", POLICY, "-o", "json")
        self.login = [f"--machine={json.loads(created)['role_id']}", "--secret-id-file=-"]
        self.secret_id = self.cluster.run("machine", "secret-id", "create", self.leaver, *self.flags, "-o", "raw", self.as_leaver)

    def works(self) -> bool:
        return self.logs_in(*self.login, stdin=self.secret_id)

    def log_in(self) -> str:
        self.cluster.run("login", *self.login, "--out", self.home / "token", stdin=self.secret_id)
        return f"--token-file={self.home}/token"


class Machine(SecretId):
    kind, flags = "machine", ("--uses=1",)

    def obtain(self) -> None:
        super().obtain()
        self.token = self.log_in()

    def works(self) -> bool:
        return self.is_valid(self.token)

    def end(self, verdict: Json) -> None:
        self.cluster.run("token", "revoke", self.item(verdict)["detail"].split()[-1], "--yes")


class Lease(Play):
    kind = "lease"

    def obtain(self) -> None:
        self.lease = json.loads(self.cluster.run("creds", "create", "reports", "-o", "json", self.requester()))
        DatabaseUser(self.targets, "").fail("login")

    def requester(self) -> str:
        return self.as_leaver

    def works(self) -> bool:
        return self.targets.postgres.logs_in(self.lease["username"], self.lease["password"])

    def end(self, verdict: Json) -> None:
        self.targets.recover()
        # This retries at once, unless Holdfast has been faster.
        self.cluster.attempt("lease", "revoke", "--prefix=reports/")


class LeaseOfChildToken(Lease):
    def requester(self) -> str:
        return self.create_token(self.as_leaver)


class ForgottenLease(Lease):
    kind = "forgotten-lease"

    def obtain(self) -> None:
        super().obtain()
        self.cluster.run("lease", "revoke", "--prefix=reports/", "--force", "--yes")

    def end(self, verdict: Json) -> None:
        [user] = re.findall(r"database user (\S+)", self.item(verdict)["detail"])
        self.targets.postgres.owner(f'DROP ROLE "{user}"')
        self.sign_off()


class Certificate(Play):
    kind = "certificate"

    def obtain(self) -> None:
        files = [f"--out={self.home}/certificate", f"--key-out={self.home}/key"]
        self.cluster.run("pki", "issue", "web", "server", "ana.example.test", *files, self.as_leaver)

    def works(self) -> bool:
        trusted = self.home / "trusted"
        trusted.write_text("\n".join(self.cluster.run("pki", part, "web") for part in ("ca", "crl")))
        return succeeds("openssl", "verify", "-crl_check", "-CAfile", trusted, self.home / "certificate")

    def end(self, verdict: Json) -> None:
        self.cluster.run("pki", "revoke", "web", self.item(verdict)["detail"].split()[-1], "--yes")


class SshCertificate(Play):
    """`ssh-keygen -Q` checks a certificate against a host's RevokedKeys, as sshd does."""

    kind = "ssh-certificate"

    def obtain(self) -> None:
        tool("ssh-keygen", "-t", "ed25519", "-N", "", "-f", self.home / "key")
        self.cluster.run("ssh", "sign", "deploy", self.home / "key.pub", self.as_leaver)
        (self.home / "ca.pub").write_text(self.cluster.run("ssh", "ca"))
        self.revoke("")

    def revoke(self, lines: str) -> None:
        tool("ssh-keygen", "-k", "-f", self.home / "revoked", "-s", self.home / "ca.pub", "-", stdin=lines.encode())

    def works(self) -> bool:
        return succeeds("ssh-keygen", "-Q", "-f", self.home / "revoked", self.home / "key-cert.pub")

    def end(self, verdict: Json) -> None:
        assert all(entry["expires"] for entry in verdict["open"])
        self.revoke(f"serial: {self.item(verdict)['detail'].split()[-1]}\n")
        self.sign_off()


class Account(Play):
    kind = "account"

    def obtain(self) -> None:
        self.cluster.run("user", "create", "ben", "--policy", POLICY, "--password-file=-", self.as_leaver, stdin=PASSWORD)

    def works(self) -> bool:
        return self.logs_in("ben", "--password-file=-")

    def end(self, verdict: Json) -> None:
        self.cluster.run("user", "reset", "ben", "--yes")


class Duplicate(Play):
    """Two providers state her email address. Only the account at the first is linked to her user."""

    kind = "duplicate"
    first, other = "jwt/office.staff/00u1", "jwt/partner.staff/00u1"

    def obtain(self) -> None:
        root = Api(self.cluster.addresses[0], self.cluster.ca_file, self.cluster.root_token)
        key = self.home / "key"
        tool("openssl", "genrsa", "-out", key, "2048")
        public = tool("openssl", "rsa", "-in", key, "-pubout").decode()
        claims = {"aud": "holdfast", "sub": "00u1", "email": "ana@example.test", "exp": int(time.time()) + 3600}
        role = {"role_type": "jwt", "user_claim": "email", "bound_audiences": ["holdfast"], "bound_subject": "00u1"}
        self.jwts: dict[str, str] = {}
        for mount in "office", "partner":
            issuer = f"https://{mount}.example.test"
            root.call("POST", f"/v1/sys/auth/{mount}", {"type": "jwt"})
            root.call("POST", f"/v1/auth/{mount}/config", {"jwt_validation_pubkeys": [public], "bound_issuer": issuer})
            root.call("POST", f"/v1/auth/{mount}/role/staff", {**role, "token_policies": POLICY})
            self.jwts[mount] = signed_jwt(key, {**claims, "iss": issuer})
            root.call("POST", f"/v1/auth/{mount}/login", {"role": "staff", "jwt": self.jwts[mount]})
        self.cluster.run("entity", "link", self.first, self.leaver)

    def works(self) -> bool:
        return self.logs_in("--issuer=partner.staff", "--jwt-file=-", stdin=self.jwts["partner"])

    def end(self, verdict: Json) -> None:
        done = self.cluster.attempt("offboard", self.other, "--revoke")
        # Until the logins are linked, each is a gap in the other's answer.
        assert done.returncode == PARTIAL and "is probably the same person" in done.stderr, done.stderr
        self.cluster.run("entity", "link", self.first, self.other)


class SecretReadByMachine(SecretId):
    """Her secret id reads a database password. The service then goes on with a colleague's secret id."""

    kind = "secrets"

    def obtain(self) -> None:
        super().obtain()
        self.account = DatabaseUser(self.targets, "plays")
        self.account.create()
        self.cluster.put(self.account.path, self.account.issue())
        flags = ["--every=monthly", "--connection=postgres", "--strategy=graceful", "--grace-max=1s"]
        self.cluster.run("rotate", "schedule", "create", self.account.path, *flags)
        self.value = json.loads(self.cluster.run("get", self.account.path, "-o", "json", self.log_in()))["value"]
        self.account.fail("login")

    def works(self) -> bool:
        return self.account.works(self.value)

    def end(self, verdict: Json) -> None:
        self.targets.recover()
        self.cluster.run("offboard", self.leaver, "--rotate", "--yes")
        until("the password is rotated", lambda: not self.works())
        self.secret_id = self.cluster.run("machine", "secret-id", "create", self.leaver, "-o", "raw")
        (self.home / "token").unlink()
        self.cluster.wait_for_version(self.account.path, 2)
        self.cluster.run("get", self.account.path, self.log_in())


PLAYS: list[type[Play]] = [
    *[User, Tokens, Login, ChildName, OrphanToken, Wrapping, SecretId, Machine, Account, Duplicate],
    *[Lease, LeaseOfChildToken, ForgottenLease, Certificate, SshCertificate, SecretReadByMachine],
]
