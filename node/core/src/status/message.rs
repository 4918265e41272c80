//! User-facing messages for rejections: full sentences, readable times, and hints on what to do next.
//!
//! The text of a [`Rejection`] itself is part of records and never changes.

use super::case::NO_POLICY;
use jiff::Timestamp;
use node_domain::Rejection;
use node_domain::limits::TOKEN_POLICIES_MAX;
use node_domain::rejection::{ABSENT, NO_RULE, SYSTEM};

/// Formats the message of a rejection.
pub(crate) fn describe(rejection: &Rejection) -> String {
    match rejection {
        Rejection::Denied { principal, capability, subject, environment, why } => {
            format!("{principal} may not {}: {why}", describe_action(capability, subject, environment))
        }
        Rejection::NotReadable { path, version, state, hint } => {
            let expired_at = rejection.expired_at_ms();
            let state =
                expired_at.map_or_else(|| format!("is {state}"), |expired_ms| format!("expired at {}", format_time(expired_ms)));
            format!("{path} v{version} {state}{hint}")
        }
        Rejection::Conflict { path, found, expected } => describe_conflict(path, found, expected),
        Rejection::Violation { principal, subject, environment, hint } => {
            let hint = hint.split_once(" is ").map(|(_, suggestion)| format!(". Did you mean {suggestion}?")).unwrap_or_default();
            let subject = if subject.is_empty() { String::new() } else { format!(" ({subject})") };
            format!("{principal} has no access to {environment}{subject}; the attempt was recorded as a violation{hint}")
        }
        Rejection::UnwrappedBefore { at_ms } => format!(
            "it was unwrapped before, at {}: if that was not you, the token was intercepted; revoke what it contained and ask for \
             another",
            format_time(*at_ms)
        ),
        Rejection::AgainstRule { .. } => humanize_durations(&rejection.to_string()),
        Rejection::Invalid(why) if why.starts_with(NO_POLICY) => {
            format!("at least one policy or role is required, and at most {TOKEN_POLICIES_MAX} policies are allowed")
        }
        other => other.to_string(),
    }
}

/// Suggests how to fix a rejection, if a fix is known.
pub(crate) fn hint(rejection: &Rejection) -> Option<String> {
    if let Rejection::NotFound { what, .. } = rejection {
        let (_, command) = LIST_COMMANDS.iter().find(|(kind, _)| kind == what)?;
        return Some(format!("run `holdfast {command} list` to see what exists"));
    }
    let Rejection::Denied { capability, subject, environment, why, .. } = rejection else { return None };
    if why != NO_RULE {
        return None;
    }
    let (environment, path) = match (environment.as_str(), subject.as_str()) {
        (SYSTEM, _) => ("*", "*".to_owned()),
        (environment, subject) if subject.is_empty() || subject.ends_with('/') => (environment, format!("{subject}*")),
        (environment, subject) => (environment, subject.to_owned()),
    };
    let capabilities = if capability == "write" { "create,update" } else { capability };
    let rule = format!("{environment}:{path}:{capabilities}");
    Some(format!("ask for a policy that allows '{rule}'; `holdfast token lookup` shows this token's policies"))
}

/// The kinds of objects that requests refer to, each with the CLI command that lists them.
const LIST_COMMANDS: [(&str, &str); 6] = [
    ("environment", "env"),
    ("policy", "policy"),
    ("role", "role"),
    ("user", "user"),
    ("machine", "machine"),
    ("connection", "connection"),
];

/// A failed precondition. `found` and `expected` are versions such as `v2`, [`ABSENT`], feature levels, or states such as `paused`.
fn describe_conflict(path: &str, found: &str, expected: &str) -> String {
    let version = |text: &str| text.strip_prefix('v')?.parse::<u64>().ok();
    let is_numbered = |text: &str| text.starts_with(|first: char| first.is_ascii_digit());
    match (version(found), version(expected)) {
        (Some(found), None) if expected == ABSENT => format!("{path} already exists (version {found})"),
        (None, Some(expected)) if found == ABSENT => format!("{path} does not exist, but version {expected} was expected"),
        _ if expected == "approved" && is_numbered(found) => format!("{path} is not approved yet: it has {found}"),
        _ if is_numbered(found.trim_start_matches('v')) || is_numbered(expected) => {
            format!("{path} is at {found}, not {expected}")
        }
        _ => format!("{path} is {found}, but must be {expected}"),
    }
}

/// Describes the denied action, to complete "ana may not …".
fn describe_action(capability: &str, subject: &str, environment: &str) -> String {
    let action = match capability {
        "tokens" => "see or change tokens",
        "policies" => "see or change policies",
        "environments" => "create or delete environments",
        "audit" => "read the journal",
        "cluster" => "see or change the cluster",
        "keys" => "see or change keys",
        "identities" => "see or change users, machines and other logins",
        "alerts" => "see or change alerts",
        "governance" => "see or change rules for values and settings of environments",
        "metadata" if !subject.is_empty() => return format!("change the metadata of {subject} in {environment}"),
        "metadata" => return format!("change metadata in {environment}"),
        _ if subject.is_empty() => return format!("{capability} secrets in {environment}"),
        _ => return format!("{capability} {subject} in {environment}"),
    };
    if subject.is_empty() { action.to_owned() } else { format!("{action} ({subject})") }
}

