//! `sign/` and `issue/`.

use super::Desk;
use super::authority::{NONE, issuer_id, key_type};
use crate::vault::answer::{Answer, Refusal};
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

pub(super) async fn sign(desk: &Desk<'_>, role: &str) -> Result<Answer, Refusal> {
    let public_key = desk.call.nonempty_text("public_key")?.ok_or_else(|| Refusal::bad("missing public_key"))?;
    let signed = ask(desk, role, v1::SignSshKeyRequest { public_key, ..v1::SignSshKeyRequest::default() }).await?;
    Ok(Answer::data(shown(desk, &signed)))
}

/// A new pair of keys, signed.
pub(super) async fn issue(desk: &Desk<'_>, role: &str) -> Result<Answer, Refusal> {
    let new_key_type = key_type(desk, "rsa")?.to_owned();
    let signed = ask(desk, role, v1::SignSshKeyRequest { new_key_type, ..v1::SignSshKeyRequest::default() }).await?;
    let mut shown = shown(desk, &signed);
    shown["private_key"] = signed.private_key.into();
    shown["private_key_type"] = desk.call.text("key_type")?.unwrap_or_else(|| "rsa".into()).into();
    Ok(Answer::data(shown))
}

async fn ask(desk: &Desk<'_>, role: &str, key: v1::SignSshKeyRequest) -> Result<v1::SshCertificate, Refusal> {
    let call = desk.call;
    let host = match call.text("cert_type")?.as_deref() {
        None | Some("user") => false,
        Some("host") => true,
        Some(_) => return Err(Refusal::bad("cert_type must be either 'user' or 'host'")),
    };
    let asked = v1::SignSshKeyRequest {
        environment: desk.environment.clone(),
        role: desk.at(role),
        host,
        principals: call.texts("valid_principals")?.unwrap_or_default(),
        ttl_ms: call.span_ms("ttl")?.unwrap_or(0),
        key_id: call.text("key_id")?.unwrap_or_default(),
        critical_options: desk.options("critical_options")?,
        extensions: desk.options("extensions")?,
        ..key
    };
    let signed = desk.service().sign(asked).await.map_err(|status| match status.code() {
        Code::NotFound if desk.known_role(role).is_none() => Refusal::bad(format!("Unknown role: {role}")).recorded(),
        Code::NotFound => Refusal::bad(NONE).recorded(),
        _ => status.into(),
    });
    Ok(signed?.into_inner())
}

fn shown(desk: &Desk<'_>, signed: &v1::SshCertificate) -> Value {
    json!({
        "issuer_id": issuer_id(desk),
        "serial_number": format!("{:x}", signed.serial),
        "signed_key": format!("{}\n", signed.certificate),
    })
}
