//! Certificate roles of the Vault API that combine conditions: a CA, and names, organizational units or extensions.
//!
//! A native role matches a certificate that has any one of the role's names, so it cannot require several conditions. A combined
//! role therefore has a single synthetic name, the digest of its rules, and the node adds that name to a login whose certificate
//! meets them all. The rules are stored as the role's common names. The digest and the rules begin with [`SIGNED_BY`], a prefix
//! that is never accepted from a certificate, so no certificate can match them directly.

use super::certificate::ca_name;
use node_domain::glob;
use node_domain::identity::{CertRole, SIGNED_BY};
use x509_parser::der_parser::asn1_rs::Any;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// The rule that names the trusted CA, or the pinned certificate. Its value must be among the login's names.
const TRUSTED: &str = "certificate";
const EXTENSIONS: &str = "required_extensions";

/// Vault's names of the other rules. A certificate must match one pattern of each, and all of `required_extensions`.
pub const CONSTRAINT_FIELDS: [&str; 7] = [
    "allowed_common_names",
    "allowed_dns_sans",
    "allowed_email_sans",
    "allowed_names",
    "allowed_organizational_units",
    "allowed_uri_sans",
    EXTENSIONS,
];

/// Encodes a combined role. Returns its names (the digest) and its common names (the rules). `trusted` names the CA or
/// certificate, and `patterns` holds pairs of a Vault field and a pattern.
#[must_use]
pub fn role_names(trusted: &str, patterns: &[(&str, String)]) -> (Vec<String>, Vec<String>) {
    let others = patterns.iter().map(|(list, pattern)| (*list, pattern.as_str()));
    let rules = [(TRUSTED, trusted)].into_iter().chain(others).map(|(list, pattern)| format!("{SIGNED_BY}{list}={pattern}"));
    let rules: Vec<String> = rules.collect();
    (vec![digest(&rules)], rules)
}

/// Returns the synthetic name of a combined `role` if the certificate meets all its rules. `names` are the names that the login
/// already has.
#[must_use]
pub fn name_if_met(role: &CertRole, der: &[u8], names: &[String]) -> Option<String> {
    let rules = role.common_names.iter().map(|rule| rule.strip_prefix(SIGNED_BY)?.split_once('='));
    let rules: Vec<(&str, &str)> = rules.collect::<Option<_>>()?;
    let (&(first, trusted), rules) = rules.split_first()?;
    if first != TRUSTED || !names.iter().any(|name| name == trusted) {
        return None;
    }
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let is_met = |&(list, pattern): &(&str, &str)| {
        if list == EXTENSIONS {
            return has_extension(&certificate, pattern);
        }
        let names_in_cert = values_for(&certificate, list);
        rules.iter().any(|(other, pattern)| *other == list && names_in_cert.iter().any(|name| glob::is_match(pattern, name)))
    };
    rules.iter().all(is_met).then(|| digest(&role.common_names))
}

fn digest(rules: &[String]) -> String {
    ca_name(serde_json::json!(rules).to_string().as_bytes())
}

/// The texts of a certificate that the patterns of a list are compared with.
fn values_for<'a>(certificate: &'a X509Certificate<'_>, list: &str) -> Vec<&'a str> {
    let subject = certificate.subject();
    let common_name = subject.iter_common_name().next().and_then(|name| name.as_str().ok());
    let sans = certificate.subject_alternative_name().ok().flatten();
    let sans = sans.into_iter().flat_map(|extension| &extension.value.general_names);
    let sans = sans.filter_map(|name| match (list, name) {
        ("allowed_dns_sans" | "allowed_names", GeneralName::DNSName(name))
        | ("allowed_email_sans" | "allowed_names", GeneralName::RFC822Name(name))
        | ("allowed_uri_sans", GeneralName::URI(name)) => Some(*name),
        _ => None,
    });
    match list {
        "allowed_organizational_units" => subject.iter_organizational_unit().filter_map(|unit| unit.as_str().ok()).collect(),
        "allowed_common_names" | "allowed_names" => common_name.into_iter().chain(sans).collect(),
        _ => sans.collect(),
    }
}

/// `wanted` is an OID, a colon, and a pattern for the string in that extension.
fn has_extension(certificate: &X509Certificate<'_>, wanted: &str) -> bool {
    let Some((oid, pattern)) = wanted.split_once(':') else { return false };
    certificate.extensions().iter().filter(|extension| extension.oid.to_id_string() == oid).any(|extension| {
        let value = Any::from_der(extension.value).ok().filter(|(_, value)| value.header.is_primitive());
        glob::is_match(pattern, value.and_then(|(_, value)| std::str::from_utf8(value.data).ok()).unwrap_or_default())
    })
}
