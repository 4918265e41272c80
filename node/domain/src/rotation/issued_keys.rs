//! Rotation of secrets whose target issues the new value, such as AWS IAM access keys. It has the same phases and records as
//! other rotations, but different actions.
//!
//! Setting a password is idempotent, but issuing a key is not. So each recorded request is sent once, by the leader that recorded
//! it. A leader that finds a pending request without a value waits until no request is in flight, then revokes any key that the
//! request created.
//!
//! It cannot finish the request, because most vendors show a key's value only once. The id is recorded before the value, so that
//! a key is still revoked if a value rule or a cancellation keeps its value out.
//!
//! A key is revoked only with proof that Holdfast owns it. Each secret has a `KeyLedger` of the keys that it owns: those that the
//! target returned, those with the ledger's random label, and the working value at the start of a rotation.
//!
//! The phase `setting` begins with a recorded request, `undoing` revokes the new key, and `ending` the old one.
//!
//! # Cost
//!
//! In IAM, a lost reply stops the rotation until a person has looked. A leader change during the request costs one key and a
//! minute.
//!
//! # Rejected alternatives
//!
//! - Own every key that appeared after the request: a person may have created one at the same time. Deleting it is an outage that
//!   cannot be undone.
//! - Ask CloudTrail who created an IAM key: its events arrive minutes later, and it needs more permissions.
//! - Revoke the old key first if the target is full: readers would have no working key.
//! - Take the user from the value, as for passwords: with a placeholder value, a writer could obtain the keys of any user.

use super::ledger::{KeyLedger, ListedKey};
use super::run::{Phase, Run, RunStep};
use super::saga::{Action, SecretFacts, TargetObservations, give_up, is_grace_over};
use crate::ids::Stamp;
use crate::limits;

/// The replicated state of a secret whose target issues its values.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct KeyFacts {
    /// Its keys. Before the first request, an empty ledger.
    pub ledger: KeyLedger,
    /// How long after its creation a key may work in one place and not yet in another, in milliseconds.
    pub propagation_ms: u64,
}

/// A target's response to `list`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct KeyList {
    /// All keys of the user.
    pub keys: Vec<ListedKey>,
    /// The most keys that the user can have.
    pub limit: Option<usize>,
}

/// A target's response to `test`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum KeyTestResult {
    /// The value is the key with this id, and works.
    Works(String),
    /// It does not work, or there is no value.
    Fails,
}

/// Which value is tested.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum KeyValue {
    /// The new value, which is not published yet.
    New,
    /// The value that readers get.
    Current,
    /// The value that the rotation has replaced.
    Replaced,
}

/// What a leader has observed about the keys since the last record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ObservedKeys {
    /// This leader has just recorded the request, and has not sent it.
    pub may_issue: bool,
    /// The values that were tested.
    pub tested: Vec<(KeyValue, KeyTestResult)>,
    /// The keys, if they were listed since the last revocation.
    pub listing: Option<KeyList>,
    /// The key that the target reported as revoked.
    pub revoked: Option<String>,
}

/// A request from the leader to a target that issues keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyAction {
    /// List the keys of the user.
    List,
    /// Find out whether a value works, and which key it is.
    Test(KeyValue),
    /// Request a key with the ledger's label, and record its id and then its value.
    Issue,
    /// Revoke this key.
    Revoke(String),
}

/// Chooses the next action. Its methods return `Err` with a prerequisite action, such as listing the keys.
struct Planner<'a> {
    run: &'a Run,
    facts: &'a SecretFacts,
    ledger: &'a KeyLedger,
    observed: &'a ObservedKeys,
    now: Stamp,
}

