//! Rejections as releases up to 0.5.0 know them: a few variants whose texts say which reason it is.
//!
//! They are in old logs and audit records. Only this module reads them, and they never change.

use crate::limits::TOKEN_POLICIES_MAX;
use crate::rejection::Rejection;
use crate::rejection::nouns::object_kind;
use proto_reason::{Access, Kind, Reason};

const NO_RULE: &str = "no rule allows it";
const SUSPENDED: &str = "the principal is suspended";
const READ_LIMIT: &str = "the limit on distinct secrets is reached";
const CANARY: &str = "the detection rule canary protects it, unless an administrator silences that rule";
const ABSENT: &str = "absent";
const PROTECTIVE_SEAL: &str = ": it was sealed";
const PASSWORD_OVERLOAD: &str = "this node is checking too many passwords at once";
const TOO_LARGE: (&str, &str) = ("the requested values exceed ", " bytes in total: request fewer at once");
const ONLY_SECRETS: [&str; 2] = ["secrets", "deleted secrets that are not destroyed"];

impl Rejection {
    /// The `reason` of a refusal's audit record. Every node computes it and must get the same bytes.
    pub(crate) fn audit_text(&self) -> String {
        match self {
            Rejection::Recorded(recorded) => recorded.message.clone(),
            Rejection::Reason(reason) => to_released(reason).audit_text(),
            Rejection::NotAuthenticated => "the token is missing, unknown, expired or revoked".to_owned(),
            Rejection::Denied { principal, capability, subject, environment, why } => {
                format!("{principal} may not {capability} {subject} in {environment}: {why}")
            }
            Rejection::Invalid(text) | Rejection::Limit(text) | Rejection::NotLoggedIn(text) => text.clone(),
            Rejection::NotFound { what, name } => format!("{what} {name} does not exist"),
            Rejection::NotReadable { path, version, state, hint } => format!("{path} v{version} is {state}{hint}"),
            Rejection::Conflict { path, found, expected } => format!("{path} is at {found}, not {expected}"),
            Rejection::Exists { what, name } => format!("{what} {name} exists already"),
            Rejection::RequestReused(first) => format!("this request id was used for another request, at record {}", first.0),
            Rejection::Violation { principal, subject, environment, hint } => {
                format!("{principal} has no business in {environment} ({subject}): this attempt is recorded as a violation{hint}")
            }
            Rejection::Throttled { what, retry_ms } => format!("{what}: try again in {retry_ms} ms"),
            Rejection::Sealed { what, hint } => format!("{what} is sealed{hint}"),
            Rejection::NodeFault(why) => format!("the node that took the request failed: {why}"),
            Rejection::UnwrappedBefore { at_ms } => format!(
                "it was unwrapped before, at {at_ms} ms: unless that was you, somebody has intercepted it; revoke what was in it and ask \
             for another"
            ),
            Rejection::AgainstRule { path, environment, rule, why } => {
                format!("rule {rule} refuses the value of {path} in {environment}: {why}")
            }
            Rejection::RulesMoved { path, rules } => {
                format!("the rules for {path} have changed at record {}: try again", rules.0)
            }
            Rejection::ApprovalRequired { action, rule, advice } => format!("{action} requires approval ({rule}): {advice}"),
        }
    }

    /// The reason that a general variant stands for. The inverse of [`to_released`].
    pub(crate) fn stored_reason(&self) -> Option<Reason> {
        match self {
            Rejection::NotFound { what, name } => Some(Reason::Missing { kind: object_kind(what)?, name: name.clone() }),
            Rejection::Exists { what, name } => Some(Reason::Existing { kind: object_kind(what)?, name: name.clone() }),
            Rejection::Denied { why, .. } => recognize_denial(self.denied_access()?, why),
            Rejection::Conflict { path, found, expected } => recognize_conflict(path, found, expected),
            Rejection::NotReadable { path, version, state, hint } => recognize_unreadable(path, *version, state, hint),
            Rejection::Violation { principal, subject, environment, hint } => Some(Reason::NoAccess {
                principal: principal.clone(),
                environment: environment.clone(),
                subject: subject.clone(),
                readable_in: between(hint, ": the one for ", " is ").map_or("", |(own, _)| own).to_owned(),
            }),
            Rejection::Sealed { what, hint } => {
                let environment = what.strip_prefix("environment ")?.to_owned();
                Some(match hint.strip_prefix(PROTECTIVE_SEAL) {
                    Some(detail) => Reason::ProtectiveSeal { environment, detail: detail.to_owned() },
                    None => Reason::SealedEnvironment { environment },
                })
            }
            Rejection::Throttled { what, retry_ms } if what == PASSWORD_OVERLOAD => {
                Some(Reason::PasswordOverload { retry_ms: *retry_ms })
            }
            Rejection::Throttled { what, retry_ms } if what.contains("the rate limit") => {
                Some(Reason::RateLimit { detail: what.clone(), retry_ms: *retry_ms })
            }
            Rejection::Invalid(why) if why.starts_with("a token needs 1 to ") => {
                Some(Reason::NoPolicy { policies_max: TOKEN_POLICIES_MAX as u64 })
            }
            Rejection::Limit(why) => {
                Some(Reason::ResponseTooLarge { bytes_max: between(why, TOO_LARGE.0, TOO_LARGE.1)?.0.parse().ok()? })
            }
            _ => None,
        }
    }
}

