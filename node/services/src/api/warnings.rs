//! Warnings for results that differ from the request, and for settings that have no effect.

use crate::request::Caller;
use node_domain::State;
use proto::v1;
use proto_time::duration;

/// Slack for comparing lifetimes, which are measured a moment after they were granted, and not always by the same clock.
const TOLERANCE_MS: u64 = 2_000;

/// Returns a warning if the time from `from_ms` to `expires_at_ms` (0: never) is shorter than `requested_ms`. `limit` names what
/// can shorten it.
#[must_use]
pub fn shorter_lifetime(requested_ms: u64, from_ms: u64, expires_at_ms: u64, limit: &str) -> Option<String> {
    let granted_ms = expires_at_ms.saturating_sub(from_ms);
    (expires_at_ms > 0 && granted_ms.saturating_add(TOLERANCE_MS) < requested_ms).then(|| {
        let granted = duration::rounded(granted_ms);
        let requested = duration::rounded(requested_ms);
        format!("it expires in {granted}, not in the requested {requested}: its lifetime is limited by {limit}")
    })
}

pub(super) fn for_new_token(request: &v1::CreateTokenRequest, token: &v1::Token) -> Vec<String> {
    let limit = "its maximum TTL, the expiry of the token that created it, and max_lease_ttl of auth/token";
    let requested_ms = if request.ttl_ms > 0 { request.ttl_ms } else { request.renewal_ms };
    shorter_lifetime(requested_ms, token.created_at_ms, token.expires_at_ms, limit).into_iter().collect()
}

pub(super) fn for_renewed_token(increment_ms: u64, now_ms: u64, token: &v1::Token) -> Vec<String> {
    let limit = "its renewal period, its maximum TTL, and the expiry of the token that created it";
    shorter_lifetime(increment_ms, now_ms, token.expires_at_ms, limit).into_iter().collect()
}

pub(super) fn for_secret_id(requested: &v1::IssueSecretIdRequest, secret: &v1::SecretId) -> Vec<String> {
    let shorter =
        shorter_lifetime(requested.ttl_ms, secret.created_at_ms, secret.expires_at_ms, "the machine's TTL for secret ids");
    let requested = requested.uses;
    let granted = secret.uses_left;
    let fewer = (1..requested).contains(&granted);
    let fewer =
        fewer.then(|| format!("its number of uses is {granted}, not the requested {requested}: the machine allows no more"));
    shorter.into_iter().chain(fewer).collect()
}

/// The certificate, with a warning if it expires earlier than requested.
pub(super) fn with_certificate(
    requested: Option<&v1::CertificateWish>,
    now_ms: u64,
    mut issued: v1::IssuedCertificate,
) -> v1::IssuedCertificate {
    let requested_ms =
        requested.map_or(0, |spec| if spec.ends_at_ms > 0 { spec.ends_at_ms.saturating_sub(now_ms) } else { spec.ttl_ms });
    let expires_at_ms = issued.certificate.as_ref().map_or(0, |certificate| certificate.ends_at_ms);
    issued.warnings.extend(shorter_lifetime(requested_ms, now_ms, expires_at_ms, "the maximum TTL of its role or mount"));
    issued
}

/// Warns that a rule names an environment that does not exist.
pub(super) fn check_environment(caller: &Caller, state: &State, name: &str) {
    if let Some(advice) = advice_for_unknown_environment(state, name) {
        caller.warn(format!("there is no environment {name}, so this has no effect there: {advice}"));
    }
}

/// Returns `None` if a rule can apply in the environment.
pub(super) fn advice_for_unknown_environment(state: &State, name: &str) -> Option<String> {
    let known = || state.environments().map(|environment| environment.metadata.name.as_str());
    // Permissions in `vault`, such as the one for sessions, apply before that environment is created.
    if matches!(name, "" | "*" | "vault") || known().any(|known| known == name) {
        return None;
    }
    Some(match proto_text::nearest(name, known()) {
        Some(suggestion) => format!("did you mean {suggestion}?"),
        None => format!("create it with `holdfast env create {name}`"),
    })
}

pub(super) fn check_grants(caller: &Caller, grants: Option<&v1::Grants>) {
    if let Some(grants) = grants.filter(|grants| (1..grants.ttl_ms).contains(&grants.ttl_ms_max)) {
        let max = duration::exact(grants.ttl_ms_max);
        let ttl = duration::exact(grants.ttl_ms);
        caller.warn(format!("a login lasts {max}, because its maximum TTL is shorter than its TTL ({ttl})"));
    }
}