pub(super) fn next_action(run: &Run, facts: &SecretFacts, keys: &KeyFacts, observed: &TargetObservations, now: Stamp) -> Action {
    let planner = Planner { run, facts, ledger: &keys.ledger, observed: &observed.keys, now };
    if run.phase == Phase::Setting && planner.is_superseded() {
        return give_up(facts);
    }
    if let Some((why, _)) = &observed.failure {
        let why = why.clone();
        let is_request = run.phase == Phase::Setting && run.beginning.candidate.is_none();
        return Action::Record(if is_request { RunStep::Refused { why } } else { RunStep::Failed { why } });
    }
    let decided = match run.phase {
        Phase::Setting => planner.verify(keys.propagation_ms),
        _ if !observed.is_quiet => Ok(Action::Wait),
        Phase::Waiting if planner.is_superseded() => Ok(give_up(facts)),
        Phase::Waiting => planner.request(),
        Phase::Undoing => planner.undo(),
        Phase::Grace if is_grace_over(run, facts, now) => Ok(Action::Record(RunStep::Ending)),
        Phase::Grace => Ok(Action::Wait),
        Phase::Ending => planner.revoke_old_keys(),
    };
    decided.unwrap_or_else(|prerequisite| prerequisite)
}

impl<'a> Planner<'a> {
    /// Adopts the current key and records the request. At the key limit, first revokes a surplus owned key.
    fn request(&self) -> Result<Action, Action> {
        let listing = self.listing()?;
        let working = self.test(KeyValue::Current)?;
        if let Some(id) = working.filter(|id| !listing.has(id)) {
            return Ok(record_failure(format!(
                "the current value is the key {id}, which the target does not list for this user"
            )));
        }
        if listing.limit.is_none_or(|limit| listing.keys.len() < limit) {
            let ledger = Box::new(self.ledger.for_next_request(self.facts.newest, working, &listing.keys));
            return Ok(Action::Record(RunStep::KeyRequested { ledger }));
        }
        // Readers may still depend on an earlier key while the current value does not work.
        let may_revoke = working.is_some() || self.run.is_emergency();
        let spare = self.surplus(listing, working).find(|id| may_revoke && listing.has(id));
        Ok(spare.map_or_else(|| record_failure(listing.limit_message(working)), revoke))
    }

    /// Requests the key, and publishes it once it works.
    fn verify(&self, propagation_ms: u64) -> Result<Action, Action> {
        let refused = |why: String| Ok(Action::Record(RunStep::Refused { why }));
        if self.run.beginning.candidate.is_none() {
            if self.observed.may_issue {
                return Ok(Action::Key(KeyAction::Issue));
            }
            return refused("the request for a new key was interrupted before its value was stored".to_owned());
        }
        if !self.run.is_emergency() && self.now < self.run.since.plus_ms(propagation_ms) {
            return Ok(Action::Wait);
        }
        match self.test(KeyValue::New)? {
            Some(id) if Some(id) == self.ledger.issued.as_ref() => Ok(Action::Publish),
            Some(id) => refused(format!("the target says that the new value is the key {id}, which is not the one it issued")),
            None if self.is_propagating() => Ok(Action::Wait),
            None => refused(format!("the new key does not work after {} seconds", limits::KEY_PROPAGATION_MS_MAX / 1000)),
        }
    }

    /// Revokes what the open request has created.
    fn undo(&self) -> Result<Action, Action> {
        let listing = self.listing()?;
        let ledger = self.ledger;
        // A user may have copied the new key from the target into the secret.
        let written = if self.is_superseded() { self.test(KeyValue::Current)? } else { None };
        let new = || listing.keys.iter().filter(move |key| !ledger.before.contains(&key.id) && Some(&key.id) != written);
        let issued = ledger.issued.as_ref().filter(|id| ledger.owned.contains(id) && Some(*id) != written);
        if let Some(id) = issued.or_else(|| new().find(|key| ledger.matches_label(key)).map(|key| &key.id)) {
            return Ok(revoke(id));
        }
        // Writing another value does not revoke a leaked key.
        let is_replaced = self.run.is_emergency() && self.is_superseded();
        if let Some(id) = self.surplus(listing, written).next().filter(|_| is_replaced) {
            return Ok(revoke(id));
        }
        let unproven = new().filter(|key| ledger.issued.is_none() && key.label.is_none());
        let ids: Vec<String> = unproven.map(|key| key.id.clone()).collect();
        Ok(if ids.is_empty() {
            Action::Record(RunStep::Undone)
        } else if self.run.is_given_up || self.run.is_emergency() || self.is_superseded() {
            Action::Record(RunStep::KeysLeft { ids })
        } else {
            record_failure(format!(
                "the reply to a request for a key was lost, and Holdfast cannot prove that it created {}. If nobody else did, \
                 delete that key in the target; otherwise cancel this rotation",
                ids.join(", ")
            ))
        })
    }