/// The form that gives a bare reason its audit text. A reason that it does not know keeps its kind and its message.
fn to_released(reason: &Reason) -> Rejection {
    let not_readable = |path: &str, version: &u64, state: &str, hint: &str| Rejection::NotReadable {
        path: path.to_owned(),
        version: *version,
        state: state.to_owned(),
        hint: hint.to_owned(),
    };
    match reason {
        Reason::NoAccess { principal, environment, subject, readable_in: own } => Rejection::Violation {
            principal: principal.clone(),
            subject: subject.clone(),
            environment: environment.clone(),
            hint: if own.is_empty() { String::new() } else { format!(": the one for {own} is {own}:{subject}") },
        },
        Reason::VersionExpired { path, version, expired_ms } => {
            not_readable(path, version, &format!("expired since {expired_ms} ms"), ": put a new version")
        }
        Reason::VersionDeleted { path, version } => {
            not_readable(path, version, "deleted", ": undelete it, or name another version")
        }
        Reason::VersionDestroyed { path, version } => {
            not_readable(path, version, "destroyed", ": its value is permanently deleted")
        }
        Reason::StaleValue { path, version, store, age_s } => {
            let hint = format!(
                ": store {store} last confirmed it {age_s} s ago, which is longer than its route allows (`holdfast route status` \
                 shows why)"
            );
            not_readable(path, version, "stale", &hint)
        }
        Reason::SealedEnvironment { environment } => Rejection::Sealed {
            what: format!("environment {environment}"),
            hint: format!(": run holdfast env unseal {environment}"),
        },
        Reason::ProtectiveSeal { environment, detail } => {
            Rejection::Sealed { what: format!("environment {environment}"), hint: format!("{PROTECTIVE_SEAL}{detail}") }
        }
        Reason::RateLimit { detail, retry_ms } => Rejection::Throttled { what: detail.clone(), retry_ms: *retry_ms },
        Reason::PasswordOverload { retry_ms } => Rejection::Throttled { what: PASSWORD_OVERLOAD.to_owned(), retry_ms: *retry_ms },
        Reason::NoPolicy { policies_max } => Rejection::Invalid(format!("a token needs 1 to {policies_max} policies, or a role")),
        Reason::ResponseTooLarge { bytes_max } => Rejection::Limit(format!("{}{bytes_max}{}", TOO_LARGE.0, TOO_LARGE.1)),
        Reason::Missing { kind, name } => Rejection::missing(*kind, name),
        Reason::Existing { kind, name } => Rejection::existing(*kind, name),
        _ => released_denial(reason).or_else(|| released_conflict(reason)).unwrap_or_else(|| match reason.kind() {
            Kind::Throttled | Kind::Limit => Rejection::Limit(reason.to_string()),
            Kind::Unavailable | Kind::Fault => Rejection::NodeFault(reason.to_string()),
            Kind::Unauthenticated | Kind::NotLoggedIn => Rejection::NotLoggedIn(reason.to_string()),
            _ => Rejection::Invalid(reason.to_string()),
        }),
    }
}

fn released_denial(reason: &Reason) -> Option<Rejection> {
    let why = match reason {
        Reason::NoRule { detail, .. } => format!("{NO_RULE}{detail}"),
        Reason::UnknownEnvironment { access, detail } => format!("{}{detail}", unknown_environment(access)),
        Reason::Suspended { detail, .. } => format!("{SUSPENDED}{detail}"),
        Reason::ReadLimit { detail, .. } => format!("{READ_LIMIT}{detail}"),
        Reason::CanaryForwarded { detail, .. } => format!("{CANARY}{detail}"),
        Reason::SamePerson { detail, .. } => detail.clone(),
        _ => return None,
    };
    Some(Rejection::denied(reason.access()?.clone(), why))
}

fn released_conflict(reason: &Reason) -> Option<Rejection> {
    let conflict = |path: &str, found: String, expected: &str| {
        Some(Rejection::Conflict { path: path.to_owned(), found, expected: expected.to_owned() })
    };
    let version = |number: u64| if number == 0 { ABSENT.to_owned() } else { format!("v{number}") };
    match reason {
        Reason::SecretVersion { path, found, expected } | Reason::ObjectVersion { object: path, found, expected } => {
            conflict(path, version(*found), &version(*expected))
        }
        Reason::UnapprovedPromotion { id, approvals, needed, detail } => {
            conflict(&format!("promotion {id}"), format!("{approvals} of {needed} approvals{detail}"), "approved")
        }
        Reason::UnapprovedChange { id, approvals, needed, detail } => {
            conflict(&format!("change request {id}"), format!("{approvals} of {needed} approvals{detail}"), "approved")
        }
        Reason::PulledSecret { path, store, route } => conflict(
            path,
            format!("pulled from store {store} by route {route}"),
            "changed in that store: `holdfast rotate now --by-store` asks the store to rotate it",
        ),
        Reason::PulledFolder { path, store, route } => {
            conflict(path, format!("in the folder of pull route {route}"), &format!("created in store {store}"))
        }
        Reason::EnvironmentInUse { environment, dependents, .. } => {
            conflict(&format!("environment {environment}"), format!("in use by {dependents}"), "unused")
        }
        _ => None,
    }
}

