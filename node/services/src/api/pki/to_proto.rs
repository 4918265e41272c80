//! Converts CAs and certificates to protobuf messages.

use super::CaId;
use crate::api::convert::ms_or_zero;
use crate::pki::{certificate_pem, chain};
use node_domain::State;
use node_domain::areas::pki::{Authority, CaKey, Certificate, FOLDER, Issuer};
use node_domain::ids::EnvironmentName;
use node_domain::policy::AccessContext;
use proto::v1;

/// Returns the names of the CAs that the caller may list.
pub(super) fn names(state: &State, access: &AccessContext<'_>, environment: &EnvironmentName) -> Vec<String> {
    let filter = state.list_filter(access, environment);
    let names = state.areas().pki.authorities(environment).map(|(name, _)| name.as_str());
    names.filter(|name| filter.allows(&format!("{FOLDER}{name}"))).map(str::to_owned).collect()
}

pub(super) fn authority(ca_id: &CaId, ca: &Authority, index: u64) -> v1::PkiAuthority {
    let CaId { environment, authority: name } = ca_id;
    let settings = ca.settings();
    v1::PkiAuthority {
        environment: environment.to_string(),
        authority: name.to_string(),
        issuer: settings.issuer,
        issuing_urls: settings.issuing_urls,
        crl_urls: settings.crl_urls,
        ocsp_urls: settings.ocsp_urls,
        crl_ttl_ms: settings.crl_ttl_ms,
        crl_off: settings.crl_off,
        crl_number: settings.crl_number,
        crl_begins_at_ms: settings.crl_begins.as_ms(),
        issuers: ca.issuers.values().map(|stored| issuer(ca, stored)).collect(),
        keys: ca.keys.values().map(|stored| key(stored)).collect(),
        index,
    }
}

pub(super) fn issuer(ca: &Authority, issuer: &Issuer) -> v1::PkiIssuer {
    v1::PkiIssuer {
        is_root: crate::pki::is_root(&issuer.certificate),
        id: issuer.id.to_string(),
        name: issuer.name.clone(),
        subject: issuer.subject.clone(),
        certificate: certificate_pem(&issuer.certificate),
        chain: chain(ca, issuer).iter().map(|der| certificate_pem(der)).collect(),
        serial: issuer.serial.to_string(),
        begins_at_ms: issuer.begins.as_ms(),
        ends_at_ms: issuer.ends.as_ms(),
        key: if ca.keys.contains_key(&issuer.key) { issuer.key.to_string() } else { String::new() },
        revoked_at_ms: ms_or_zero(issuer.revoked),
    }
}

pub(super) fn key(key: &CaKey) -> v1::PkiKey {
    v1::PkiKey { id: key.id.to_string(), name: key.name.clone(), r#type: key.kind.family.word().to_owned(), bits: key.kind.bits }
}

pub(super) fn certificate(cert: &Certificate, index: u64) -> v1::Certificate {
    v1::Certificate {
        serial: cert.serial.to_string(),
        certificate: certificate_pem(&cert.der),
        common_name: cert.name.clone(),
        issuer: cert.issuer.to_string(),
        role: cert.role.as_ref().map(ToString::to_string).unwrap_or_default(),
        begins_at_ms: cert.begins.as_ms(),
        ends_at_ms: cert.ends.as_ms(),
        revoked_at_ms: ms_or_zero(cert.revoked),
        index,
    }
}
