//! What everybody may read: certificates, and which of them are revoked. Programs that check certificates have no token.
//!
//! It leaves no record. Where there is no authority, whoever asks has to be known before he is told so.

use super::Desk;
use super::issue::plain;
use super::issuers::unknown;
use crate::vault::call::Verb;
use crate::vault::reply::{Answer, Refusal};
use crate::vault::times::moment;
use axum::body::Bytes;
use node_core::status::Refused;
use node_domain::ids::{EnvironmentName, PkiName};
use node_services::api::pki::Everybody;
use node_services::pki::certificate_pem;
use node_services::transit::pem;
use serde_json::{Map, Value, json};

/// What is asked for, by this certificate of the authority where one is named.
pub(super) enum Wanted<'a> {
    Certificate(&'a str, Form),
    Chain(Form),
    Crl(&'a str, Form),
    Signed(&'a str, Form),
    Issuers,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Der,
    Pem,
    Json,
}

/// Whether a request is about something that everybody may read.
pub(super) fn wanted<'a>(parts: &'a [&'a str], verb: Verb) -> Option<Wanted<'a>> {
    use Form::{Der, Json, Pem};
    if verb == Verb::List {
        return (parts == ["issuers"]).then_some(Wanted::Issuers);
    }
    if verb != Verb::Read {
        return None;
    }
    Some(match parts {
        ["ca"] | ["cert", "ca", "raw"] => Wanted::Certificate("", Der),
        ["ca", "pem"] | ["cert", "ca", "raw", "pem"] => Wanted::Certificate("", Pem),
        ["cert", "ca"] => Wanted::Certificate("", Json),
        ["ca_chain"] => Wanted::Chain(Pem),
        ["cert", "ca_chain"] => Wanted::Chain(Json),
        ["crl"] | ["cert", "crl", "raw"] => Wanted::Crl("", Der),
        ["crl", "pem"] | ["cert", "crl", "raw", "pem"] => Wanted::Crl("", Pem),
        ["cert", "crl"] => Wanted::Crl("", Json),
        ["cert", serial] => Wanted::Signed(serial, Json),
        ["cert", serial, "raw"] => Wanted::Signed(serial, Der),
        ["cert", serial, "raw", "pem"] => Wanted::Signed(serial, Pem),
        ["issuer", issuer, "der"] => Wanted::Certificate(issuer, Der),
        ["issuer", issuer, "pem"] => Wanted::Certificate(issuer, Pem),
        ["issuer", issuer, "json"] => Wanted::Certificate(issuer, Json),
        ["issuer", issuer, "crl"] => Wanted::Crl(issuer, Json),
        ["issuer", issuer, "crl", "der"] => Wanted::Crl(issuer, Der),
        ["issuer", issuer, "crl", "pem"] => Wanted::Crl(issuer, Pem),
        _ => return None,
    })
}

pub(super) async fn answer(desk: &Desk<'_>, wanted: Wanted<'_>) -> Result<Answer, Refusal> {
    let reference = match wanted {
        Wanted::Certificate(issuer, _) | Wanted::Crl(issuer, _) => issuer,
        _ => "",
    };
    let parse = || Some((EnvironmentName::parse(&desk.environment).ok()?, PkiName::parse(&desk.authority).ok()?));
    let place = parse().ok_or_else(Refusal::missing)?;
    let Some(found) = Everybody::find(&desk.vault.door, &place, reference) else {
        desk.vault.recognize(desk.call).await?;
        let is_one = matches!(wanted, Wanted::Issuers | Wanted::Signed(..));
        return if is_one { Err(Refusal::missing()) } else { Ok(Answer::Nothing) };
    };
    match wanted {
        // From this error, Terraform learns that it has to create a root again.
        Wanted::Certificate(..) if !["", "default"].contains(&reference) && found.certificate().is_none() => {
            Err(unknown(reference))
        }
        Wanted::Certificate(_, Form::Json) if !reference.is_empty() => Ok(Answer::data(about(&found, reference))),
        Wanted::Certificate(_, form) => Ok(written(form, found.certificate().as_slice())),
        Wanted::Chain(form) => Ok(written(form, &found.chain())),
        Wanted::Crl(_, form) => {
            let der = found.crl().await.map_err(|rejection| Refusal::from(Refused::from(rejection)))?;
            Ok(crl(form, reference, der))
        }
        Wanted::Signed(serial, form) => signed(&found, &plain(serial), form),
        Wanted::Issuers => issuers(&found),
    }
}

fn text(label: &str, all: &[Bytes]) -> String {
    all.iter().map(|der| pem(label, der).trim_end().to_owned()).collect::<Vec<_>>().join("\n")
}

/// One issuer: its certificate, with those above it, and what it is called.
fn about(found: &Everybody, reference: &str) -> Value {
    let issuer = found.authority.issuer(reference);
    let chain: Vec<String> = found.chain().iter().map(|der| certificate_pem(der)).collect();
    json!({
        "certificate": chain.first().cloned().unwrap_or_default(),
        "ca_chain": chain,
        "issuer_id": issuer.map_or("", |issuer| issuer.id.as_str()),
        "issuer_name": issuer.map_or("", |issuer| issuer.name.as_str()),
    })
}

/// Certificates, one after the other.
fn written(form: Form, all: &[Bytes]) -> Answer {
    let text = text("CERTIFICATE", all);
    match form {
        Form::Der => Answer::Plain("application/pkix-cert", all.concat().into()),
        Form::Pem => Answer::Plain("application/pem-certificate-chain", text.into()),
        Form::Json => Answer::data(json!({
            "certificate": text, "ca_chain": text, "revocation_time": 0, "revocation_time_rfc3339": "",
        })),
    }
}

fn crl(form: Form, reference: &str, der: Bytes) -> Answer {
    let text = if der.is_empty() { String::new() } else { text("X509 CRL", std::slice::from_ref(&der)) };
    match form {
        Form::Der => Answer::Plain("application/pkix-crl", der),
        Form::Pem => Answer::Plain("application/x-pem-file", text.into()),
        Form::Json if reference.is_empty() => {
            Answer::data(json!({ "certificate": text, "revocation_time": 0, "revocation_time_rfc3339": "" }))
        }
        Form::Json => Answer::data(json!({ "crl": text })),
    }
}

fn signed(found: &Everybody, serial: &str, form: Form) -> Result<Answer, Refusal> {
    let signed = found.authority.certificates.get(serial).ok_or_else(Refusal::missing)?;
    if form != Form::Json {
        return Ok(written(form, std::slice::from_ref(&signed.der)));
    }
    let mut data = json!({
        "certificate": certificate_pem(&signed.der).trim_end(),
        "revocation_time": signed.revoked.map_or(0, |revoked| revoked.as_ms() / 1000),
        "revocation_time_rfc3339": moment(signed.revoked),
    });
    if signed.revoked.is_some() {
        data["issuer_id"] = signed.issuer.as_str().into();
    }
    Ok(Answer::data(data))
}

fn issuers(found: &Everybody) -> Result<Answer, Refusal> {
    let (known, terms) = (&found.authority, found.authority.terms());
    if known.issuers.is_empty() {
        return Err(Refusal::missing());
    }
    let about = known.issuers.values().map(|issuer| {
        let about = json!({
            "issuer_name": issuer.name,
            "is_default": terms.issuer == issuer.id.as_str(),
            "serial_number": issuer.serial.as_str(),
            "key_id": if known.keys.contains_key(&issuer.key) { issuer.key.as_str() } else { "" },
        });
        (issuer.id.to_string(), about)
    });
    let about: Map<String, Value> = about.collect();
    Ok(Answer::data(json!({ "keys": about.keys().collect::<Vec<_>>(), "key_info": about })))
}
