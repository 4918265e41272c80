//! `creds/` and `verify`: passwords that log in once.

use super::Desk;
use crate::vault::reply::{Answer, Envelope, Refusal, missing_is};
use crate::vault::times::seconds_between;
use node_domain::limits;
use proto::v1;
use serde_json::json;
use tonic::Code;

/// What a host's helper asks to see whether it reaches the server, and what it is told.
const ECHO: (&str, &str) = ("verify-echo-request", "verify-echo-response");

pub(super) async fn create(desk: &Desk<'_>, role: &str) -> Result<Answer, Refusal> {
    let address = desk.call.nonempty_text("ip")?.ok_or_else(|| Refusal::bad("Missing ip"))?;
    let tuned = |name: &str| Some(desk.mount.lease_seconds(name).saturating_mul(1000)).filter(|ms| *ms > 0);
    let usual_ms = tuned("default_lease_ttl").unwrap_or(limits::SSH_PASSWORD_MS_USUAL);
    let asked = v1::CreateSshPasswordRequest {
        environment: desk.environment.clone(),
        role: desk.at(role),
        user: desk.call.text("username")?.unwrap_or_default(),
        address,
        ttl_ms: usual_ms.min(tuned("max_lease_ttl").unwrap_or(u64::MAX)).min(limits::SSH_PASSWORD_MS_MAX),
    };
    let made = desk.service().create_password(asked).await;
    let made = made.map_err(missing_is(format!("Role {role:?} not found")))?.into_inner();
    let details = made.details.unwrap_or_default();
    let data = json!({
        "ip": details.address,
        "key": made.password,
        "key_type": "otp",
        "port": made.port,
        "username": details.user,
    });
    let envelope = Envelope {
        data,
        lease_id: super::leases::name(desk, &details),
        lease_seconds: seconds_between(details.created_at_ms, details.expires_at_ms),
        is_fixed: true,
        ..Envelope::default()
    };
    Ok(envelope.into())
}

/// Asked by a host, without a token.
pub(super) async fn verify(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let password = desk.call.text("otp")?.unwrap_or_default();
    if password == ECHO.0 {
        return Ok(Answer::data(json!({ "message": ECHO.1 })));
    }
    let asked = v1::UseSshPasswordRequest { environment: desk.environment.clone(), folder: desk.folder.clone(), password };
    let used = desk.service().use_password(asked).await.map_err(|status| match status.code() {
        Code::Unauthenticated | Code::NotFound | Code::InvalidArgument => Refusal::bad("OTP not found").recorded(),
        _ => status.into(),
    });
    let used = used?.into_inner();
    Ok(Answer::data(json!({ "ip": used.address, "role_name": desk.name_of(&used.role), "username": used.user })))
}