    /// Revokes every owned key but the current one, and confirms that the replaced value no longer works.
    fn revoke_old_keys(&self) -> Result<Action, Action> {
        let listing = self.listing()?;
        let working = self.test(KeyValue::Current)?;
        if let Some(id) = self.surplus(listing, working).next() {
            // An emergency rotation verified its key before publishing it, so it does not wait for another successful test.
            let is_verified = self.run.is_emergency() && self.ledger.key_of(self.facts.newest).is_some();
            if working.is_some() || is_verified || self.facts.is_urgent || self.facts.is_deleted {
                return Ok(revoke(id));
            }
            return Ok(self.wait_or_fail(format!(
                "the current value does not work, so the key {id} is kept. Write a working value, or rotate in an emergency"
            )));
        }
        Ok(match self.test(KeyValue::Replaced)? {
            Some(id) if Some(id) != working => {
                self.wait_or_fail(format!("the old key {id} still works. Revoke it in the target"))
            }
            _ => Action::Record(RunStep::Ended),
        })
    }

    /// The owned keys other than the current one. The target's list may lag, so keys in the ledger are included even if they are
    /// not listed.
    fn surplus(&self, listing: &'a KeyList, working: Option<&'a String>) -> impl Iterator<Item = &'a String> + use<'a> {
        let ledger = self.ledger;
        let kept = [working, ledger.key_of(self.facts.newest)];
        let labelled = listing.keys.iter().filter(move |key| ledger.matches_label(key)).map(|key| &key.id);
        ledger.owned.iter().chain(labelled).filter(move |id| !kept.contains(&Some(*id)))
    }

    /// Returns the target's key list. `Err` if the list must be fetched first, or a revocation must first be confirmed and
    /// recorded.
    fn listing(&self) -> Result<&'a KeyList, Action> {
        let listing = self.observed.listing.as_ref().ok_or(Action::Key(KeyAction::List))?;
        match &self.observed.revoked {
            None => Ok(listing),
            Some(id) if listing.has(id) => {
                Err(self.wait_or_fail(format!("the target still lists the key {id} after revoking it")))
            }
            Some(id) => Err(Action::Record(RunStep::KeyRevoked { id: id.clone() })),
        }
    }

    /// Returns the key id of a value, if the value works.
    fn test(&self, value: KeyValue) -> Result<Option<&'a String>, Action> {
        match self.observed.tested.iter().find(|(tested, _)| *tested == value) {
            None => Err(Action::Key(KeyAction::Test(value))),
            Some((_, KeyTestResult::Works(id))) => Ok(Some(id)),
            Some((_, KeyTestResult::Fails)) => Ok(None),
        }
    }

    /// Whether a value was written or deleted since the rotation began. Only meaningful before the new value is published.
    fn is_superseded(&self) -> bool {
        self.facts.newest != self.run.beginning.from || self.facts.is_deleted
    }

    /// Whether the target may simply not have caught up with its last change.
    fn is_propagating(&self) -> bool {
        self.now < self.run.since.plus_ms(limits::KEY_PROPAGATION_MS_MAX)
    }

    fn wait_or_fail(&self, why: String) -> Action {
        if self.is_propagating() { Action::Wait } else { record_failure(why) }
    }
}

impl KeyList {
    fn has(&self, id: &str) -> bool {
        self.keys.iter().any(|key| key.id == id)
    }

    fn limit_message(&self, working: Option<&String>) -> String {
        let others: Vec<&str> = self.keys.iter().filter(|key| Some(&key.id) != working).map(|key| key.id.as_str()).collect();
        format!(
            "the target allows {} keys for this user, so there is no room for a new one. Delete an unused key there: {}",
            self.limit.unwrap_or_default(),
            others.join(", ")
        )
    }
}

fn revoke(id: impl AsRef<str>) -> Action {
    Action::Key(KeyAction::Revoke(id.as_ref().to_owned()))
}

fn record_failure(why: String) -> Action {
    Action::Record(RunStep::Failed { why })
}
