//! Which principal has seen which secret: a Bloom filter of a fixed size.
//!
//! It errs only towards "seen before", so it can lower a count of first reads by a few percent, but never raise it.

use super::counter::period;
use crate::areas::protection::BASELINE_MS;
use crate::ids::Stamp;

const WORDS: usize = 1 << 19;
/// Pairs in one generation. With four bits each, about 1 in 70 new pairs is then taken for a known one.
const PAIRS_MAX: usize = 5 * WORDS;
/// The memory of both generations.
pub(super) const BYTES: usize = 2 * WORDS * size_of::<u64>();

/// A pair is forgotten after a whole generation without a use.
pub(super) struct SeenFilter {
    current: Vec<u64>,
    previous: Vec<u64>,
    pairs: usize,
    period: u32,
}

impl Default for SeenFilter {
    fn default() -> SeenFilter {
        SeenFilter { current: vec![0; WORDS], previous: vec![0; WORDS], pairs: 0, period: 0 }
    }
}

impl SeenFilter {
    /// Notes a pair, and returns whether it is new.
    pub(super) fn insert(&mut self, principal: u64, secret: u64, now: Stamp) -> bool {
        let period = period(now, BASELINE_MS);
        if self.pairs >= PAIRS_MAX || (period != self.period && self.pairs > 0) {
            self.previous = std::mem::replace(&mut self.current, vec![0; WORDS]);
            self.pairs = 0;
        }
        self.period = period;
        // All bits of a pair are in one word, so that a lookup misses the cache once.
        let hash = mix(principal ^ mix(secret));
        let word = hash as usize % WORDS;
        let bits = [40, 46, 52, 58].iter().fold(0_u64, |bits, shift| bits | (1 << ((hash >> shift) & 63)));
        if self.current[word] & bits == bits {
            return false;
        }
        self.current[word] |= bits;
        self.pairs += 1;
        self.previous[word] & bits != bits
    }
}

/// The finalizer of SplitMix64.
fn mix(value: u64) -> u64 {
    let value = (value ^ (value >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    value ^ (value >> 31)
}
