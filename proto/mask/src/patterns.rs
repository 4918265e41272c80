//! The byte strings to hide, and the search for them.

use super::encodings::{self, VALUE_BYTES_MIN};

/// Longer strings are searched for in pieces of this size. That bounds both the work at one position and what a stream holds back.
const PIECE_BYTES_MAX: usize = 64;

/// With this many bits for each pattern, one position in a thousand passes a filter by chance.
const FILTER_BITS_PER_PATTERN: usize = 1024;
/// A filter has 2^16 to 2^20 bits (8 to 128 KiB). A node builds the patterns of one key for every call, so those must be small.
const FILTER_BITS_MIN: usize = 1 << 16;
const FILTER_BITS_MAX: usize = 1 << 20;

/// Bytes that the second filter looks at.
const LONG_BYTES: usize = 8;

/// All encodings of a set of values. Not `Debug`, because they are secret.
pub struct Patterns {
    sorted: Vec<Box<[u8]>>,
    /// The first four bytes of every pattern.
    short_prefixes: Filter,
    /// The first eight bytes of every pattern, or four of a shorter one. Few positions pass both filters, and only those are searched for.
    long_prefixes: Filter,
}

/// A Bloom filter with one hash function. Its length is a power of two.
struct Filter(Box<[u64]>);

impl Patterns {
    /// Values of fewer than [`VALUE_BYTES_MIN`] bytes are left out.
    pub fn new<V: AsRef<[u8]>>(values: impl IntoIterator<Item = V>) -> Patterns {
        let mut sorted: Vec<Box<[u8]>> = Vec::new();
        for value in values.into_iter().filter(|value| value.as_ref().len() >= VALUE_BYTES_MIN) {
            for form in encodings::all(value.as_ref()).iter().filter(|form| form.len() >= VALUE_BYTES_MIN) {
                sorted.extend(form.as_chunks::<PIECE_BYTES_MAX>().0.iter().map(|piece| piece.as_slice().into()));
                sorted.push(form[form.len().saturating_sub(PIECE_BYTES_MAX)..].into());
            }
        }
        sorted.sort_unstable();
        sorted.dedup();
        let short_prefixes = Filter::new(sorted.iter().map(|pattern| short_key(pattern)));
        let long_prefixes = Filter::new(sorted.iter().map(|pattern| long_key(pattern).unwrap_or_else(|| short_key(pattern))));
        Patterns { sorted, short_prefixes, long_prefixes }
    }

    /// How many bytes at the start of `text` certainly begin no pattern, whatever follows `text`.
    pub(super) fn skip(&self, text: &[u8]) -> usize {
        let mut at = 0;
        while let Some(skipped) =
            text[at..].windows(VALUE_BYTES_MIN).position(|window| self.short_prefixes.has(short_key(window)))
        {
            at += skipped;
            let rest = &text[at..];
            let filter = &self.long_prefixes;
            if filter.has(short_key(rest)) || long_key(rest).is_none_or(|key| filter.has(key)) {
                return at;
            }
            at += 1;
        }
        text.len().saturating_sub(VALUE_BYTES_MIN - 1)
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

impl Filter {
    fn new(keys: impl ExactSizeIterator<Item = u64>) -> Filter {
        let bits = keys.len().saturating_mul(FILTER_BITS_PER_PATTERN).clamp(FILTER_BITS_MIN, FILTER_BITS_MAX).next_power_of_two();
        let mut filter = Filter(vec![0; bits / 64].into());
        for bit in keys.map(hash) {
            let word = filter.word_of(bit);
            filter.0[word] |= 1 << (bit % 64);
        }
        filter
    }

    fn has(&self, key: u64) -> bool {
        let bit = hash(key);
        self.0[self.word_of(bit)] & (1 << (bit % 64)) != 0
    }

    fn word_of(&self, bit: usize) -> usize {
        (bit / 64) & (self.0.len() - 1)
    }
}

fn short_key(text: &[u8]) -> u64 {
    u32::from_le_bytes([text[0], text[1], text[2], text[3]]).into()
}

fn long_key(text: &[u8]) -> Option<u64> {
    text.first_chunk::<LONG_BYTES>().map(|bytes| u64::from_le_bytes(*bytes))
}

/// Fibonacci hashing.
fn hash(key: u64) -> usize {
    (key.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - FILTER_BITS_MAX.ilog2())) as usize
}
