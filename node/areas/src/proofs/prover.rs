//! Builds Merkle proofs from the tile hashes in the state and the records of one or two tiles. Each proof is verified before it
//! is returned.
//!
//! A tile is a subtree of `TILE_RECORDS` records, and the tail is the incomplete last tile. A branch holds the records of an old
//! primary that the live journal lacks.

use super::branch_tree::{BranchTree, branch_of};
use super::checkpoints::{Checkpoints, key_file};
use super::records::{Records, offload};
use super::tile_groups::TileGroups;
use node_core::archive::Archive;
use node_core::status::Refused;
use node_domain::State;
use node_domain::areas::proofs::{TILE_RECORDS, Tree};
use proto_proof::merkle::{self, Hash};
use proto_proof::{Checkpoint, Consistency, Inclusion, Invalid, KeyFile, TreeHead};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

pub(super) struct Prover<'a> {
    state: &'a State,
    keys: KeyFile,
    records: Records,
    archive: Arc<Archive>,
    groups: Arc<TileGroups>,
    /// The tree of the last checkpoint, if that ends in the branch of an old primary.
    branch: Option<BranchTree>,
    /// Leaf hashes of the tiles that were read, by their first record and length. A request needs at most one for each proof, and one more.
    leaves: BTreeMap<(u64, u64), Vec<Hash>>,
}

