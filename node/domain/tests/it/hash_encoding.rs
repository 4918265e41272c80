//! Hashes and ids are stored as their bytes, without a length.

use node_domain::sealed::SealRef;
use proto_record::codec::{self, Kind};

#[test]
fn a_hash_is_stored_byte_for_byte() {
    // bincode would write an integer above 250 with a prefix.
    let value_id: [u8; 16] = std::array::from_fn(|at| 0xf0 + at as u8);
    let digest: [u8; 32] = std::array::from_fn(|at| 0xff - 8 * at as u8);
    let seal = SealRef { key_version: 1, value_id, digest, size_bytes: 2, structured: true };
    let stored = [&[Kind::Row as u8, 1, 1][..], &value_id, &digest, &[2, 1]].concat();
    assert_eq!(codec::encode(Kind::Row, &seal), stored);
    assert_eq!(codec::decode::<SealRef>(Kind::Row, &stored).unwrap(), seal);
    assert!(codec::decode::<SealRef>(Kind::Row, &stored[..10]).is_err());
}
