//! Every node hashes its own copy of the journal in the background, and signs the Merkle root in each round (request for a
//! checkpoint).
//!
//! Records are hashed in tiles: subtrees of `TILE_RECORDS` records. The tail is the incomplete last tile.

use super::checkpoints::Checkpoints;
use super::records::{Records, offload};
use super::tile_groups::TileGroups;
use node_core::status::Refused;
use node_domain::areas::proofs::{NodeSignature, ProofsSystemCommand, Round, TILE_RECORDS, Tree};
use proto_proof::merkle::{Hash, root};
use proto_proof::{Origin, TreeHead};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The pause between state checks, so that a busy node does not wake this task for each commit.
const PAUSE: Duration = Duration::from_millis(20);
const RETRY: Duration = Duration::from_secs(2);
/// Maximum tiles hashed ahead of a round before the state is checked again.
const FOLLOW_TILES: u64 = 16;

pub(super) async fn sign_rounds(checkpoints: Arc<Checkpoints>) {
    let services = &checkpoints.context.services;
    let mut revision = services.forwarder.published().follow_control();
    let mut tiles = Tiles::default();
    loop {
        tokio::time::sleep(PAUSE).await;
        revision.mark_seen();
        let progress = tiles.advance(&checkpoints).await;
        checkpoints.record_result("signing", progress.as_ref().map(drop).map_err(Refused::to_string));
        match progress {
            Ok(Progress::More) => {}
            Ok(Progress::Idle) => {
                if revision.changed().await.is_err() {
                    return;
                }
            }
            Err(_) => tokio::time::sleep(RETRY).await,
        }
    }
}

enum Progress {
    Idle,
    More,
}

/// The hashes of complete tiles that no checkpoint has yet, by their first record. They are recomputed after a restart.
#[derive(Default)]
struct Tiles(BTreeMap<u64, Hash>);

impl Tiles {
    async fn advance(&mut self, checkpoints: &Checkpoints) -> Result<Progress, Refused> {
        let services = &checkpoints.context.services;
        let view = services.view();
        let state = &view.state;
        let proofs = &view.state.areas().proofs;
        let Some(round) = proofs.round().filter(|round| round.epoch == state.epoch()).cloned() else { return Ok(Progress::Idle) };
        let mut records = Records::new(services);
        if round.awaits(services.node_id) {
            let cluster = *state.cluster();
            let signed = proofs.tree(round.first).cloned();
            // Hashing can take minutes, and a view keeps old state alive.
            drop(view);
            let system_command = self.sign(checkpoints, &mut records, cluster, &round, signed).await?;
            return checkpoints.submit(system_command).await.map(|()| Progress::More);
        }
        let unsigned = proofs.tree(round.first).map_or(round.first, |tree| tree.next_record());
        self.0 = self.0.split_off(&unsigned);
        let is_aligned = |start: &&u64| (**start - unsigned).is_multiple_of(TILE_RECORDS);
        let next = self.0.keys().rev().find(is_aligned).map_or(unsigned, |start| start + TILE_RECORDS);
        let complete = (state.revision().0 + 1).saturating_sub(next) / TILE_RECORDS;
        for tile in 0..complete.min(FOLLOW_TILES) {
            self.hash(&mut records, next + tile * TILE_RECORDS).await?;
        }
        Ok(if complete > FOLLOW_TILES { Progress::More } else { Progress::Idle })
    }

    async fn hash(&mut self, records: &mut Records, start: u64) -> Result<Hash, Refused> {
        if let Some(hash) = self.0.get(&start) {
            return Ok(*hash);
        }
        let leaves = records.hashes(start..start + TILE_RECORDS).await?;
        let hash = offload(move || root(&leaves)).await?;
        metrics::counter!("holdfast_checkpoint_hashed_records_total").increment(TILE_RECORDS);
        self.0.insert(start, hash);
        Ok(hash)
    }

    async fn sign(
        &mut self,
        checkpoints: &Checkpoints,
        records: &mut Records,
        cluster: [u8; 16],
        round: &Round,
        signed: Option<Tree>,
    ) -> Result<ProofsSystemCommand, Refused> {
        let start = |tile: u64| round.first + tile * TILE_RECORDS;
        // If a majority has already signed, the stored checkpoint is from this round. Skip the comparison then: a late node
        // reports its own root even if it differs.
        let previous = signed.as_ref().map(|tree| &tree.checkpoint).filter(|checkpoint| checkpoint.round != round.id);
        if let Some((count, tail)) = previous.and_then(|checkpoint| Some((checkpoint.size % TILE_RECORDS, checkpoint.tail?)))
            && root(&records.hashes(start(round.base)..start(round.base) + count).await?) != tail
        {
            return Err(Refused::data_loss("this node's records differ from the previous checkpoint, so it does not sign"));
        }
        let mut tiles = Vec::new();
        for tile in round.base..round.size / TILE_RECORDS {
            tiles.push(self.hash(records, start(tile)).await?);
        }
        let rest = records.hashes(start(round.size / TILE_RECORDS)..round.first + round.size).await?;
        let tail = (!rest.is_empty()).then(|| root(&rest));
        let added: Vec<Hash> = tiles.iter().copied().chain(tail).collect();
        let groups = checkpoints.groups.clone();
        let base = round.base;
        let root = offload(move || extended_root(&groups, signed.as_ref(), base, &added)).await??;
        let head = TreeHead { origin: Origin { cluster, epoch: round.epoch.into(), first: round.first }, size: round.size, root };
        let signer = &checkpoints.context.checkpoint_signer;
        let node = checkpoints.context.services.node_id;
        let bytes = signer.sign(head.to_string().as_bytes()).to_vec();
        let signature = NodeSignature { node, key: signer.public().0, root, bytes };
        Ok(ProofsSystemCommand::Sign { round: round.id, signature, tiles, tail })
    }
}

/// The root over the first `base` tiles that earlier checkpoints have signed, and the `added` ones.
fn extended_root(groups: &TileGroups, signed: Option<&Tree>, base: u64, added: &[Hash]) -> Result<Hash, Refused> {
    let Some(tree) = signed else { return Ok(root(added)) };
    let stored = tree.tiles.len() as u64;
    if groups.root(tree, 0..stored, tree.checkpoint.tail.as_slice()) != tree.checkpoint.root {
        return Err(Refused::data_loss("the stored tree does not match its checkpoint, so this node does not sign"));
    }
    Ok(groups.root(tree, 0..base.min(stored), added))
}
