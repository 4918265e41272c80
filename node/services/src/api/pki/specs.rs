//! Parses the requested attributes of a certificate.

use crate::pki::ParsedRequest;
use node_domain::Rejection;
use node_domain::areas::pki::{CertificateKind, CertificateSpec, PkiKeyKind, PkiRole, SignMode, Subject, SubjectPart, Usages};
use node_domain::ids::Stamp;
use node_domain::limits;
use proto::v1;
use std::collections::BTreeMap;
use std::net::IpAddr;

pub(super) fn parse_subject(parts: &BTreeMap<String, String>) -> Result<Subject, Rejection> {
    let present = parts.iter().filter(|(_, text)| !text.is_empty());
    present.map(|(name, text)| Ok((SubjectPart::parse(name)?, text.clone()))).collect()
}

/// Parses the attributes for a certificate with this type of key.
pub(super) fn parse(message: Option<&v1::CertificateWish>, key: PkiKeyKind) -> Result<CertificateSpec, Rejection> {
    let Some(message) = message else { return Ok(CertificateSpec::new(key)) };
    crate::api::convert::check_count("addresses", message.ips.len(), limits::PKI_NAMES_MAX)?;
    let ip = |text: &String| {
        let quoted: String = text.chars().take(limits::QUOTE_BYTES_MAX / 4).collect();
        text.parse::<IpAddr>().map_err(|_| Rejection::invalid(format!("the value {quoted:?} is not a valid IP address")))
    };
    Ok(CertificateSpec {
        subject: parse_subject(&message.subject)?,
        names: message.names.clone(),
        ips: message.ips.iter().map(ip).collect::<Result<_, _>>()?,
        uris: message.uris.clone(),
        excludes_common_name: message.excludes_common_name,
        usages: Usages::parse(&message.key_usages, &message.purposes)?,
        ttl_ms: message.ttl_ms,
        ttl_ms_max: message.ttl_ms_max,
        ends: (message.ends_at_ms > 0).then(|| Stamp(message.ends_at_ms.saturating_mul(1000))),
        ..CertificateSpec::new(key)
    })
}

/// Parses the path length and name constraints of a root or intermediate CA.
pub(super) fn ca_constraints(path_length: Option<u32>, domains: &[String]) -> Result<CertificateKind, Rejection> {
    let path_length = path_length.map(u8::try_from).transpose();
    let path_length = path_length.map_err(|_| Rejection::invalid("the maximum path length of a CA can be at most 255"))?;
    Ok(CertificateKind::Authority { path_length, domains: domains.to_vec() })
}

/// Merges the request's parameters with the CSR's attributes, as far as the signing mode and the role use those.
pub(super) fn merge_csr(
    params: CertificateSpec,
    requested: &ParsedRequest,
    mode: SignMode,
    role: Option<&PkiRole>,
    as_requested: bool,
) -> Result<CertificateSpec, Rejection> {
    let csr = &requested.spec;
    let is_verbatim = matches!(mode, SignMode::Verbatim | SignMode::SelfIssued) || (mode == SignMode::Authority && as_requested);
    if let Some(unsupported) = requested.unsupported.as_ref().filter(|_| is_verbatim) {
        return Err(Rejection::invalid(format!(
            "the certificate signing request contains {unsupported}, which Holdfast does not support"
        )));
    }
    if mode == SignMode::SelfIssued {
        return Ok(csr.clone());
    }
    if is_verbatim {
        // Each list falls back separately, because a certificate without extended key usages is valid for all of them.
        let or_requested = |given: u16, requested: u16| if given == 0 { requested } else { given };
        let usages = Usages {
            key: or_requested(params.usages.key, csr.usages.key),
            purposes: or_requested(params.usages.purposes, csr.usages.purposes),
        };
        let csr = csr.clone();
        return Ok(CertificateSpec {
            ttl_ms: params.ttl_ms,
            ttl_ms_max: params.ttl_ms_max,
            ends: params.ends,
            rank: params.rank,
            usages,
            ..csr
        });
    }
    let mut spec = params;
    let uses_csr_name = role.map_or(!spec.subject.contains_key(&SubjectPart::CommonName), |role| role.takes_common_name);
    // Some clients send a CSR with an empty common name, and pass the real one as a parameter.
    if let Some(name) = csr.subject.get(&SubjectPart::CommonName).filter(|name| uses_csr_name && !name.is_empty()) {
        spec.subject.insert(SubjectPart::CommonName, name.clone());
    }
    if role.is_some_and(|role| role.takes_names) {
        spec.names = csr.names.clone();
        spec.ips = csr.ips.clone();
        spec.uris = csr.uris.clone();
    }
    Ok(spec)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pki::parse_csr;
    use node_domain::ids::PkiName;
    use rcgen::{CertificateParams, DnType, KeyPair};

    #[test]
    fn a_request_says_the_common_name_unless_it_says_none() {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let role = PkiRole::new(PkiName::parse("web").unwrap());
        for (own, name) in [("b.example.org", "b.example.org"), ("", "a.example.org")] {
            let mut params = CertificateParams::default();
            params.distinguished_name.push(DnType::CommonName, own);
            let request = parse_csr(&params.serialize_request(&key).unwrap().pem().unwrap()).unwrap();
            let subject = Subject::from([(SubjectPart::CommonName, "a.example.org".to_owned())]);
            let requested = CertificateSpec { subject, ..CertificateSpec::new(request.spec.key) };
            let merged = merge_csr(requested, &request, SignMode::Requested, Some(&role), false).unwrap();
            assert_eq!(merged.subject[&SubjectPart::CommonName], name);
        }
    }
}
