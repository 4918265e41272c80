//! What callers want in a certificate.

use crate::pki::Requested;
use node_domain::Rejection;
use node_domain::areas::pki::{PkiKeyKind, PkiRole, Rank, Signing, Subject, SubjectPart, Usages, Wish};
use node_domain::ids::Stamp;
use node_domain::limits;
use proto::v1;
use std::collections::BTreeMap;
use std::net::IpAddr;

pub(super) fn subject(parts: &BTreeMap<String, String>) -> Result<Subject, Rejection> {
    let said = parts.iter().filter(|(_, text)| !text.is_empty());
    said.map(|(word, text)| Ok((SubjectPart::parse(word)?, text.clone()))).collect()
}

/// What a caller says, for a key of this kind.
pub(super) fn parse(message: Option<&v1::CertificateWish>, key: PkiKeyKind) -> Result<Wish, Rejection> {
    let Some(message) = message else { return Ok(Wish::of(key)) };
    crate::api::convert::check_count("addresses", message.ips.len(), limits::PKI_NAMES_MAX)?;
    let ip = |text: &String| {
        let quoted: String = text.chars().take(limits::QUOTE_BYTES_MAX / 4).collect();
        text.parse::<IpAddr>().map_err(|_| Rejection::invalid(format!("the value {quoted:?} is not a valid IP address")))
    };
    Ok(Wish {
        subject: subject(&message.subject)?,
        names: message.names.clone(),
        ips: message.ips.iter().map(ip).collect::<Result<_, _>>()?,
        uris: message.uris.clone(),
        excludes_common_name: message.excludes_common_name,
        usages: Usages::parse(&message.key_usages, &message.purposes)?,
        ttl_ms: message.ttl_ms,
        ttl_ms_max: message.ttl_ms_max,
        ends: (message.ends_at_ms > 0).then(|| Stamp(message.ends_at_ms.saturating_mul(1000))),
        ..Wish::of(key)
    })
}

/// An authority below this one, or at the top.
pub(super) fn rank(path_length: Option<u32>, domains: &[String]) -> Result<Rank, Rejection> {
    let path_length = path_length.map(u8::try_from).transpose();
    let path_length = path_length.map_err(|_| Rejection::invalid("the maximum path length of a CA can be at most 255"))?;
    Ok(Rank::Authority { path_length, domains: domains.to_vec() })
}

/// What a caller says, with what his request says by itself as far as he or the role wants that.
pub(super) fn merged(
    said: Wish,
    requested: &Requested,
    signing: Signing,
    (role, as_requested): (Option<&PkiRole>, bool),
) -> Result<Wish, Rejection> {
    let own = &requested.wish;
    let takes_all = matches!(signing, Signing::Verbatim | Signing::SelfIssued) || (signing == Signing::Authority && as_requested);
    if let Some(left_out) = requested.left_out.as_ref().filter(|_| takes_all) {
        return Err(Rejection::invalid(format!(
            "the certificate signing request contains {left_out}, which Holdfast does not support"
        )));
    }
    if signing == Signing::SelfIssued {
        return Ok(own.clone());
    }
    if takes_all {
        // Each list by itself: a certificate without purposes is valid for all of them.
        let or_requested = |given: u16, requested: u16| if given == 0 { requested } else { given };
        let usages = Usages {
            key: or_requested(said.usages.key, own.usages.key),
            purposes: or_requested(said.usages.purposes, own.usages.purposes),
        };
        let own = own.clone();
        return Ok(Wish { ttl_ms: said.ttl_ms, ttl_ms_max: said.ttl_ms_max, ends: said.ends, rank: said.rank, usages, ..own });
    }
    let mut wish = said;
    let takes_name = role.map_or(!wish.subject.contains_key(&SubjectPart::CommonName), |role| role.takes_common_name);
    // Some programs ask with an empty name, and say the right one beside the request.
    if let Some(name) = own.subject.get(&SubjectPart::CommonName).filter(|name| takes_name && !name.is_empty()) {
        wish.subject.insert(SubjectPart::CommonName, name.clone());
    }
    if role.is_some_and(|role| role.takes_names) {
        (wish.names, wish.ips, wish.uris) = (own.names.clone(), own.ips.clone(), own.uris.clone());
    }
    Ok(wish)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pki::requested;
    use node_domain::ids::PkiName;
    use rcgen::{CertificateParams, DnType, KeyPair};

    #[test]
    fn a_request_says_the_common_name_unless_it_says_none() {
        let (key, role) = (KeyPair::generate().unwrap(), PkiRole::new(PkiName::parse("web").unwrap()));
        for (own, name) in [("b.example.org", "b.example.org"), ("", "a.example.org")] {
            let mut params = CertificateParams::default();
            params.distinguished_name.push(DnType::CommonName, own);
            let request = requested(&params.serialize_request(&key).unwrap().pem().unwrap()).unwrap();
            let subject = Subject::from([(SubjectPart::CommonName, "a.example.org".to_owned())]);
            let said = Wish { subject, ..Wish::of(request.wish.key) };
            let wish = merged(said, &request, Signing::Requested, (Some(&role), false)).unwrap();
            assert_eq!(wish.subject[&SubjectPart::CommonName], name);
        }
    }
}
