//! `creds/` and `verify`: SSH one-time passwords.

use super::SshContext;
use crate::vault::reply::{Envelope, Refusal, Reply, invalid_if_missing};
use crate::vault::times::seconds_between;
use node_domain::limits;
use proto::v1;
use serde_json::json;
use tonic::Code;

/// The request and response with which a host's SSH helper tests connectivity.
const ECHO: (&str, &str) = ("verify-echo-request", "verify-echo-response");

pub(super) async fn create(ctx: &SshContext<'_>, role: &str) -> Result<Reply, Refusal> {
    let address = ctx.call.nonempty_text("ip")?.ok_or_else(|| Refusal::invalid("Missing ip"))?;
    let mount_ms = |name: &str| Some(ctx.mount.lease_seconds(name).saturating_mul(1000)).filter(|ms| *ms > 0);
    let default_ms = mount_ms("default_lease_ttl").unwrap_or(limits::SSH_PASSWORD_MS_DEFAULT);
    let request = v1::CreateSshPasswordRequest {
        environment: ctx.environment.clone(),
        role: ctx.native_name(role),
        user: ctx.call.text("username")?.unwrap_or_default(),
        address,
        ttl_ms: default_ms.min(mount_ms("max_lease_ttl").unwrap_or(u64::MAX)).min(limits::SSH_PASSWORD_MS_MAX),
    };
    let created = ctx.service().create_password(request).await;
    let created = created.map_err(invalid_if_missing(format!("Role {role:?} not found")))?.into_inner();
    let details = created.details.unwrap_or_default();
    let data = json!({
        "ip": details.address,
        "key": created.password,
        "key_type": "otp",
        "port": created.port,
        "username": details.user,
    });
    let envelope = Envelope {
        data,
        lease_id: super::leases::lease_id(ctx, &details),
        lease_seconds: seconds_between(details.created_at_ms, details.expires_at_ms),
        is_nonrenewable: true,
        ..Envelope::default()
    };
    Ok(envelope.into())
}

/// Verifies and consumes an OTP. Hosts call this without a token.
pub(super) async fn verify(ctx: &SshContext<'_>) -> Result<Reply, Refusal> {
    let password = ctx.call.text("otp")?.unwrap_or_default();
    if password == ECHO.0 {
        return Ok(Reply::data(json!({ "message": ECHO.1 })));
    }
    let request = v1::UseSshPasswordRequest { environment: ctx.environment.clone(), folder: ctx.folder.clone(), password };
    let used = ctx.service().use_password(request).await.map_err(|status| match status.code() {
        Code::Unauthenticated | Code::NotFound | Code::InvalidArgument => Refusal::invalid("OTP not found").recorded(),
        _ => status.into(),
    });
    let used = used?.into_inner();
    Ok(Reply::data(json!({ "ip": used.address, "role_name": ctx.vault_name(&used.role), "username": used.user })))
}
