//! An incremental digest of the state. An update hashes only the rows that changed.
//!
//! It is the sum, modulo 2^64 in each of four lanes, of the BLAKE3 hashes of all rows, so rows can be added and subtracted in any
//! order. It detects replicas that have diverged through a fault or bug. Unlike the journal's chain, it is not a commitment
//! against an attacker who chooses rows, because sums of hashes can be collided with effort.

use proto_record::codec::{self, Kind};
use serde::{Deserialize, Serialize};
use std::sync::OnceLock;

const CONTEXT: &str = "holdfast/v1/state-row";

type Lanes = [u64; 4];

/// The sum over all rows. Members of different releases compare it, so a row's hash must never change.
///
/// Only the types of [`record`](super) can update it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest {
    lanes: Lanes,
    /// Whether updates are skipped, because the digest will never be read.
    #[serde(skip)]
    is_idle: bool,
}

impl Digest {
    /// A digest that ignores updates, for a state that never reads it.
    #[must_use]
    pub fn disabled() -> Digest {
        Digest { is_idle: true, ..Digest::default() }
    }

    /// Adds a row. Each kind of row has a unique number.
    pub(super) fn add(&mut self, kind: u8, row: &impl Serialize) {
        if !self.is_idle {
            self.lanes.iter_mut().zip(lanes(kind, row)).for_each(|(lane, part)| *lane = lane.wrapping_add(part));
        }
    }

    /// Removes a row that was added. The row is hashed again: with a cached hash, a row that was corrupted in memory would pass
    /// into the digest at its next change, and no check would find it.
    pub(super) fn subtract(&mut self, kind: u8, row: &impl Serialize) {
        if !self.is_idle {
            self.lanes.iter_mut().zip(lanes(kind, row)).for_each(|(lane, part)| *lane = lane.wrapping_sub(part));
        }
    }

    /// The digest, as nodes compare it.
    #[must_use]
    pub fn bytes(self) -> [u8; 32] {
        let mut bytes = [0; 32];
        for (chunk, lane) in bytes.as_chunks_mut().0.iter_mut().zip(self.lanes) {
            *chunk = lane.to_be_bytes();
        }
        bytes
    }
}

/// Computes a new digest from all rows, to check the incrementally maintained one.
#[derive(Debug, Default)]
pub struct DigestBuilder(Digest);

impl DigestBuilder {
    /// Adds a row of this kind.
    pub fn add(&mut self, kind: u8, row: &impl Serialize) {
        self.0.add(kind, row);
    }

    /// The digest of the rows that were added.
    #[must_use]
    pub fn finish(self) -> Digest {
        self.0
    }
}

fn lanes(kind: u8, row: &impl Serialize) -> Lanes {
    // The derived context is the same for every row.
    static BASE: OnceLock<blake3::Hasher> = OnceLock::new();
    let mut hasher = BASE.get_or_init(|| blake3::Hasher::new_derive_key(CONTEXT)).clone();
    let hash = codec::with_encoded(Kind::Row, row, |bytes| hasher.update(&[kind]).update(bytes).finalize());
    let mut lanes = [0; 4];
    for (lane, chunk) in lanes.iter_mut().zip(hash.as_bytes().as_chunks().0) {
        *lane = u64::from_be_bytes(*chunk);
    }
    lanes
}
