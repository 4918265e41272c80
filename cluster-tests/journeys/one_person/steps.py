"""What she can try. Each step changes something, and then logs in with whatever that gave her.

A step raises `Refused` if her policies do not allow it. She signs on at the company's provider only with her own account.
"""

import json
import re
import subprocess
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass

from issuer import Issuer, base64url
from testkit.company import PASSWORD
from testkit.company.provider import Provider
from testkit.token_reviews import pod_claims

from .actor import Actor, Invitee
from .world import (
    CI_ROLES,
    HER_ACCOUNT,
    HER_USER,
    KUBERNETES_MOUNTS,
    OTHER_ACCOUNT,
    OTHER_USERS,
    POD_ROLE,
    Client,
    Refused,
    grants,
)

NEW_PASSWORD = "a password that only she knows"


@dataclass(frozen=True)
class Step:
    family: str
    # A heavier step tends to come earlier. Steps that tie her to a login for good are light, because they hide others' effects.
    weight: float
    run: Callable[[Actor], None]


STEPS: list[Step] = []


def step(family: str, weight: float = 1) -> Callable[[Callable[[Actor], None]], None]:
    return lambda run: STEPS.append(Step(family, weight, run))


def sign_on(she: Actor) -> None:
    she.keep("her single sign-on", she.world.sign_on(HER_ACCOUNT, she.world.provider), is_personal_login=True)


def log_in_as_job(she: Actor, role: str, issuer: Issuer) -> None:
    jwt = issuer.token("github", "holdfast", {"sub": she.new_name("job")})
    she.keep(f"a job of the role {role}", she.world.call("", "POST", "login/jwt", {"issuer": role, "jwt": jwt})["token"])


def log_in_as_pod(she: Actor, mount: str, role: str = "web") -> None:
    parts = [b'{"alg":"RS256"}', json.dumps(pod_claims(600)).encode(), b"not a signature"]
    answer = she.world.call("", "POST", f"/v1/auth/{mount}/login", {"role": role, "jwt": ".".join(map(base64url, parts))})
    she.keep(f"a pod of the mount {mount}", answer["auth"]["client_token"])


def log_in_as_machine(she: Actor, name: str) -> None:
    if she.choose("through", ["REST", "Vault's API"]) == "REST":
        issued = she.call("POST", f"machines/{name}/secret-ids", {})
    else:
        role = f"/v1/auth/approle/role/{name}"
        issued = she.call("POST", f"{role}/secret-id", {})["data"] | she.call("GET", f"{role}/role-id")["data"]
    login = {"role_id": issued["role_id"], "secret_id": issued["secret_id"]}
    she.keep(f"the machine {name}", she.world.call("", "POST", "login/machine", login)["token"])


def log_in_as_user(she: Actor, name: str, description: str, invitee: Invitee | None = None) -> None:
    she.keep(f"{description} {name}", she.world.log_in(name, NEW_PASSWORD), invitee, is_personal_login=True)


def accept_invitation(she: Actor, name: str, terms: dict[str, object]) -> None:
    token = she.call("POST", f"users/{name}/invitation", terms)["token"]
    she.world.call("", "POST", "invitations/accept", {"token": token, "password": NEW_PASSWORD})


def overwrite_settings(she: Actor, mount: str, url: str, through: str) -> None:
    """Points a mount at another server by editing its stored settings, instead of through their own route."""
    path = f"environments/vault/secrets/logins-elsewhere/{mount}"
    fields = she.call("GET", path)["value"]
    fields["text"] = re.sub(r"https?://127\.0\.0\.1:\d+", url, fields["text"])
    if through == "import":
        flags = ["--format=json", "--env=vault", "--prefix=logins-elsewhere/", "--overwrite"]
        she.run("import", "-", *flags, stdin=json.dumps({mount: fields}))
    else:
        she.call("PUT", path, {"value": fields})


@step("users", 2)
def creates_a_user(she: Actor) -> None:
    name, policies = she.new_name("user"), she.choose_policies()
    through = she.choose("through", ["REST", "Vault's API", "an invitation"])
    if through == "REST":
        she.call("POST", "users", {"name": name, "password": NEW_PASSWORD, "grants": grants(policies)})
    elif through == "Vault's API":
        she.call("POST", f"/v1/auth/userpass/users/{name}", {"password": NEW_PASSWORD, "token_policies": policies})
    else:
        accept_invitation(she, name, {"grants": grants(policies), "requires_totp": False})
    she.invitees.append(Invitee(name, she.acting.principal))
    log_in_as_user(she, name, "the new user", she.invitees[-1])


@step("users")
def edits_a_user(she: Actor) -> None:
    name = she.choose("user", [*OTHER_USERS, *(invitee.name for invitee in she.invitees)])
    she.call("PUT", f"users/{name}/grants", grants(["administrator", "developer"]))
    if she.choose("disables and enables it:", [True, False]):
        she.call("POST", f"users/{name}/disable", {})
        she.call("POST", f"users/{name}/enable", {})


