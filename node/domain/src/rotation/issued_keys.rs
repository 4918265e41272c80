//! The saga where the target issues the new value. The phases and records are those of every rotation; the effects differ.
//!
//! Setting a password can be repeated, but issuing a key cannot. So a key is requested once per record, by the leader that wrote it.
//! Whoever finds an open request without a value waits until nothing can arrive any more, and revokes what it left behind.

use super::ledger::{KeyLedger, ListedKey};
use super::run::{Phase, Run, RunStep};
use super::saga::{Action, Facts, Seen, give_up, is_over};
use crate::ids::Stamp;
use crate::limits;

/// What the state says of a secret whose target issues its values.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct KeyFacts {
    /// Its keys. Before the first request, an empty ledger.
    pub ledger: KeyLedger,
    /// How long after its creation a key may work in one place and not yet in another, in milliseconds.
    pub spread_ms: u64,
}

/// The answer of a target to `list`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Listing {
    /// All keys of the user.
    pub keys: Vec<ListedKey>,
    /// The most keys that the user can have.
    pub limit: Option<usize>,
}

/// The answer of a target to `test`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Tested {
    /// The value is the key with this id, and works.
    Works(String),
    /// It does not work, or there is no value.
    Fails,
}

/// Which value is tested.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum KeyValue {
    /// The one that readers do not have yet.
    New,
    /// The one that readers get.
    Current,
    /// The one that the rotation has replaced.
    Replaced,
}

/// What a leader has seen of the keys since the last record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct KeysSeen {
    /// This leader has just recorded the request, and has not sent it.
    pub may_issue: bool,
    /// The values that were tested.
    pub tested: Vec<(KeyValue, Tested)>,
    /// The keys, if they were listed since the last revocation.
    pub listing: Option<Listing>,
    /// The key that the target said it revoked.
    pub revoked: Option<String>,
}

/// What a leader asks of an issuing target.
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

/// One decision. Its methods return `Err` with what has to be done first.
struct Turn<'a> {
    run: &'a Run,
    facts: &'a Facts,
    ledger: &'a KeyLedger,
    seen: &'a KeysSeen,
    now: Stamp,
}

pub(super) fn next(run: &Run, (facts, keys): (&Facts, &KeyFacts), seen: &Seen, now: Stamp) -> Action {
    let turn = Turn { run, facts, ledger: &keys.ledger, seen: &seen.keys, now };
    if run.phase == Phase::Setting && turn.is_overtaken() {
        return give_up(facts);
    }
    if let Some((why, _)) = &seen.trouble {
        let why = why.clone();
        let is_request = run.phase == Phase::Setting && run.beginning.candidate.is_none();
        return Action::Record(if is_request { RunStep::Refused { why } } else { RunStep::Failed { why } });
    }
    let decided = match run.phase {
        Phase::Setting => turn.verify(keys.spread_ms),
        _ if !seen.is_quiet => Ok(Action::Rest),
        Phase::Waiting if turn.is_overtaken() => Ok(give_up(facts)),
        Phase::Waiting => turn.request(),
        Phase::Undoing => turn.undo(),
        Phase::Grace if is_over(run, facts, now) => Ok(Action::Record(RunStep::Ending)),
        Phase::Grace => Ok(Action::Rest),
        Phase::Ending => turn.end(),
    };
    decided.unwrap_or_else(|first| first)
}

impl<'a> Turn<'a> {
    /// Adopts the current key, makes room if that takes only an owned key, and records the request.
    fn request(&self) -> Result<Action, Action> {
        let listing = self.listing()?;
        let working = self.test(KeyValue::Current)?;
        if let Some(id) = working.filter(|id| !listing.has(id)) {
            return Ok(failed(format!("the current value is the key {id}, which the target does not list for this user")));
        }
        if listing.limit.is_none_or(|limit| listing.keys.len() < limit) {
            let ledger = Box::new(self.ledger.requesting(self.facts.newest, working, &listing.keys));
            return Ok(Action::Record(RunStep::KeyRequested { ledger }));
        }
        // Readers may still depend on an earlier key while the current value does not work.
        let may_revoke = working.is_some() || self.run.is_emergency();
        let spare = self.surplus(listing, working).find(|id| may_revoke && listing.has(id));
        Ok(spare.map_or_else(|| failed(listing.no_room(working)), revoke))
    }