impl<'a> Prover<'a> {
    pub(super) fn new(checkpoints: &Checkpoints, state: &'a State) -> Prover<'a> {
        let services = &checkpoints.context.services;
        Prover {
            state,
            keys: key_file(state),
            records: Records::new(services),
            archive: services.archive.clone(),
            groups: checkpoints.groups.clone(),
            branch: None,
            leaves: BTreeMap::new(),
        }
    }

    pub(super) async fn inclusion(&mut self, record: u64, checkpoint: &Checkpoint) -> Result<Inclusion, Refused> {
        let (checkpoint, keys) = self.verify_signers(checkpoint)?;
        let head = checkpoint.head;
        if !head.covers(record) {
            let first = head.origin.first;
            let last = head.last();
            return Err(Refused::out_of_range(format!("the checkpoint covers records {first} to {last}, not record {record}")));
        }
        let index = record - head.origin.first;
        let path = self.path(&head, merkle::inclusion_ranges(index, head.size)).await?;
        let leaf = match branch_of(self.state, &head) {
            Some((_, branch)) if record > branch.after.0 => self.archive.branch_record(branch, record).await?,
            _ => self.records.read_one(record).await?,
        };
        let proof = Inclusion { leaf: leaf.to_vec(), index, path, checkpoint, keys };
        proof.verify(None).map_err(|_| self.mismatch_error(&head))?;
        Ok(proof)
    }

    pub(super) async fn consistency(&mut self, old: &Checkpoint, new: &Checkpoint) -> Result<Consistency, Refused> {
        let (old, old_keys) = self.verify_signers(old)?;
        let (new, new_keys) = self.verify_signers(new)?;
        let before = old.head;
        let after = new.head;
        if before.origin.first != after.origin.first {
            return Err(Refused::failed_precondition(format!(
                "the checkpoints are of different trees, which begin at records {} and {}: a restore lost the records that link them",
                before.origin.first, after.origin.first
            )));
        }
        if before.origin.epoch > after.origin.epoch || (before.origin == after.origin && before.size > after.size) {
            return Err(Refused::invalid_argument("the first checkpoint is newer than the second: swap them"));
        }
        if let Some((_, branch)) = branch_of(self.state, &before).filter(|_| before.origin != after.origin) {
            self.read_branch(&before).await?;
            return Err(Refused::failed_precondition(format!(
                "the checkpoint matches the branch that the old primary wrote after record {}, which a promotion has abandoned: use \
                 an earlier checkpoint, or prove its records with `holdfast audit prove RECORD --checkpoint FILE`",
                branch.after.0
            )));
        }
        if before.size > after.size {
            return Err(self.mismatch_error(&before));
        }
        let path = self.path(&after, merkle::consistency_ranges(before.size, after.size)).await?;
        let proof = Consistency { path, old, new, keys: [old_keys, new_keys].concat() };
        proof.verify(None).map_err(|_| self.mismatch_error(&before))?;
        Ok(proof)
    }

    /// The checkpoint, and the keys of this cluster's nodes that signed it.
    fn verify_signers(&self, checkpoint: &Checkpoint) -> Result<(Checkpoint, Vec<[u8; 32]>), Refused> {
        let signers = self.keys.verify(checkpoint).map_err(|why| self.signature_error(&checkpoint.head, &why))?;
        Ok((checkpoint.clone(), signers.iter().map(|key| key.public).collect()))
    }

    /// Builds the error for a checkpoint that fails signature verification.
    ///
    /// The state learns keys and voters only when they sign. After a restore or promotion it may therefore lack the signers of a
    /// genuine later checkpoint.
    fn signature_error(&self, head: &TreeHead, why: &Invalid) -> Refused {
        let epoch = head.origin.epoch;
        let last = head.last();
        let knows_signers =
            self.state.areas().proofs.voters().any(|voters| u64::from(voters.epoch) == epoch && last <= voters.to);
        match self.state.recovery().timelines().iter().find(|timeline| u64::from(timeline.epoch) > epoch) {
            Some(timeline) if head.origin.cluster == self.keys.cluster && !knows_signers => {
                Refused::failed_precondition(format!(
                    "the checkpoint ends at record {last}, but the cluster was restored to record {} or promoted there, and \
                     cannot confirm who signed later: check it with `holdfast audit verify` and the keys that you saved then, \
                     and use another checkpoint for the proof",
                    timeline.after.0
                ))
            }
            _ => unusable(why),
        }
    }

    pub(super) async fn path(&mut self, head: &TreeHead, ranges: Vec<Range<u64>>) -> Result<Vec<Hash>, Refused> {
        self.read_branch(head).await?;
        let size = self.branch.as_ref().map_or(head.size, |branch| branch.shared);
        let tree = self.state.areas().proofs.tree(head.origin.first).filter(|tree| tree.checkpoint.size >= size);
        let mut path = Vec::new();
        for range in ranges {
            path.push(match (&self.branch, tree) {
                (Some(branch), _) if range.end > size => branch.subtree(&range),
                (_, Some(tree)) => self.subtree(tree, size, range).await?,
                (_, None) => return Err(self.mismatch_error(head)),
            });
        }
        Ok(path)
    }

    async fn read_branch(&mut self, head: &TreeHead) -> Result<(), Refused> {
        if self.branch.as_ref().is_none_or(|known| known.head != *head) {
            self.branch = BranchTree::read(&self.archive, &mut self.records, self.state, head).await?;
        }
        Ok(())
    }

    /// The hash of a subtree of the first `size` leaves. It lies inside one tile, or consists of whole tiles and perhaps the tail.
    async fn subtree(&mut self, tree: &Tree, size: u64, range: Range<u64>) -> Result<Hash, Refused> {
        let whole = range.start / TILE_RECORDS..range.end / TILE_RECORDS;
        if range.end - range.start < TILE_RECORDS {
            return self.inside_tile(tree, size, range).await;
        }
        let mut tail = Vec::new();
        if !range.end.is_multiple_of(TILE_RECORDS) {
            tail.push(self.inside_tile(tree, size, whole.end * TILE_RECORDS..range.end).await?);
        }
        let groups = self.groups.clone();
        let tree = tree.clone();
        offload(move || groups.root(&tree, whole, &tail)).await
    }

    async fn inside_tile(&mut self, tree: &Tree, size: u64, range: Range<u64>) -> Result<Hash, Refused> {
        let newest = &tree.checkpoint;
        let start = range.start / TILE_RECORDS * TILE_RECORDS;
        if let Some(tail) = newest.tail.filter(|_| range == (start..newest.size)) {
            return Ok(tail);
        }
        let first = newest.first + start;
        let count = (size - start).min(TILE_RECORDS);
        if !self.leaves.contains_key(&(first, count)) {
            let hashes = self.records.hashes(first..first + count).await?;
            self.leaves.insert((first, count), hashes);
        }
        Ok(merkle::root(&self.leaves[&(first, count)][(range.start - start) as usize..(range.end - start) as usize]))
    }

    /// The error for a signed checkpoint that does not match this node's journal.
    fn mismatch_error(&self, head: &TreeHead) -> Refused {
        let mut timelines = self.state.recovery().timelines().iter();
        match timelines.find(|timeline| u64::from(timeline.epoch) > head.origin.epoch && timeline.after.0 < head.last()) {
            Some(timeline) if self.state.recovery().failback_into(timeline.epoch).is_some() => {
                Refused::failed_precondition(format!(
                    "the checkpoint ends at record {}, but the standbys were promoted at record {}, and no uploaded branch of the old \
                 primary reaches it: see `holdfast cluster standby branches`",
                    head.last(),
                    timeline.after.0
                ))
            }
            Some(timeline) => Refused::failed_precondition(format!(
                "the checkpoint ends at record {}, but the cluster was restored to record {} and has discarded the records after \
                 that: use an earlier checkpoint",
                head.last(),
                timeline.after.0
            )),
            None => Refused::data_loss(format!(
                "this node's journal does not match the signed checkpoint at record {}: keep that checkpoint, and compare the nodes \
                 with `holdfast audit verify --all-nodes`",
                head.last()
            )),
        }
    }
}

pub(super) fn unusable(why: &Invalid) -> Refused {
    Refused::invalid_argument(format!("the checkpoint cannot be used: {why}"))
}
