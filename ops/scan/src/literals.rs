//! Finds every occurrence of more than a thousand short literals in one pass.
//!
//! Two filters narrow down the positions of a block: a hash of three bytes, and then a hash of up to eight. Neither branches on the
//! text, and their lookups do not depend on each other as an automaton's do, so the processor overlaps them.

const SLOT_BITS: u32 = 15;
const SLOTS: usize = 1 << SLOT_BITS;
const HEAD_BITS: u32 = 16;
/// Positions that are filtered at once. An offset within a block is one byte.
const BLOCK: usize = 256;
/// The bytes that are read at one position.
const HEAD: usize = 8;

/// Literals of at least two bytes, each with a value.
pub(crate) struct Literals<T> {
    /// 1 for each slot that has a literal.
    is_used: Box<[u8; SLOTS]>,
    /// For each slot, the bits of a head that its shortest literal does not have.
    spare_bits: Box<[u8; SLOTS]>,
    /// 1 for the hash of each literal's head, without its slot's spare bits.
    is_head: Box<[u8; 1 << HEAD_BITS]>,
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

impl<T: Copy> Literals<T> {
    pub(crate) fn new(literals: Vec<(Vec<u8>, T)>) -> Literals<T> {
        let mut is_used = Box::new([0; SLOTS]);
        let mut spare_bits = Box::new([0; SLOTS]);
        let mut is_head = Box::new([0; 1 << HEAD_BITS]);
        let mut slots = vec![Vec::new(); SLOTS];
        for (index, (literal, _)) in literals.iter().enumerate() {
            let spare = 8 * (HEAD - literal.len().min(HEAD)) as u8;
            let bytes = literal.iter().take(HEAD).rev().fold(0, |word, byte| word << 8 | u64::from(*byte));
            for third in literal.get(2).map_or(0..=u8::MAX, |third| *third..=*third) {
                let slot = slot(u32::from_le_bytes([literal[0], literal[1], third, 0]));
                is_used[slot] = 1;
                spare_bits[slot] = spare.max(spare_bits[slot]);
                if slots[slot].last().is_none_or(|last: &Head| last.index != index) {
                    slots[slot].push(Head { bytes, mask: u64::MAX >> spare, index });
                }
            }
        }
        for (heads, spare) in slots.iter().zip(spare_bits.iter()) {
            heads.iter().for_each(|head| is_head[head_hash(head.bytes, *spare)] = 1);
        }
        Literals { is_used, spare_bits, is_head, slots, literals }
    }

    /// Calls `found` with the position and value of each occurrence, in order.
    pub(crate) fn each(&self, text: &[u8], mut found: impl FnMut(usize, T)) {
        let mut offsets = [0; BLOCK];
        let mut padded = [0; BLOCK + HEAD];
        for start in (0..text.len()).step_by(BLOCK) {
            let rest = &text[start..];
            let block = rest.first_chunk().unwrap_or_else(|| {
                padded[..rest.len()].copy_from_slice(rest);
                &padded
            });
            let count = self.candidates(block, &mut offsets);
            for offset in offsets[..count].iter().map(|offset| usize::from(*offset)).take_while(|offset| *offset < rest.len()) {
                let word = u64::from_le_bytes(bytes_at(block, offset));
                for head in self.slots[slot(word as u32)].iter().filter(|head| word & head.mask == head.bytes) {
                    let (literal, value) = &self.literals[head.index];
                    if literal.len() <= HEAD.min(rest.len() - offset) || rest[offset..].starts_with(literal) {
                        found(start + offset, *value);
                    }
                }
            }
        }
    }

    /// Writes the offsets at which a literal may begin, and returns their number. Each offset is written, and kept only if the
    /// count moves on. The function stays out of line, so that its loops have all registers.
    #[inline(never)]
    fn candidates(&self, block: &[u8; BLOCK + HEAD], offsets: &mut [u8; BLOCK]) -> usize {
        let is_used = &*self.is_used;
        let mut count = 0;
        for group in 0..BLOCK / 8 {
            for offset in 8 * group..8 * group + 8 {
                offsets[count % BLOCK] = offset as u8;
                count += usize::from(is_used[slot(u32::from_le_bytes(bytes_at(block, offset)))]);
            }
        }
        let mut kept = 0;
        for index in 0..count {
            let offset = offsets[index % BLOCK];
            let word = u64::from_le_bytes(bytes_at(block, usize::from(offset)));
            offsets[kept % BLOCK] = offset;
            kept += usize::from(self.is_head[head_hash(word, self.spare_bits[slot(word as u32)])]);
        }
        kept
    }
}

#[inline(always)]
fn bytes_at<const COUNT: usize>(block: &[u8; BLOCK + HEAD], offset: usize) -> [u8; COUNT] {
    *block[offset..].first_chunk().expect("a block has a whole head after its last position")
}

/// Hashes the three low bytes: the multiplier's own low byte is zero, which drops the fourth.
#[inline(always)]
fn slot(word: u32) -> usize {
    (word.wrapping_mul(0x9e37_7900) >> (32 - SLOT_BITS)) as usize
}

#[inline(always)]
fn head_hash(word: u64, spare_bits: u8) -> usize {
    ((word & u64::MAX >> spare_bits).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - HEAD_BITS)) as usize
}
