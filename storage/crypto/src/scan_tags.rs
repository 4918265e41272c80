//! The keyed hashes by which a scanner recognizes stored values without learning them.
//!
//! An index holds the tag of one window of each value. The proof covers the whole value and is in no index, so only a scanner that has
//! seen the value can compute it.

/// The length of a window.
pub const WINDOW_BYTES: usize = 24;

/// The tag of a window, or the proof of a value.
pub type Tag = [u8; 16];

const WINDOW_DOMAIN: u8 = 1;
const PROOF_DOMAIN: u8 = 2;

/// The key of one exported index. The scanner holds it too, so it is no secret: it only prevents precomputation.
#[derive(Clone, Copy)]
pub struct ScanKey(pub [u8; 32]);

impl std::fmt::Debug for ScanKey {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("ScanKey(..)")
    }
}

impl ScanKey {
    /// The first 16 bytes of the keyed BLAKE3 hash of the byte 1 and the window.
    #[must_use]
    pub fn window_tag(&self, window: &[u8; WINDOW_BYTES]) -> Tag {
        let mut input = [WINDOW_DOMAIN; WINDOW_BYTES + 1];
        input[1..].copy_from_slice(window);
        truncate(&blake3::keyed_hash(&self.0, &input))
    }

    /// The first 16 bytes of the keyed BLAKE3 hash of the byte 2 and the value.
    #[must_use]
    pub fn proof(&self, value: &[u8]) -> Tag {
        truncate(&blake3::Hasher::new_keyed(&self.0).update(&[PROOF_DOMAIN]).update(value).finalize())
    }

    /// Whether `proof` is that of `value`, in constant time.
    #[must_use]
    pub fn verifies(&self, value: &[u8], proof: &[u8]) -> bool {
        subtle::ConstantTimeEq::ct_eq(self.proof(value).as_slice(), proof).into()
    }
}

fn truncate(hash: &blake3::Hash) -> Tag {
    let mut tag = Tag::default();
    tag.copy_from_slice(&hash.as_bytes()[..size_of::<Tag>()]);
    tag
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tag_in_an_index_is_no_proof_even_of_a_value_as_long_as_its_window() {
        let key = ScanKey([7; 32]);
        let value = [b'a'; WINDOW_BYTES];
        assert!(key.verifies(&value, &key.proof(&value)));
        assert!(!key.verifies(&value, &key.window_tag(&value)));
        assert!(!key.verifies(&value, &[]));
        assert!(!ScanKey([8; 32]).verifies(&value, &key.proof(&value)));
    }
}
