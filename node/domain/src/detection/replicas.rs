//! Treats the replicas of a service as one client, so that a rollout or a larger fleet is not an anomaly.
//!
//! A client is a pair of token and address. If several clients of one principal read a secret, only the busiest client's reads
//! are counted. So all reads of a looping client are counted, and so is each distinct secret, however many tokens share the work.

use super::access::Access;
use super::counter::period;
use super::table::{GENERATION_MAX, key_of};
use std::collections::HashMap;

/// Clients are compared within periods of this length.
const PERIOD_MS: u64 = 10 * 60 * 1000;

/// The reads of each secret in this period: by each client, and by the busiest client of each principal.
#[derive(Default)]
pub(super) struct Replicas {
    period: u32,
    reads: HashMap<u64, u32>,
}

impl Replicas {
    /// Notes a read by the principal with this key.
    pub(super) fn observe(&mut self, principal: u64, access: &Access<'_>) -> Repetition {
        let period = period(access.now, PERIOD_MS);
        if period != self.period || self.reads.len() >= GENERATION_MAX {
            self.period = period;
            self.reads.clear();
        }
        let pair = key_of((principal, access.leaf.secret));
        let own = self.reads.entry(key_of((pair, access.leaf.accessor, access.address()))).or_default();
        *own = own.saturating_add(1);
        let own = *own;
        let busiest = self.reads.entry(pair).or_default();
        if own <= *busiest {
            return Repetition::ByReplica;
        }
        *busiest = own;
        if own == 1 { Repetition::No } else { Repetition::BySameClient }
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.reads.capacity() * 8 / 7 * (size_of::<(u64, u32)>() + 1)
    }
}

/// Whether a record repeats a recent read of its principal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Repetition {
    No,
    BySameClient,
    ByReplica,
}
