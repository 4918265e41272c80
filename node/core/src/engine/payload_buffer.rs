//! Copies the small values of a batch into one allocation.
//!
//! A value is buffered for seconds before it is written to sled. Allocated separately, it would share the allocator's pages with
//! the secrets created meanwhile, and leave holes that cannot be returned to the kernel.

use bytes::Bytes;
use node_domain::sealed::Payload;

/// Only parts up to this size are moved: the state has few larger allocations with which they could share pages. The bound also
/// limits how much of the shared buffer one value keeps alive.
const SMALL_BYTES_MAX: usize = 512;

/// Moves the small parts of `payloads` into one shared buffer, without changing their contents.
pub(super) fn share_one_buffer<'a>(payloads: impl Iterator<Item = &'a mut Payload>) {
    let parts = payloads.flat_map(|payload| [&mut payload.wrapped_key, &mut payload.ciphertext]);
    let small: Vec<&mut Bytes> = parts.filter(|part| part.len() <= SMALL_BYTES_MAX).collect();
    let mut joined: Vec<u8> = Vec::with_capacity(small.iter().map(|part| part.len()).sum());
    small.iter().for_each(|part| joined.extend_from_slice(part));
    let mut rest = Bytes::from(joined);
    for part in small {
        *part = rest.split_to(part.len());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_parts_become_neighbours_and_large_ones_are_not_copied() {
        let payload =
            |(byte, bytes): (u8, usize)| Payload { wrapped_key: vec![byte; 3].into(), ciphertext: vec![!byte; bytes].into() };
        let before = [(1, 5), (2, SMALL_BYTES_MAX + 1), (3, 0)].map(payload);
        let mut after = before.clone();
        share_one_buffer(after.iter_mut());
        assert_eq!(after, before);
        assert_eq!(after[0].ciphertext.as_ptr_range().end, after[1].wrapped_key.as_ptr());
        assert_eq!(after[1].ciphertext.as_ptr(), before[1].ciphertext.as_ptr());
    }
}
