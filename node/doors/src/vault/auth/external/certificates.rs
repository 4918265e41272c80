//! Roles of client certificates. Nodes let those certificates in that lead to an authority of `tls.client_ca`; a role says which of them log in.

use super::responses::as_lists;
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::reply::Refusal;
use node_domain::identity::{CertRole, NameGlob, RoleUpdate};
use node_domain::ids::IdentityName;
use node_domain::{Rejection, glob};
use node_services::api::identity;
use node_services::authn::certificate::{FINGERPRINT, login, of_authority};
use node_services::authn::certificate_rules;
use proto::v1;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};
use storage_crypto::hex;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;

/// Lists of names that a certificate has to show one of, and whether they are common names.
const NAMES: [(&str, bool); 4] =
    [("allowed_common_names", true), ("allowed_dns_sans", false), ("allowed_email_sans", false), ("allowed_uri_sans", false)];

/// Conditions that only a role with [rules](certificate_rules) can have.
const OF_RULES: [&str; 3] = ["allowed_names", "allowed_organizational_units", "required_extensions"];

/// The certificate role that lets in whom the client means, and nobody else.
pub(super) fn role(vault: &Vault, name: String, said: &Call, grants: v1::Grants) -> Result<v1::CertRole, Refusal> {
    let authorities = vault.door.authn.client_authorities();
    let (san_globs, common_names) = names(said, &authorities)?;
    Ok(v1::CertRole { name, san_globs, common_names, grants: Some(grants), ..Default::default() })
}

/// Whether a certificate role lets in whom a client has said.
pub(super) fn is_said(said: &Call, known: &CertRole) -> Result<bool, Refusal> {
    // Which authorities the nodes trust by now makes no difference.
    let (certificate, _) = certificate(said)?;
    let is_known = |(sans, common_names): (Vec<String>, Vec<String>)| {
        let folded = |name: String| name.to_lowercase();
        known.names().map(ToString::to_string).map(folded).eq(sans.into_iter().map(folded)) && known.common_names == common_names
    };
    Ok(is_known(names(said, &[certificate])?) || is_known(names(said, &[])?))
}

/// The change that puts a role in force.
pub(super) fn update(role: &v1::CertRole) -> Result<RoleUpdate, Rejection> {
    Ok(RoleUpdate::CertRole {
        name: IdentityName::parse(&role.name)?,
        names: NameGlob::parse_all(&role.san_globs)?,
        common_names: role.common_names.clone(),
        grants: identity::grants(role.grants.as_ref())?,
    })
}

/// A warning where nobody can log in by the role yet.
pub(super) fn warning(vault: &Vault, said: &Call) -> Option<String> {
    let (certificate, is_ca) = certificate(said).ok()?;
    let is_unknown = is_ca && !vault.door.authn.client_authorities().contains(&certificate);
    is_unknown.then(|| "nobody can log in with this role until its CA is added to the nodes' setting tls.client_ca".to_owned())
}

/// Why nobody is logged in, after the words that clients look for.
pub(super) fn refused(why: &str) -> String {
    format!("invalid certificate or no client certificate supplied: {why}")
}

/// The certificate that a role is about, and whether it is an authority.
fn certificate(said: &Call) -> Result<(CertificateDer<'static>, bool), Refusal> {
    let pem = said.nonempty_text("certificate")?.ok_or_else(|| Refusal::bad("missing certificate"))?;
    let certificate = CertificateDer::from_pem_slice(pem.as_bytes()).map_err(|_| Refusal::bad("failed to parse certificate"))?;
    let is_ca = X509Certificate::from_der(&certificate).map(|(_, parsed)| parsed.is_ca());
    let is_ca = is_ca.map_err(|_| Refusal::bad("failed to parse certificate"))?;
    Ok((certificate, is_ca))
}

