//! Moves a member to another peer address, as the manual describes: stop it, change `listen`, and start it.
//!
//! The client address stays, because the workload's clients have a fixed list of addresses.

use std::time::{Duration, Instant};

use rand_chacha::ChaCha8Rng;

use super::{
    FaultContext, Injection,
    catch_up::{POLL_INTERVAL, wait_until_caught_up},
    process::{name, stop},
};
use crate::{cluster::node::Node, error::RunError};

const INVARIANT: &str = "a member that restarts at a new address is found by the others, and serves and replicates again";
/// The manual says that the others follow after 15 seconds. The rest is a margin for other faults and busy machines.
const FOLLOW_TIMEOUT: Duration = Duration::from_secs(120);

/// Keeps the node down for `duration` before it starts at its new address.
pub(super) async fn new_address(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    // A new address is a membership change, and the procedure assumes that the others can be reached.
    let members = context.members.lock().await;
    let _healthy_network = context.network_lock.lock().await;
    let mut node = context.lock_random_node(rng).await?;
    if members.extra.contains(&node.spec.id) {
        return Err(RunError::invalid(name(&node), "it may not be a member"));
    }
    let old_address = node.spec.peer.clone();
    let new_address = context.cluster()?.other_peer_address(&node.spec)?;
    stop(context, &mut node).await?;
    tokio::time::sleep(duration).await;
    node.set_peer_address(new_address.clone());
    node.start()?;
    let began = Instant::now();
    let rejoined = wait_until_rejoined(context, &mut node).await;
    context.record_outcome(INVARIANT, &rejoined);
    let outcome = match rejoined {
        Ok(()) => format!("replicates again after {:.1} s", began.elapsed().as_secs_f64()),
        Err(error) if error.is_harness_failure() => return Err(error),
        Err(error) => format!("did not rejoin: {error}"),
    };
    Ok(Injection::of(name(&node), format!("it moved from {old_address} to {new_address}, and {outcome}")))
}

async fn wait_until_rejoined(context: &FaultContext, node: &mut Node) -> Result<(), RunError> {
    let deadline = Instant::now() + FOLLOW_TIMEOUT;
    while node.is_running() && !is_listed(context, node).await {
        if Instant::now() > deadline {
            let reason = format!("the membership does not have its address {} after {FOLLOW_TIMEOUT:?}", node.spec.peer);
            return Err(RunError::invalid(name(node), reason));
        }
        context.pause(POLL_INTERVAL).await?;
    }
    wait_until_caught_up(context, node).await
}

async fn is_listed(context: &FaultContext, node: &Node) -> bool {
    let members = context.status().await.map(|status| status.members).unwrap_or_default();
    members.iter().any(|member| member.node_id == node.spec.id && member.peer_address == node.spec.peer)
}
