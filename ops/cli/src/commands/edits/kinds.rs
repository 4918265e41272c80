//! Maps the flags of each `update` subcommand to API fields.

/// How the text of a flag becomes the value of its field.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FlagType {
    Text,
    /// Text that also unsets the named field.
    Replaces(&'static str),
    /// The address of an audit stream, whose kind is the flag's id.
    Receiver,
    HostAndPort,
    /// A path in the object's environment.
    Path,
    Duration,
    /// `N/DURATION`. The duration goes into the named field.
    Rate(&'static str),
    Switch,
    /// The contents of a file. Also unsets the named field, unless the name is empty.
    File(&'static str),
    Pem,
    /// A credential from standard input.
    Credential,
    List,
    /// A list of objects, given by their names.
    Names,
    /// The users of an SSH role. The first is its default user.
    SshUsers,
    /// `NAME=VALUE` entries of a map.
    Entries,
    /// Rules of a policy, with the conditions of `--when`.
    Rules,
    Conditions,
}

use FlagType::{
    Conditions, Credential, Duration, Entries, File, HostAndPort, List, Names, Path, Pem, Rate, Receiver, Replaces, Rules,
    SshUsers, Switch, Text,
};

/// A flag's id in the base command, its API field, and its type.
pub(super) type Flag = (&'static str, &'static str, FlagType);

pub(super) struct Kind {
    pub(super) noun: &'static str,
    /// The subcommand from which argument names and help texts are copied.
    pub(super) base: &'static str,
    /// The name of the object kind in the API.
    pub(super) api_name: &'static str,
    pub(super) is_in_environment: bool,
    /// Whether the API has fields without a flag, for which there is `--set`.
    pub(super) has_more_fields: bool,
    pub(super) example: &'static str,
    pub(super) flags: &'static [&'static [Flag]],
}

const fn kind(noun: &'static str, api_name: &'static str, example: &'static str, flags: &'static [&'static [Flag]]) -> Kind {
    Kind { noun, base: "put", api_name, is_in_environment: false, has_more_fields: false, example, flags }
}

impl Kind {
    const fn in_environment(self) -> Kind {
        Kind { is_in_environment: true, ..self }
    }

    const fn with_more_fields(self) -> Kind {
        Kind { has_more_fields: true, ..self }
    }

    pub(super) fn flags(&self) -> impl Iterator<Item = Flag> {
        self.flags.iter().flat_map(|flags| flags.iter().copied())
    }
}

const GRANTS: &[Flag] = &[
    ("policies", "grants.policies", List),
    ("roles", "grants.roles", List),
    ("ttl", "grants.ttl_ms", Duration),
    ("networks", "grants.networks", List),
    ("environments", "grants.environments", List),
];
const RENEWAL: &[Flag] = &[("max_ttl", "grants.ttl_ms_max", Duration)];
const POLICIES: Flag = ("policies", "policies", List);
const DESCRIPTION: Flag = ("description", "description", Text);
const METADATA: Flag = ("metadata", "metadata", Entries);
const LIFETIMES: &[Flag] = &[("ttl", "ttl_ms", Duration), ("max_ttl", "ttl_ms_max", Duration)];
const JWT: &[Flag] = &[
    ("url", "url", Text),
    ("jwks_url", "jwks_url", Replaces("jwks")),
    ("jwks_file", "jwks", File("jwks_url")),
    ("bound_claims", "bound_claims", Entries),
];

#[rustfmt::skip]
pub(super) const KINDS: &[Kind] = &[
    kind("policy", "policy", "developer --add-allow 'staging:app/*:read'", &[&[
        ("allow", "rules", Rules), ("deny", "rules", Rules), ("when", "", Conditions),
    ]]),
    kind("role", "role", "on-call --add-policy operator", &[&[POLICIES, DESCRIPTION]]),
    Kind { base: "grant", ..kind("user", "user", "ana --add-policy on-call --unset bind-cidr", &[GRANTS, RENEWAL]) },
    Kind { base: "grant", ..kind("machine", "machine", "billing --ttl 1h", &[GRANTS, RENEWAL]) },
    kind("cert-role", "cert-role", "web --add-policy web", &[&[
        ("san_globs", "san_globs", List), ("common_names", "common_names", List),
    ], GRANTS, RENEWAL]),
    kind("issuer", "issuer", "github --bound-claim ref=refs/heads/main", &[JWT, &[
        ("audience", "audience", Text), ("any_subject", "any_subject", Switch), ("groups_claim", "groups_claim", Text),
    ], GRANTS]),
    kind("entity", "entity", "ana --meta team=payments", &[&[POLICIES, METADATA]]),
    kind("group", "group", "developers --add-policy staging", &[&[
        POLICIES, ("members", "members", List), ("subgroups", "subgroups", List), ("alias", "alias.name", Text),
        ("issuer", "alias.issuer", Replaces("alias.mount")), ("mount", "alias.mount", Replaces("alias.issuer")), METADATA,
    ]]),
    kind("pipeline", "pipeline", "deploy --ttl 30m", &[JWT, &[
        ("audience", "audiences", List), ("allow_pull_requests", "allow_pull_requests", Switch), ("prefix", "read_folders", List),
        ("may_write", "write_folders", List), ("policy", "policies", List), ("bind_cidr", "bound_cidrs", List),
        ("ttl", "ttl_ms", Duration), ("hold", "hold_ms", Duration), ("proxies", "proxies", List),
    ]]).with_more_fields(),
    kind("break-glass profile", "break-glass-profile", "database --add-approver dan", &[&[
        DESCRIPTION, ("requesters", "requesters", List), POLICIES, ("approvers", "approvers", Names),
        ("approvals", "approvals", Text), ("max_ttl", "ttl_ms_max", Duration), ("require_mfa", "require_mfa", Switch),
        ("require_signature", "require_signature", Switch), ("reviewers", "reviewers", List),
        ("review_within", "review_within_ms", Duration), ("allow_permission_changes", "allow_permission_changes", Switch),
        ("allow_lasting_credentials", "allow_lasting_credentials", Switch),
    ]]).with_more_fields(),
    kind("rule", "value-rule", "passwords --min-length 24", &[&[
        ("kind", "type", Text), ("environment", "environment", Text), ("path", "path", Text), ("min_length", "min_length", Text),
        ("max_length", "max_length", Text), ("classes", "classes", List), ("regex", "regex", Text),
        ("json_schema", "json_schema", File("")), ("reuse", "reuse", Text), ("ttl_max", "ttl_ms_max", Duration),
    ]]),
    kind("alert sink", "alert-sink", "mail --add-to security@example.com", &[&[
        ("webhook", "webhook.url", Text), ("secret_stdin", "", Credential), ("smtp", "smtp", HostAndPort),
        ("from", "smtp.from", Text), ("to", "smtp.to", List), ("tls", "smtp.tls", Text), ("user", "smtp.user", Text),
        ("oauth_token_url", "smtp.oauth_token_url", Text), ("oauth_client_id", "smtp.oauth_client_id", Text),
        ("oauth_scope", "smtp.oauth_scope", Text),
        ("events_url", "pagerduty.url", Text), ("kinds", "kinds", List), ("least", "least", Text),
    ]]),
    kind("audit stream", "audit-stream", "siem --description 'the SIEM'", &[&[
        ("file", "address", Receiver), ("syslog", "address", Receiver), ("http", "address", Receiver),
        ("splunk", "address", Receiver), ("secret_stdin", "credential", Credential), ("receiver_ca", "ca_pem", Pem),
        ("client_cert", "client_certificate", Pem), ("client_key", "private_key", Pem), DESCRIPTION,
    ]]),
    kind("connection", "connection", "orders-db -e production --address db2.internal:5432", &[&[
        ("address", "address", Text), ("database", "database", Text), ("admin", "admin", Path), ("ca", "ca_pem", Pem),
        ("no_tls", "tls_off", Switch), ("verify_ca", "verify_ca", Switch), ("unchecked", "unchecked", Switch),
    ]]).in_environment(),
    kind("creds role", "creds-role", "reporting -e production --ttl 30m", &[&[
        ("connection", "connection", Text), ("rights_of", "rights_of", Text),
    ], LIFETIMES]).in_environment(),
    kind("store", "store", "aws -e production --set options.region=eu-west-1", &[&[
        ("endpoint", "endpoint", Text), ("credential", "credential", Path), ("node_identity", "node_identity", Switch),
        ("region", "options.region", Text), ("role", "options.role", Text), ("kms_key", "options.kms-key", Text),
        ("mount", "options.mount", Text), ("ca_cert", "options.ca-cert", Pem),
    ]]).in_environment().with_more_fields(),
    kind("route", "route", "app -e production --every 10m", &[&[
        ("to", "to", Text), ("from", "from", Text), ("backup", "backup", Text), ("prefix", "prefix", Path), ("kind", "type", Text),
        ("tag", "tags", List), ("remote_prefix", "remote_prefix", Text), ("field", "field", Text), ("every", "every_ms", Duration),
        ("stale_max", "stale_max_ms", Duration), ("on_drift", "on_drift", Text), ("on_delete", "on_delete", Text),
    ]]).in_environment(),
    kind("proxy", "proxy", "openai -e production --add-allow 'GET /v1/models' --rate-limit 60/1m", &[&[
        ("path", "secret", Path), ("field", "field", Text), ("url", "url", Text), ("allow", "allow", List),
        ("header", "header", Replaces("basic_user")), ("basic", "basic_user", Replaces("header")),
        ("upstream_ca", "upstream_ca", Pem), ("variables", "variables", List), ("url_variables", "url_variables", List),
        ("rate_limit", "rate_limit", Rate("rate_window_ms")),
    ]]).in_environment(),
    kind("ssh role", "ssh-role", "servers/deploy -e production --ttl 30m", &[&[
        ("user", "users", SshUsers), ("domain", "certificates.domains", List), ("ttl", "certificates.ttl_ms", Duration),
        ("max_ttl", "certificates.ttl_ms_max", Duration),
    ]]).in_environment().with_more_fields(),
    kind("pki role", "pki-role", "internal web -e production --add-domain example.org", &[&[
        ("domain", "domains", List), ("subdomains", "subdomains", Switch), ("ips", "ips", Switch),
    ], LIFETIMES]).in_environment().with_more_fields(),
];
