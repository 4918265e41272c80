//! The envelope around every stored value.

use proto_record::codec::{CodecError, Kind, VERSION, decode, encode, encoded_bytes};

#[test]
fn a_record_of_one_kind_never_decodes_as_another() {
    let bytes = encode(Kind::Row, &("a", 1u64));
    assert!(matches!(decode::<(String, u64)>(Kind::Event, &bytes), Err(CodecError::Kind { .. })));
    assert_eq!(decode::<(String, u64)>(Kind::Row, &bytes).unwrap(), ("a".into(), 1));
}

#[test]
fn the_computed_size_matches_the_encoding() {
    for value in [("a".to_owned(), 1u64), ("a longer text".repeat(100), u64::MAX)] {
        assert_eq!(encoded_bytes(&value) + 2, encode(Kind::Row, &value).len());
    }
}

#[test]
fn a_newer_version_and_left_over_bytes_are_refused() {
    let mut bytes = encode(Kind::Row, &1u64);
    bytes.push(0);
    assert!(matches!(decode::<u64>(Kind::Row, &bytes), Err(CodecError::Body(_))));
    bytes[1] = VERSION + 1;
    assert!(matches!(decode::<u64>(Kind::Row, &bytes), Err(CodecError::Newer(_))));
}

#[test]
fn a_length_prefix_cannot_allocate_more_than_the_record_can_hold() {
    // A kind, a version, and a text that claims a megabyte.
    let mut short = vec![Kind::Row as u8, VERSION, 252];
    short.extend_from_slice(&(1u32 << 20).to_le_bytes());
    let CodecError::Body(why) = decode::<String>(Kind::Row, &short).unwrap_err() else {
        panic!("expected an error for the truncated body")
    };
    assert!(why.contains("LimitExceeded"), "{why}");
    for len in [0, 0x1000, 0x1001, 0x1_0001, 1 << 20] {
        let text = "x".repeat(len);
        let numbers = vec![u128::from(u8::MAX >> 1); len.min(0x8000)];
        assert_eq!(decode::<String>(Kind::Row, &encode(Kind::Row, &text)).unwrap(), text);
        assert_eq!(decode::<Vec<u128>>(Kind::Row, &encode(Kind::Row, &numbers)).unwrap(), numbers);
    }
}

proptest::proptest! {
    #[test]
    fn no_bytes_make_decode_panic(bytes in proptest::collection::vec(proptest::num::u8::ANY, 0..200)) {
        let _ = decode::<Vec<(String, Vec<u8>, Option<u64>)>>(Kind::Row, &bytes);
    }
}

#[test]
fn a_record_is_the_same_whatever_was_encoded_before_or_around_it() {
    use proto_record::codec::{Kind, decode, encode, with_encoded};
    let short = encode(Kind::Row, &"short");
    for length in [10, 5_000, 1 << 20, 10] {
        let text = "x".repeat(length);
        let record = encode(Kind::Event, &text);
        assert_eq!(decode::<String>(Kind::Event, &record).unwrap(), text);
        assert!(length > 5_000 || record.capacity() == record.len(), "caches count a record by its length");
        with_encoded(Kind::Event, &text, |outer| {
            assert_eq!(encode(Kind::Row, &"short"), short);
            assert_eq!(outer, record);
        });
    }
}
