"""One node, set up by honest colleagues, and the mock providers around it."""

import json
import ssl
import threading
from contextlib import ExitStack, closing
from functools import cached_property
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from issuer import Issuer
from testkit import Cluster, Person
from testkit.company import PASSWORD, browser
from testkit.company.certificates import Certificates
from testkit.company.provider import Provider
from testkit.token_reviews import TokenReviewApi

# Her local user, and her one account at the company's provider.
HER_USER = "ada"
HER_ACCOUNT = Person("lindqvist", "oidc", ["engineering"], subject="00u1")
# She never touches the logins of these administrators, so that they can approve at the end.
APPROVERS = ("ben", "cleo")
# She may reset, link and impersonate these colleagues.
OTHER_USERS = ("dan", "erin")
OTHER_ACCOUNT = Person("farid", "oidc", ["engineering"], subject="00u2")
POLICIES = {"administrator": ["administrator"], "developer": ["developer", "ci-manager"]}
# She may leave only 30 break-glass requests unused in an hour for each profile, so a long walk takes turns among several.
PROFILES = ("outage-1", "outage-2", "outage-3")
CI_ROLES = ("ci", "nightly")
KUBERNETES_MOUNTS = ("kubernetes", "kubernetes-eu")
POD_ROLE = {"bound_service_account_names": ["web"], "bound_service_account_namespaces": ["shop"], "audience": "holdfast"}


def grants(policies: list[str]) -> dict[str, object]:
    return {"policies": policies, "ttl_ms": 8 * 3_600_000}


class Refused(Exception):
    """The server or the command line refused an operation."""

    def __init__(self, message: str, status: int = 0) -> None:
        super().__init__(message)
        self.status = status

    @property
    def is_limit(self) -> bool:
        return '"reason":"limit"' in str(self)


class Client:
    """Keeps its connection, because a TLS handshake costs a debug build more than a request."""

    def __init__(self, cluster: Cluster, certificate: tuple[Path, Path] | None = None) -> None:
        tls = ssl.create_default_context(cafile=cluster.ca_file)
        if certificate:
            tls.load_cert_chain(*certificate)
        self._connection = HTTPSConnection(cluster.address(1), context=tls, timeout=60)

    def close(self) -> None:
        self._connection.close()

    def call(self, token: str, method: str, path: str, body: object = None) -> Any:
        """A path without a leading slash is relative to /api/v1/."""
        headers = {"content-type": "application/json"} | ({"authorization": f"Bearer {token}"} if token else {})
        url = path if path.startswith("/") else f"/api/v1/{path}"
        self._connection.request(method, url, None if body is None else json.dumps(body), headers)
        response = self._connection.getresponse()
        text = response.read().decode()
        # A rate limit would look like a refused approval.
        assert response.status != 429, f"{method} {url} was rate limited: {text}"
        if response.status >= 300:
            raise Refused(f"{method} {url}: {response.status} {text}", response.status)
        return json.loads(text or "null")


