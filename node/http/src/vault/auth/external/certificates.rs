//! Roles of the `cert` auth method. Nodes accept client certificates that chain to a CA in `tls.client_ca`, and a role selects
//! which of them may log in.

use super::responses::as_lists;
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::reply::Refusal;
use node_domain::identity::{CertRole, NameGlob, RoleUpdate};
use node_domain::ids::IdentityName;
use node_domain::{Rejection, glob};
use node_services::api::identity;
use node_services::authn::certificate::{FINGERPRINT_PREFIX, ca_name, parse_login};
use node_services::authn::certificate_rules;
use proto::v1;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};
use storage_crypto::hex;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;

/// The settings that list allowed names, and whether each applies to the common name.
const NAME_LISTS: [(&str, bool); 4] =
    [("allowed_common_names", true), ("allowed_dns_sans", false), ("allowed_email_sans", false), ("allowed_uri_sans", false)];

/// Conditions that only a role with [rules](certificate_rules) can have.
const RULE_ONLY_LISTS: [&str; 3] = ["allowed_names", "allowed_organizational_units", "required_extensions"];

/// Builds the certificate role that admits exactly the certificates that the settings allow.
pub(super) fn build_role(vault: &Vault, name: String, settings: &Call, grants: v1::Grants) -> Result<v1::CertRole, Refusal> {
    let authorities = vault.services.authn.client_authorities();
    let (san_globs, common_names) = allowed_names(settings, &authorities)?;
    Ok(v1::CertRole { name, san_globs, common_names, grants: Some(grants), ..Default::default() })
}

/// Whether an existing certificate role admits the certificates that the settings describe.
pub(super) fn matches_settings(settings: &Call, existing: &CertRole) -> Result<bool, Refusal> {
    // The result must not depend on which CAs the nodes currently trust.
    let (certificate, _) = parse_certificate(settings)?;
    let is_same = |(sans, common_names): (Vec<String>, Vec<String>)| {
        let lowercase = |name: String| name.to_lowercase();
        existing.names().map(ToString::to_string).map(lowercase).eq(sans.into_iter().map(lowercase))
            && existing.common_names == common_names
    };
    Ok(is_same(allowed_names(settings, &[certificate])?) || is_same(allowed_names(settings, &[])?))
}

/// Builds the update that activates a role.
pub(super) fn to_update(role: &v1::CertRole) -> Result<RoleUpdate, Rejection> {
    Ok(RoleUpdate::CertRole {
        name: IdentityName::parse(&role.name)?,
        names: NameGlob::parse_all(&role.san_globs)?,
        common_names: role.common_names.clone(),
        grants: identity::parse_grants(role.grants.as_ref())?,
    })
}

/// Returns a warning if the nodes do not trust the role's CA yet.
pub(super) fn warning(vault: &Vault, settings: &Call) -> Option<String> {
    let (certificate, is_ca) = parse_certificate(settings).ok()?;
    let is_unknown = is_ca && !vault.services.authn.client_authorities().contains(&certificate);
    is_unknown.then(|| "nobody can log in with this role until its CA is added to the nodes' setting tls.client_ca".to_owned())
}

/// Formats a login error, with the prefix that clients match on.
pub(super) fn error_message(why: &str) -> String {
    format!("invalid certificate or no client certificate supplied: {why}")
}

/// Parses the role's certificate, and returns whether it is a CA.
fn parse_certificate(settings: &Call) -> Result<(CertificateDer<'static>, bool), Refusal> {
    let pem = settings.nonempty_text("certificate")?.ok_or_else(|| Refusal::invalid("missing certificate"))?;
    let certificate =
        CertificateDer::from_pem_slice(pem.as_bytes()).map_err(|_| Refusal::invalid("failed to parse certificate"))?;
    let is_ca = X509Certificate::from_der(&certificate).map(|(_, parsed)| parsed.is_ca());
    let is_ca = is_ca.map_err(|_| Refusal::invalid("failed to parse certificate"))?;
    Ok((certificate, is_ca))
}

