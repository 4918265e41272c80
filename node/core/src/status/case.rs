//! The exact cause of a rejection, for clients that give advice: a word, and after a space the id or name that the advice needs.
//!
//! Rejections are stored, so they cannot get new fields. Their texts never change either, and only this module and `message` read
//! them.

use node_domain::Rejection;
use node_domain::areas::protection::Restriction;
use node_domain::ids::EnvironmentName;
use node_domain::policy::vault_settings::VAULT_ENV;
use node_domain::rejection::{ABSENT, NO_RULE};
use node_domain::state::State;

/// How the rejection of a token or login without a policy begins.
pub(super) const NO_POLICY: &str = "a token needs 1 to ";

/// Names the cause of a denial in an environment that does not exist. Every token may list environments, so this reveals nothing.
pub fn name_missing_environment(mut rejection: Rejection, state: &State) -> Rejection {
    if Restriction::from_rejection(&rejection).is_none()
        && let Rejection::Denied { capability, environment, why, .. } = &mut rejection
        // These are authorized before their environment is created.
        && capability != "environments"
        && environment != VAULT_ENV
        && EnvironmentName::parse(environment).is_ok_and(|name| state.environment(&name).is_err())
    {
        *why = no_environment(environment);
    }
    rejection
}

fn no_environment(name: &str) -> String {
    Rejection::not_found("environment", name).to_string()
}

/// The case, where the reason alone does not identify the cause.
pub(super) fn classify(rejection: &Rejection) -> Option<String> {
    let slug = |kind: &str| kind.to_ascii_lowercase().replace(' ', "-");
    match rejection {
        Rejection::NotFound { what, name } if what == "environment" => Some(format!("missing-environment {name}")),
        Rejection::NotFound { what, .. } => Some(format!("missing-{}", slug(what))),
        Rejection::Exists { what, .. } => Some(format!("existing-{}", slug(what))),
        Rejection::Denied { .. } if Restriction::from_rejection(rejection).is_some() => Some("restricted".to_owned()),
        Rejection::Denied { capability, subject, environment, why, .. } => classify_denial(capability, subject, environment, why),
        Rejection::Conflict { path, found, expected } => classify_conflict(path, found, expected),
        Rejection::NotReadable { state, .. } => (state == "stale").then(|| "stale".to_owned()),
        Rejection::Invalid(why) => why.starts_with(NO_POLICY).then(|| "no-policy".to_owned()),
        Rejection::Sealed { hint, .. } if hint.starts_with(": it was sealed ") => Some("protective-seal".to_owned()),
        Rejection::Sealed { what, .. } => what.strip_prefix("environment ").map(|name| format!("sealed-environment {name}")),
        Rejection::NotAuthenticated
        | Rejection::Limit(_)
        | Rejection::RequestReused(_)
        | Rejection::Violation { .. }
        | Rejection::Throttled { .. }
        | Rejection::NodeFault(_)
        | Rejection::NotLoggedIn(_)
        | Rejection::UnwrappedBefore { .. }
        | Rejection::AgainstRule { .. }
        | Rejection::ApprovalRequired { .. }
        | Rejection::RulesMoved { .. } => None,
    }
}

fn classify_denial(capability: &str, subject: &str, environment: &str, why: &str) -> Option<String> {
    if why == no_environment(environment) {
        return Some(format!("missing-environment {environment}"));
    }
    let promotion = subject.strip_prefix("promotion ").filter(|_| capability == "approve" && why != NO_RULE);
    promotion.map(|id| format!("same-person {id}"))
}

fn classify_conflict(path: &str, found: &str, expected: &str) -> Option<String> {
    let is_version = |text: &str| text == ABSENT || text.strip_prefix('v').is_some_and(|number| number.parse::<u64>().is_ok());
    if let (Some(id), "approved") = (path.strip_prefix("promotion "), expected) {
        Some(format!("unapproved {id}"))
    } else if found.starts_with("pulled from store ") {
        Some("pulled-secret".to_owned())
    } else if found.starts_with("in the folder of pull route ") {
        Some("pulled-folder".to_owned())
    } else {
        // Other objects are named with their kind, as in "policy deploy".
        (!path.contains(' ') && found != ABSENT && is_version(found) && is_version(expected)).then(|| "secret-version".to_owned())
    }
}
