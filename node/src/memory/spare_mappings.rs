//! Keeps a few freed mappings for reuse, so that the buffers of large batches cost no system calls or page faults.
//!
//! Unlike mimalloc's pages, such a mapping never shares its memory with a block that outlives a bulk load.

use std::ptr::null_mut;
use std::sync::atomic::{AtomicPtr, Ordering};

/// Smaller blocks are in mimalloc's medium pages.
const BYTES_MIN: usize = (80 << 10) + 1;
const BYTES_MAX: usize = 512 << 10;
/// The length of a mapping is a multiple of this.
const STEP_BYTES: usize = 32 << 10;
const LENGTHS: usize = BYTES_MAX / STEP_BYTES;
/// Mappings of one length that are kept.
const SLOTS: usize = 8;

/// Unused, zeroed mappings, by length. An empty slot is null.
pub(super) struct SpareMappings([[AtomicPtr<u8>; SLOTS]; LENGTHS]);

/// The length of the mapping for a block, if blocks of its size are reused.
#[inline(always)]
pub(super) fn reusable_length(bytes: usize) -> Option<usize> {
    match bytes {
        BYTES_MIN..=BYTES_MAX => Some(bytes.next_multiple_of(STEP_BYTES)),
        _ => None,
    }
}

impl SpareMappings {
    pub(super) const fn new() -> SpareMappings {
        SpareMappings([const { [const { AtomicPtr::new(null_mut()) }; SLOTS] }; LENGTHS])
    }

    pub(super) fn take(&self, length: usize) -> Option<*mut u8> {
        self.slots(length).iter().map(|slot| slot.swap(null_mut(), Ordering::Acquire)).find(|block| !block.is_null())
    }

    /// Returns false if there is no slot for it: the caller still owns it then.
    pub(super) fn keep(&self, block: *mut u8, length: usize) -> bool {
        self.slots(length)
            .iter()
            .any(|slot| slot.compare_exchange(null_mut(), block, Ordering::Release, Ordering::Relaxed).is_ok())
    }

    /// Takes all of them, each with its length.
    pub(super) fn drain(&self, mut release: impl FnMut(*mut u8, usize)) {
        for length in (STEP_BYTES..=BYTES_MAX).step_by(STEP_BYTES) {
            (0..SLOTS).map_while(|_| self.take(length)).for_each(|block| release(block, length));
        }
    }

    fn slots(&self, length: usize) -> &[AtomicPtr<u8>] {
        if length <= BYTES_MAX { self.0[length / STEP_BYTES - 1].as_slice() } else { &[] }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mapping_is_handed_out_once_for_its_own_length_and_few_are_kept() {
        let spare = SpareMappings::new();
        let block = std::ptr::without_provenance_mut::<u8>;
        assert!(!spare.keep(block(1), BYTES_MAX + 1));
        assert_eq!((1..=SLOTS + 1).filter(|address| spare.keep(block(*address), BYTES_MAX)).count(), SLOTS);
        assert_eq!(spare.take(BYTES_MAX - STEP_BYTES), None);
        assert_eq!(spare.take(BYTES_MAX), Some(block(1)));
        let mut drained = Vec::new();
        spare.drain(|block, length| drained.push((block.addr(), length)));
        assert_eq!(drained, (2..=SLOTS).map(|address| (address, BYTES_MAX)).collect::<Vec<_>>());
        assert_eq!(spare.take(BYTES_MAX), None);
    }
}
