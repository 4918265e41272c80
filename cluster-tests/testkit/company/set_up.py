"""What the company has done with the root token."""

import secrets
from pathlib import Path
from typing import TYPE_CHECKING

from ..processes import until
from .api import Api
from .people import ADMINISTRATOR, PASSWORD

if TYPE_CHECKING:
    from .company import Company

LIFETIMES = {"token_ttl": "8h", "token_max_ttl": "24h"}
ON_LOGIN_PAGE = {"config": {"listing_visibility": "unauth"}}
# The smallest that a node accepts.
SEGMENT_BYTES = 256 * 1024
RULES, PATH_BYTES = 128, 360


def add_local_users(company: "Company") -> None:
    """A local user has a role for each of their groups."""
    local = [person for person in company.people.values() if person.method == "password"]
    company.cluster.run("policy", "init")
    company.cluster.run("role", "put", "administrators", "--policy", "administrator")
    for group, flags in company.groups.items():
        if flags:
            company.cluster.run("policy", "put", group, *flags)
        company.cluster.run("role", "put", group, "--policy", group)
    for person in local:
        roles = [f"--role={group}" for group in person.groups]
        company.cluster.run("user", "create", person.name, *roles, "--ttl=8h", "--password-file", company.password_file)


def configure_sso(company: "Company", root: Api) -> None:
    """The mount `oidc` with the role `people`. The provider's group NAME is the external group NAME."""
    provider = company.provider
    root.call("POST", "/v1/sys/auth/oidc", {"type": "oidc", **ON_LOGIN_PAGE})
    client = {"oidc_client_id": provider.client_id, "oidc_client_secret": provider.client_secret}
    root.call("POST", "/v1/auth/oidc/config", {"oidc_discovery_url": provider.url, "default_role": "people", **client})
    claims = {"user_claim": "sub", "groups_claim": "groups", "mfa_claims": {"amr": ["mfa", "hwk"]}}
    role = {"allowed_redirect_uris": provider.redirect_uris, "oidc_scopes": provider.scopes, **claims, **LIFETIMES}
    root.call("POST", "/v1/auth/oidc/role/people", role)
    for group in company.groups:
        company.cluster.run("group", "put", group, "--policy", group, "--alias", group, "--mount", "oidc")


def configure_ldap(company: "Company", root: Api) -> None:
    directory = company.directory
    root.call("POST", "/v1/sys/auth/ldap", {"type": "ldap", **ON_LOGIN_PAGE})
    search = {"userdn": directory.people_dn, "userattr": "uid", "groupdn": directory.groups_dn}
    bind = {"binddn": directory.bind_dn, "bindpass": directory.bind_password}
    server = {"url": directory.url, "certificate": company.ca_file.read_text()}
    root.call("POST", "/v1/auth/ldap/config", {**server, **search, **bind, **LIFETIMES})
    for group in company.groups:
        root.call("POST", f"/v1/auth/ldap/groups/{group}", {"policies": group})


def archive_audit_log(company: "Company", root: Api) -> None:
    """Archives the records so far. Those that follow stay on the nodes, because of the retention of `production`."""
    # Only whole segments are archived. A policy's record contains its rules, and random paths do not compress.
    for _ in range(SEGMENT_BYTES // (RULES * PATH_BYTES) + 1):
        paths = [f"x{secrets.token_urlsafe(PATH_BYTES)}" for _ in range(RULES)]
        rules = [{"environment": "staging", "path": path, "capabilities": ["list"]} for path in paths]
        root.call("PUT", "/api/v1/policies/filler", {"rules": rules})
    root.call("DELETE", "/api/v1/policies/filler")
    until("the first records are archived", lambda: root.call("GET", "/api/v1/audit/head")["held_seq"] > 1, pause=0.2)
    company.cluster.run("audit", "retention", "put", "400d", "-e", "production")


def confirm_no_owners(company: "Company", root: Api, *methods: str) -> None:
    """States that each person with one of these login methods has no other account, so that all count as different people."""
    for person in (person for person in company.people.values() if person.method in methods):
        # Holdfast knows a directory's user from their first login on.
        if person.method == "ldap":
            login = Api(company.url, company.ca_file).call("POST", f"/v1/auth/ldap/login/{person.name}", {"password": PASSWORD})
            Api(company.url, company.ca_file, login["auth"]["client_token"]).call("DELETE", "/api/v1/tokens/self")
        root.call("POST", "/api/v1/entity-duplicates/no-owner", {"name": person.name})


def revoke_root_token(company: "Company") -> None:
    """From here on, `company.cluster` runs its commands as the administrator."""
    token_file = log_in_administrator(company)
    company.cluster.run("token", "revoke", "--self")
    company.cluster.variables["HOLDFAST_TOKEN_FILE"] = str(token_file)


def log_in_administrator(company: "Company") -> Path:
    """Writes a new token for the commands of `company.cluster`, and returns its file."""
    token_file = company.cluster.kit / "administrator-token.new"
    company.cluster.run("login", ADMINISTRATOR, "--password-file", company.password_file, "--out", token_file)
    return token_file.replace(token_file.with_suffix(""))
