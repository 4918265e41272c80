//! Compares a response with its request, for every endpoint alike: a lifetime or a number of uses that was cut is stated.

use crate::vault::call::Call;
use crate::vault::reply::{Answer, Envelope};
use node_services::api::warnings::shorter_lifetime;

/// Current names of settings, each with its deprecated one. The current one wins.
const ALIASES: [(&str, &str); 5] = [
    ("token_bound_cidrs", "bound_cidrs"),
    ("secret_id_bound_cidrs", "bound_cidr_list"),
    ("token_max_ttl", "max_ttl"),
    ("token_period", "period"),
    ("token_ttl", "ttl"),
];

pub(super) fn of(call: &Call, answer: &Answer) -> Vec<String> {
    let overridden = ALIASES.into_iter().filter(|(name, old)| {
        call.asks_for(old) && call.was_read(old) && call.was_read(name) && call.sent(name) != call.sent(old)
    });
    let mut warnings: Vec<String> = overridden.map(|(name, old)| format!("{old} was ignored, because {name} is set")).collect();
    if let Answer::Enveloped(envelope) = answer {
        warnings.extend(lifetime(call, envelope).into_iter().chain(uses(call, envelope)).chain(token_kind(call, envelope)));
    }
    warnings
}

fn lifetime(call: &Call, envelope: &Envelope) -> Option<String> {
    let now_ms = call.clock.as_ms();
    let of_lease = (!envelope.lease_id.is_empty()).then_some(envelope.lease_seconds);
    let of_secret_id = envelope.data.get("secret_id").and_then(|_| envelope.data["secret_id_ttl"].as_u64());
    let seconds = envelope.auth["lease_duration"].as_u64().or(of_secret_id).or(of_lease).filter(|seconds| *seconds > 0);
    let of_certificate = || Some(envelope.data["expiration"].as_u64()? * 1000);
    let expires_at_ms = seconds.map(|seconds| now_ms + seconds * 1000).or_else(of_certificate)?;
    let mut names = ["period", "ttl", "lease", "increment"].into_iter().filter(|name| call.was_read(name));
    let asked_ms = names.find_map(|name| call.span_ms(name).ok()?.filter(|ms| *ms > 0))?;
    shorter_lifetime(asked_ms, (now_ms, expires_at_ms), "its role, its mount, or the token or issuer that it comes from")
}

fn uses(call: &Call, envelope: &Envelope) -> Option<String> {
    let granted = envelope.auth["num_uses"].as_u64().or_else(|| envelope.data["secret_id_num_uses"].as_u64())?;
    let asked = call.was_read("num_uses").then(|| call.number("num_uses").ok()?)??;
    (1..asked).contains(&granted).then(|| format!("num_uses is {granted}, not the requested {asked}: the role allows no more"))
}

/// The command line sends `type=service` by itself, so only a request for a batch token is compared.
fn token_kind(call: &Call, envelope: &Envelope) -> Option<String> {
    let is_other = envelope.auth["token_type"] == "service" && call.was_read("type") && call.sent("type")? == "batch";
    is_other.then(|| "the token is a service token, not a batch token: its role sets token_type".to_owned())
}
