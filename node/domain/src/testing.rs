//! Ways in for the tests of this crate (`tests/it`) and of the engine, and for nobody else: what stands behind a decision, and parts of the state by themselves.

use crate::decide::{self, Answer};
use crate::event::Event;
use crate::head;
use crate::ids::{EnvironmentName, SecretId, Stamp};
use crate::policy::Capability;
use crate::policy::acl::{AclCapability, AclRule};
use crate::policy::vault_settings::{self, Place};
use crate::rejection::Rejection;
use crate::rotation::{Asked, Beginning, Run, RunStep};
use crate::state::acl::{Acl, Matched};
use crate::state::{Receipt, Receipts, State};
use std::collections::BTreeMap;

/// Whether an entry of the log holds these events.
///
/// # Errors
/// When they are too large; the refusal says how large they may be.
pub fn check_size(events: Vec<Event>) -> Result<(), Rejection> {
    decide::check_size((events, Answer::Done)).map(drop)
}

/// What it takes besides to use `capability` on a setting of clients of Vault: one of these rights, over what is called so. Nothing is said of other
/// settings.
#[must_use]
pub fn besides(capability: Capability, environment: &EnvironmentName, path: &str) -> Option<(&'static [Capability], String)> {
    vault_settings::besides(capability, environment, path, |_| None).map(|besides| (besides.any_of, besides.subject))
}

/// The rights that it takes besides to use `capability` on everything below `prefix`.
#[must_use]
pub fn besides_below(capability: Capability, environment: &EnvironmentName, prefix: &str) -> &'static [Capability] {
    vault_settings::besides_below(capability, environment, prefix)
}

/// What gives other rights once somebody uses `capability` on a setting of clients of Vault, as it is printed.
#[must_use]
pub fn giving_by(capability: Capability, environment: &EnvironmentName, path: &str) -> Option<String> {
    vault_settings::giving_by(capability, environment, path).map(|giving| format!("{giving:?}"))
}

/// Whether the folder that is said of a mount is one that a mount with this path can have.
#[must_use]
pub fn has_own_folder(said: &BTreeMap<String, String>, path: &str) -> bool {
    Place::of(said).is_own(path)
}

/// A Vault rule with the name of its policy, and whether that is the built-in `default`.
pub type FoundRule = (String, AclRule, bool);

/// The rule that decides about `path`, the first rule below it that has `operation`, and the rule whose template would get a wildcard.
#[must_use]
pub fn acl_rules_at(acl: &Acl<'_>, path: &str, operation: AclCapability) -> [Option<FoundRule>; 3] {
    let shown = |Matched { policy, pattern, capabilities, constraints, is_built_in }| {
        (policy.to_string(), AclRule { pattern, capabilities, constraints }, is_built_in)
    };
    let rules = &acl.rules;
    [rules.lookup(path, operation.is_listing()), rules.below(path, |has| has.has(operation)), rules.poisoned()]
        .map(|found| found.map(shown))
}

/// How many rules are compared with this path.
#[must_use]
pub fn acl_rules_compared(acl: &Acl<'_>, path: &str) -> usize {
    acl.rules.candidates(path, false).count()
}

/// A rotation that begins.
#[must_use]
pub fn begin(id: u64, secret: SecretId, beginning: Beginning, now: Stamp) -> Run {
    Run::new(id, secret, beginning, now)
}

/// Folds a step of a rotation; whether the rotation is still there after it.
pub fn follow(run: &mut Run, step: &RunStep, now: Stamp) -> bool {
    run.follow(step, now)
}

/// Somebody cannot wait for a rotation.
pub fn hurry(run: &mut Run, asked: Asked, now: Stamp) {
    run.hurry(asked, now);
}

/// Remembers a receipt, and forgets those beyond the bounds.
pub fn remember(receipts: &mut Receipts, receipt: Receipt) {
    receipts.remember(receipt);
}

/// The same receipts, as a head has them.
#[must_use]
pub fn with_places(receipts: Receipts) -> Receipts {
    receipts.with_places()
}

/// The state that a head decides on.
#[must_use]
pub fn state_of(head: &head::Head) -> &State {
    &head.state
}
