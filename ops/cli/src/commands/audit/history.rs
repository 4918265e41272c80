//! Checks that verified files belong to the same log history.
//!
//! Each file commits to the root hash of some prefixes of the log: a checkpoint to the prefix of its own size, and an inclusion
//! proof also to the prefix that ends at its record. Two roots for one prefix are a contradiction. Proofs and exports also show
//! that one prefix extends another, and checkpoints are linked if some prefix extends them all. Unlinked checkpoints may come
//! from a log and its rewritten copy.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use proto_proof::{
    KeyFile, Proof, TreeHead,
    merkle::{Frontier, Hash, leaf_hash},
};

use super::evidence::{self, VerifiedClaim};

/// Identifies a Merkle tree by its cluster id and first record. A tree can continue across epochs.
pub(super) type Tree = ([u8; 16], u64);
/// A prefix of the log: a tree and the number of the last record included.
pub(super) type Prefix = (Tree, u64);

#[derive(Default)]
pub(crate) struct History {
    /// The root hash of each prefix, with the first file that states it.
    roots: BTreeMap<Prefix, (Hash, PathBuf)>,
    /// For each record with an inclusion proof, the Merkle frontier of all records before it.
    frontiers: BTreeMap<Prefix, Frontier>,
    extensions: BTreeMap<Prefix, BTreeSet<Prefix>>,
    /// The first file that contradicts another, and how.
    pub(super) contradiction: Option<(PathBuf, String)>,
}

pub(super) fn prefix(head: &TreeHead) -> Prefix {
    ((head.origin.cluster, head.origin.first), head.last())
}

impl History {
    /// Adds a checkpoint whose signatures the caller has verified.
    pub(super) fn add_checkpoint(&mut self, file: &Path, head: &TreeHead) {
        self.add_root(file, prefix(head), head.root);
    }

    /// Verifies a proof, adds it, and returns its newest checkpoint.
    pub(super) fn add_proof(
        &mut self,
        file: &Path,
        text: &str,
        keys: Option<&KeyFile>,
    ) -> Result<(TreeHead, VerifiedClaim), String> {
        let proven = evidence::verify_proof(text, keys)?;
        let (shorter, root, head) = match Proof::parse(text).map_err(|why| why.0)? {
            Proof::Consistency(proof) => (prefix(&proof.old.head), proof.old.head.root, proof.new.head),
            Proof::Inclusion(proof) => {
                let head = proof.checkpoint.head;
                let record = (prefix(&head).0, head.origin.first + proof.index);
                let mut tree = Frontier::before(proof.index, head.size, &proof.path);
                self.frontiers.insert(record, tree.clone());
                tree.push(leaf_hash(&proof.leaf));
                (record, tree.root(), head)
            }
        };
        self.add_root(file, shorter, root);
        self.add_checkpoint(file, &head);
        self.add_extension(shorter, prefix(&head));
        Ok((head, proven))
    }

    pub(super) fn add_extension(&mut self, shorter: Prefix, longer: Prefix) {
        self.extensions.entry(shorter).or_default().insert(longer);
    }

    fn add_root(&mut self, file: &Path, prefix: Prefix, root: Hash) {
        let (existing, source) = self.roots.entry(prefix).or_insert_with(|| (root, file.to_owned()));
        if *existing != root && self.contradiction.is_none() {
            let other = source.display();
            let last = prefix.1;
            let why = format!(
                "it contradicts {other}: their records up to {last} differ, so the log was rewritten, rolled back or restored"
            );
            self.contradiction = Some((file.to_owned(), why));
        }
    }

    pub(super) fn trees(&self) -> BTreeSet<Tree> {
        self.roots.keys().map(|(tree, _)| *tree).collect()
    }

    /// The signed root of a prefix, and the file that has it.
    pub(super) fn root(&self, prefix: Prefix) -> Option<&(Hash, PathBuf)> {
        self.roots.get(&prefix)
    }

    /// The tree before a record, if it is known.
    pub(super) fn frontier_before(&self, record: Prefix) -> Option<Frontier> {
        let ((_, first), seq) = record;
        if seq == first { Some(Frontier::default()) } else { self.frontiers.get(&record).cloned() }
    }

    pub(super) fn are_linked(&self, prefixes: impl IntoIterator<Item = Prefix>) -> bool {
        let common = prefixes.into_iter().map(|prefix| self.all_extensions(prefix)).reduce(|left, right| &left & &right);
        common.is_none_or(|common| !common.is_empty())
    }

    /// Returns `prefix` and all prefixes that are proven to extend it.
    fn all_extensions(&self, prefix: Prefix) -> BTreeSet<Prefix> {
        let mut found = BTreeSet::new();
        let mut pending = vec![prefix];
        while let Some(prefix) = pending.pop() {
            if found.insert(prefix) {
                pending.extend(self.extensions.get(&prefix).into_iter().flatten());
            }
        }
        found
    }
}
