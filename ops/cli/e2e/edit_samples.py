"""One object of every kind for test_edits.py, with every field set."""

from dataclasses import dataclass, field
from typing import Any

MINUTE, HOUR, DAY = 60_000, 3_600_000, 86_400_000
# Nothing listens there.
NOWHERE = "127.0.0.1:1"
HIDDEN = "do-not-show"
STAGING = "/environments/staging"
GRANTS = {
    "policies": ["one"],
    "roles": ["team"],
    "ttl_ms": HOUR,
    "ttl_ms_max": 2 * HOUR,
    "networks": ["10.0.0.0/8"],
    "environments": ["staging"],
}
FEW_GRANTS = {"policies": ["one"], "ttl_ms": HOUR}
BINDINGS = "grants.networks grants.environments"
RULE = {"environment": "staging", "path": "a/*", "capabilities": ["read"]}


@dataclass
class Sample:
    """`url` writes it, and `read` shows it. `update` is a command, or a request to `/objects`, that changes only `updated`."""

    noun: str
    url: str
    read: str
    required: dict[str, Any]
    optional: dict[str, Any]
    update: str | dict[str, Any]
    updated: str
    # What a replacement without the optional fields must warn about.
    restrictions: str = ""
    # Fields that exclude those above, or that are not stored.
    alternatives: str = ""
    create: dict[str, Any] = field(default_factory=dict[str, Any])
    method: str = "PUT"
    delete: str = "delete x"


