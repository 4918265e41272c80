//! Converts PKI roles between protobuf messages and domain types.

use super::{CaId, specs};
use node_domain::Rejection;
use node_domain::areas::pki::{NameRules, PkiKeyKind, PkiRole, SubjectPart, Usages};
use node_domain::ids::PkiName;
use proto::v1;

pub(super) fn parse(message: &v1::PkiRole) -> Result<PkiRole, Rejection> {
    let subject = specs::parse_subject(&message.subject)?;
    if subject.contains_key(&SubjectPart::CommonName) || subject.contains_key(&SubjectPart::SerialNumber) {
        return Err(Rejection::invalid(
            "a role cannot set the common name or serial number: they are given in each certificate request",
        ));
    }
    let key = if message.r#type.is_empty() { None } else { Some(PkiKeyKind::parse(&message.r#type, message.bits)?) };
    let defaults = PkiRole::new(PkiName::parse(&message.name)?);
    Ok(PkiRole {
        names: NameRules {
            domains: message.domains.clone(),
            bare: message.bare_domains,
            subdomains: message.subdomains,
            globs: message.globs,
            localhost: message.localhost,
            wildcards: message.wildcards,
            any: message.any_name,
            hosts_only: message.hosts_only,
            ips: message.ips,
            uris: message.uris.clone(),
        },
        requires_common_name: !message.common_name_optional,
        key,
        usages: Usages::parse(&message.key_usages, &message.purposes)?,
        subject,
        ttl_ms: message.ttl_ms,
        ttl_ms_max: message.ttl_ms_max,
        backdated_ms: if message.backdated_ms == 0 { defaults.backdated_ms } else { message.backdated_ms },
        issuer: message.issuer.clone(),
        takes_common_name: !message.ignores_requested_common_name,
        takes_names: !message.ignores_requested_names,
        keeps_none: message.keeps_none,
        leased: message.leased,
        ..defaults
    })
}

pub(crate) fn to_proto(ca_id: &CaId, role: &PkiRole, index: u64) -> v1::PkiRole {
    let CaId { environment, authority } = ca_id;
    let (key_usages, purposes) = role.usages.names();
    let names = role.names.clone();
    v1::PkiRole {
        environment: environment.to_string(),
        authority: authority.to_string(),
        name: role.name.to_string(),
        domains: names.domains,
        bare_domains: names.bare,
        subdomains: names.subdomains,
        globs: names.globs,
        localhost: names.localhost,
        wildcards: names.wildcards,
        any_name: names.any,
        hosts_only: names.hosts_only,
        ips: names.ips,
        uris: names.uris,
        common_name_optional: !role.requires_common_name,
        r#type: role.key.map_or("", |key| key.family.word()).to_owned(),
        bits: role.key.map_or(0, |key| key.bits),
        key_usages,
        purposes,
        subject: role.subject.iter().map(|(part, text)| (part.word().to_owned(), text.clone())).collect(),
        ttl_ms: role.ttl_ms,
        ttl_ms_max: role.ttl_ms_max,
        backdated_ms: role.backdated_ms,
        issuer: role.issuer.clone(),
        ignores_requested_common_name: !role.takes_common_name,
        ignores_requested_names: !role.takes_names,
        keeps_none: role.keeps_none,
        leased: role.leased,
        version: role.version,
        updated_at_ms: role.updated.as_ms(),
        index,
    }
}
