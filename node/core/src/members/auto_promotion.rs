//! Gives a vote to the learners that were added with `auto_promote`, so that a new machine needs no token to become a voter.

use super::standby::Standbys;
use super::{POLL_EVERY, SOURCE, TIMEOUT, placement, system_command};
use crate::engine::Engine;
use crate::status::Refused;
use node_domain::members::MembersSystemCommand;
use std::sync::Arc;

/// Records that a learner is to be promoted. Only the leader can.
pub async fn request(engine: &Engine, node: u64) -> Result<(), Refused> {
    let (decided, _) = engine.submit_local(SOURCE, system_command(MembersSystemCommand::AutoPromote { node }), TIMEOUT).await?;
    Ok(decided.answer.map(drop)?)
}

/// Promotes those learners while this node leads, with the checks of `cluster promote`.
pub async fn run(engine: Arc<Engine>, standbys: Arc<Standbys>) {
    let replica = &standbys.replica;
    loop {
        tokio::time::sleep(POLL_EVERY).await;
        let waiting: Vec<u64> = engine.view().state.members().awaiting_vote().collect();
        for node in waiting {
            let members = standbys.primary_members();
            let is_due = replica.is_leader()
                && members.iter().any(|member| member.id == node && !member.voter)
                && placement::better_candidate(&members, node).is_none()
                && placement::check_promotion(&members, &replica.status(), node, placement::SILENCE_MAX).is_ok();
            if is_due {
                match replica.promote(node).await {
                    Ok(()) => tracing::info!(node, "promoted a new node to voter"),
                    Err(error) => tracing::debug!(node, %error, "a new node cannot be promoted yet"),
                }
            }
        }
    }
}
