//! Caches a higher level of the Merkle tree, so that checkpoints and proofs do not hash every tile of a long history again.

use node_domain::areas::proofs::Tree;
use parking_lot::Mutex;
use proto_proof::merkle::{Hash, root};
use std::collections::HashMap;
use std::ops::Range;

/// A power of two, so that a group is a subtree. It covers 4 million records.
const GROUP_TILES: u64 = 1_024;

/// The hashes of complete groups, by the first record of their tree and their first tile. Signed tiles never change.
#[derive(Default)]
pub(super) struct TileGroups(Mutex<HashMap<(u64, u64), Hash>>);

impl TileGroups {
    /// The hash of the subtree that consists of these tiles of `tree`, followed by the tiles `more`.
    pub(super) fn root(&self, tree: &Tree, tiles: Range<u64>, more: &[Hash]) -> Hash {
        self.root_of(tree.checkpoint.first, |tile| tree.tiles[tile as usize], tiles, more)
    }

    fn root_of(&self, first: u64, tile: impl Fn(u64) -> Hash, mut tiles: Range<u64>, more: &[Hash]) -> Hash {
        let mut groups = Vec::new();
        while tiles.end - tiles.start >= GROUP_TILES {
            let group = tiles.start..tiles.start + GROUP_TILES;
            let compute = || root(&group.map(&tile).collect::<Vec<_>>());
            groups.push(*self.0.lock().entry((first, tiles.start)).or_insert_with(compute));
            tiles.start += GROUP_TILES;
        }
        let rest: Vec<Hash> = tiles.map(tile).chain(more.iter().copied()).collect();
        groups.extend(rest.chunks(GROUP_TILES as usize).map(root));
        root(&groups)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_proof::merkle::leaf_hash;

    #[test]
    fn groups_give_the_same_root_and_are_hashed_once() {
        let all: Vec<Hash> = (0..4_200_u64).map(|tile| leaf_hash(&tile.to_be_bytes())).collect();
        let groups = TileGroups::default();
        for (start, stored, end) in
            [(0, 0, 1), (8, 12, 12), (0, 1_023, 1_024), (0, 1_030, 4_200), (2_048, 3_072, 3_073), (0, 3_100, 3_101)]
        {
            let found = groups.root_of(1, |tile| all[tile as usize], start as u64..stored as u64, &all[stored..end]);
            assert_eq!(found, root(&all[start..end]), "{start} {stored} {end}");
        }
        assert_eq!(groups.root_of(1, |_| unreachable!(), 0..3_072, &[]), root(&all[..3_072]));
    }
}
