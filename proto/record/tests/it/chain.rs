//! The hash chain over leaves.

use proto_record::chain::{genesis, next};

#[test]
fn a_link_depends_on_every_leaf_and_on_their_order() {
    let genesis = genesis(&[7; 16]);
    let ab = next(&next(&genesis, b"a"), b"b");
    let ba = next(&next(&genesis, b"b"), b"a");
    let joined = next(&genesis, b"ab");
    assert_ne!(ab, ba);
    assert_ne!(ab, joined);
}

#[test]
fn the_chain_of_a_known_journal_has_a_fixed_hash() {
    let link = next(&next(&genesis(&[1; 16]), b"first"), b"second");
    let hex: String = link.iter().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(hex, "721327f0f65b5af8b5460d7515491b2bf109dd674dc18e559e1ade95a7db5ab7");
}