/// Names and common names, one of which a certificate has to show.
fn names(said: &Call, authorities: &[CertificateDer<'_>]) -> Result<(Vec<String>, Vec<String>), Refusal> {
    if said.is_on("ocsp_enabled")? {
        return Err(Refusal::bad("OCSP is not supported by Holdfast: give the nodes a revocation list (tls.client_crl)"));
    }
    let (certificate, is_ca) = certificate(said)?;
    let trusted = if is_ca {
        of_authority(&certificate)
    } else {
        check_shown(said, &certificate)?;
        format!("{FINGERPRINT}{}", hex::encode(&Sha256::digest(&certificate)))
    };
    let mut patterns = Vec::new();
    for list in certificate_rules::LISTS {
        patterns.extend(said.texts(list)?.unwrap_or_default().into_iter().map(|pattern| (list, pattern)));
    }
    if patterns.iter().any(|(list, pattern)| *list == "required_extensions" && !pattern.contains(':')) {
        return Err(Refusal::bad("each of required_extensions must be an OID, a colon and a value, such as 1.2.3.4:team-*"));
    }
    let needs_rules = patterns.iter().any(|(list, _)| OF_RULES.contains(list));
    let Some((first, _)) = patterns.first().filter(|_| is_ca || needs_rules) else { return Ok((vec![trusted], Vec::new())) };
    // Plain names match certificates of every CA that the nodes trust, and one match is enough.
    let is_plain = !needs_rules && authorities == [certificate] && patterns.iter().all(|(list, _)| list == first);
    let names: Vec<String> = patterns.iter().map(|(_, pattern)| pattern.clone()).collect();
    Ok(match (is_plain, NAMES.contains(&(*first, true))) {
        (true, true) if !names.iter().any(|name| name.contains('*')) => (Vec::new(), names),
        (true, false) => (names, Vec::new()),
        _ => certificate_rules::role_names(&trusted, &patterns),
    })
}

/// Refuses a role for one certificate that lacks the names which the client wants in it: nobody could log in by the role.
fn check_shown(said: &Call, certificate: &CertificateDer<'_>) -> Result<(), Refusal> {
    let own = login(certificate, None, [0; 32]).map_err(|_| Refusal::bad("failed to parse certificate"))?;
    for (list, is_common) in NAMES {
        let wanted = said.texts(list)?.unwrap_or_default();
        let fits = |name: &str| wanted.iter().any(|pattern| glob::fits(pattern, name));
        let is_shown =
            if is_common { fits(&own.common_name) } else { own.names.iter().any(|name| is_of_list(name, list) && fits(name)) };
        if !wanted.is_empty() && !is_shown {
            return Err(Refusal::bad(format!(
                "the certificate has none of the names in {list}, so nobody could log in with the role"
            )));
        }
    }
    Ok(())
}

/// Whether a name in a certificate is of the kind that a list is about: URIs have a colon, and mail addresses an `@`.
fn is_of_list(name: &str, list: &str) -> bool {
    match list {
        "allowed_uri_sans" => name.contains(':') && !name.starts_with(FINGERPRINT),
        "allowed_email_sans" => name.contains('@') && !name.contains(':'),
        _ => !name.contains([':', '@']),
    }
}

/// What was said of a role, and what holds where nothing was.
pub(super) fn shown(name: &str, mut said: Map<String, Value>) -> Map<String, Value> {
    as_lists(&mut said, &[&certificate_rules::LISTS[..], &["allowed_metadata_extensions", "ocsp_servers_override"]].concat());
    let mut shown = Map::from_iter([("display_name".to_owned(), json!(name)), ("certificate".to_owned(), json!(""))]);
    shown.extend(NAMES.iter().map(|(list, _)| ((*list).to_owned(), json!([]))));
    shown.extend(OF_RULES.iter().map(|list| ((*list).to_owned(), json!([]))));
    // What was left empty is as if nothing had been said.
    shown.extend(said.into_iter().filter(|(name, value)| shown_as_said(name) && value != ""));
    shown
}

/// What a login gives is shown as it stands, and not as it was said.
fn shown_as_said(name: &str) -> bool {
    !name.starts_with("token_") && !["policies", "ttl", "max_ttl", "period", "bound_cidrs", "lease"].contains(&name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};

    fn made(is_authority: bool) -> String {
        let mut params = CertificateParams::new(vec!["ci.example.org".to_owned()]).unwrap();
        params.is_ca = if is_authority { IsCa::Ca(BasicConstraints::Unconstrained) } else { IsCa::NoCa };
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().pem()
    }

    #[tokio::test]
    async fn a_role_lets_in_no_certificate_that_the_client_does_not_mean() {
        let (authority, other, own) = (made(true), made(true), made(false));
        let der = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
        let trusted = [der(&authority)];
        let (sans, common) = names(&Call::writing(json!({ "certificate": own })).await, &trusted).unwrap();
        assert!(
            common.is_empty() && sans.len() == 1 && sans[0].len() == FINGERPRINT.len() + 64 && sans[0].starts_with(FINGERPRINT)
        );
        let named = |list: &str, pem: &str| json!({ "certificate": pem, list: "ci.example.org" });
        let (with_name, _) = names(&Call::writing(named("allowed_dns_sans", &own)).await, &trusted).unwrap();
        assert_eq!(with_name, sans, "the certificate shows the name, so the role is about it as without one");
        let (sans, _) = names(&Call::writing(named("allowed_dns_sans", &authority)).await, &trusted).unwrap();
        assert_eq!(sans, ["ci.example.org"]);
        for (body, why) in [
            (json!({}), "missing certificate"),
            (json!({ "certificate": "x" }), "failed to parse"),
            (named("allowed_email_sans", &own), "has none of the names"),
            (named("required_extensions", &authority), "must be an OID"),
        ] {
            let refused = names(&Call::writing(body).await, &trusted).unwrap_err();
            assert!(refused.errors[0].contains(why), "{refused:?}");
        }
        let (all, _) = names(&Call::writing(json!({ "certificate": other })).await, &trusted).unwrap();
        assert_eq!(all, [of_authority(&der(&other))], "it can be there before the nodes trust the authority");
        let both = [der(&authority), der(&other)];
        let rules = certificate_rules::role_names(&of_authority(&both[0]), &[("allowed_dns_sans", "ci.example.org".to_owned())]);
        for trusted in [&both[..], &both[1..]] {
            assert_eq!(names(&Call::writing(named("allowed_dns_sans", &authority)).await, trusted).unwrap(), rules);
        }
        let (all, _) = names(&Call::writing(json!({ "certificate": authority })).await, &both).unwrap();
        assert_eq!(all, [of_authority(&both[0])], "without names it is about all certificates of the authority");
    }
}
