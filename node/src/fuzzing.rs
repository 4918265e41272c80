//! Entry points only for the fuzz targets (`chaos/fuzz`): parsers that otherwise need a login, a leader or an unsealed node.

use node_core::engine::applied_state::Record;
use node_core::engine::proposer::Outcome;
use node_core::engine::rules;
use node_core::repair::address_book;
use node_domain::Rejection;
use node_domain::guard::ValueRule;
use node_domain::identity::{Grants, Issuer, IssuerKeys};
use node_domain::ids::{BadName, IdentityName, Stamp};
use node_domain::policy::Rule;
use node_services::api::{policy_rules, value_rules};
use node_services::authn::{certificate, jwks, jwt};
use node_services::tasks::alerts::target::Target;
use proto::v1;
use proto_record::codec::{self, Kind};
use std::collections::BTreeMap;
use std::path::Path;
use storage::Disk;

pub use node_core::config::HttpConfig;
pub use node_http::limits::scan as scan_message;
pub use node_http::service::rest_fuzzing as rest;
pub use node_http::vault::{password_of_policy, patterns_in_policy};
pub use node_services::authn::aws_iam::fuzzing as aws_login;
pub use node_services::connections::proxy_protocol;
pub use node_services::connections::reverse_proxy::ReverseProxy;
pub use node_services::request::json_limits::JsonLimits;
pub use node_services::rotation::fuzzing::{is_cron_expression, keys_in_reply, replace_access_key, rotate};
pub use node_services::{
    pki::parse_certificate as pem_certificate, ssh::PublicKey as SshPublicKey, transit::Backup as TransitBackup,
    vault_policy::duration::parse_ms as parse_duration_ms,
};

pub use node_http::vault::{check_identity_template, is_ldap_filter};

/// Parses policy rules and converts them back to protobuf.
///
/// # Errors
/// If the rules are invalid.
pub fn policy_rules(request: &[v1::Rule]) -> Result<(Vec<Rule>, Vec<v1::Rule>), Rejection> {
    let rules = policy_rules::parse(request)?;
    let message = rules.iter().map(policy_rules::rule_to_proto).collect();
    Ok((rules, message))
}

/// Parses a value rule and converts it back to protobuf.
///
/// # Errors
/// If the rule is invalid.
pub fn value_rule(request: &v1::ValueRule) -> Result<(ValueRule, v1::ValueRule), Rejection> {
    let rule = value_rules::parse(request)?;
    let message = value_rules::to_proto(&rule);
    Ok((rule, message))
}

/// Describes how a value violates a rule, if it does.
#[must_use]
pub fn rule_violation(rule: ValueRule, plaintext: &[u8], structured: bool) -> Option<String> {
    rules::violation(rule, plaintext, structured)
}

/// Parses an alert sink and returns its displayed destination.
///
/// # Errors
/// If the destination is invalid.
pub fn parse_sink(request: &v1::PutSinkRequest) -> Result<String, Rejection> {
    Target::parse(request.to.as_ref()).map(|(_, _, destination)| destination)
}

/// Verifies a JWT and returns its subject.
///
/// # Errors
/// If the key set or the token is invalid.
pub fn verify_jwt(token: &str, keys: &[u8], claim: &str, wanted: &str, now: Stamp) -> Result<String, String> {
    let keys = jwks::parse(keys)?;
    let issuer = Issuer {
        name: IdentityName::parse("fuzz").map_err(|bad: BadName| bad.to_string())?,
        url: "https://issuer.example.com".to_owned(),
        audience: "holdfast".to_owned(),
        keys: IssuerKeys::Inline(String::new()),
        bound_claims: BTreeMap::from([(claim.to_owned(), wanted.to_owned())]),
        grants: Grants {
            policies: Vec::new(),
            roles: Vec::new(),
            ttl_ms: 0,
            ttl_ms_max: 0,
            networks: Vec::new(),
            environments: Vec::new(),
        },
        version: 1,
        updated: Stamp(0),
    };
    jwt::verify(&issuer, token, &keys, now.as_clock_time()).map(|verified| verified.subject).map_err(|(_, why)| why)
}

/// Whether `url` is allowed as an issuer's JWKS URL.
#[must_use]
pub fn is_jwks_url(url: &str) -> bool {
    jwks::check_address(url).is_ok()
}

/// The names in a client certificate.
///
/// # Errors
/// If it is invalid.
pub fn names_in_certificate(der: &[u8]) -> Result<Vec<String>, String> {
    certificate::parse_login(der, None, [0; 32]).map(|login| login.names)
}

/// Decodes and re-encodes a snapshot record. Returns `None` if it does not decode.
#[must_use]
pub fn reencode_snapshot_record(bytes: &[u8]) -> Option<Vec<u8>> {
    codec::decode::<Record>(Kind::StateRow, bytes).ok().map(|record| record.encode())
}

/// Decodes and re-encodes a leader's reply. Returns `None` if it does not decode.
#[must_use]
pub fn reencode_outcome(bytes: &[u8]) -> Option<Vec<u8>> {
    let outcome: Outcome = codec::decode(Kind::Outcome, bytes).ok()?;
    Some(codec::encode(Kind::Outcome, &outcome))
}

/// Counts the members in the address book file.
///
/// # Errors
/// If it cannot be read or parsed.
pub fn members_in_file(disk: &dyn Disk, data: &Path) -> std::io::Result<usize> {
    address_book::read(disk, data).map(|members| members.len())
}
