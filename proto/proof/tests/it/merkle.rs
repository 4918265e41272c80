//! The tree against the test values that the Certificate Transparency project publishes with its reference code.

use proto_proof::merkle::{Hash, consistency_ranges, inclusion_ranges, is_consistent, is_included, leaf_hash, root};
use proto_record::hex;
use std::ops::Range;

const LEAVES: [&str; 8] = ["", "00", "10", "2021", "3031", "40414243", "5051525354555657", "606162636465666768696a6b6c6d6e6f"];
const ROOTS: [&str; 9] = [
    "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
    "6e340b9cffb37a989ca544e6bb780a2c78901d3fb33738768511a30617afa01d",
    "fac54203e7cc696cf0dfcb42c92a1d9dbaf70ad9e621f4bd8d98662f00e3c125",
    "aeb6bcfe274b70a14fb067a5e5578264db0fa9b51af5e0ba159158f329e06e77",
    "d37ee418976dd95753c1c73862b9398fa2a2cf9b4ff0fdfe8b30cd95209614b7",
    "4e3bbb1f7b478dcfe71fb631631519a3bca12c9aefca1612bfce4c13a86264d4",
    "76e67dadbcdf1e10e1b74ddc608abd2f98dfb16fbce75277b5232a127f2087ef",
    "ddb89be403809e325750d3d263cd78929c2942b7942a34b77e122c9594a74c8c",
    "5dc9da79a70659a9ad559cb701ded9a2ab9d823aad2f4960cfe370eff4604328",
];
/// The published hashes of subtrees, by the leaves that they cover.
const LEAF_1: &str = "96a296d224f285c67bee93c30f8a309157f0daa35dc5b87e410b78630a09cfc7";
const LEAF_4: &str = "bc1a0643b12e4d2d7c77918f44e0f4f79a838b6cf9ec5b5c283e1f4d88599e6b";
const LEAVES_2_3: &str = "5f083f0a1a33ca076a95279832580db3e0ef4584bdff1f54c8a360f50de3031e";
const LEAVES_4_5: &str = "0ebc5d3437fbe2db158b9f126a1d118e308181031d0a949f8dededebc558ef6a";
const LEAVES_6_7: &str = "ca854ea128ed050b41b35ffc1b87b8eb2bde461e9e3b5596ece6b9d5975a0ae0";
const LEAVES_4_7: &str = "6b47aaf29ee3c2af9af889bc1fb9254dabd31177f16232dd6aab035ca39bf6e4";

fn published() -> Vec<Hash> {
    LEAVES.iter().map(|leaf| leaf_hash(&hex::decode(leaf).unwrap())).collect()
}

pub(crate) fn path(leaves: &[Hash], ranges: Vec<Range<u64>>) -> Vec<Hash> {
    ranges.into_iter().map(|range| root(&leaves[range.start as usize..range.end as usize])).collect()
}

#[test]
fn roots_match_the_values_of_certificate_transparency() {
    for (size, expected) in ROOTS.iter().enumerate() {
        assert_eq!(hex::encode(&root(&published()[..size])), *expected, "{size} leaves");
    }
}

#[test]
fn proofs_match_the_values_of_certificate_transparency() {
    let shown = |ranges| path(&published(), ranges).iter().map(|hash| hex::encode(hash)).collect::<Vec<_>>();
    assert_eq!(shown(inclusion_ranges(0, 8)), [LEAF_1, LEAVES_2_3, LEAVES_4_7]);
    assert_eq!(shown(inclusion_ranges(5, 8)), [LEAF_4, LEAVES_6_7, ROOTS[4]]);
    assert_eq!(shown(inclusion_ranges(2, 3)), [ROOTS[2]]);
    assert_eq!(shown(consistency_ranges(1, 8)), [LEAF_1, LEAVES_2_3, LEAVES_4_7]);
    assert_eq!(shown(consistency_ranges(6, 8)), [LEAVES_4_5, LEAVES_6_7, ROOTS[4]]);
    assert_eq!(shown(consistency_ranges(2, 5)), [LEAVES_2_3, LEAF_4]);
}

/// The path with each hash changed, with each hash left out, and with one more.
fn damaged(path: &[Hash]) -> Vec<Vec<Hash>> {
    let changed = (0..path.len()).map(|at| [&path[..at], &[[9; 32]], &path[at + 1..]].concat());
    let shortened = (0..path.len()).map(|at| [&path[..at], &path[at + 1..]].concat());
    changed.chain(shortened).chain([[path, &[[9; 32]]].concat()]).collect()
}

#[test]
fn every_proof_of_a_small_tree_verifies_and_no_damaged_one_does() {
    let leaves: Vec<Hash> = (0..20u8).map(|leaf| leaf_hash(&[leaf])).collect();
    let root_of = |size: u64| root(&leaves[..size as usize]);
    for (size, index) in (1..=20).flat_map(|size| (0..size).map(move |index| (size, index))) {
        let tree = (size, &root_of(size));
        let old = (index + 1, &root_of(index + 1));
        let leaf = leaves[index as usize];
        let good = path(&leaves, inclusion_ranges(index, size));
        assert!(is_included(leaf, index, tree, &good), "{index} in {size}");
        assert!(!is_included(leaf, index + 1, tree, &good) && !is_included([9; 32], index, tree, &good));
        assert!(damaged(&good).iter().all(|bad| !is_included(leaf, index, tree, bad)));
        let good = path(&leaves, consistency_ranges(index + 1, size));
        assert!(is_consistent(old, tree, &good), "{} to {size}", index + 1);
        assert!(!is_consistent((old.0, &[9; 32]), tree, &good) && !is_consistent(old, (size, &[9; 32]), &good));
        assert!(damaged(&good).iter().all(|bad| !is_consistent(old, tree, bad)));
    }
}

#[test]
fn the_root_over_complete_subtrees_is_the_root_over_their_leaves() {
    let leaves: Vec<Hash> = (0..30u8).map(|leaf| leaf_hash(&[leaf])).collect();
    for size in 1..=leaves.len() {
        assert_eq!(root(&leaves[..size].chunks(4).map(root).collect::<Vec<_>>()), root(&leaves[..size]));
    }
}
