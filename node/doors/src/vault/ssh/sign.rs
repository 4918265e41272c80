//! `sign/` and `issue/`.

use super::Desk;
use super::authority::{NONE, issuer_id, key_type};
use crate::vault::mounts::LEASE_SECONDS;
use crate::vault::reply::{Answer, Envelope, Refusal};
use node_domain::areas::ssh::SshGives;
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

pub(super) async fn sign(desk: &Desk<'_>, role: &str) -> Result<Answer, Refusal> {
    let public_key = desk.call.nonempty_text("public_key")?.ok_or_else(|| Refusal::bad("missing public_key"))?;
    let signed = ask(desk, role, v1::SignSshKeyRequest { public_key, ..v1::SignSshKeyRequest::default() }).await?;
    Ok(Envelope { data: shown(desk, &signed), warnings: signed.warnings, ..Envelope::default() }.into())
}

/// A new pair of keys, signed.
pub(super) async fn issue(desk: &Desk<'_>, role: &str) -> Result<Answer, Refusal> {
    let new_key_type = key_type(desk, "rsa")?.to_owned();
    let signed = ask(desk, role, v1::SignSshKeyRequest { new_key_type, ..v1::SignSshKeyRequest::default() }).await?;
    let mut shown = shown(desk, &signed);
    shown["private_key"] = signed.private_key.into();
    shown["private_key_type"] = desk.call.text("key_type")?.unwrap_or_else(|| "rsa".into()).into();
    Ok(Envelope { data: shown, warnings: signed.warnings, ..Envelope::default() }.into())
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
        ttl_ms: ttl_ms(desk, role)?,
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

/// The lifetime to ask the service for, within the limits of the mount. 0 leaves it to the role.
fn ttl_ms(desk: &Desk<'_>, role: &str) -> Result<u64, Refusal> {
    let tuned = |name: &str| Some(desk.mount.lease_seconds(name).saturating_mul(1000)).filter(|ms| *ms > 0);
    let (default_ms, max_ms) = (tuned("default_lease_ttl"), tuned("max_lease_ttl"));
    match desk.call.span_ms("ttl")?.filter(|ms| *ms > 0) {
        Some(ms) if max_ms.is_some_and(|max_ms| ms > max_ms) => {
            Err(Refusal::bad("ttl is larger than max_lease_ttl of the mount"))
        }
        Some(ms) => Ok(ms),
        None if default_ms.is_none() && max_ms.is_none() => Ok(0),
        None => {
            let of_role = desk.known_role(role).map(|role| match &role.gives {
                SshGives::Certificates(terms) => (terms.ttl_ms, terms.ttl_ms_max),
                SshGives::Passwords(_) => (0, 0),
            });
            let (role_ms, role_max_ms) = of_role.unwrap_or_default();
            let usual_ms = if role_ms > 0 { role_ms } else { default_ms.unwrap_or(LEASE_SECONDS * 1000) };
            Ok(max_ms.into_iter().chain((role_max_ms > 0).then_some(role_max_ms)).fold(usual_ms, u64::min))
        }
    }
}
