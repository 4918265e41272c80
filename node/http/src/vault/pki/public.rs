//! Unauthenticated PKI endpoints: certificates and CRLs. Programs that verify certificates have no token.
//!
//! These reads are not audited. Only authenticated callers learn that a mount has no CA.

use super::PkiContext;
use super::issue::normalize_serial;
use super::issuers::unknown_issuer;
use crate::vault::call::Verb;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::times::rfc3339;
use axum::body::Bytes;
use node_core::status::Refused;
use node_services::api::pki::{CaId, PublicCa};
use node_services::pki::certificate_pem;
use node_services::transit::pem;
use serde_json::{Map, Value, json};

/// A public resource. The string is an issuer reference (empty for the default), or a serial number for `Issued`.
pub(super) enum Resource<'a> {
    Certificate(&'a str, Format),
    Chain(Format),
    Crl(&'a str, Format),
    Issued(&'a str, Format),
    Issuers,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Der,
    Pem,
    Json,
}

/// Returns the public resource that a request names, if any.
pub(super) fn parse_resource<'a>(parts: &'a [&'a str], verb: Verb) -> Option<Resource<'a>> {
    use Format::{Der, Json, Pem};
    if verb == Verb::List {
        return (parts == ["issuers"]).then_some(Resource::Issuers);
    }
    if verb != Verb::Read {
        return None;
    }
    Some(match parts {
        ["ca"] | ["cert", "ca", "raw"] => Resource::Certificate("", Der),
        ["ca", "pem"] | ["cert", "ca", "raw", "pem"] => Resource::Certificate("", Pem),
        ["cert", "ca"] => Resource::Certificate("", Json),
        ["ca_chain"] => Resource::Chain(Pem),
        ["cert", "ca_chain"] => Resource::Chain(Json),
        ["crl"] | ["cert", "crl", "raw"] => Resource::Crl("", Der),
        ["crl", "pem"] | ["cert", "crl", "raw", "pem"] => Resource::Crl("", Pem),
        ["cert", "crl"] => Resource::Crl("", Json),
        ["cert", serial] => Resource::Issued(serial, Json),
        ["cert", serial, "raw"] => Resource::Issued(serial, Der),
        ["cert", serial, "raw", "pem"] => Resource::Issued(serial, Pem),
        ["issuer", issuer, "der"] => Resource::Certificate(issuer, Der),
        ["issuer", issuer, "pem"] => Resource::Certificate(issuer, Pem),
        ["issuer", issuer, "json"] => Resource::Certificate(issuer, Json),
        ["issuer", issuer, "crl"] => Resource::Crl(issuer, Json),
        ["issuer", issuer, "crl", "der"] => Resource::Crl(issuer, Der),
        ["issuer", issuer, "crl", "pem"] => Resource::Crl(issuer, Pem),
        _ => return None,
    })
}

pub(super) async fn respond(ctx: &PkiContext<'_>, resource: Resource<'_>) -> Result<Reply, Refusal> {
    let reference = match resource {
        Resource::Certificate(issuer, _) | Resource::Crl(issuer, _) => issuer,
        _ => "",
    };
    let ca_id = CaId::parse(&ctx.environment, &ctx.authority).map_err(|_| Refusal::not_found())?;
    let Some(ca) = PublicCa::find(&ctx.vault.services, &ca_id, reference) else {
        ctx.vault.authenticate(ctx.call).await?;
        let is_lookup = matches!(resource, Resource::Issuers | Resource::Issued(..));
        return if is_lookup { Err(Refusal::not_found()) } else { Ok(Reply::NoContent) };
    };
    match resource {
        // From this error, Terraform learns that it has to create a root again.
        Resource::Certificate(..) if !["", "default"].contains(&reference) && ca.certificate().is_none() => {
            Err(unknown_issuer(reference))
        }
        Resource::Certificate(_, Format::Json) if !reference.is_empty() => Ok(Reply::data(issuer_json(&ca, reference))),
        Resource::Certificate(_, format) => Ok(chain_response(format, ca.certificate().as_slice())),
        Resource::Chain(format) => Ok(chain_response(format, &ca.chain())),
        Resource::Crl(_, format) => {
            let der = ca.crl().await.map_err(|rejection| Refusal::from(Refused::from(rejection)))?;
            Ok(crl_response(format, reference, der))
        }
        Resource::Issued(serial, format) => read_issued(&ca, &normalize_serial(serial), format),
        Resource::Issuers => list_issuers(&ca),
    }
}

fn join_pem(label: &str, ders: &[Bytes]) -> String {
    ders.iter().map(|der| pem(label, der).trim_end().to_owned()).collect::<Vec<_>>().join("\n")
}

/// Formats an issuer's certificate, chain, id and name.
fn issuer_json(ca: &PublicCa, reference: &str) -> Value {
    let issuer = ca.authority.issuer(reference);
    let chain: Vec<String> = ca.chain().iter().map(|der| certificate_pem(der)).collect();
    json!({
        "certificate": chain.first().cloned().unwrap_or_default(),
        "ca_chain": chain,
        "issuer_id": issuer.map_or("", |issuer| issuer.id.as_str()),
        "issuer_name": issuer.map_or("", |issuer| issuer.name.as_str()),
    })
}

/// Responds with the concatenated certificates.
fn chain_response(format: Format, ders: &[Bytes]) -> Reply {
    let text = join_pem("CERTIFICATE", ders);
    match format {
        Format::Der => Reply::Raw("application/pkix-cert", ders.concat().into()),
        Format::Pem => Reply::Raw("application/pem-certificate-chain", text.into()),
        Format::Json => Reply::data(json!({
            "certificate": text, "ca_chain": text, "revocation_time": 0, "revocation_time_rfc3339": "",
        })),
    }
}

fn crl_response(format: Format, reference: &str, der: Bytes) -> Reply {
    let text = if der.is_empty() { String::new() } else { join_pem("X509 CRL", std::slice::from_ref(&der)) };
    match format {
        Format::Der => Reply::Raw("application/pkix-crl", der),
        Format::Pem => Reply::Raw("application/x-pem-file", text.into()),
        Format::Json if reference.is_empty() => {
            Reply::data(json!({ "certificate": text, "revocation_time": 0, "revocation_time_rfc3339": "" }))
        }
        Format::Json => Reply::data(json!({ "crl": text })),
    }
}

fn read_issued(ca: &PublicCa, serial: &str, format: Format) -> Result<Reply, Refusal> {
    let issued = ca.authority.certificates.get(serial).ok_or_else(Refusal::not_found)?;
    if format != Format::Json {
        return Ok(chain_response(format, std::slice::from_ref(&issued.der)));
    }
    let mut data = json!({
        "certificate": certificate_pem(&issued.der).trim_end(),
        "revocation_time": issued.revoked.map_or(0, |revoked| revoked.as_ms() / 1000),
        "revocation_time_rfc3339": rfc3339(issued.revoked),
    });
    if issued.revoked.is_some() {
        data["issuer_id"] = issued.issuer.as_str().into();
    }
    Ok(Reply::data(data))
}

fn list_issuers(ca: &PublicCa) -> Result<Reply, Refusal> {
    let authority = &ca.authority;
    let settings = ca.authority.settings();
    if authority.issuers.is_empty() {
        return Err(Refusal::not_found());
    }
    let key_info = authority.issuers.values().map(|issuer| {
        let key_info = json!({
            "issuer_name": issuer.name,
            "is_default": settings.issuer == issuer.id.as_str(),
            "serial_number": issuer.serial.as_str(),
            "key_id": if authority.keys.contains_key(&issuer.key) { issuer.key.as_str() } else { "" },
        });
        (issuer.id.to_string(), key_info)
    });
    let key_info: Map<String, Value> = key_info.collect();
    Ok(Reply::data(json!({ "keys": key_info.keys().collect::<Vec<_>>(), "key_info": key_info })))
}
