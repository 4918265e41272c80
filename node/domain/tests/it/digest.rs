//! All members compare the digest of the state, whatever their release.

use node_domain::record::{Digest, DigestBuilder, ManualRows, Set, Single, Table, variant};
use node_domain::schemas;
use proto_record::codec::{self, Kind};
use serde::Serialize;
use std::sync::Arc;

const SEVENS: ManualRows = ManualRows { kind: 7 };
const EIGHTS: ManualRows = ManualRows { kind: 8 };

schemas! {
    kind = 7;
    Numbers = |number: &u64| number;
    Counts = |name: &char, count: &Arc<u64>| (name, count);
    NestedCounts = |scope: &u8, name: &char, count: &u64| (scope, name, count);
}

#[test]
fn the_hash_of_a_row_is_stable_and_a_disabled_digest_never_changes() {
    let mut digest = Digest::default();
    SEVENS.add(&("a row", 300_u64), &mut digest);
    let mut hasher = blake3::Hasher::new_derive_key("holdfast/v1/state-row");
    hasher.update(&[7]).update(&codec::encode(Kind::Row, &("a row", 300_u64)));
    assert_eq!(digest.bytes(), *hasher.finalize().as_bytes());
    let lanes: Vec<u64> =
        digest.bytes().chunks(8).map(|lane| lane.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte))).collect();
    let [one, two, three, four] = lanes[..] else { panic!("{lanes:?}") };
    assert_eq!(
        codec::encode(Kind::Row, &digest),
        codec::encode(Kind::Row, &[one, two, three, four]),
        "snapshots store the digest as four u64 values"
    );
    EIGHTS.add(&"another", &mut digest);
    EIGHTS.subtract(&"another", &mut digest);
    assert_eq!(digest.bytes(), *hasher.finalize().as_bytes());
    let mut disabled = Digest::disabled();
    SEVENS.add(&"a row", &mut disabled);
    assert_eq!(disabled.bytes(), [0; 32]);
}

#[test]
fn a_table_keeps_the_digest_of_its_current_rows() {
    let mut table = Table::<Counts>::default();
    let mut digest = Digest::default();
    table.put('a', Arc::new(1), &mut digest);
    assert_eq!(table.put('a', Arc::new(2), &mut digest), Some(Arc::new(1)));
    table.add('b', Arc::new(3), &mut digest).unwrap();
    table.change(&'b', &mut digest, |count| *count += 1).unwrap();
    table.set('c', Some(Arc::new(5)), &mut digest);
    assert_eq!(digest, digest_of(&[('a', 2_u64), ('b', 4), ('c', 5)]));

    table.set('c', None, &mut digest);
    assert_eq!(table.remove(&'a', &mut digest), Some(Arc::new(2)));
    assert!(table.add('b', Arc::new(6), &mut digest).is_err());
    assert!(table.change(&'a', &mut digest, |count| *count += 1).is_err());
    assert!(table.remove_existing(&'a', &mut digest).is_err());
    assert_eq!(digest, digest_of(&[('b', 4_u64)]));
}

#[test]
fn a_nested_table_hashes_its_scope_and_leaves_nothing_when_cleared() {
    let mut table = Table::<NestedCounts>::default();
    let mut digest = Digest::default();
    for name in ['a', 'b', 'c'] {
        table.put_in(&9, name, 1, &mut digest);
    }
    table.remove_in(&9, &'b', &mut digest);
    assert_eq!(digest, digest_of(&[(9_u8, 'a', 1_u64), (9, 'c', 1)]));
    table.clear_in(&9, &mut digest);
    assert_eq!((table.len(), digest), (0, Digest::default()));
}

#[test]
fn a_set_hashes_each_member_once() {
    let mut set = Set::<Numbers>::default();
    let mut digest = Digest::default();
    assert_eq!([1, 1, 2, 3, 4].map(|number| set.insert(number, &mut digest)), [true, false, true, true, true]);
    set.remove_where(&mut digest, |number| number % 2 == 0);
    set.set(3, false, &mut digest);
    assert_eq!(set.remove(&3, &mut digest), None);
    assert_eq!(digest, digest_of(&[1_u64]));
}

#[test]
fn a_single_row_replaces_its_predecessor_in_the_digest() {
    let mut single = Single::<Numbers>::default();
    let mut digest = Digest::default();
    single.put(1, &mut digest);
    single.put(2, &mut digest);
    single.change(&mut digest, |number| *number += 1);
    assert_eq!(digest, digest_of(&[3_u64]));
    single.set(None, &mut digest);
    assert_eq!((*single, digest), (None, Digest::default()));
}

#[test]
fn a_borrowed_variant_is_hashed_like_the_variant_itself() {
    assert_eq!(digest_of(&[variant(1, ("a", 300_u64))]), digest_of(&[Err::<(), _>(("a", 300_u64))]));
}

fn digest_of(rows: &[impl Serialize]) -> Digest {
    let mut digest = DigestBuilder::default();
    rows.iter().for_each(|row| digest.add(7, row));
    digest.finish()
}
