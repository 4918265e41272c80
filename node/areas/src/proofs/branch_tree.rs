//! The Merkle tree of a checkpoint that an old primary signed after its journal forked from that of the promoted standbys.
//!
//! Its leaves are the live journal up to the fork, followed by the branch: the records that only the old primary had.

use super::records::{Records, offload};
use node_core::archive::{Archive, BranchReader};
use node_core::status::Refused;
use node_domain::State;
use node_domain::areas::proofs::TILE_RECORDS;
use node_domain::recovery::{Branch, Failover};
use proto_proof::TreeHead;
use proto_proof::merkle::{self, Hash, leaf_hash};
use std::ops::Range;

/// Maximum leaves after the shared tiles. Their hashes are held in memory: 32 MiB.
const LEAVES_MAX: u64 = 1 << 20;

pub(super) struct BranchTree {
    pub(super) head: TreeHead,
    /// The number of leaves in the tiles that it shares with the live tree.
    pub(super) shared: u64,
    /// The hash of every tile. The last one may be incomplete.
    tiles: Vec<Hash>,
    /// The leaves after the shared tiles.
    leaves: Vec<Hash>,
}

/// Returns the branch that contains the checkpoint's last record, if any.
pub(super) fn branch_of<'a>(state: &'a State, head: &TreeHead) -> Option<(&'a Failover, &'a Branch)> {
    let failback = state.recovery().failback_from(u32::try_from(head.origin.epoch).ok()?)?;
    let branch =
        failback.branch.as_ref().filter(|branch| branch.after.0 < head.last() && head.last() <= branch.head.revision.0)?;
    (head.origin.first <= branch.after.0 + 1).then_some((&failback.failover, branch))
}

impl BranchTree {
    /// `None` if the checkpoint does not end in a branch. Fails if the records do not lead to its root.
    pub(super) async fn read(
        archive: &Archive,
        records: &mut Records,
        state: &State,
        head: &TreeHead,
    ) -> Result<Option<BranchTree>, Refused> {
        let Some((failover, branch)) = branch_of(state, head) else { return Ok(None) };
        let first = head.origin.first;
        let fork_end = branch.after.0 + 1;
        let live = state.areas().proofs.tree(first).into_iter().flat_map(|tree| tree.tiles.iter().copied());
        let mut tiles: Vec<Hash> = live.take(((fork_end - first) / TILE_RECORDS) as usize).collect();
        let shared = tiles.len() as u64 * TILE_RECORDS;
        let count = head.size - shared;
        if count > LEAVES_MAX {
            return Err(Refused::out_of_range(format!(
                "proofs reach {LEAVES_MAX} records into a branch: use an earlier checkpoint"
            )));
        }
        let mut leaves = records.hashes(first + shared..fork_end).await?;
        let mut reader = BranchReader::new(archive, failover, branch).await?;
        while (leaves.len() as u64) < count
            && let Some(block) = reader.next().await?
        {
            leaves.extend(offload(move || block.leaves.iter().map(|leaf| leaf_hash(leaf)).collect::<Vec<_>>()).await?);
        }
        leaves.truncate(count as usize);
        let head = *head;
        let tree = offload(move || {
            tiles.extend(leaves.chunks(TILE_RECORDS as usize).map(merkle::root));
            (merkle::root(&tiles) == head.root).then_some(BranchTree { head, shared, tiles, leaves })
        });
        let differs =
            || Refused::data_loss("the old primary's branch does not match this signed checkpoint: keep the checkpoint");
        tree.await?.ok_or_else(differs).map(Some)
    }

    /// The hash of a subtree that ends after the shared tiles.
    pub(super) fn subtree(&self, range: &Range<u64>) -> Hash {
        if range.end - range.start < TILE_RECORDS {
            return merkle::root(&self.leaves[(range.start - self.shared) as usize..(range.end - self.shared) as usize]);
        }
        merkle::root(&self.tiles[(range.start / TILE_RECORDS) as usize..range.end.div_ceil(TILE_RECORDS) as usize])
    }
}
