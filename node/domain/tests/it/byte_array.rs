//! Hashes and ids are encoded eight bytes at a time, as floats. That must not change a bit.

use node_domain::sealed::SealRef;
use proto_record::codec::{self, Kind};

#[test]
fn a_hash_is_encoded_like_a_plain_array_whatever_float_its_bytes_form() {
    let signalling_nan = 0x7ff0_0000_0000_0001;
    let negative_zero = 1 << 63;
    let subnormal = 1;
    for word in [signalling_nan, negative_zero, subnormal, u64::MAX, 0x0102_0304_0506_0708] {
        let byte = |at: usize| if at < 8 { word.to_le_bytes()[at] } else { at as u8 };
        let value_id: [u8; 16] = std::array::from_fn(byte);
        let digest: [u8; 32] = std::array::from_fn(byte);
        let seal = SealRef { key_version: 1, value_id, digest, size_bytes: 2, structured: true };
        let plain = codec::encode(Kind::Row, &(1_u32, value_id, digest, 2_u32, true));
        assert_eq!(codec::encode(Kind::Row, &seal), plain);
        assert_eq!(codec::decode::<SealRef>(Kind::Row, &plain).unwrap(), seal);
        assert!(codec::decode::<SealRef>(Kind::Row, &plain[..10]).is_err());
    }
}
