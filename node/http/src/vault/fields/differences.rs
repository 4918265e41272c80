//! Compares any response with its request, and warns about differences such as a reduced TTL or use count.

use crate::vault::call::Call;
use crate::vault::reply::{Envelope, Reply};
use node_services::api::warnings::shorter_lifetime;

/// Current names of settings, each with its deprecated one. The current one wins.
const ALIASES: [(&str, &str); 5] = [
    ("token_bound_cidrs", "bound_cidrs"),
    ("secret_id_bound_cidrs", "bound_cidr_list"),
    ("token_max_ttl", "max_ttl"),
    ("token_period", "period"),
    ("token_ttl", "ttl"),
];

pub(super) fn warnings(call: &Call, reply: &Reply) -> Vec<String> {
    let overridden = ALIASES
        .into_iter()
        .filter(|(name, old)| call.is_set(old) && call.was_read(old) && call.was_read(name) && call.peek(name) != call.peek(old));
    let mut warnings: Vec<String> = overridden.map(|(name, old)| format!("{old} was ignored, because {name} is set")).collect();
    if let Reply::Enveloped(envelope) = reply {
        warnings.extend(
            ttl_warning(call, envelope).into_iter().chain(uses_warning(call, envelope)).chain(type_warning(call, envelope)),
        );
    }
    warnings
}

fn ttl_warning(call: &Call, envelope: &Envelope) -> Option<String> {
    let now_ms = call.clock.as_ms();
    let lease_ttl = (!envelope.lease_id.is_empty()).then_some(envelope.lease_seconds);
    let secret_id_ttl = envelope.data.get("secret_id").and_then(|_| envelope.data["secret_id_ttl"].as_u64());
    let seconds = envelope.auth["lease_duration"].as_u64().or(secret_id_ttl).or(lease_ttl).filter(|seconds| *seconds > 0);
    let certificate_expiry = || Some(envelope.data["expiration"].as_u64()? * 1000);
    let expires_at_ms = seconds.map(|seconds| now_ms + seconds * 1000).or_else(certificate_expiry)?;
    let mut names = ["period", "ttl", "lease", "increment"].into_iter().filter(|name| call.was_read(name));
    let requested_ms = names.find_map(|name| call.duration_ms(name).ok()?.filter(|ms| *ms > 0))?;
    shorter_lifetime(requested_ms, now_ms, expires_at_ms, "its role, its mount, or the token or issuer that it comes from")
}

fn uses_warning(call: &Call, envelope: &Envelope) -> Option<String> {
    let granted = envelope.auth["num_uses"].as_u64().or_else(|| envelope.data["secret_id_num_uses"].as_u64())?;
    let requested = call.was_read("num_uses").then(|| call.number("num_uses").ok()?)??;
    (1..requested)
        .contains(&granted)
        .then(|| format!("num_uses is {granted}, not the requested {requested}: the role allows no more"))
}

/// Warns if a batch token was requested but a service token was issued. The reverse is not checked, because the CLI sends
/// `type=service` by default.
fn type_warning(call: &Call, envelope: &Envelope) -> Option<String> {
    let is_other = envelope.auth["token_type"] == "service" && call.was_read("type") && call.peek("type")? == "batch";
    is_other.then(|| "the token is a service token, not a batch token: its role sets token_type".to_owned())
}