# fmt: off
SAMPLES = [
    Sample("policy", "/policies/x", "/policies/x", {"rules": [RULE]},
           {"rules": [{**RULE, "conditions": {"mfa": True}}, {**RULE, "path": "a/b", "deny": True}]},
           "update x --add-allow staging:c:list,read", "rules", "mfa staging:a/b", "vault_text"),
    Sample("role", "/roles/x", "/roles/x", {}, {"description": "d", "policies": ["one"]},
           "update x --add-policy two", "policies"),
    Sample("user", "/users/x/grants", "/users/x", FEW_GRANTS, GRANTS, "update x --add-policy two", "grants.policies", BINDINGS,
           create={"/users": {"name": "x", "password": "0123456789abcdef", "grants": FEW_GRANTS}}),
    Sample("machine", "/machines/x/grants", "/machines", FEW_GRANTS, GRANTS, "update x --ttl 90m", "grants.ttl_ms", BINDINGS,
           create={"/machines": {"name": "x", "grants": FEW_GRANTS}}),
    Sample("cert-role", "/cert-roles/x", "/cert-roles", {"san_globs": ["a.example"], "grants": FEW_GRANTS},
           {"common_names": ["a"], "grants": GRANTS}, "update x --policy two", "grants.policies", BINDINGS),
    Sample("issuer", "/issuers/x", "/issuers",
           {"url": f"https://{NOWHERE}", "audience": "a", "jwks_url": f"https://{NOWHERE}/keys", "bound_claims": {"sub": "a"},
            "grants": FEW_GRANTS},
           {"bound_claims": {"sub": "a", "ci.example/ref": "main"}, "groups_claim": "groups",
            "grants": {**GRANTS, "ttl_ms_max": HOUR}},
           "update x --bound-claim ci.example/ref=next", "bound_claims.ci.example/ref", f"{BINDINGS} ci.example/ref",
           "jwks any_subject"),
    Sample("entity", "/entities/x", "/entities/x", {}, {"policies": ["one"], "disabled": True, "metadata": {"a": "b"}},
           "update x --meta c=d", "metadata.c"),
    Sample("group", "/groups/x", "/groups/x", {},
           {"policies": ["one"], "metadata": {"a": "b"}, "members": ["member"], "subgroups": ["subgroup"]},
           "update x --add-policy two", "policies", alternatives="external alias"),
    Sample("group", "/groups/x", "/groups/x", {"external": True, "alias": {"name": "staff", "issuer": "provider"}},
           {"policies": ["one"], "metadata": {"a": "b"}}, "update x --policy two", "policies", alternatives="members subgroups"),
    Sample("pipeline", "/pipelines/x", "/pipelines",
           {"environment": "staging", "issuer": "github", "url": f"https://{NOWHERE}", "read_folders": ["a/"],
            "bound_claims": {"repository_id": "1", "environment": "live"}},
           {"jwks_url": f"https://{NOWHERE}/keys", "audiences": ["a"], "allow_pull_requests": True, "write_folders": ["b/"],
            "bound_claims": {"repository_id": "1", "environment": "live", "ref": '["a","b"]'}, "policies": ["one"],
            "bound_cidrs": ["10.0.0.0/8"], "ttl_ms": 5 * MINUTE, "hold_ms": MINUTE, "proxies": ["vendor"]},
           "update x --hold 2m", "hold_ms", "bound_claims.ref bound_cidrs ttl_ms", "jwks repository_id"),
    Sample("break-glass profile", "/break-glass/profiles/x", "/break-glass/profiles/x",
           {"requesters": ["ana"], "policies": ["one"], "approvers": [{"name": name} for name in ("ben", "cat", "dan")]},
           {"description": "d", "approvals": 3, "ttl_ms_max": 20 * MINUTE, "require_mfa": True, "require_signature": True,
            "approvers": [{"name": name, "ssh_keys": [f"@{name}.pub"]} for name in ("ben", "cat", "dan")], "reviewers": ["ben"],
            "review_within_ms": DAY, "allow_permission_changes": True, "allow_lasting_credentials": True},
           "update x --approver ben,cat,dan --description e", "description", "approvals require_mfa require_signature"),
    Sample("rule", "/value-rules/x", "/value-rules", {"environment": "staging", "min_length": 1},
           {"type": "password", "path": "a/*", "min_length": 8, "max_length": 80, "classes": ["digit"], "regex": "a",
            "json_schema": '{"type":"object"}', "reuse": "refuse", "ttl_ms_max": DAY},
           "update x --min-length 9", "min_length", "min_length max_length classes regex json_schema reuse ttl_ms_max"),
    Sample("alert sink", "/alert-sinks/x", "/alert-sinks", {"least": "critical", "webhook": {"url": f"http://{NOWHERE}/{HIDDEN}"}},
           {"webhook": {"url": f"http://{NOWHERE}/{HIDDEN}", "secret": HIDDEN}, "kinds": ["test"]},
           "update x --unset kind", "kinds", "webhook.secret", "smtp log slack teams pagerduty"),
    Sample("audit stream", "/audit/streams/x", "/audit/streams", {"kind": "http", "address": f"https://{NOWHERE}/{HIDDEN}"},
           {"credential": HIDDEN, "ca_pem": "@ca.pem", "description": "d"}, "update x --description e", "description", "ca_pem",
           "client_certificate private_key from_seq"),
    Sample("connection", f"{STAGING}/connections/x", f"{STAGING}/connections",
           {"kind": "postgres", "address": NOWHERE, "admin": "admin", "unchecked": True}, {"database": "a", "ca_pem": "@ca.pem"},
           "update x --database b --force", "database", "ca_pem", "tls_off verify_ca"),
    Sample("rotate", f"{STAGING}/schedules", f"{STAGING}/schedules", {"path": "x", "every": "monthly"},
           {"time_zone": "Europe/Berlin", "window": {"days": ["sat"], "from": "01:00", "to": "03:00"}, "strategy": "two-users",
            "grace_ms_min": MINUTE, "grace_ms_max": 2 * MINUTE, "connection": "db", "user": "a", "second_user": "b",
            "generator": {"length": 41}},
           "schedule update x --grace-max 3m", "grace_ms_max", "connection",
           "folder type every_ms cron before_expiry_days after_read_ms", delete="schedule delete x"),
    Sample("creds role", f"{STAGING}/creds-roles/x", f"{STAGING}/creds-roles", {"connection": "db", "rights_of": "a"},
           {"ttl_ms": 5 * MINUTE, "ttl_ms_max": 10 * MINUTE}, "update x --ttl 6m", "ttl_ms", "ttl_ms_max"),
    Sample("store", f"{STAGING}/stores/x", f"{STAGING}/stores",
           {"kind": "vault", "endpoint": f"https://{NOWHERE}", "credential": "vault"},
           {"options": {"mount": "a", "ca-cert": "@ca.pem"}}, "update x --set options.namespace=a", "options.namespace",
           "options.ca-cert", "node_identity"),
    Sample("route", f"{STAGING}/routes/x", f"{STAGING}/routes", {"to": "first", "prefix": "a/", "remote_prefix": "b/"},
           {"backup": "second", "type": "password", "tags": ["a"], "field": "f", "every_ms": 7 * MINUTE, "on_drift": "overwrite",
            "on_delete": "remove"},
           "update x --every 8m", "every_ms", "type tags field", "from stale_max_ms"),
    Sample("proxy", f"{STAGING}/proxies/x", f"{STAGING}/proxies/x",
           {"secret": "key", "url": f"https://{NOWHERE}", "allow": ["GET /*"], "header": "X-Api-Key"},
           {"upstream_ca": "@ca.pem", "variables": ["A"], "url_variables": ["B=/v1"], "rate_limit": 5, "rate_window_ms": MINUTE},
           "update x --add-allow 'POST /v1/*'", "allow", "upstream_ca rate_limit", "field basic_user"),
    Sample("ssh role", f"{STAGING}/ssh-roles/x", f"{STAGING}/ssh-roles/x", {"users": ["a"], "certificates": {"for_users": True}},
           {"default_user": "a", "certificates": {
               "for_users": True, "for_hosts": True, "domains": ["a.example"], "bare_domains": True, "subdomains": True,
               "no_principals": True, "ttl_ms": MINUTE, "ttl_ms_max": HOUR, "backdate_ms": MINUTE, "own_key_ids": True,
               "critical_options": {"usual": {"force-command": "true"}}, "extensions": {"allowed": ["permit-pty"]},
               "key_id_format": "a", "key_sizes": [{"type": "rsa", "bits": 4096}], "algorithm": "rsa-sha2-512"}},
           "update x --ttl 2m", "certificates.ttl_ms", "force-command key_sizes ttl_ms_max", "passwords"),
    Sample("pki role", f"{STAGING}/pki/ca/roles/x", f"{STAGING}/pki/ca/roles/x", {"domains": ["a.example"]},
           dict.fromkeys(["bare_domains", "subdomains", "globs", "localhost", "wildcards", "any_name", "hosts_only", "ips",
                          "common_name_optional", "ignores_requested_common_name", "ignores_requested_names", "leased"], True)
           | {"uris": ["spiffe://a/*"], "type": "ec", "bits": 384, "key_usages": ["KeyAgreement"], "purposes": ["ClientAuth"],
              "subject": {"organization": "a"}, "ttl_ms": HOUR, "ttl_ms_max": DAY, "backdated_ms": MINUTE, "issuer": "other"},
           "update ca x --unset ips", "ips", "hosts_only ttl_ms_max", "keeps_none", delete="delete ca x"),
]