/// Translates the settings into the SAN globs and common names of a certificate role.
fn allowed_names(settings: &Call, authorities: &[CertificateDer<'_>]) -> Result<(Vec<String>, Vec<String>), Refusal> {
    if settings.is_on("ocsp_enabled")? {
        return Err(Refusal::invalid("OCSP is not supported by Holdfast: give the nodes a revocation list (tls.client_crl)"));
    }
    let (certificate, is_ca) = parse_certificate(settings)?;
    let trusted = if is_ca {
        ca_name(&certificate)
    } else {
        check_leaf_names(settings, &certificate)?;
        format!("{FINGERPRINT_PREFIX}{}", hex::encode(&Sha256::digest(&certificate)))
    };
    let mut patterns = Vec::new();
    for list in certificate_rules::CONSTRAINT_FIELDS {
        patterns.extend(settings.texts(list)?.unwrap_or_default().into_iter().map(|pattern| (list, pattern)));
    }
    if patterns.iter().any(|(list, pattern)| *list == "required_extensions" && !pattern.contains(':')) {
        return Err(Refusal::invalid("each of required_extensions must be an OID, a colon and a value, such as 1.2.3.4:team-*"));
    }
    let needs_rules = patterns.iter().any(|(list, _)| RULE_ONLY_LISTS.contains(list));
    let Some((first, _)) = patterns.first().filter(|_| is_ca || needs_rules) else { return Ok((vec![trusted], Vec::new())) };
    // A plain name list matches certificates from any trusted CA, and any one name suffices. It is therefore equivalent to the
    // settings only if the role's CA is the only trusted one and a single list is used.
    let is_plain = !needs_rules && authorities == [certificate] && patterns.iter().all(|(list, _)| list == first);
    let names: Vec<String> = patterns.iter().map(|(_, pattern)| pattern.clone()).collect();
    Ok(match (is_plain, NAME_LISTS.contains(&(*first, true))) {
        (true, true) if !names.iter().any(|name| name.contains('*')) => (Vec::new(), names),
        (true, false) => (names, Vec::new()),
        _ => certificate_rules::role_names(&trusted, &patterns),
    })
}

/// Refuses a role that pins a leaf certificate without the required names, because it would allow no logins.
fn check_leaf_names(settings: &Call, certificate: &CertificateDer<'_>) -> Result<(), Refusal> {
    let leaf = parse_login(certificate, None, [0; 32]).map_err(|_| Refusal::invalid("failed to parse certificate"))?;
    for (list, is_common) in NAME_LISTS {
        let wanted = settings.texts(list)?.unwrap_or_default();
        let is_allowed = |name: &str| wanted.iter().any(|pattern| glob::is_match(pattern, name));
        let has_name = if is_common {
            is_allowed(&leaf.common_name)
        } else {
            leaf.names.iter().any(|name| matches_san_type(name, list) && is_allowed(name))
        };
        if !wanted.is_empty() && !has_name {
            return Err(Refusal::invalid(format!(
                "the certificate has none of the names in {list}, so nobody could log in with the role"
            )));
        }
    }
    Ok(())
}

/// Whether a SAN is of the type that a list constrains: URIs contain a colon, and email addresses an `@`.
fn matches_san_type(name: &str, list: &str) -> bool {
    match list {
        "allowed_uri_sans" => name.contains(':') && !name.starts_with(FINGERPRINT_PREFIX),
        "allowed_email_sans" => name.contains('@') && !name.contains(':'),
        _ => !name.contains([':', '@']),
    }
}

/// Returns a role's stored settings for a read, with defaults for the rest.
pub(super) fn role_to_json(name: &str, mut settings: Map<String, Value>) -> Map<String, Value> {
    as_lists(
        &mut settings,
        &[&certificate_rules::CONSTRAINT_FIELDS[..], &["allowed_metadata_extensions", "ocsp_servers_override"]].concat(),
    );
    let mut data = Map::from_iter([("display_name".to_owned(), json!(name)), ("certificate".to_owned(), json!(""))]);
    data.extend(NAME_LISTS.iter().map(|(list, _)| ((*list).to_owned(), json!([]))));
    data.extend(RULE_ONLY_LISTS.iter().map(|list| ((*list).to_owned(), json!([]))));
    // An empty string is treated as unset.
    data.extend(settings.into_iter().filter(|(name, value)| is_returned_verbatim(name) && value != ""));
    data
}

/// Whether a setting is returned as stored. Token settings are rendered separately.
fn is_returned_verbatim(name: &str) -> bool {
    !name.starts_with("token_") && !["policies", "ttl", "max_ttl", "period", "bound_cidrs", "lease"].contains(&name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};

    fn made(is_authority: bool) -> String {
        let mut params = CertificateParams::new(vec!["ci.example.org".to_owned()]).unwrap();
        params.is_ca = if is_authority { IsCa::Ca(BasicConstraints::Unconstrained) } else { IsCa::NoCa };
        params.self_signed(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap().pem()
    }

    #[tokio::test]
    async fn a_role_lets_in_no_certificate_that_the_client_does_not_mean() {
        let authority = made(true);
        let other = made(true);
        let own = made(false);
        let der = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
        let trusted = [der(&authority)];
        let (sans, common) = allowed_names(&Call::test_write(json!({ "certificate": own })).await, &trusted).unwrap();
        assert!(
            common.is_empty()
                && sans.len() == 1
                && sans[0].len() == FINGERPRINT_PREFIX.len() + 64
                && sans[0].starts_with(FINGERPRINT_PREFIX)
        );
        let named = |list: &str, pem: &str| json!({ "certificate": pem, list: "ci.example.org" });
        let (with_name, _) = allowed_names(&Call::test_write(named("allowed_dns_sans", &own)).await, &trusted).unwrap();
        assert_eq!(with_name, sans, "the certificate shows the name, so the role is about it as without one");
        let (sans, _) = allowed_names(&Call::test_write(named("allowed_dns_sans", &authority)).await, &trusted).unwrap();
        assert_eq!(sans, ["ci.example.org"]);
        for (body, why) in [
            (json!({}), "missing certificate"),
            (json!({ "certificate": "x" }), "failed to parse"),
            (named("allowed_email_sans", &own), "has none of the names"),
            (named("required_extensions", &authority), "must be an OID"),
        ] {
            let refused = allowed_names(&Call::test_write(body).await, &trusted).unwrap_err();
            assert!(refused.errors[0].contains(why), "{refused:?}");
        }
        let (all, _) = allowed_names(&Call::test_write(json!({ "certificate": other })).await, &trusted).unwrap();
        assert_eq!(all, [ca_name(&der(&other))], "it can be there before the nodes trust the authority");
        let both = [der(&authority), der(&other)];
        let rules = certificate_rules::role_names(&ca_name(&both[0]), &[("allowed_dns_sans", "ci.example.org".to_owned())]);
        for trusted in [&both[..], &both[1..]] {
            assert_eq!(allowed_names(&Call::test_write(named("allowed_dns_sans", &authority)).await, trusted).unwrap(), rules);
        }
        let (all, _) = allowed_names(&Call::test_write(json!({ "certificate": authority })).await, &both).unwrap();
        assert_eq!(all, [ca_name(&both[0])], "without names it is about all certificates of the authority");
    }
}
