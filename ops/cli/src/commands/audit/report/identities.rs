//! Report checks on the access inventory. Each entry passes, fails, does not apply, or makes its check "not covered".

use std::collections::BTreeSet;

use proto_client::v1;

use crate::output::time;

const FAILURES_MAX: usize = 20;
/// Maximum number of identities named in one message.
const NAMED_MAX: usize = 10;

/// The category of an inventory entry.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    /// A person with a password.
    User,
    /// An issuer, or an entity that logs in through one. The server reports which of them are people.
    Provider,
    /// Long-lived access that no person logs in with. The members of a group log in through an issuer.
    Other,
    /// The result of a login, or access that needs an approval or is in another store.
    Derived,
    /// A kind added by a later release.
    Unknown,
}

/// The result of a check for one entry.
enum CheckResult {
    Pass,
    Fail(String),
    Undecided,
    NotApplicable,
}

/// Runs the second-factor and root checks. `gaps` describe what the inventory lacks.
pub(super) fn run_checks(entries: &[v1::AccessEntry], gaps: &[String]) -> Vec<v1::ControlCheck> {
    let unknown: BTreeSet<&str> =
        entries.iter().filter(|entry| classify(entry) == Class::Unknown).map(|entry| entry.kind.as_str()).collect();
    let unknown = unknown.iter().map(|kind| format!("This program cannot judge identities of the kind {kind}: upgrade it."));
    let gaps: Vec<String> = gaps.iter().cloned().chain(unknown).collect();
    vec![
        run_check("second-factors", entries, check_second_factor, "whether these logins use a second factor", gaps.clone()),
        run_check("root-logins", entries, check_root, "what these may do", gaps),
    ]
}

/// Whether it is a row of `users.csv`.
pub(super) fn is_listed(entry: &v1::AccessEntry) -> bool {
    classify(entry) != Class::Derived
}

pub(super) fn build_check(name: &str, examined: usize, mut failures: Vec<String>, gaps: &[String]) -> v1::ControlCheck {
    let failed = failures.len() as u64;
    failures.truncate(FAILURES_MAX);
    v1::ControlCheck {
        name: name.to_owned(),
        examined: examined as u64,
        failed,
        failures,
        not_covered: gaps.join(" "),
        caveat: String::new(),
    }
}

fn classify(entry: &v1::AccessEntry) -> Class {
    match entry.kind() {
        Some(v1::AccessKind::User) => Class::User,
        Some(v1::AccessKind::Issuer | v1::AccessKind::Entity) => Class::Provider,
        Some(
            v1::AccessKind::Machine
            | v1::AccessKind::CertRole
            | v1::AccessKind::Group
            | v1::AccessKind::Pipeline
            | v1::AccessKind::Token,
        ) => Class::Other,
        Some(v1::AccessKind::Session | v1::AccessKind::BreakGlass | v1::AccessKind::Route | v1::AccessKind::Proxy) => {
            Class::Derived
        }
        _ => Class::Unknown,
    }
}

fn run_check(
    name: &str,
    entries: &[v1::AccessEntry],
    evaluate: fn(&v1::AccessEntry) -> CheckResult,
    question: &str,
    mut gaps: Vec<String>,
) -> v1::ControlCheck {
    let mut passed = 0;
    let mut failures = Vec::new();
    let mut undecided = Vec::new();
    // Suspended and paused identities regain access without a new grant, so they are checked too.
    for entry in entries.iter().filter(|identity| identity.blocked() != Some(v1::BlockedReason::Disabled)) {
        match evaluate(entry) {
            CheckResult::Pass => passed += 1,
            CheckResult::Fail(why) => failures.push(why),
            CheckResult::Undecided => undecided.push(label(entry)),
            CheckResult::NotApplicable => {}
        }
    }
    if !undecided.is_empty() {
        let more = undecided.len().saturating_sub(NAMED_MAX);
        undecided.truncate(NAMED_MAX);
        undecided.extend((more > 0).then(|| format!("and {more} more")));
        gaps.push(format!("It is unknown {question}: {}.", undecided.join(", ")));
    }
    build_check(name, passed + failures.len(), failures, &gaps)
}

