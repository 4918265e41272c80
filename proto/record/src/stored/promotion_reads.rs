//! Recognizes the `secret.read` records of promotions whose actor learned no value.
//!
//! Up to release 0.5.0, planning a promotion was recorded as a read of its existing targets, and applying it as a read of its
//! sources. Records never change, so lists of readers leave these out. The server and the verifier of such a list share this rule.

use crate::codec::{self, Kind};
use crate::leaf::{Leaf, Outcome};
use serde::Deserialize;
use std::collections::BTreeSet;

/// The operation number of `secret.read`.
const READ: u16 = 12;
/// The operation number of `promotion.plan`.
const PLAN: u16 = 180;
/// The operation number of `promotion.apply`.
const APPLY: u16 = 184;
/// The stored number of the kind of difference `changed`.
const CHANGED: u32 = 1;

/// Finds such reads in records that it gets in order. Records of other requests may be left out.
#[derive(Debug, Default)]
pub struct PromotionReads {
    /// The current request: its id, and the stamp minus the record number, which is constant within a request.
    request: ([u8; 16], u64),
    /// The targets of its plan whose diff confirms nothing.
    targets: BTreeSet<String>,
    /// Its latest read.
    last_read: Option<u64>,
}

impl PromotionReads {
    /// Takes the next record. Returns the number of a read that revealed no value: this record, or the one before it.
    pub fn push(&mut self, leaf: &Leaf<'_>) -> Option<u64> {
        let request = (leaf.request, leaf.stamp_us.wrapping_sub(leaf.seq));
        if request != self.request {
            *self = PromotionReads { request, ..PromotionReads::default() };
        }
        match (leaf.outcome, leaf.operation) {
            (Outcome::Done, PLAN) => {
                self.targets.extend(unconfirmed_targets(leaf.detail));
                None
            }
            (Outcome::Done, READ) => {
                self.last_read = Some(leaf.seq);
                self.targets.contains(leaf.subject).then_some(leaf.seq)
            }
            (Outcome::Done, APPLY) if leaf.secret > 0 => self.last_read.filter(|read| read + 1 == leaf.seq),
            _ => None,
        }
    }
}

/// The stored event of a new plan.
#[derive(Deserialize)]
struct PlannedEvent {
    _variants: (u32, u32),
    _id: u64,
    _environments: (String, String),
    items: Vec<PlannedItem>,
    _requested_by: String,
    _created: u64,
    _approved_by: Vec<String>,
    _state: u32,
}

#[derive(Deserialize)]
struct PlannedItem {
    _source: (String, u64),
    target: String,
    _target_version: u64,
    kind: u32,
    _sizes: (u32, u32),
    /// The names of the added, removed and changed fields.
    fields: [Vec<String>; 3],
}

/// The targets that the plan shows only as changed. An equal value confirms a guess, and so does a list of fields that omits one.
fn unconfirmed_targets(detail: &[u8]) -> impl Iterator<Item = String> {
    let items = codec::decode::<PlannedEvent>(Kind::Event, detail).map(|event| event.items).unwrap_or_default();
    items.into_iter().filter(|item| item.kind == CHANGED && item.fields.iter().all(Vec::is_empty)).map(|item| item.target)
}
