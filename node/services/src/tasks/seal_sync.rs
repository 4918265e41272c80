//! Records that this node was unsealed, and fetches a newer seal file from any member that has one.
//!
//! This updates a node that was offline during a seal change, joined with an older copy, or was skipped because the leader died
//! during the change.

use super::KeyTaskContext;
use node_core::seal::rotation::submit;
use node_core::seal::without_quorum;
use node_domain::keys::KeysSystemCommand;
use std::time::Duration;

/// How often the other members are polled for their seal generation.
const PERIOD: Duration = Duration::from_secs(5);
/// Delay between attempts to record the unsealing.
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
        // Nothing can be recorded before the cluster is initialized.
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

/// Records any unrecorded sealings of this node in the journal. Returns whether that succeeded.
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