fn check_second_factor(entry: &v1::AccessEntry) -> CheckResult {
    match (classify(entry), entry.second_factor()) {
        (Class::Other | Class::Derived, _) => CheckResult::NotApplicable,
        (Class::Provider, None) if entry.second_factor.is_empty() && entry.display_name.is_empty() => CheckResult::NotApplicable,
        (Class::User, Some(v1::SecondFactorState::Active | v1::SecondFactorState::Required))
        | (Class::Provider, Some(v1::SecondFactorState::Active)) => CheckResult::Pass,
        (Class::User, Some(v1::SecondFactorState::Missing)) => CheckResult::Fail(format!("{} has no second factor.", entry.name)),
        (Class::Provider, Some(v1::SecondFactorState::Missing)) => {
            CheckResult::Fail(format!("{} last logged in without a second factor.", label(entry)))
        }
        _ => CheckResult::Undecided,
    }
}

fn check_root(entry: &v1::AccessEntry) -> CheckResult {
    if !entry.root {
        return if classify(entry) == Class::Unknown { CheckResult::Undecided } else { CheckResult::Pass };
    }
    let lifetime = match time::utc(entry.expires_at_ms) {
        _ if entry.accessor.is_empty() => String::new(),
        Some(end) => format!(" until {end}"),
        None => ", and never expires".to_owned(),
    };
    CheckResult::Fail(format!("{} has the policy root{lifetime}.", label(entry)))
}

fn label(entry: &v1::AccessEntry) -> String {
    let v1::AccessEntry { kind, name, display_name, accessor, .. } = entry;
    let name = if display_name.is_empty() { name } else { display_name };
    match (accessor.is_empty(), entry.kind() == Some(v1::AccessKind::Entity) && !display_name.is_empty()) {
        (false, _) => format!("{name} ({kind} {accessor})"),
        (true, true) => name.clone(),
        (true, false) => format!("{name} ({kind})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(kind: &str, second_factor: &str) -> v1::AccessEntry {
        v1::AccessEntry { kind: kind.into(), name: "ana".into(), second_factor: second_factor.into(), ..Default::default() }
    }

    /// Those of `second-factors` and `root-logins`.
    fn verdicts(entry: v1::AccessEntry, gaps: &[String]) -> Vec<&'static str> {
        let verdict = |check: &v1::ControlCheck| match (check.failed, check.not_covered.is_empty()) {
            (1.., _) => "exception",
            (0, false) => "not-covered",
            (0, true) => "pass",
        };
        run_checks(&[entry], gaps).iter().map(verdict).collect()
    }

    #[test]
    fn every_kind_of_the_contract_is_classified_and_fails_with_the_policy_root() {
        let contract = include_str!("../../../../../../proto/proto/holdfast/v1/access_inventory.proto");
        let (kinds, _) = contract.split_once("// One of ").unwrap().1.split_once('.').unwrap();
        for kind in kinds.replace(" or ", ", ").split(", ") {
            assert_eq!(verdicts(entry(kind, "active"), &[]), ["pass", "pass"], "{kind}");
            assert_eq!(verdicts(v1::AccessEntry { root: true, ..entry(kind, "active") }, &[])[1], "exception", "{kind}");
        }
    }

    #[test]
    fn a_new_kind_or_an_incomplete_inventory_is_not_covered() {
        assert_eq!(verdicts(entry("passkey", "active"), &[]), ["not-covered"; 2]);
        assert_eq!(verdicts(entry("user", "active"), &["Incomplete.".to_owned()]), ["not-covered"; 2]);
    }

    #[test]
    fn a_second_factor_passes_only_if_it_is_known() {
        for (kind, factor, verdict) in [
            ("user", "required", "pass"),
            ("user", "none", "exception"),
            ("user", "", "not-covered"),
            ("entity", "none", "exception"),
            ("entity", "unknown", "not-covered"),
            ("entity", "", "pass"),
            ("issuer", "unknown", "not-covered"),
            ("issuer", "a later word", "not-covered"),
        ] {
            assert_eq!(verdicts(entry(kind, factor), &[])[0], verdict, "{kind} {factor}");
        }
        let person = v1::AccessEntry { display_name: "ana@example.org (jwt)".into(), ..entry("entity", "") };
        assert_eq!(verdicts(person, &[])[0], "not-covered");
    }

    #[test]
    fn only_a_disabled_identity_is_skipped() {
        let blocked = |why: &str| v1::AccessEntry { blocked: why.into(), root: true, ..entry("user", "none") };
        assert_eq!(verdicts(blocked("disabled"), &[]), ["pass"; 2]);
        assert_eq!(verdicts(blocked("suspended"), &[]), ["exception"; 2]);
    }
}
