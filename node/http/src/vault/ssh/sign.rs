//! `sign/` and `issue/`: SSH certificates for existing and new keys.

use super::SshContext;
use super::authority::{NO_CA, issuer_id, key_type};
use crate::vault::mounts::LEASE_SECONDS;
use crate::vault::reply::{Envelope, Refusal, Reply};
use node_domain::areas::ssh::SshRoleKind;
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

pub(super) async fn sign(ctx: &SshContext<'_>, role: &str) -> Result<Reply, Refusal> {
    let public_key = ctx.call.nonempty_text("public_key")?.ok_or_else(|| Refusal::invalid("missing public_key"))?;
    let signed = sign_key(ctx, role, v1::SignSshKeyRequest { public_key, ..v1::SignSshKeyRequest::default() }).await?;
    Ok(Envelope { data: to_response(ctx, &signed), warnings: signed.warnings, ..Envelope::default() }.into())
}

/// Generates a key pair and signs it.
pub(super) async fn issue(ctx: &SshContext<'_>, role: &str) -> Result<Reply, Refusal> {
    let new_key_type = key_type(ctx, "rsa")?.to_owned();
    let signed = sign_key(ctx, role, v1::SignSshKeyRequest { new_key_type, ..v1::SignSshKeyRequest::default() }).await?;
    let mut data = to_response(ctx, &signed);
    data["private_key"] = signed.private_key.into();
    data["private_key_type"] = ctx.call.text("key_type")?.unwrap_or_else(|| "rsa".into()).into();
    Ok(Envelope { data, warnings: signed.warnings, ..Envelope::default() }.into())
}

async fn sign_key(ctx: &SshContext<'_>, role: &str, key: v1::SignSshKeyRequest) -> Result<v1::SshCertificate, Refusal> {
    let call = ctx.call;
    let host = match call.text("cert_type")?.as_deref() {
        None | Some("user") => false,
        Some("host") => true,
        Some(_) => return Err(Refusal::invalid("cert_type must be either 'user' or 'host'")),
    };
    let request = v1::SignSshKeyRequest {
        environment: ctx.environment.clone(),
        role: ctx.native_name(role),
        host,
        principals: call.texts("valid_principals")?.unwrap_or_default(),
        ttl_ms: ttl_ms(ctx, role)?,
        key_id: call.text("key_id")?.unwrap_or_default(),
        critical_options: ctx.options("critical_options")?,
        extensions: ctx.options("extensions")?,
        ..key
    };
    let signed = ctx.service().sign(request).await.map_err(|status| match status.code() {
        Code::NotFound if ctx.local_role(role).is_none() => Refusal::invalid(format!("Unknown role: {role}")).recorded(),
        Code::NotFound => Refusal::invalid(NO_CA).recorded(),
        _ => status.into(),
    });
    Ok(signed?.into_inner())
}

fn to_response(ctx: &SshContext<'_>, signed: &v1::SshCertificate) -> Value {
    json!({
        "issuer_id": issuer_id(ctx),
        "serial_number": format!("{:x}", signed.serial),
        "signed_key": format!("{}\n", signed.certificate),
    })
}

/// The lifetime to ask the service for, within the limits of the mount. 0 leaves it to the role.
fn ttl_ms(ctx: &SshContext<'_>, role: &str) -> Result<u64, Refusal> {
    let mount_ms = |name: &str| Some(ctx.mount.lease_seconds(name).saturating_mul(1000)).filter(|ms| *ms > 0);
    let default_ms = mount_ms("default_lease_ttl");
    let max_ms = mount_ms("max_lease_ttl");
    match ctx.call.duration_ms("ttl")?.filter(|ms| *ms > 0) {
        Some(ms) if max_ms.is_some_and(|max_ms| ms > max_ms) => {
            Err(Refusal::invalid("ttl is larger than max_lease_ttl of the mount"))
        }
        Some(ms) => Ok(ms),
        None if default_ms.is_none() && max_ms.is_none() => Ok(0),
        None => {
            let role_ttls = ctx.local_role(role).map(|role| match &role.gives {
                SshRoleKind::Certificates(config) => (config.ttl_ms, config.ttl_ms_max),
                SshRoleKind::Passwords(_) => (0, 0),
            });
            let (role_ms, role_max_ms) = role_ttls.unwrap_or_default();
            let base_ms = if role_ms > 0 { role_ms } else { default_ms.unwrap_or(LEASE_SECONDS * 1000) };
            Ok(max_ms.into_iter().chain((role_max_ms > 0).then_some(role_max_ms)).fold(base_ms, u64::min))
        }
    }
}
