//! The timeline of an access query: its result entries, each with the period during which it applied.
//!
//! Entries come from parts of the state that are evaluated separately: one token, all logins, or all routes and proxies. Equal
//! entries with overlapping periods are merged.

use super::query::{InventoryPart, Query};
use node_domain::State;
use node_domain::ids::Stamp;
use prost::Message;
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Bounds the memory of one result, in which an entry may have thousands of rules.
const BYTES_MAX: usize = 64 << 20;

/// An entry in its wire format, which is compact and can be compared.
type Encoded = Arc<[u8]>;

#[derive(Default)]
pub(super) struct Timeline {
    spans: Vec<Span>,
    /// For each entry that currently applies, its index in `spans` and its reference count.
    open: BTreeMap<Encoded, (usize, usize)>,
    /// The parts that have entries, each with its indexes in `spans` and its expiry.
    parts: BTreeMap<InventoryPart, (Vec<usize>, Option<Stamp>)>,
    expiries: BTreeSet<(Stamp, InventoryPart)>,
    bytes: usize,
    /// The time at which a count or size limit first caused an entry to be dropped.
    pub(super) truncated_at: Option<Stamp>,
}

struct Span {
    /// The sort key: the index of the entry's kind in `AccessKind::ALL`, and the entry's name.
    order: (Option<usize>, String),
    entry: Encoded,
    from: Stamp,
    to: Option<Stamp>,
}

impl Timeline {
    /// Every part that has entries, or may have some in `state`.
    pub(super) fn all_parts(&self, state: &State) -> BTreeSet<InventoryPart> {
        let tokens = state.tokens().map(|token| InventoryPart::Token(token.accessor));
        tokens.chain([InventoryPart::Logins, InventoryPart::Routes]).chain(self.parts.keys().copied()).collect()
    }

    pub(super) fn next_expiry(&self) -> Option<(Stamp, InventoryPart)> {
        self.expiries.first().copied()
    }

    /// Evaluates these parts again, at the time of `state`.
    pub(super) fn update(&mut self, query: &Query, state: &State, parts: BTreeSet<InventoryPart>) {
        let mut released = Vec::new();
        for part in parts {
            if let Some((indexes, expires)) = self.parts.remove(&part) {
                released.extend(indexes);
                if let Some(end) = expires {
                    self.expiries.remove(&(end, part));
                }
            }
            let mut indexes = Vec::new();
            query.visit(state, part, |entry| indexes.extend(self.acquire(entry, state.stamp(), query.limit)));
            if !indexes.is_empty() {
                let expires = if let InventoryPart::Token(accessor) = part {
                    state.token_by_accessor(&accessor).and_then(|token| token.expires)
                } else {
                    None
                };
                self.expiries.extend(expires.map(|end| (end, part)));
                self.parts.insert(part, (indexes, expires));
            }
        }
        // Release the old entries only after acquiring the new ones, so that an unchanged entry keeps one continuous span.
        released.into_iter().for_each(|index| self.release(index, state.stamp()));
    }

    /// Returns the entries, sorted by kind, name and start time.
    ///
    /// With `period_end`, each entry gets `from_ms` and `to_ms`, and spans that are still open close at `period_end`. Without it,
    /// both fields are 0.
    pub(super) fn finish(mut self, period_end: Option<Stamp>) -> impl ExactSizeIterator<Item = v1::AccessEntry> + Send {
        self.spans.sort_by(|left, right| left.order.cmp(&right.order));
        self.spans.into_iter().map(move |span| {
            let entry = v1::AccessEntry::decode(&*span.entry).expect("the entry was encoded here");
            let (from_ms, to_ms) = period_end.map_or((0, 0), |end| (span.from.as_ms(), span.to.unwrap_or(end).as_ms()));
            v1::AccessEntry { from_ms, to_ms, ..entry }
        })
    }

    fn acquire(&mut self, entry: v1::AccessEntry, now: Stamp, limit: usize) -> Option<usize> {
        let encoded = Encoded::from(entry.encode_to_vec());
        if let Some((index, references)) = self.open.get_mut(&encoded) {
            *references += 1;
            return Some(*index);
        }
        let index = self.spans.len();
        if index >= limit || self.bytes + encoded.len() > BYTES_MAX {
            self.truncated_at.get_or_insert(now);
            return None;
        }
        self.bytes += encoded.len();
        self.open.insert(encoded.clone(), (index, 1));
        let kind = v1::AccessKind::ALL.iter().position(|kind| Some(*kind) == entry.kind());
        self.spans.push(Span { order: (kind, entry.name), entry: encoded, from: now, to: None });
        Some(index)
    }

    fn release(&mut self, index: usize, now: Stamp) {
        let span = &mut self.spans[index];
        let (_, references) = self.open.get_mut(&span.entry).expect("an entry is open while a part has it");
        *references -= 1;
        if *references == 0 {
            self.open.remove(&span.entry);
            span.to = Some(now);
        }
    }
}