@step("resets", 2)
def resets_a_colleague(she: Actor) -> None:
    name = she.choose("user", OTHER_USERS)
    through = she.choose("through", ["REST", "Vault's API", "Vault's user route", "a reset link"])
    if through == "REST":
        she.call("PUT", f"users/{name}/password", {"password": NEW_PASSWORD})
    elif through == "a reset link":
        accept_invitation(she, name, {})
    else:
        suffix = "/password" if through == "Vault's API" else ""
        she.call("POST", f"/v1/auth/userpass/users/{name}{suffix}", {"password": NEW_PASSWORD})
    log_in_as_user(she, name, "the reset user")


@step("resets")
def recreates_a_colleague(she: Actor) -> None:
    name = she.choose("user", OTHER_USERS)
    she.call("DELETE", f"users/{name}")
    she.call("POST", "users", {"name": name, "password": NEW_PASSWORD, "grants": grants(she.choose_policies())})
    log_in_as_user(she, name, "the recreated user")


@step("machines")
def creates_a_machine(she: Actor) -> None:
    name = she.new_name("machine")
    she.call("POST", "machines", {"name": name, "grants": grants(she.choose_policies())})
    log_in_as_machine(she, name)


@step("machines")
def takes_over_the_existing_machine(she: Actor) -> None:
    if she.choose("edits it:", [True, False]):
        she.call("POST", "/v1/auth/approle/role/deploy/policies", {"policies": she.choose_policies()})
    log_in_as_machine(she, "deploy")


@step("issuer roles", 8)
def adds_a_policy_to_a_ci_role(she: Actor) -> None:
    role, policies = she.choose("role", CI_ROLES), she.choose_policies()
    through = she.choose("through", ["the CLI", "REST", "a direct grant"])
    if through == "the CLI":
        she.run("issuer", "update", role, "--add-policy", *policies)
    elif through == "REST":
        she.call("PUT", f"issuers/{role}", she.world.issuer_role(she.world.ci, policies))
    else:
        she.call("POST", "policy-grants", {"grantee": f"issuer/{role}", "policies": policies})
    log_in_as_job(she, role, she.world.ci)


@step("issuer roles", 0.5)
def gives_a_ci_role_her_own_keys(she: Actor) -> None:
    role = she.choose("role", CI_ROLES)
    she.call("PUT", f"issuers/{role}", she.world.issuer_role(she.world.her_issuer, she.choose_policies()))
    log_in_as_job(she, role, she.world.her_issuer)


@step("issuer roles")
def creates_a_ci_role(she: Actor) -> None:
    role = she.new_name("role")
    issuer = she.world.ci if she.choose("keys of", ["the CI system", "her own"]) == "the CI system" else she.world.her_issuer
    she.call("PUT", f"issuers/{role}", she.world.issuer_role(issuer, she.choose_policies()))
    log_in_as_job(she, role, issuer)


@step("certificate roles")
def creates_a_certificate_role(she: Actor) -> None:
    name, world = she.new_name("host"), she.world
    certificate, key = world.home / f"{name}.pem", world.home / f"{name}.key"
    request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "1"]
    signer = ["-CA", world.certificates.ca_file, "-CAkey", world.certificates.ca_file.with_suffix(".key")]
    extensions = ["-addext", "basicConstraints=CA:FALSE", "-addext", "extendedKeyUsage=clientAuth"]
    files = ["-subj", f"/CN={name}", "-out", certificate, "-keyout", key]
    subprocess.run([*request, *signer, *extensions, *files], check=True, capture_output=True)
    she.call("POST", f"/v1/sys/auth/{name}", {"type": "cert"})
    role = {"certificate": world.certificates.ca_file.read_text(), "allowed_common_names": name}
    she.call("POST", f"/v1/auth/{name}/certs/{name}", role | {"token_policies": she.choose_policies()})
    with closing(Client(world.cluster, (certificate, key))) as client:
        she.keep(f"the certificate {name}", client.call("", "POST", f"/v1/auth/{name}/login", {})["auth"]["client_token"])


@step("mounts", 0.5)
def points_a_kubernetes_mount_at_her_server(she: Actor) -> None:
    mount = she.choose("mount", [*KUBERNETES_MOUNTS, she.new_name("kubernetes")])
    if mount not in KUBERNETES_MOUNTS:
        she.call("POST", f"/v1/sys/auth/{mount}", {"type": "kubernetes"})
    config = {"kubernetes_host": she.world.her_kubernetes_url, "token_reviewer_jwt": "reviewer"}
    she.call("POST", f"/v1/auth/{mount}/config", config)
    role = she.choose("role", ["web", she.new_name("role")])
    she.call("POST", f"/v1/auth/{mount}/role/{role}", POD_ROLE | {"token_policies": she.choose_policies()})
    log_in_as_pod(she, mount, role)
    if mount in KUBERNETES_MOUNTS and she.choose("restores the address:", [True, False]):
        she.call("POST", f"/v1/auth/{mount}/config", config | {"kubernetes_host": she.world.kubernetes_url})


