//! Finds every occurrence of several hundred short literals in one pass.
//!
//! A table, indexed by a hash of three bytes, says which fourth bytes can follow them in a literal. The lookups do not depend on each
//! other as an automaton's do, so the processor overlaps them. With Aho-Corasick, this step was half of a scan's time.

const TABLE_BITS: u32 = 14;
const TABLE_SIZE: usize = 1 << TABLE_BITS;
/// Positions that are tested with one branch.
const BLOCK: usize = 8;

/// `1 << (byte % 32)`. A lookup is cheaper than a shift by a variable count.
static BIT: [u32; 256] = {
    let (mut bits, mut byte) = ([0; 256], 0);
    while byte < 256 {
        bits[byte] = 1 << (byte % 32);
        byte += 1;
    }
    bits
};

/// Literals of at least two bytes, each with a value.
pub(crate) struct Literals<T> {
    /// The bits of the possible fourth bytes.
    fourth_bytes: Box<[u32; TABLE_SIZE]>,
    /// The literals of each slot of the table.
    slots: Vec<Vec<Head>>,
    literals: Vec<(Vec<u8>, T)>,
}

/// The first eight bytes of a literal, which reject most candidates in one comparison.
#[derive(Clone, Copy)]
struct Head {
    bytes: u64,
    mask: u64,
    index: usize,
}

/// The first eight bytes as a number, filled up with zeros.
fn head(bytes: &[u8]) -> u64 {
    let short = || bytes.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte));
    bytes.first_chunk().map_or_else(short, |first| u64::from_le_bytes(*first))
}

impl<T: Copy> Literals<T> {
    pub(crate) fn new(literals: Vec<(Vec<u8>, T)>) -> Literals<T> {
        let (mut fourth_bytes, mut slots) = (Box::new([0; TABLE_SIZE]), vec![Vec::new(); TABLE_SIZE]);
        for (index, (literal, _)) in literals.iter().enumerate() {
            let entry = Head { bytes: head(literal), mask: u64::MAX >> (64 - 8 * literal.len().min(8)), index };
            for third in literal.get(2).map_or(0..=u8::MAX, |third| *third..=*third) {
                let slot = slot(u32::from_le_bytes([literal[0], literal[1], third, 0]));
                fourth_bytes[slot] |= literal.get(3).map_or(u32::MAX, |fourth| BIT[usize::from(*fourth)]);
                if slots[slot].last().is_none_or(|last: &Head| last.index != index) {
                    slots[slot].push(entry);
                }
            }
        }
        Literals { fourth_bytes, slots, literals }
    }

    /// Calls `found` with the position and value of each occurrence, in order. Those in the last three bytes are left out.
    pub(crate) fn each(&self, text: &[u8], mut found: impl FnMut(usize, T)) {
        let mut from = 0;
        while let Some(block) = self.next_block(text, from) {
            from = block + BLOCK;
            for at in block..from.min(text.len() - 3) {
                let word = head(&text[at..]);
                if self.fourth_bytes[slot(word as u32)] & BIT[usize::from(text[at + 3])] == 0 {
                    continue;
                }
                for entry in &self.slots[slot(word as u32)] {
                    if word & entry.mask == entry.bytes && text[at..].starts_with(&self.literals[entry.index].0) {
                        found(at, self.literals[entry.index].1);
                    }
                }
            }
        }
    }

    /// The start of the next block in which a literal may begin. It is kept out of line, so that its loop has all registers.
    #[inline(never)]
    fn next_block(&self, text: &[u8], mut at: usize) -> Option<usize> {
        let table = &*self.fourth_bytes;
        while let Some(bytes) = text.get(at..)?.first_chunk::<{ BLOCK + 3 }>() {
            let mut hits = 0;
            for offset in 0..BLOCK {
                let word = u32::from_le_bytes([bytes[offset], bytes[offset + 1], bytes[offset + 2], bytes[offset + 3]]);
                hits |= table[slot(word)] & BIT[usize::from(bytes[offset + 3])];
            }
            if hits != 0 {
                break;
            }
            at += BLOCK;
        }
        (at + 3 < text.len()).then_some(at)
    }
}

/// Hashes the three low bytes: the multiplier's own low byte is zero, which drops the fourth.
#[inline(always)]
fn slot(word: u32) -> usize {
    (word.wrapping_mul(0x9e37_7900) >> (32 - TABLE_BITS)) as usize
}