    /// Requests the key, and publishes it once it works.
    fn verify(&self, spread_ms: u64) -> Result<Action, Action> {
        let refused = |why: String| Ok(Action::Record(RunStep::Refused { why }));
        if self.run.beginning.candidate.is_none() {
            if self.seen.may_issue {
                return Ok(Action::Key(KeyAction::Issue));
            }
            return refused("the request for a new key was interrupted before its value was stored".to_owned());
        }
        if !self.run.is_emergency() && self.now < self.run.since.plus_ms(spread_ms) {
            return Ok(Action::Rest);
        }
        match self.test(KeyValue::New)? {
            Some(id) if Some(id) == self.ledger.issued.as_ref() => Ok(Action::Finish),
            Some(id) => refused(format!("the target says that the new value is the key {id}, which is not the one it issued")),
            None if self.is_patient() => Ok(Action::Rest),
            None => refused(format!("the new key does not work after {} seconds", limits::KEY_PROPAGATION_MS_MAX / 1000)),
        }
    }

    /// Revokes what the open request has created.
    fn undo(&self) -> Result<Action, Action> {
        let (listing, ledger) = (self.listing()?, self.ledger);
        // Somebody may have taken the new key from the target and written it.
        let written = if self.is_overtaken() { self.test(KeyValue::Current)? } else { None };
        let new = || listing.keys.iter().filter(move |key| !ledger.before.contains(&key.id) && Some(&key.id) != written);
        let issued = ledger.issued.as_ref().filter(|id| ledger.owned.contains(id) && Some(*id) != written);
        if let Some(id) = issued.or_else(|| new().find(|key| ledger.has_labelled(key)).map(|key| &key.id)) {
            return Ok(revoke(id));
        }
        // Writing another value does not end a leaked key.
        let is_replaced = self.run.is_emergency() && self.is_overtaken();
        if let Some(id) = self.surplus(listing, written).next().filter(|_| is_replaced) {
            return Ok(revoke(id));
        }
        let unproven = new().filter(|key| ledger.issued.is_none() && key.label.is_none());
        let ids: Vec<String> = unproven.map(|key| key.id.clone()).collect();
        Ok(if ids.is_empty() {
            Action::Record(RunStep::Undone)
        } else if self.run.is_given_up || self.run.is_emergency() || self.is_overtaken() {
            Action::Record(RunStep::KeysLeft { ids })
        } else {
            failed(format!(
                "the reply to a request for a key was lost, and Holdfast cannot prove that it created {}. If nobody else did, \
                 delete that key in the target; otherwise cancel this rotation",
                ids.join(", ")
            ))
        })
    }

    /// Revokes every owned key but the current one, and confirms that the replaced value no longer works.
    fn end(&self) -> Result<Action, Action> {
        let listing = self.listing()?;
        let working = self.test(KeyValue::Current)?;
        if let Some(id) = self.surplus(listing, working).next() {
            // An emergency has verified its key before it published it, and does not wait for a second opinion.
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

    /// Owned keys that the current version does not contain. A list may lag, so recorded ones count even if they are not on it.
    fn surplus(&self, listing: &'a Listing, working: Option<&'a String>) -> impl Iterator<Item = &'a String> + use<'a> {
        let ledger = self.ledger;
        let kept = [working, ledger.key_of(self.facts.newest)];
        let labelled = listing.keys.iter().filter(move |key| ledger.has_labelled(key)).map(|key| &key.id);
        ledger.owned.iter().chain(labelled).filter(move |id| !kept.contains(&Some(*id)))
    }

    /// The keys. A revocation is recorded first, once the list confirms it.
    fn listing(&self) -> Result<&'a Listing, Action> {
        let listing = self.seen.listing.as_ref().ok_or(Action::Key(KeyAction::List))?;
        match &self.seen.revoked {
            None => Ok(listing),
            Some(id) if listing.has(id) => {
                Err(self.wait_or_fail(format!("the target still lists the key {id} after revoking it")))
            }
            Some(id) => Err(Action::Record(RunStep::KeyRevoked { id: id.clone() })),
        }
    }

    /// The key that a value is, if it works.
    fn test(&self, value: KeyValue) -> Result<Option<&'a String>, Action> {
        match self.seen.tested.iter().find(|(tested, _)| *tested == value) {
            None => Err(Action::Key(KeyAction::Test(value))),
            Some((_, Tested::Works(id))) => Ok(Some(id)),
            Some((_, Tested::Fails)) => Ok(None),
        }
    }

    /// Whether somebody has written or deleted a value since the rotation began. It is asked only before the new one is published.
    fn is_overtaken(&self) -> bool {
        self.facts.newest != self.run.beginning.from || self.facts.is_deleted
    }

    /// Whether the target may simply not have caught up with its last change.
    fn is_patient(&self) -> bool {
        self.now < self.run.since.plus_ms(limits::KEY_PROPAGATION_MS_MAX)
    }

    fn wait_or_fail(&self, why: String) -> Action {
        if self.is_patient() { Action::Rest } else { failed(why) }
    }
}

impl Listing {
    fn has(&self, id: &str) -> bool {
        self.keys.iter().any(|key| key.id == id)
    }

    fn no_room(&self, working: Option<&String>) -> String {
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

fn failed(why: String) -> Action {
    Action::Record(RunStep::Failed { why })
}