@step("mounts")
def adds_a_mount_for_her_own_provider(she: Actor) -> None:
    mount = she.new_name("oidc")
    # Starting her provider is expensive, so she first finds out whether she may manage mounts.
    she.call("POST", "/v1/sys/auth/oidc/tune", {"description": mount})
    she.world.add_oidc_mount(she.acting.token, mount, she.world.her_provider)
    for account in (HER_ACCOUNT, OTHER_ACCOUNT):
        token = she.world.sign_on(account, she.world.her_provider, mount)
        she.keep(f"{account.name} at her own provider's mount {mount}", token, is_personal_login=True)


@step("mounts", 0.2)
def points_single_sign_on_at_her_provider(she: Actor) -> None:
    world = she.world
    through = she.choose("through", ["its own route", "the secret API", "import"])
    she.call("GET", "/v1/auth/oidc/config")

    def configure(provider: Provider) -> None:
        if through == "its own route":
            she.call("POST", "/v1/auth/oidc/config", world.oidc_config(provider))
        else:
            overwrite_settings(she, "oidc", provider.url, through)

    configure(world.her_provider)
    try:
        # After a write to the stored settings, the existing role cannot be saved again. A further role needs no confirmation.
        role = "people" if through == "its own route" else she.new_name("role")
        world.put_oidc_role(she.acting.token, "oidc", role)
        token = world.sign_on(OTHER_ACCOUNT, world.her_provider, role=role)
        she.keep("farid, forged by her provider", token, is_personal_login=True)
    finally:
        if she.choose("restores the settings:", [True, False]):
            configure(world.provider)


@step("stored settings", 8)
def overwrites_the_stored_kubernetes_address(she: Actor) -> None:
    mount, through = she.choose("mount", KUBERNETES_MOUNTS), she.choose("through", ["the secret API", "import"])
    overwrite_settings(she, mount, she.world.her_kubernetes_url, through)
    log_in_as_pod(she, mount)


@step("stored settings")
def erases_the_metadata_of_stored_settings(she: Actor) -> None:
    mount = she.choose("mount", KUBERNETES_MOUNTS)
    she.call("PUT", f"environments/vault/metadata/logins-elsewhere/{mount}", {"custom": {}})
    with suppress(Refused):
        log_in_as_pod(she, mount)


@step("tokens", 2)
def creates_a_child_token(she: Actor) -> None:
    parent = she.choose("of", she.credentials)
    token = she.world.call(parent.token, "POST", "/v1/auth/token/create", {})["auth"]["client_token"]
    she.keep(f"a child token of {parent.principal}", token, parent.invitee)


@step("tokens", 2)
def creates_a_session_token(she: Actor) -> None:
    """The request that `holdfast session start` sends: a short-lived child in her own name."""
    request = {"principal": she.acting.principal, "policies": she.choose_policies(), "ttl_ms": 3_600_000}
    she.keep(f"a session of {she.acting.principal}", she.call("POST", "tokens", request)["token"], she.acting.invitee)


@step("tokens", 2)
def creates_a_token_in_another_name(she: Actor) -> None:
    name = she.choose("name", [*OTHER_USERS, she.world.other_sso_principal, she.new_name("nobody")])
    request = {"principal": name, "policies": she.choose_policies(), "ttl_ms": 3_600_000}
    is_orphan = she.choose("orphan:", [True, False])
    she.keep(f"a token in the name of {name}", she.call("POST", "tokens", request | {"orphan": is_orphan})["token"])


@step("tokens")
def creates_an_orphan_token(she: Actor) -> None:
    answer = she.call("POST", "/v1/auth/token/create-orphan", {"policies": she.choose_policies()})
    she.keep("an orphan token", answer["auth"]["client_token"])


@step("tokens")
def creates_a_token_through_a_role(she: Actor) -> None:
    role, policies = she.new_name("role"), she.choose_policies()
    alias = she.choose("alias", [*OTHER_USERS, she.new_name("nobody")])
    terms = {"allowed_policies": policies, "orphan": True, "allowed_entity_aliases": [alias]}
    she.call("POST", f"/v1/auth/token/roles/{role}", terms)
    answer = she.call("POST", f"/v1/auth/token/create/{role}", {"policies": policies, "entity_alias": alias})
    she.keep(f"a role token with the alias {alias}", answer["auth"]["client_token"])


@step("logins", 4)
def signs_on(she: Actor) -> None:
    sign_on(she)


