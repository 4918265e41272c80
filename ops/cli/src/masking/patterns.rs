//! The byte strings to hide, and the search for them.

use super::{VALUE_BYTES_MIN, encodings};

/// Longer strings are searched for in pieces of this size. That bounds both the work at one position and what a stream holds back.
const PIECE_BYTES_MAX: usize = 64;

/// The filter has 2^20 bits (128 KiB). With a thousand different beginnings, one position in a thousand passes it by chance.
const FILTER_BITS: u32 = 20;

/// Every encoding of some values. Not printable.
pub(crate) struct Patterns {
    sorted: Vec<Box<[u8]>>,
    /// A bit for the hash of each pattern's first four bytes.
    filter: Vec<u64>,
}

impl Patterns {
    /// Values of fewer than [`VALUE_BYTES_MIN`] bytes are left out.
    pub(crate) fn new<V: AsRef<[u8]>>(values: impl IntoIterator<Item = V>) -> Patterns {
        let mut sorted: Vec<Box<[u8]>> = Vec::new();
        for value in values.into_iter().filter(|value| value.as_ref().len() >= VALUE_BYTES_MIN) {
            for form in encodings::all(value.as_ref()).iter().filter(|form| form.len() >= VALUE_BYTES_MIN) {
                sorted.extend(form.chunks_exact(PIECE_BYTES_MAX).map(Box::from));
                sorted.push(form[form.len().saturating_sub(PIECE_BYTES_MAX)..].into());
            }
        }
        sorted.sort_unstable();
        sorted.dedup();
        let mut filter = vec![0; 1 << (FILTER_BITS - 6)];
        for bit in sorted.iter().map(|pattern| hash(pattern)) {
            filter[bit / 64] |= 1 << (bit % 64);
        }
        Patterns { sorted, filter }
    }

    /// How many bytes at the start of `text` certainly begin no pattern, whatever follows `text`.
    pub(super) fn skip(&self, text: &[u8]) -> usize {
        let may_begin = |window: &[u8]| {
            let bit = hash(window);
            self.filter[bit / 64] & (1 << (bit % 64)) != 0
        };
        text.windows(VALUE_BYTES_MIN).position(may_begin).unwrap_or(text.len().saturating_sub(VALUE_BYTES_MIN - 1))
    }

    /// Whether a pattern begins with all of `text` and goes on.
    pub(super) fn may_continue(&self, text: &[u8]) -> bool {
        text.len() < PIECE_BYTES_MAX && self.sorted.get(self.count_up_to(text)).is_some_and(|next| next.starts_with(text))
    }

    /// The length of the longest pattern that `text` begins with.
    pub(super) fn longest_at_start(&self, mut text: &[u8]) -> Option<usize> {
        while text.len() >= VALUE_BYTES_MIN {
            // Every pattern that `text` begins with is also a prefix of the last pattern that sorts before `text`.
            let before = &self.sorted[self.count_up_to(text).checked_sub(1)?];
            let shared = before.iter().zip(text).take_while(|(left, right)| left == right).count();
            if shared == before.len() {
                return Some(shared);
            }
            text = &text[..shared];
        }
        None
    }

    fn count_up_to(&self, text: &[u8]) -> usize {
        self.sorted.partition_point(|pattern| **pattern <= *text)
    }
}

/// Fibonacci hashing of the first four bytes.
fn hash(text: &[u8]) -> usize {
    (u32::from_le_bytes([text[0], text[1], text[2], text[3]]).wrapping_mul(0x9e37_79b1) >> (32 - FILTER_BITS)) as usize
}