# These cannot be replaced whole: their requests keep what they omit.
SETTINGS = [
    Sample("env", STAGING, "/environments", {}, {"approvals": 2, "emergency_approvals": 2}, "set staging --approvals 1",
           "approvals", "approvals", method="PATCH"),
    Sample("user", "/lockout", "/lockout", {}, {"period_ms": HOUR}, "lockout --period 20m", "period_ms", "period_ms"),
    Sample("audit retention", f"{STAGING}/audit-retention", "/audit/retention", {}, {"keep_ms": 9 * DAY}, "put 8d", "keep_ms",
           "keep_ms"),
    Sample("detect", "/detection/rules/denials", "/detection/rules", {},
           {"enabled": True, "threshold": 500, "window_ms": 2 * MINUTE, "actions": ["suspend"], "duration_ms": HOUR},
           "rule update denials --off", "enabled", "enabled",
           "factor learning_ms reads_per_minute escalate_after_ms escalate_actions reset", method="PATCH"),
    Sample("expiry", "/expiry", "/expiry", {"type": "tls"}, {"period_ms": 50 * DAY, "lead_ms": 5 * DAY},
           {"key": {"type": "tls"}, "updates": [{"field": "lead_ms", "values": [str(DAY)]}]}, "lead_ms", method="PATCH"),
    Sample("pdca", "/pdca/settings", "/pdca/settings", {}, {"every_ms": 9 * DAY, "apply": True, "unused_after_ms": 50 * DAY},
           {"updates": [{"field": "apply", "values": ["false"]}]}, "apply", alternatives="allow disallow", method="PATCH"),
    Sample("pki-authority", f"{STAGING}/pki/ca", f"{STAGING}/pki/ca", {},
           {"urls": {"issuing": ["http://a.example"], "crl": ["http://b.example"]}, "crl_ttl_ms": DAY, "crl_off": True},
           {"key": {"environment": "staging", "authority": "ca"}, "updates": [{"field": "urls.crl", "action": "unset"}]},
           "urls.crl", alternatives="issuer", method="PATCH"),
    Sample("transit-key", f"{STAGING}/transit-keys/x", f"{STAGING}/transit-keys/x", {},
           {"min_decryption_version": 1, "min_encryption_version": 1, "deletion_allowed": True, "exportable": True,
            "plaintext_backup": True, "rotate_every_ms": 9 * DAY},
           {"key": {"environment": "staging", "name": "x"}, "updates": [{"field": "rotate_every_ms", "values": [str(DAY)]}]},
           "rotate_every_ms", create={f"{STAGING}/transit-keys/x": {}}, method="PATCH"),
]
# fmt: on

# What the samples refer to.
SET_UP = f"""set -e
for name in one two; do holdfast policy put $name --allow "*:$name/*:read"; done
holdfast role put team --policy one; holdfast entity put member; holdfast group put subgroup
echo 0123456789abcdef > password
for name in ana ben cat dan; do
    holdfast user create $name --policy two --password-file password; ssh-keygen -q -t ed25519 -N '' -f $name
done
holdfast issuer put provider --url https://{NOWHERE}/p --audience a --jwks-url https://{NOWHERE}/keys --any-subject \
    --groups-claim groups --policy two
echo '{{"username": "a", "password": "b"}}' | holdfast put admin - --json
echo '{{"token": "a"}}' | holdfast put vault - --json
echo dummy-key | holdfast put key -
holdfast proxy put vendor --secret key --url https://{NOWHERE} --allow 'GET /*'
holdfast connection put db --kind postgres --address {NOWHERE} --admin admin --force
for name in first second; do
    holdfast store put $name --kind vault --endpoint https://{NOWHERE} --credential vault --mount $name
done
holdfast pki create ca --common-name Example
"""
