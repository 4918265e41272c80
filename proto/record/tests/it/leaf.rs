//! The bytes of a journal record.

use proto_record::leaf::{Leaf, MAGIC, Outcome};

fn example() -> Leaf<'static> {
    Leaf {
        cluster: [3; 16],
        epoch: 1,
        seq: 42,
        stamp_us: 1_790_000_000_000_000,
        operation: 7,
        outcome: Outcome::Denied,
        version: 2,
        secret: 9,
        policies: 4,
        accessor: [6; 12],
        request: [5; 16],
        actor: "ana",
        source: "2/127.0.0.1",
        environment: "production",
        subject: "db/password",
        reason: "no rule allows read",
        detail: b"event",
    }
}

#[test]
fn a_leaf_reads_back_as_it_was_written() {
    let bytes = example().encode();
    assert_eq!(Leaf::decode(&bytes).unwrap(), example());
}

#[test]
fn every_truncation_of_a_leaf_is_refused() {
    let bytes = example().encode();
    for end in 0..bytes.len() {
        assert!(Leaf::decode(&bytes[..end]).is_err(), "cut at {end}");
    }
    let mut longer = bytes;
    longer.push(0);
    assert!(Leaf::decode(&longer).is_err());
}

proptest::proptest! {
    #[test]
    fn no_bytes_make_decode_panic(bytes in proptest::collection::vec(proptest::num::u8::ANY, 0..300)) {
        let mut with_magic = MAGIC.to_vec();
        with_magic.extend(bytes);
        let _ = Leaf::decode(&with_magic);
    }
}
