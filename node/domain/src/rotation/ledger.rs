//! Tracks which keys in a key-issuing target (such as AWS IAM) belong to a secret. Holdfast revokes only these.
//!
//! A key is owned if the target returned it to Holdfast, if it has a label that only this ledger generates, or if it was the
//! secret's working value when a rotation began (adoption). Being created at about the right time is not proof of ownership.

use super::run::{Account, RunStep};
use serde::{Deserialize, Serialize};

/// A key as its target lists it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ListedKey {
    /// The target's name for it. It is not secret, and never reused.
    pub id: String,
    /// The label that it was created with. `None`: the target does not say.
    pub label: Option<String>,
}

/// The keys of one secret in one target. It outlives its rotations.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct KeyLedger {
    /// The account that the keys belong to.
    pub account: Account,
    /// The connection's address. Key ids are valid only for this address.
    pub address: String,
    /// The random prefix of every label.
    pub tag: String,
    /// Counts the requests for a key.
    pub attempt: u64,
    /// Keys that were issued or adopted, and are not known to be revoked.
    pub owned: Vec<String>,
    /// A version of the secret, and the key that it contains.
    pub current: Option<(u64, String)>,
    /// The keys that existed before the pending request, or that have since been left for manual cleanup.
    pub before: Vec<String>,
    /// The id of the key that was issued for the pending request.
    pub issued: Option<String>,
}

impl KeyLedger {
    /// A ledger that owns nothing.
    #[must_use]
    pub fn new(account: Account, address: String, tag: String) -> KeyLedger {
        KeyLedger { account, address, tag, attempt: 0, owned: Vec::new(), current: None, before: Vec::new(), issued: None }
    }

    /// The label of the key that was requested last.
    #[must_use]
    pub fn label(&self) -> String {
        format!("{}-{}", self.tag, self.attempt)
    }

    /// The key in this version, if the ledger knows it.
    #[must_use]
    pub fn key_of(&self, version: u64) -> Option<&String> {
        self.current.as_ref().filter(|(recorded, _)| *recorded == version).map(|(_, id)| id)
    }

    pub(super) fn matches_label(&self, key: &ListedKey) -> bool {
        key.label.as_ref().and_then(|label| label.strip_prefix(&self.tag)).is_some_and(|rest| rest.starts_with('-'))
    }

    /// The ledger for the next request. `working` is the key that the target recognized in `version`; it is adopted.
    pub(super) fn for_next_request(&self, version: u64, working: Option<&String>, listed: &[ListedKey]) -> KeyLedger {
        let before: Vec<String> = listed.iter().map(|key| key.id.clone()).collect();
        let current = working.or(self.key_of(version));
        let others = self.owned.iter().filter(|id| before.contains(id) && Some(*id) != current);
        KeyLedger {
            attempt: self.attempt + 1,
            owned: others.chain(current).cloned().collect(),
            current: current.map(|id| (version, id.clone())),
            before,
            issued: None,
            ..self.clone()
        }
    }

    /// The ledger after a step; `None` if the step does not concern it.
    #[must_use]
    pub fn after_step(existing: Option<&KeyLedger>, step: &RunStep) -> Option<KeyLedger> {
        let mut ledger = if let RunStep::KeyRequested { ledger } = step { KeyLedger::clone(ledger) } else { existing?.clone() };
        match step {
            RunStep::KeyRequested { .. } => {}
            RunStep::KeyIssued { id, .. } => {
                ledger.owned.push(id.clone());
                ledger.issued = Some(id.clone());
            }
            RunStep::KeyRevoked { id } => {
                ledger.owned.retain(|owned| owned != id);
                ledger.current.take_if(|(_, current)| *current == *id);
            }
            RunStep::KeysLeft { ids } => ledger.before.extend(ids.iter().cloned()),
            _ => return None,
        }
        Some(ledger)
    }

    /// The ledger once readers get the issued key as `version`.
    #[must_use]
    pub fn after_publish(&self, version: u64) -> KeyLedger {
        KeyLedger { current: self.issued.clone().map(|id| (version, id)), before: Vec::new(), issued: None, ..self.clone() }
    }

    pub(crate) fn size_hint(&self) -> usize {
        let ids = self.owned.iter().chain(&self.before).chain(&self.issued).chain(self.current.iter().map(|(_, id)| id));
        let names = self.account.connection.as_str().len() + self.account.user.len() + self.address.len() + self.tag.len();
        ids.map(|id| id.len() + 4).sum::<usize>() + names + 64
    }
}