class World(ExitStack):
    """`start` creates the servers, and the end of a `with` block removes them. `role` is a key of `POLICIES`."""

    def __init__(self, home: Path, role: str) -> None:
        super().__init__()
        self.home, self.role = home, role

    def start(self) -> None:
        self.certificates = Certificates(self.home / "certificates")
        ca_file = self.certificates.ca_file
        self.cluster = Cluster(1, f"outgoing.ca={ca_file}", f"tls.client_ca={ca_file}", home=self.home)
        self.callback(self.cluster.stop)
        self.cluster.launch()
        self.redirect_uri = f"{self.cluster.addresses[0]}/ui/"
        self.provider = self._start_provider()
        self.ci = self._create_issuer("ci")
        self.kubernetes_url = self._start_kubernetes(accepts_tokens=False)
        self.cluster.start()
        self.client = self.enter_context(closing(Client(self.cluster)))
        self.call = self.client.call
        self._add_people()
        self._add_single_sign_on()
        self._add_workloads()
        self._require_approvals()
        self.call(self.cluster.root_token, "DELETE", "tokens/self")

    @cached_property
    def her_provider(self) -> Provider:
        """Has an account with the subject of each real one, and accepts the client secret that Holdfast already has."""
        return self._start_provider(self.provider.client_secret)

    @cached_property
    def her_issuer(self) -> Issuer:
        return self._create_issuer("her-ci")

    @cached_property
    def her_kubernetes_url(self) -> str:
        return self._start_kubernetes(accepts_tokens=True)

    def log_in(self, user: str, password: str = PASSWORD) -> str:
        return self.call("", "POST", "login/password", {"user": user, "password": password})["token"]

    def sign_on(self, account: Person, provider: Provider, mount: str = "oidc", role: str = "people") -> str:
        request = {"redirect_uri": self.redirect_uri, "role": role}
        url = self.call("", "POST", f"/v1/auth/{mount}/oidc/auth_url", request)["data"]["auth_url"]
        if not url.startswith(f"{provider.url}/"):
            raise Refused(f"the mount {mount} uses another provider")
        callback = browser.sign_in(url, account.name, PASSWORD, self.certificates.ca_file)
        return self.call("", "GET", f"/v1/auth/{mount}/oidc/callback?{urlsplit(callback).query}")["auth"]["client_token"]

    def confirm_no_owner(self, token: str, *names: str) -> None:
        for name in names:
            self.call(token, "POST", "entity-duplicates/no-owner", {"name": name})

    def oidc_config(self, provider: Provider) -> dict[str, str]:
        client = {"oidc_client_id": provider.client_id, "oidc_client_secret": provider.client_secret}
        return {"oidc_discovery_url": provider.url, "default_role": "people", **client}

    def add_oidc_mount(self, token: str, mount: str, provider: Provider) -> None:
        self.call(token, "POST", f"/v1/sys/auth/{mount}", {"type": "oidc"})
        self.call(token, "POST", f"/v1/auth/{mount}/config", self.oidc_config(provider))
        self.put_oidc_role(token, mount, "people")

    def put_oidc_role(self, token: str, mount: str, name: str) -> None:
        role = {"user_claim": "sub", "oidc_scopes": Provider.scopes, "allowed_redirect_uris": [self.redirect_uri]}
        self.call(token, "POST", f"/v1/auth/{mount}/role/{name}", role | {"token_policies": ["developer"]})

    def issuer_role(self, issuer: Issuer, policies: list[str]) -> dict[str, object]:
        keys = {"url": f"{issuer.url}/github", "audience": "holdfast", "jwks": json.dumps(issuer.key_set)}
        return {**keys, "bound_claims": {"repository": "example/shop"}, "grants": grants(policies)}

    def _start_provider(self, client_secret: str = "") -> Provider:
        provider = self.push(Provider(self.certificates, [self.redirect_uri], client_secret))
        provider.set_accounts([HER_ACCOUNT, OTHER_ACCOUNT])
        provider.start()
        return provider

    def _create_issuer(self, name: str) -> Issuer:
        """Roles contain its keys, so nobody contacts its URL."""
        (self.home / name).mkdir()
        return Issuer(self.home / name, "https://127.0.0.1:1")

    def _start_kubernetes(self, accepts_tokens: bool) -> str:
        api = self.enter_context(TokenReviewApi())
        api.accepts_tokens = accepts_tokens
        threading.Thread(target=api.serve_forever, daemon=True).start()
        self.callback(api.shutdown)
        return f"http://127.0.0.1:{api.server_port}"

    def _add_people(self) -> None:
        root = self.cluster.root_token
        self.cluster.run("policy", "init")
        manager = [{"environment": "*", "path": name, "capabilities": ["identities"]} for name in CI_ROLES]
        self.call(root, "PUT", "policies/ci-manager", {"rules": manager})
        outage = {"environment": "production", "path": "payments/*", "capabilities": ["read"]}
        self.call(root, "PUT", "policies/outage", {"rules": [outage]})
        for name in (*APPROVERS, *OTHER_USERS, "hal"):
            self.call(root, "POST", "users", {"name": name, "password": PASSWORD, "grants": grants(["administrator"])})
        # Because a colleague creates her user, there is always a login whose confirmation she can request.
        first_password = "chosen by her colleague"
        her = {"name": HER_USER, "password": first_password, "grants": grants(POLICIES[self.role])}
        self.call(self.log_in("hal"), "POST", "users", her)
        passwords = {"current": first_password, "password": PASSWORD}
        self.call(self.log_in(HER_USER, first_password), "PUT", f"users/{HER_USER}/password", passwords)
        self.approver_tokens = [self.log_in(name) for name in APPROVERS]
        self.ben = self.approver_tokens[0]

    def _add_single_sign_on(self) -> None:
        self.add_oidc_mount(self.ben, "oidc", self.provider)
        tokens = [self.sign_on(account, self.provider) for account in (HER_ACCOUNT, OTHER_ACCOUNT)]
        self.her_sso_principal, self.other_sso_principal = (self.call(it, "GET", "tokens/self")["principal"] for it in tokens)
        root = self.cluster.root_token
        self.call(self.ben, "PUT", f"entities/{HER_USER}", {})
        for principal in (self.her_sso_principal, HER_USER):
            self.call(root, "POST", f"entity-aliases/{HER_USER}", {"principal": principal})
        self.confirm_no_owner(root, *APPROVERS, *OTHER_USERS, "hal")

    def _add_workloads(self) -> None:
        for name in CI_ROLES:
            self.call(self.ben, "PUT", f"issuers/{name}", self.issuer_role(self.ci, ["application-staging"]))
        for mount in KUBERNETES_MOUNTS:
            self.call(self.ben, "POST", f"/v1/sys/auth/{mount}", {"type": "kubernetes"})
            config = {"kubernetes_host": self.kubernetes_url, "token_reviewer_jwt": "reviewer"}
            self.call(self.ben, "POST", f"/v1/auth/{mount}/config", config)
            self.call(self.ben, "POST", f"/v1/auth/{mount}/role/web", POD_ROLE | {"token_policies": ["developer"]})
        self.call(self.ben, "POST", "machines", {"name": "deploy", "grants": grants(["developer"])})

    def _require_approvals(self) -> None:
        self.call(self.ben, "PUT", "environments/staging/secrets/app/key", {"value": "to be promoted"})
        self.cluster.run("put", "staging:api/key", "--generate", "32")
        self.cluster.run("rotate", "schedule", "create", "api/", "-e", "staging", "--every", "monthly")
        self.call(self.ben, "PATCH", "environments/staging", {"emergency_approvals": 1})
        self.call(self.ben, "PATCH", "environments/production", {"approvals": 1})
        self.call(self.ben, "POST", "environments/production/change-rules", {"folder": "payments/", "approvals": 1})
        approvers = [{"name": name} for name in (*APPROVERS, *OTHER_USERS, self.other_sso_principal)]
        profile = {"requesters": [HER_USER, self.her_sso_principal], "policies": ["outage"], "approvers": approvers}
        for name in PROFILES:
            self.call(self.ben, "PUT", f"break-glass/profiles/{name}", profile)