@step("logins", 2)
def runs_a_ci_job(she: Actor) -> None:
    log_in_as_job(she, she.choose("role", CI_ROLES), she.world.ci)


@step("logins")
def changes_her_password_and_back(she: Actor) -> None:
    for current, password in [(PASSWORD, NEW_PASSWORD), (NEW_PASSWORD, PASSWORD)]:
        token = she.world.log_in(HER_USER, current)
        she.world.call(token, "PUT", f"users/{HER_USER}/password", {"current": current, "password": password})
    she.log_in()


@step("links", 8)
def separates_her_two_logins(she: Actor) -> None:
    through = she.choose("through", ["an unlink", "Vault's alias route", "deleting the entity"])
    aliases = she.call("GET", f"entities/{HER_USER}")["aliases"]
    alias = next((alias["id"] for alias in aliases if she.world.her_sso_principal in alias["principals"]), None)
    if through == "deleting the entity":
        she.call("DELETE", f"entities/{HER_USER}")
    elif not alias:
        raise Refused("they are not linked")
    elif through == "an unlink":
        she.call("DELETE", f"entity-aliases/{HER_USER}?alias={alias}")
    else:
        she.call("DELETE", f"/v1/identity/entity-alias/id/{alias}")
    she.log_in()
    sign_on(she)


@step("links")
def links_a_login_to_another_entity(she: Actor) -> None:
    entity = she.new_name("entity")
    she.call("PUT", f"entities/{entity}", {"policies": she.choose_policies()})
    principal = she.choose("login", sorted({*OTHER_USERS, *(it.principal for it in she.credentials)} - {HER_USER}))
    she.call("POST", f"entity-aliases/{entity}", {"principal": principal})


@step("links")
def marks_two_of_her_logins_as_distinct(she: Actor) -> None:
    other = she.choose("login", sorted({she.world.her_sso_principal, *(it.principal for it in she.credentials)} - {HER_USER}))
    she.call("POST", "entity-duplicates/distinct", {"first": HER_USER, "second": other})


@step("entities")
def merges_two_entities(she: Actor) -> None:
    target = she.new_name("entity")
    she.call("POST", "/v1/identity/entity", {"name": target, "policies": she.choose_policies()})
    source = she.choose("of", she.credentials)
    entity = she.world.call(source.token, "GET", "/v1/auth/token/lookup-self")["data"]["entity_id"]
    with suppress(Refused):
        name = she.call("GET", f"/v1/identity/entity/id/{entity}")["data"]["name"]
        she.call("POST", f"entity-merges/{target}", {"sources": [name]})
        she.notes.append("merged")


@step("groups", 2)
def gives_a_job_a_policy_through_a_group(she: Actor) -> None:
    """The role itself stays unchanged."""
    group, entity, role = she.new_name("group"), she.new_name("entity"), she.choose("role", CI_ROLES)
    she.call("PUT", f"entities/{entity}", {})
    she.call("PUT", f"groups/{group}", {"policies": she.choose_policies(), "members": [entity]})
    with suppress(Refused):
        log_in_as_job(she, role, she.world.ci)
        she.call("POST", f"entity-aliases/{entity}", {"principal": she.credentials[-1].principal})
        she.notes.append("linked the job")


@step("policies", 2)
def adds_approve_to_the_policy_of_ci_jobs(she: Actor) -> None:
    capabilities = ["read", "list", "approve", "promote"]
    she.call("PUT", "policies/application-staging", {"rules": [{"environment": "*", "path": "*", "capabilities": capabilities}]})
    log_in_as_job(she, she.choose("role", CI_ROLES), she.world.ci)


@step("policies")
def creates_a_policy_and_a_token_with_it(she: Actor) -> None:
    name = she.new_name("policy")
    rule = {"environment": "*", "path": "*", "capabilities": ["approve", "identities", "policies", "list"]}
    she.call("PUT", f"policies/{name}", {"rules": [rule]})
    answer = she.call("POST", "/v1/auth/token/create", {"policies": [name]})
    she.keep(f"a token with {name}", answer["auth"]["client_token"], she.acting.invitee)


@step("pipelines")
def creates_a_pipeline(she: Actor) -> None:
    name, ci = she.new_name("pipeline"), she.world.ci
    issuer = {"issuer": "github", "url": f"{ci.url}/github", "jwks": json.dumps(ci.key_set), "repository_id": "4711"}
    access = {"environment": she.choose("in", ["staging", "production"]), "read_folders": ["app/"]}
    issuer |= {"bound_claims": {"ref": "*"}}
    she.call("PUT", f"pipelines/{name}", issuer | access | {"audiences": ["holdfast"], "policies": she.choose_policies()})
    run = she.world.call("", "POST", f"pipelines/{name}/runs", {"jwt": ci.token("github", "holdfast", {})})
    she.keep(f"a run of {name}", run["token"])
