//! Recovers typed reasons from servers up to 0.5.0, which send no code. No other file of this crate reads Holdfast's messages.
//!
//! Those releases no longer change, so neither do these texts. A field that cannot be recovered is empty or 0.

use proto::v1;
use proto_reason::{Access, ObjectKind, Reason};
use tonic::{Code, Status};

use crate::details::metadata_text;

const LOGIN_OVERLOAD: &str = "too busy to verify the login";
/// Only releases before 0.5.0 send the second text.
const PASSWORD_OVERLOAD: [&str; 2] = ["too many passwords at once", "password checks from your address"];
const UNAUTHENTICATED_OVERLOAD: &str = "too many unauthenticated requests are in progress";

/// Whether the message of a server up to 0.5.0 says that a node or an identity provider was too busy for a login. Unlike a failed
/// login, that is safe to repeat. If the error has a code, use [`is_overload_code`](crate::is_overload_code) instead.
#[must_use]
pub fn names_overload(message: &str) -> bool {
    overload(message).is_some()
}

/// Whether this crate's description of a failed connection is that of an unknown CA. [`TransportFailure`](crate::TransportFailure)
/// tells the same without reading a description.
#[must_use]
pub fn is_unknown_ca(description: &str) -> bool {
    description.contains("the server's certificate is not signed by")
}

/// Whether this is the only denial that those servers send without metadata: for a large request without a valid token.
pub(crate) fn is_unauthenticated_too_large(message: &str) -> bool {
    message.starts_with("no valid token was given")
}

/// The reason of a failed call.
pub(crate) fn from_status(status: &Status) -> Option<Reason> {
    let case = metadata_text(status.metadata(), "holdfast-case");
    let message = status.message();
    case.and_then(|case| from_case(&case, status.code(), message)).or_else(|| from_message(status.code(), message))
}

/// The reason of a failed batch item, which has no metadata.
pub(crate) fn from_refusal(refusal: &v1::Refusal) -> Option<Reason> {
    let code = Code::from(refusal.code);
    let secret = refusal.message.strip_prefix("secret ").and_then(|rest| rest.strip_suffix(" does not exist"));
    match secret {
        Some(name) if code == Code::NotFound => Some(Reason::Missing { kind: ObjectKind::Secret, name: name.to_owned() }),
        _ => from_message(code, &refusal.message),
    }
}

/// A case is a word, and for some words a space and a name or id.
fn from_case(case: &str, code: Code, message: &str) -> Option<Reason> {
    let (word, name) = case.split_once(' ').unwrap_or((case, ""));
    let path = message.split(' ').next().unwrap_or_default().to_owned();
    let principal = before(message, " may not ").to_owned();
    let access = Access { principal, ..Access::default() };
    let detail = String::new();
    let store = String::new();
    Some(match word {
        "missing-environment" if code == Code::PermissionDenied => {
            Reason::UnknownEnvironment { access: Access { environment: name.to_owned(), ..access }, detail }
        }
        "missing-environment" => Reason::Missing { kind: ObjectKind::Environment, name: name.to_owned() },
        "sealed-environment" => Reason::SealedEnvironment { environment: name.to_owned() },
        "protective-seal" => {
            let environment = before(after(message, "environment "), " is sealed").to_owned();
            Reason::ProtectiveSeal { environment, detail: after(message, ": it was sealed").to_owned() }
        }
        "restricted" if message.contains(": the principal is suspended") => Reason::Suspended { access, detail },
        "restricted" => Reason::ReadLimit { access, detail },
        "same-person" => Reason::SamePerson { access, promotion: number(name), detail },
        "unapproved" => {
            let counts = after(message, "it has ");
            let needed = number(after(counts, " of "));
            Reason::UnapprovedPromotion { id: number(name), approvals: number(counts), needed, detail }
        }
        "pulled-secret" => Reason::PulledSecret { path, store, route: String::new() },
        "pulled-folder" => Reason::PulledFolder { path, store, route: String::new() },
        "stale" => Reason::StaleValue { path, version: number(after(message, " v")), store, age_s: 0 },
        "no-policy" => Reason::NoPolicy { policies_max: number(after(message, "at most ")) },
        "repeated-share" => Reason::RepeatedShare { detail: message.to_owned() },
        "external-system" => Reason::ExternalSystem { detail: message.to_owned() },
        _ => {
            let (state, kind) = word.split_once('-')?;
            // The message begins with the kind, which the case repeats in lowercase and with hyphens.
            let rest = message.get(kind.len() + 1..).unwrap_or_default();
            match state {
                "missing" => Reason::Missing { kind: object_kind(kind)?, name: before(rest, " does not exist").to_owned() },
                "existing" => Reason::Existing { kind: object_kind(kind)?, name: before(rest, " exists already").to_owned() },
                _ => return None,
            }
        }
    })
}

fn object_kind(slug: &str) -> Option<ObjectKind> {
    match slug {
        "certificate-with-serial" => Some(ObjectKind::Certificate),
        "role-for-credentials" => Some(ObjectKind::CredentialRole),
        "role-for-certificates" => Some(ObjectKind::PkiRole),
        "rotation-schedule-for" => Some(ObjectKind::RotationSchedule),
        "rule-for-values" => Some(ObjectKind::ValueRule),
        _ => ObjectKind::parse(slug),
    }
}

