//! Authorities and certificates as the contract has them.

use super::Place;
use crate::api::convert::show_end;
use crate::pki::{certificate_pem, chain};
use node_domain::State;
use node_domain::areas::pki::{Authority, CaKey, Certificate, FOLDER, Issuer};
use node_domain::ids::EnvironmentName;
use node_domain::policy::Asking;
use proto::v1;

/// Names of authorities, as far as the caller may list them.
pub(super) fn names(state: &State, asking: &Asking<'_>, environment: &EnvironmentName) -> Vec<String> {
    let sight = state.sight(asking, environment);
    let names = state.areas().pki.authorities(environment).map(|(name, _)| name.as_str());
    names.filter(|name| sight.shows(&format!("{FOLDER}{name}"))).map(str::to_owned).collect()
}

pub(super) fn authority((environment, name): &Place, known: &Authority, index: u64) -> v1::PkiAuthority {
    let terms = known.terms();
    v1::PkiAuthority {
        environment: environment.to_string(),
        authority: name.to_string(),
        issuer: terms.issuer,
        issuing_urls: terms.issuing_urls,
        crl_urls: terms.crl_urls,
        ocsp_urls: terms.ocsp_urls,
        crl_ttl_ms: terms.crl_ttl_ms,
        crl_off: terms.crl_off,
        crl_number: terms.crl_number,
        crl_begins_at_ms: terms.crl_begins.as_ms(),
        issuers: known.issuers.values().map(|own| issuer(known, own)).collect(),
        keys: known.keys.values().map(|own| key(own)).collect(),
        index,
    }
}

pub(super) fn issuer(known: &Authority, issuer: &Issuer) -> v1::PkiIssuer {
    v1::PkiIssuer {
        is_root: crate::pki::is_root(&issuer.certificate),
        id: issuer.id.to_string(),
        name: issuer.name.clone(),
        subject: issuer.subject.clone(),
        certificate: certificate_pem(&issuer.certificate),
        chain: chain(known, issuer).iter().map(|der| certificate_pem(der)).collect(),
        serial: issuer.serial.to_string(),
        begins_at_ms: issuer.begins.as_ms(),
        ends_at_ms: issuer.ends.as_ms(),
        key: if known.keys.contains_key(&issuer.key) { issuer.key.to_string() } else { String::new() },
        revoked_at_ms: show_end(issuer.revoked),
    }
}

pub(super) fn key(key: &CaKey) -> v1::PkiKey {
    v1::PkiKey { id: key.id.to_string(), name: key.name.clone(), r#type: key.kind.family.word().to_owned(), bits: key.kind.bits }
}

pub(super) fn certificate(signed: &Certificate, index: u64) -> v1::Certificate {
    v1::Certificate {
        serial: signed.serial.to_string(),
        certificate: certificate_pem(&signed.der),
        common_name: signed.name.clone(),
        issuer: signed.issuer.to_string(),
        role: signed.role.as_ref().map(ToString::to_string).unwrap_or_default(),
        begins_at_ms: signed.begins.as_ms(),
        ends_at_ms: signed.ends.as_ms(),
        revoked_at_ms: show_end(signed.revoked),
        index,
    }
}
