//! Exposes internals of decisions and the state, only for the tests of this crate (`tests/it`) and of the engine.

use crate::decide::{self, CommandReply};
use crate::event::Event;
use crate::head;
use crate::ids::{EnvironmentName, SecretId, Stamp};
use crate::policy::Capability;
use crate::policy::acl::{AclCapability, AclRule};
use crate::policy::vault_settings::{self, MountLocation};
use crate::rejection::Rejection;
use crate::rotation::{RotationCause, Run, RunStart, RunStep};
use crate::state::acl::{Acl, MatchedRule};
use crate::state::{Receipt, Receipts, State};
use std::collections::BTreeMap;

/// Checks that the events fit in one log entry.
///
/// # Errors
/// If they are too large. The error states the limit.
pub fn check_size(events: Vec<Event>) -> Result<(), Rejection> {
    decide::check_size(events, CommandReply::Done).map(drop)
}

/// The extra permission needed to use `capability` on a Vault API setting: any of the returned capabilities on the returned
/// subject. Assumes that no other settings exist.
#[must_use]
pub fn extra_permission(
    capability: Capability,
    environment: &EnvironmentName,
    path: &str,
) -> Option<(&'static [Capability], String)> {
    vault_settings::extra_permission(capability, environment, path, |_| None).map(|extra| (extra.any_of, extra.subject))
}

/// The `reason` of the audit record that has this rejection.
#[must_use]
pub fn audit_text(rejection: &Rejection) -> String {
    rejection.audit_text()
}

/// The extra capabilities needed to use `capability` on everything below `prefix`.
#[must_use]
pub fn extra_permissions_below(capability: Capability, environment: &EnvironmentName, prefix: &str) -> &'static [Capability] {
    vault_settings::extra_capabilities_under(capability, environment, prefix)
}

/// The source of permissions that changes when `capability` is used on a Vault API setting, in debug format.
#[must_use]
pub fn affected_grant(capability: Capability, environment: &EnvironmentName, path: &str) -> Option<String> {
    vault_settings::grant_source(capability, environment, path).map(|source| format!("{source:?}"))
}

/// Whether the folder in a mount's settings is valid for a mount at `path`.
#[must_use]
pub fn has_own_folder(settings: &BTreeMap<String, String>, path: &str) -> bool {
    MountLocation::from_settings(settings).is_valid_for(path)
}

/// A Vault rule with the name of its policy, and whether that is the built-in `default`.
pub type FoundRule = (String, AclRule, bool);

/// The rule that decides about `path`, the first rule below it that has `operation`, and the rule whose template would get a wildcard.
#[must_use]
pub fn acl_rules_at(acl: &Acl<'_>, path: &str, operation: AclCapability) -> [Option<FoundRule>; 3] {
    let to_rule = |MatchedRule { policy, pattern, capabilities, constraints, is_built_in }| {
        (policy.to_string(), AclRule { pattern, capabilities, constraints }, is_built_in)
    };
    let rules = &acl.rules;
    [rules.lookup(path, operation.is_listing()), rules.find_below(path, |has| has.has(operation)), rules.poisoned_rule()]
        .map(|found| found.map(to_rule))
}

/// How many rules are compared with this path.
#[must_use]
pub fn acl_rules_compared(acl: &Acl<'_>, path: &str) -> usize {
    acl.rules.candidates(path, false).count()
}

/// Starts a rotation.
#[must_use]
pub fn start_run(id: u64, secret: SecretId, beginning: RunStart, now: Stamp) -> Run {
    Run::new(id, secret, beginning, now)
}

/// Applies a step to a rotation. Returns `false` if the rotation is over.
pub fn apply_step(run: &mut Run, step: &RunStep, now: Stamp) -> bool {
    run.apply(step, now)
}

/// Makes a rotation retry at once for a manual request.
pub fn expedite(run: &mut Run, cause: RotationCause, now: Stamp) {
    run.expedite(cause, now);
}

/// Adds a receipt, and evicts those beyond the count and age limits.
pub fn remember(receipts: &mut Receipts, receipt: Receipt) {
    receipts.remember(receipt);
}

/// Adds the lookup index that a head has.
#[must_use]
pub fn with_index(receipts: Receipts) -> Receipts {
    receipts.with_index()
}

/// The state that a head decides on.
#[must_use]
pub fn state_of(head: &head::Head) -> &State {
    &head.state
}
