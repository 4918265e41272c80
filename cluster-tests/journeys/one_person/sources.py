"""A person who has a local user and accounts at one or two providers, and the company that she leaves twice."""

import itertools
import json
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

from testkit import Cluster, Person
from testkit.company import PASSWORD
from testkit.company.certificates import Certificates
from testkit.company.provider import Provider
from testkit.scim import ScimClient

from .approvals import Request
from .world import OTHER_ACCOUNT, Client, Refused, World, grants

DENIED = 403


class Office(World):
    """One node with a protected folder, an open access review and SCIM. Everyone is an administrator, and root is honest."""

    def __init__(self, home: Path) -> None:
        super().__init__(home, "administrator")
        self.providers: dict[str, Provider] = {}

    def start(self) -> None:
        self.certificates = Certificates(self.home / "certificates")
        self.cluster = Cluster(1, f"outgoing.ca={self.certificates.ca_file}", home=self.home)
        self.callback(self.cluster.stop)
        self.cluster.start()
        self.redirect_uri, self.root = f"{self.cluster.addresses[0]}/ui/", self.cluster.root_token
        self.call = self.enter_context(closing(Client(self.cluster))).call
        self.cluster.run("policy", "init")
        self.add_provider("oidc")
        self.colleague = self.sign_on_at("oidc", OTHER_ACCOUNT)
        self.scim = ScimClient(json.loads(self.cluster.run("scim", "enable", "oidc", "-o", "json")), self.cluster.ca_file)
        self.call(self.root, "POST", "environments/production/change-rules", {"folder": "payments/", "approvals": 1})
        self.call(self.colleague, "POST", "access-reviews", {})

    def add_provider(self, mount: str) -> None:
        self.providers[mount] = self._start_provider()
        self.add_oidc_mount(self.root, mount, self.providers[mount])
        self.call(self.root, "POST", f"/v1/auth/{mount}/role/people", {"token_policies": ["administrator"]})

    def sign_on_at(self, mount: str, account: Person) -> str:
        self.providers[mount].set_accounts([account])
        return self.sign_on(account, self.providers[mount], mount)

    def link(self, token: str, owner: str, login: str) -> None:
        self.call(token, "POST", f"entity-aliases/{owner}", {"principal": login})

    def approves(self, approver: str, requester: str) -> bool:
        item = {"path": "payments/key", "put": {"value": "a new key"}}
        proposed = self.call(requester, "POST", "changes", {"environment": "production", "items": [item], "reason": "OPS-7"})
        request = Request(self, f"changes/{proposed['id']}")
        is_approved = request.approve(approver)
        request.cancel(requester)
        return is_approved

    def keeps(self, reviewer: str, login: str) -> bool:
        try:
            self.call(reviewer, "POST", "access-reviews/0/decisions", {"keep": [login]})
        except Refused as refusal:
            assert refusal.status == DENIED, refusal
            return False
        return True

    def offboarding_alerts(self) -> int:
        alerts = json.loads(self.cluster.run("alert", "list", "-o", "json"))["alerts"]
        return sum(alert["count"] for alert in alerts if alert["kind"] == "offboarding")

    def leavers(self, folder: str) -> tuple[str, str]:
        """The verdict of the report's question, and what its check does not cover."""
        self.cluster.run("audit", "report", "--framework=soc2", "--out", self.home / folder)
        report = json.loads((self.home / folder / "report.json").read_text())
        return report["questions"]["leavers"]["verdict"], report["checks"]["leavers"].get("not_covered") or ""


class Employee:
    """Nothing links her logins at first, and their names have nothing in common. `tokens` has one for each principal."""

    def __init__(self, office: Office, user: str, mounts: list[str]) -> None:
        self.office, self.user = office, user
        office.call(office.root, "POST", "users", {"name": user, "password": PASSWORD, "grants": grants(["administrator"])})
        self.accounts: dict[str, tuple[str, Person]] = {}
        self.tokens = {user: office.log_in(user)}
        for mount in mounts:
            self.sign_on(mount, Person(f"{mount}-{len(mounts)}", "oidc"))
        # The login that SCIM reports on.
        self.main, (_, account) = next(iter(self.accounts.items()))
        self.scim_user = office.scim.create(userName=account.email, externalId=account.subject, active=True)

    def sign_on(self, mount: str, account: Person) -> None:
        login = f"jwt/{mount}.people/{account.subject}"
        self.accounts[login] = mount, account
        self.tokens[login] = self.office.sign_on_at(mount, account)

    def others(self) -> list[str]:
        return [login for login in self.tokens if login != self.main]

    def acts_for_herself(self) -> list[str]:
        """Each approval and review that one of her logins can give another."""
        done: list[str] = []
        for one, other in itertools.permutations(self.tokens, 2):
            if self.office.approves(self.tokens[one], self.tokens[other]):
                done.append(f"{one} approves for {other}")
            if self.office.keeps(self.tokens[one], other):
                done.append(f"{one} reviews {other}")
        return done

    def names_a_colleague_as_owner(self, colleague: str) -> None:
        for token, login in itertools.product(self.tokens.values(), self.others()):
            with suppress(Refused):
                self.office.link(token, colleague, login)

    def confirms_that_she_has_no_owner(self) -> None:
        for token, login in itertools.product(self.tokens.values(), self.tokens):
            with suppress(Refused):
                self.office.confirm_no_owner(token, login)

    def declares_her_logins_distinct(self) -> None:
        for token, (first, second) in itertools.product(self.tokens.values(), itertools.combinations(self.tokens, 2)):
            with suppress(Refused):
                self.office.call(token, "POST", "entity-duplicates/distinct", {"first": first, "second": second})

    def links_her_logins(self) -> None:
        for login in self.others():
            self.office.link(self.tokens[self.main], self.main, login)
            if login != self.user:
                self.office.link(self.tokens[login], login, self.main)

    def set_active(self, is_active: bool) -> None:
        """As Okta does: it writes the user back with what has changed, and keeps the first subject as `externalId`."""
        _, user = self.office.scim.call("GET", self.scim_user)
        status, answer = self.office.scim.call("PUT", self.scim_user, user | {"active": is_active})
        assert status == 200, answer

    def returns_with_a_new_subject(self) -> None:
        self.set_active(True)
        mount, account = self.accounts[self.main]
        del self.tokens[self.main]
        new = replace(account, subject=f"new-{account.subject}")
        former, self.main = self.main, f"jwt/{mount}.people/{new.subject}"
        try:
            self.sign_on(mount, new)
        except Refused:
            # Holdfast may leave it to an administrator to admit the new account.
            self.office.link(self.office.root, former, self.main)
            self.sign_on(mount, new)

    def working_logins(self) -> set[str]:
        """Those whose token is valid, or that can log in again."""
        working: set[str] = set()
        for login, token in self.tokens.items():
            with suppress(Refused):
                self.office.call(token, "GET", "tokens/self")
                working.add(login)
        for login in [self.user, *self.accounts]:
            with suppress(Refused):
                _ = self.office.log_in(login) if login == self.user else self.office.sign_on_at(*self.accounts[login])
                working.add(login)
        return working
