//! The messages of rejections that have no entry in the table of reasons. Their wording may change.

use super::Rejection;
use proto_reason::format_time;
use std::fmt;

impl fmt::Display for Rejection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.stored_reason().map_or_else(|| message(self), |reason| reason.to_string()))
    }
}

impl std::error::Error for Rejection {}

fn message(rejection: &Rejection) -> String {
    match rejection {
        Rejection::Reason(reason) => reason.to_string(),
        Rejection::Recorded(recorded) => recorded.message.clone(),
        Rejection::NotAuthenticated => "the token is missing, unknown, expired or revoked".to_owned(),
        Rejection::Denied { why, .. } => format!("{}: {why}", rejection.denied_access().unwrap_or_default()),
        Rejection::Invalid(text) | Rejection::Limit(text) | Rejection::NotLoggedIn(text) => text.clone(),
        Rejection::NotFound { what, name } => format!("{what} {name} does not exist"),
        Rejection::NotReadable { path, version, state, hint } => format!("{path} v{version} is {state}{hint}"),
        Rejection::Conflict { path, found, expected } => conflict(path, found, expected),
        Rejection::Exists { what, name } => format!("{what} {name} exists already"),
        Rejection::RequestReused(first) => format!("this request id was used for another request, at record {}", first.0),
        Rejection::Violation { principal, environment, .. } => format!("{principal} has no access to {environment}"),
        Rejection::Throttled { what, retry_ms } => format!("{what}: try again in {retry_ms} ms"),
        Rejection::Sealed { what, hint } => format!("{what} is sealed{hint}"),
        Rejection::NodeFault(why) => format!("the node that took the request failed: {why}"),
        Rejection::UnwrappedBefore { at_ms } => format!(
            "it was unwrapped before, at {}: if that was not you, the token was intercepted; revoke what it contained and ask for \
             another",
            format_time(*at_ms)
        ),
        Rejection::AgainstRule { path, environment, rule, why } => {
            format!("rule {rule} refuses the value of {path} in {environment}: {why}")
        }
        Rejection::RulesMoved { path, rules } => format!("the rules for {path} have changed at record {}: try again", rules.0),
        Rejection::ApprovalRequired { action, rule, advice } => format!("{action} requires approval ({rule}): {advice}"),
    }
}

/// Grammar only: something is *at* a number such as `v3 (deleted)`, but *is* a state such as `paused`.
fn conflict(path: &str, found: &str, expected: &str) -> String {
    let is_number = |text: &str| text.starts_with(|first: char| first.is_ascii_digit());
    if is_number(found.trim_start_matches('v')) || is_number(expected) {
        format!("{path} is at {found}, not {expected}")
    } else {
        format!("{path} is {found}, but must be {expected}")
    }
}
