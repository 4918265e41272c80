//! Keeping up with the seal of the cluster: a node says that it was unsealed, and takes a newer seal file from whoever has one.
//!
//! A node that was away while the seal changed, or that joined with an older copy, comes by the newer file here; so does whoever was left
//! when a leader died in the middle of a change.

use super::KeyTaskContext;
use node_core::seal::rotation::submit;
use node_core::seal::without_quorum;
use node_domain::keys::KeysSystemCommand;
use std::time::Duration;

/// How often others are asked what they have.
const PERIOD: Duration = Duration::from_secs(5);
/// How long to wait before the journal is told again.
const RETRY: Duration = Duration::from_millis(200);

pub(super) async fn run(ctx: KeyTaskContext) {
    record_unsealed(&ctx).await;
    loop {
        sync_seal_file(&ctx).await;
        tokio::time::sleep(PERIOD).await;
    }
}

async fn record_unsealed(ctx: &KeyTaskContext) {
    let kind = ctx.rotation.keys.seal_store.metadata().kind;
    loop {
        // Before its founding a cluster has nothing to say it to.
        if ctx.engine.view().state.is_initialized() && record_past_seals(ctx).await {
            let command = KeysSystemCommand::NodeUnsealed { node: ctx.engine.node_id, kind: kind.clone() };
            match submit(&ctx.engine, "unseal", command).await {
                Ok(_) => return,
                Err(status) => tracing::debug!(%status, "the unsealing of this node has not been recorded in the journal yet"),
            }
        }
        tokio::time::sleep(RETRY).await;
    }
}

/// Whether the journal knows of every time that this node was sealed.
async fn record_past_seals(ctx: &KeyTaskContext) -> bool {
    let recorded = without_quorum::record_pending(&ctx.engine, &ctx.data).await;
    recorded.inspect_err(|why| tracing::warn!(why, "the sealing of this node has not been recorded in the journal yet")).is_ok()
}

async fn sync_seal_file(ctx: &KeyTaskContext) {
    let rotation = &ctx.rotation;
    // All at once: the timeouts of an unreachable region would add up.
    let members = rotation.peers.others();
    let responses = futures::future::join_all(members.iter().map(|member| rotation.peers.describe(member))).await;
    for (member, response) in members.into_iter().zip(responses) {
        let Ok(peer_seal) = response else { continue };
        let own_generation = rotation.keys.seal_store.generation();
        if peer_seal.generation <= own_generation {
            continue;
        }
        let fetched = match rotation.peers.fetch(&member).await {
            Ok((file, handover)) => rotation.keys.adopt(file, handover).await,
            Err(why) => Err(why),
        };
        match fetched {
            Ok(generation) => tracing::info!(from = member.id, generation, "fetched the cluster's newer seal file"),
            Err(why) => tracing::warn!(from = member.id, why, "could not fetch the cluster's newer seal file"),
        }
    }
}