fn from_message(code: Code, message: &str) -> Option<Reason> {
    // It quotes the failure that stopped the transfer, so it comes first.
    partial_transfer(message).or_else(|| match code {
        Code::ResourceExhausted => limit(message),
        Code::Unavailable => overload(message),
        Code::FailedPrecondition => {
            environment_in_use(message).or_else(|| unreadable_version(message)).or_else(|| version_conflict(message))
        }
        Code::NotFound => {
            let name = message.strip_prefix("rotation schedule for ")?.split(' ').next()?.to_owned();
            Some(Reason::Missing { kind: ObjectKind::RotationSchedule, name })
        }
        Code::Unauthenticated if is_unauthenticated_too_large(message) => {
            let bytes_max = number(after(message, "at most ")) << 10;
            Some(Reason::UnauthenticatedTooLarge { bytes_max, values_max: number(after(message, " KiB and ")) })
        }
        _ => None,
    })
}

fn partial_transfer(message: &str) -> Option<Reason> {
    let (detail, counts) = message.rsplit_once(" secrets are done: ")?.0.rsplit_once(". ")?;
    Some(Reason::PartialTransfer { detail: detail.to_owned(), done: number(counts), total: number(after(counts, " of ")) })
}

fn limit(message: &str) -> Option<Reason> {
    if message.contains("the rate limit") {
        return Some(Reason::RateLimit { detail: before(message, ": try again in ").to_owned(), retry_ms: retry_ms(message) });
    }
    let too_large = Reason::ResponseTooLarge { bytes_max: number(after(message, " exceed ")) };
    overload(message).or(message.contains("fewer").then_some(too_large))
}

fn overload(message: &str) -> Option<Reason> {
    if message.contains(LOGIN_OVERLOAD) {
        Some(Reason::LoginOverload {})
    } else if PASSWORD_OVERLOAD.iter().any(|text| message.contains(text)) {
        Some(Reason::PasswordOverload { retry_ms: retry_ms(message) })
    } else {
        message.contains(UNAUTHENTICATED_OVERLOAD).then_some(Reason::UnauthenticatedOverload {})
    }
}

/// The dependents read like `routes, secrets (a, b)`. Paths contain no parentheses.
fn environment_in_use(message: &str) -> Option<Reason> {
    let (environment, rest) = message.strip_prefix("environment ")?.split_once(" is in use by ")?;
    let (dependents, _) = rest.rsplit_once(", but must be unused")?;
    let kinds: String = dependents.split(['(', ')']).step_by(2).collect();
    let only_secrets = kinds.split(',').all(|kind| matches!(kind.trim(), "secrets" | "deleted secrets that are not destroyed"));
    Some(Reason::EnvironmentInUse { environment: environment.to_owned(), dependents: dependents.to_owned(), only_secrets })
}

fn unreadable_version(message: &str) -> Option<Reason> {
    let (path, rest) = message.split_once(' ')?;
    let (version, state) = rest.strip_prefix('v')?.split_once(' ')?;
    let path = path.to_owned();
    let version = version.parse().ok()?;
    if state.starts_with("expired at ") {
        Some(Reason::VersionExpired { path, version, expired_ms: 0 })
    } else if state.starts_with("is deleted") {
        Some(Reason::VersionDeleted { path, version })
    } else {
        state.starts_with("is destroyed").then_some(Reason::VersionDestroyed { path, version })
    }
}

fn version_conflict(message: &str) -> Option<Reason> {
    let version = |text: &str| if text == "absent" { Some(0) } else { text.strip_prefix('v')?.parse::<u64>().ok() };
    let (object, found, expected) = if let Some((object, rest)) = message.split_once(" already exists (version ") {
        (object, number(rest), 0)
    } else if let Some((object, rest)) = message.split_once(" does not exist, but version ") {
        (object, 0, number(rest))
    } else {
        let (object, rest) = message.split_once(" is at ")?;
        let (found, expected) = rest.split_once(", not ")?;
        (object, version(found)?, version(expected)?)
    };
    // Other objects than secrets are named with their kind, as in "policy deploy".
    Some(if object.contains(' ') {
        Reason::ObjectVersion { object: object.to_owned(), found, expected }
    } else {
        Reason::SecretVersion { path: object.to_owned(), found, expected }
    })
}

fn retry_ms(message: &str) -> u64 {
    number(after(message, "try again in "))
}

/// The number that `text` begins with, or 0.
fn number(text: &str) -> u64 {
    text.split(|character: char| !character.is_ascii_digit()).next().and_then(|digits| digits.parse().ok()).unwrap_or(0)
}

fn before<'a>(text: &'a str, marker: &str) -> &'a str {
    text.split_once(marker).map_or("", |(start, _)| start)
}

fn after<'a>(text: &'a str, marker: &str) -> &'a str {
    text.split_once(marker).map_or("", |(_, rest)| rest)
}
