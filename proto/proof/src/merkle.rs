//! The Merkle tree of RFC 6962, section 2.1, with SHA-256.
//!
//! A proof is a list of subtree hashes. [`inclusion_ranges`] and [`consistency_ranges`] say which leaves each of them covers, so the
//! prover can compute them from whatever it stores.

use sha2::{Digest, Sha256};
use std::ops::Range;

/// The hash of a leaf or subtree.
pub type Hash = [u8; 32];

/// The hash of one record.
#[must_use]
pub fn leaf_hash(leaf: &[u8]) -> Hash {
    Sha256::new().chain_update([0]).chain_update(leaf).finalize().into()
}

/// The hash of two adjacent subtrees.
#[must_use]
pub fn node_hash(left: &Hash, right: &Hash) -> Hash {
    Sha256::new().chain_update([1]).chain_update(left).chain_update(right).finalize().into()
}

/// The root over leaf hashes, or over complete subtrees of one size, of which only the last may be smaller.
#[must_use]
pub fn root(hashes: &[Hash]) -> Hash {
    let mut frontier = Frontier::default();
    for hash in hashes {
        frontier.push(*hash);
    }
    frontier.root()
}

/// The right edge of a growing tree: at most 64 hashes, from which its root follows.
#[derive(Clone, Debug, Default)]
pub struct Frontier {
    size: u64,
    /// The complete subtrees, largest first.
    subtrees: Vec<Hash>,
}

impl Frontier {
    /// The tree of the leaves before `index`, from a path that [`is_included`] has accepted: its left siblings are that tree's edge.
    #[must_use]
    pub fn before(index: u64, size: u64, path: &[Hash]) -> Frontier {
        let siblings = inclusion_ranges(index, size).into_iter().zip(path);
        Frontier {
            size: index,
            subtrees: siblings.filter(|(range, _)| range.start < index).map(|(_, hash)| *hash).rev().collect(),
        }
    }

    /// Appends a leaf hash.
    pub fn push(&mut self, mut hash: Hash) {
        for _ in 0..self.size.trailing_ones() {
            hash = node_hash(&self.subtrees.pop().expect("each set bit of the size has a subtree"), &hash);
        }
        self.subtrees.push(hash);
        self.size += 1;
    }

    /// The number of leaves.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.size
    }

    /// The root hash.
    #[must_use]
    pub fn root(&self) -> Hash {
        let root = self.subtrees.iter().rev().copied().reduce(|right, left| node_hash(&left, &right));
        root.unwrap_or_else(|| Sha256::digest([]).into())
    }
}

/// Where the right subtree of at least two leaves begins: after the largest power of two below their number.
fn split(leaves: &Range<u64>) -> u64 {
    leaves.start + (1 << (leaves.end - leaves.start - 1).ilog2())
}

/// The subtrees that prove leaf `index` in a tree of `size` leaves, from its sibling upwards. `index` must be below `size`.
#[must_use]
pub fn inclusion_ranges(index: u64, size: u64) -> Vec<Range<u64>> {
    descend(index, size, |subtree| subtree.end - subtree.start <= 1).1
}

/// The subtrees that prove that a tree of `new` leaves extends one of `old`. `old` must be 1 to `new`.
#[must_use]
pub fn consistency_ranges(old: u64, new: u64) -> Vec<Range<u64>> {
    let (last, mut ranges) = descend(old - 1, new, |subtree| subtree.end == old);
    // A subtree that begins at 0 is the old tree, and the verifier already has its root.
    if last.start > 0 {
        ranges.insert(0, last);
    }
    ranges
}

/// Walks from the root towards a leaf. Returns where it stopped, and the siblings on the way, lowest first.
fn descend(index: u64, size: u64, stop: impl Fn(&Range<u64>) -> bool) -> (Range<u64>, Vec<Range<u64>>) {
    let mut subtree = 0..size;
    let mut siblings = Vec::new();
    while !stop(&subtree) {
        let middle = split(&subtree);
        let left = subtree.start..middle;
        let right = middle..subtree.end;
        let (next, sibling) = if index < middle { (left, right) } else { (right, left) };
        siblings.push(sibling);
        subtree = next;
    }
    siblings.reverse();
    (subtree, siblings)
}

/// Whether `path` leads from the leaf at `index` to the root of a tree of `size` leaves.
#[must_use]
pub fn is_included(leaf: Hash, index: u64, tree: (u64, &Hash), path: &[Hash]) -> bool {
    let (size, root) = tree;
    if index >= size {
        return false;
    }
    let ranges = inclusion_ranges(index, size);
    let step = |hash: Hash, (range, sibling): (&Range<u64>, &Hash)| {
        if range.start > index { node_hash(&hash, sibling) } else { node_hash(sibling, &hash) }
    };
    ranges.len() == path.len() && ranges.iter().zip(path).fold(leaf, step) == *root
}

/// Whether `path` shows that the new tree begins with all leaves of the old one. Each tree is its size and root.
#[must_use]
pub fn is_consistent(old_tree: (u64, &Hash), new_tree: (u64, &Hash), path: &[Hash]) -> bool {
    let (old, old_root) = old_tree;
    let (new, new_root) = new_tree;
    if old == 0 || old > new {
        return false;
    }
    let ranges = consistency_ranges(old, new);
    let mut steps = ranges.iter().zip(path).peekable();
    let start = *steps.next_if(|(range, _)| range.end == old).map_or(old_root, |(_, hash)| hash);
    let (before, after) = steps.fold((start, start), |(before, after), (range, sibling)| {
        if range.start >= old {
            (before, node_hash(&after, sibling))
        } else {
            (node_hash(sibling, &before), node_hash(sibling, &after))
        }
    });
    ranges.len() == path.len() && before == *old_root && after == *new_root
}