fn recognize_denial(access: Access, why: &str) -> Option<Reason> {
    let after = |start: &str| why.strip_prefix(start).map(str::to_owned);
    Some(if let Some(detail) = after(NO_RULE) {
        Reason::NoRule { access, detail }
    } else if let Some(detail) = after(SUSPENDED) {
        Reason::Suspended { access, detail }
    } else if let Some(detail) = after(READ_LIMIT) {
        Reason::ReadLimit { access, detail }
    } else if let Some(detail) = after(CANARY) {
        Reason::CanaryForwarded { access, detail }
    } else if let Some(detail) = after(&unknown_environment(&access)) {
        Reason::UnknownEnvironment { access, detail }
    } else {
        let promotion = access.subject.strip_prefix("promotion ").filter(|_| access.capability == "approve")?.parse().ok()?;
        Reason::SamePerson { access, promotion, detail: why.to_owned() }
    })
}

fn recognize_conflict(path: &str, found: &str, expected: &str) -> Option<Reason> {
    let version =
        |text: &str| if text == ABSENT { Some(0) } else { text.strip_prefix('v')?.parse().ok().filter(|&number| number > 0_u64) };
    if let (Some(found), Some(expected)) = (version(found), version(expected)) {
        // Other objects are named with their kind, as in "policy deploy".
        return Some(match path.contains(' ') {
            true => Reason::ObjectVersion { object: path.to_owned(), found, expected },
            false => Reason::SecretVersion { path: path.to_owned(), found, expected },
        });
    }
    if expected == "approved" {
        let (approvals, rest) = found.split_once(" of ")?;
        let (needed, detail) = rest.split_once(" approvals")?;
        let approvals = approvals.parse().ok()?;
        let needed = needed.parse().ok()?;
        let detail = detail.to_owned();
        let (kind, id) = path.rsplit_once(' ')?;
        return match kind {
            "promotion" => Some(Reason::UnapprovedPromotion { id: id.parse().ok()?, approvals, needed, detail }),
            "change request" => Some(Reason::UnapprovedChange { id: id.parse().ok()?, approvals, needed, detail }),
            _ => None,
        };
    }
    if let Some((store, route)) = between(found, "pulled from store ", " by route ") {
        return Some(Reason::PulledSecret { path: path.to_owned(), store: store.to_owned(), route: route.to_owned() });
    }
    if let Some(route) = found.strip_prefix("in the folder of pull route ") {
        let store = expected.strip_prefix("created in store ")?.to_owned();
        return Some(Reason::PulledFolder { path: path.to_owned(), store, route: route.to_owned() });
    }
    let environment = path.strip_prefix("environment ").filter(|_| expected == "unused")?.to_owned();
    let dependents = found.strip_prefix("in use by ")?.to_owned();
    // Each kind is followed by names in parentheses, and paths contain none.
    let kinds: String = dependents.split(['(', ')']).step_by(2).collect();
    let only_secrets = kinds.split(',').all(|kind| ONLY_SECRETS.contains(&kind.trim()));
    Some(Reason::EnvironmentInUse { environment, dependents, only_secrets })
}

fn recognize_unreadable(path: &str, version: u64, state: &str, hint: &str) -> Option<Reason> {
    let path = path.to_owned();
    Some(match state {
        // With another hint, it is about wrapped data.
        "deleted" if hint.starts_with(": undelete") => Reason::VersionDeleted { path, version },
        "destroyed" if hint.starts_with(": its value") => Reason::VersionDestroyed { path, version },
        "stale" => {
            let (store, rest) = between(hint, ": store ", " last confirmed it ")?;
            Reason::StaleValue { path, version, store: store.to_owned(), age_s: rest.split(' ').next()?.parse().ok()? }
        }
        _ => Reason::VersionExpired { path, version, expired_ms: between(state, "expired since ", " ms")?.0.parse().ok()? },
    })
}

/// Masks the role id where a denial names the second permission that a setting needs, which is on the id itself.
pub(crate) fn mask_second_permission(text: &mut String) {
    let second = "; it takes identities on ";
    if let Some((start, _)) = text.split_once(second) {
        *text = format!("{start}{second}the role id, too");
    }
}

fn unknown_environment(access: &Access) -> String {
    format!("environment {} does not exist", access.environment)
}

/// What follows `start` up to `end`, and what follows `end`.
fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<(&'a str, &'a str)> {
    text.strip_prefix(start)?.split_once(end)
}