fn format_time(ms: u64) -> String {
    let stamp = i64::try_from(ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    stamp.map_or_else(|| format!("{ms} ms"), |stamp| format!("{stamp:.0}"))
}

/// Rewrites durations such as `86400000 ms` as `1d`.
///
/// The domain cannot format them itself: the reason of [`Rejection::AgainstRule`] is stored as text in replicated events and
/// hashed into the journal, so a new wording or a typed field would change those bytes.
fn humanize_durations(text: &str) -> String {
    let mut words: Vec<String> = text.split(' ').map(str::to_owned).collect();
    for at in 1..words.len() {
        if let ("ms", Ok(ms)) = (words[at].as_str(), words[at - 1].parse::<u64>()) {
            words[at - 1] = proto_time::duration::exact(ms);
            words[at] = String::new();
        }
    }
    words.retain(|word| !word.is_empty());
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::Stamp;
    use node_domain::policy::Capability;

    fn denied(capability: &str, subject: &str, environment: &str) -> Rejection {
        let principal = "ana".to_owned();
        let why = "no rule allows it".to_owned();
        let capability = capability.to_owned();
        let subject = subject.to_owned();
        let environment = environment.to_owned();
        Rejection::Denied { principal, capability, subject, environment, why }
    }

    #[test]
    fn every_denial_reads_as_a_sentence_and_names_the_rule_that_would_help() {
        for (_, word) in Capability::ALL {
            for (subject, environment) in [("", SYSTEM), ("ci/deploy", SYSTEM), ("", "production"), ("db/a", "production")] {
                let rejection = denied(word, subject, environment);
                let said = describe(&rejection);
                assert!(!said.contains("  ") && !said.contains(&format!("may not {word}s ")), "{said}");
                assert!(hint(&rejection).unwrap().contains(&format!(":{word}'")));
            }
        }
        assert_eq!(describe(&denied("tokens", "", SYSTEM)), "ana may not see or change tokens: no rule allows it");
        assert_eq!(describe(&denied("read", "db/a", "production")), "ana may not read db/a in production: no rule allows it");
        assert!(hint(&denied("list", "db/", "production")).unwrap().contains("'production:db/*:list'"));
    }

    #[test]
    fn a_failed_precondition_says_what_is_there() {
        let path = node_domain::ids::SecretPath::parse("db/a").unwrap();
        let said = |found, expected| describe(&Rejection::conflict(&path, found, expected));
        assert_eq!(said(2, 1), "db/a is at v2, not v1");
        assert_eq!(said(1, 0), "db/a already exists (version 1)");
        assert_eq!(said(0, 3), "db/a does not exist, but version 3 was expected");
        assert_eq!(describe_conflict("db/a", "v3 (deleted)", "live"), "db/a is at v3 (deleted), not live");
        assert_eq!(describe_conflict("promotion 7", "applied", "open"), "promotion 7 is applied, but must be open");
    }

    #[test]
    fn a_violation_without_a_path_names_only_the_environment() {
        let principal = "ana".to_owned();
        let environment = "production".to_owned();
        let violation = Rejection::Violation { principal, environment, subject: String::new(), hint: String::new() };
        assert!(describe(&violation).starts_with("ana has no access to production; "));
    }

    #[test]
    fn a_missing_thing_comes_with_the_command_that_lists_its_kind() {
        assert!(hint(&Rejection::not_found("environment", "prod")).unwrap().contains("`holdfast env list`"));
        assert!(hint(&Rejection::not_found("policy", "x")).unwrap().contains("`holdfast policy list`"));
        assert_eq!(hint(&Rejection::not_found("secret", "a")), None);
        assert_eq!(hint(&Rejection::not_found("role for credentials", "a")), None);
    }

    #[test]
    fn times_are_told_as_people_read_them() {
        let ended = Rejection::expired("db/a", 2, Stamp(1_797_608_577_750_000));
        assert_eq!(describe(&ended), "db/a v2 expired at 2026-12-18T15:42:57Z: put a new version");
        assert!(describe(&Rejection::UnwrappedBefore { at_ms: 1_797_608_577_000 }).contains("at 2026-12-18T15:42:57Z:"));
        let why = "a version may be valid for 86400000 ms at most".to_owned();
        let text = |text: &str| text.to_owned();
        let rule = Rejection::AgainstRule { path: text("a"), environment: text("b"), rule: text("c"), why };
        assert!(describe(&rule).ends_with("may be valid for 1d at most"), "{}", describe(&rule));
    }
}
