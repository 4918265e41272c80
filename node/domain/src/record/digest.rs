//! A digest of the state that follows every change at the cost of the rows that changed.
//!
//! It is the sum, modulo 2^64 in each of four lanes, of the BLAKE3 hashes of all rows: a row is taken out by subtraction and put in
//! by addition, in any order. It finds replicas that have diverged by fault or bug. It is not a commitment against an attacker
//! who chooses rows (sums of hashes can be collided with effort); the journal's chain is.

use proto_record::codec::{self, Kind};
use serde::{Deserialize, Serialize};
use std::sync::OnceLock;

const CONTEXT: &str = "holdfast/v1/state-row";

type Lanes = [u64; 4];

/// The sum over all rows. All members compare it, whatever their release: what a row adds may never change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest {
    lanes: Lanes,
    /// Whether it stays as it is, because nobody will ask for it.
    #[serde(skip)]
    is_idle: bool,
}

/// What a row has added to the digest, if that is known. It saves hashing the row again when the row is removed. All summands are equal, so that
/// two rows with the same content are, too.
#[derive(Clone, Debug, Default)]
pub struct RowHash(Option<Box<Lanes>>);

impl PartialEq for RowHash {
    fn eq(&self, _: &RowHash) -> bool {
        true
    }
}

impl Eq for RowHash {}

impl Digest {
    /// For a state whose digest nobody asks for: its changes hash no rows.
    #[must_use]
    pub fn disabled() -> Digest {
        Digest { is_idle: true, ..Digest::default() }
    }

    /// Adds a row. Each kind of rows has a number of its own.
    pub fn add(&mut self, kind: u8, row: &impl Serialize) {
        self.add_lanes(kind, row);
    }

    /// As [`add`](Digest::add); what was added can be kept with the row.
    pub fn add_cached(&mut self, kind: u8, row: &impl Serialize) -> RowHash {
        RowHash(self.add_lanes(kind, row).map(Box::new))
    }

    fn add_lanes(&mut self, kind: u8, row: &impl Serialize) -> Option<Lanes> {
        if self.is_idle {
            return None;
        }
        let lanes = lanes(kind, row);
        self.lanes.iter_mut().zip(lanes).for_each(|(lane, part)| *lane = lane.wrapping_add(part));
        Some(lanes)
    }

    /// Takes out a row that was added.
    pub fn subtract(&mut self, kind: u8, row: &impl Serialize) {
        self.subtract_cached(kind, row, &RowHash::default());
    }

    /// As [`subtract`](Digest::subtract), for a row with which was kept what it had added.
    pub fn subtract_cached(&mut self, kind: u8, row: &impl Serialize, RowHash(cached): &RowHash) {
        if !self.is_idle {
            let lanes = cached.as_deref().copied().unwrap_or_else(|| lanes(kind, row));
            self.lanes.iter_mut().zip(lanes).for_each(|(lane, part)| *lane = lane.wrapping_sub(part));
        }
    }

    /// The digest, as nodes compare it.
    #[must_use]
    pub fn bytes(self) -> [u8; 32] {
        let mut bytes = [0; 32];
        for (chunk, lane) in bytes.chunks_exact_mut(8).zip(self.lanes) {
            chunk.copy_from_slice(&lane.to_be_bytes());
        }
        bytes
    }
}

fn lanes(kind: u8, row: &impl Serialize) -> Lanes {
    // The derived context is the same for every row.
    static BASE: OnceLock<blake3::Hasher> = OnceLock::new();
    let mut hasher = BASE.get_or_init(|| blake3::Hasher::new_derive_key(CONTEXT)).clone();
    let hash = codec::with_encoded(Kind::Row, row, |bytes| hasher.update(&[kind]).update(bytes).finalize());
    let mut lanes = [0; 4];
    for (lane, chunk) in lanes.iter_mut().zip(hash.as_bytes().chunks_exact(8)) {
        *lane = chunk.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte));
    }
    lanes
}
