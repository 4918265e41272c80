//! Records cluster membership in the journal and the state: the leader reports Raft's members, and each node announces its build.

pub(crate) mod addresses;
mod admission;
pub mod auto_promotion;
pub mod certificate_names;
mod flapping;
pub mod greetings;
pub mod leadership;
mod levels;
pub mod liveness;
pub mod moved;
pub mod placement;
pub mod presence;
mod proof;
pub mod read_nodes;
pub mod settings;
pub mod standby;

pub use admission::AdmittedPeers;
pub use levels::PeerLevels;
pub use proof::KeyringProof;

use crate::engine::proposer::Decided;
use crate::engine::{Engine, SubmitError, View};
use node_domain::command::SystemCommand;
use node_domain::limits;
use node_domain::members::{Build, MembersSystemCommand, Placement};
use node_domain::{Command, State};
use raft::{MemberState, Replica};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How often membership is checked for changes.
const POLL_EVERY: Duration = Duration::from_millis(500);
/// How long a report may take to commit.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The component named as the source of these records.
const SOURCE: &str = "members";

/// Returns a member's zone and voter status, as the state stores them.
fn to_placement(member: &MemberState) -> Placement {
    Placement { zone: limits::truncate(member.member.zone.clone(), limits::NAME_BYTES_MAX), voter: member.voter }
}

fn placements(members: &BTreeMap<u64, MemberState>) -> Vec<(u64, Placement)> {
    members.values().map(|member| (member.id, to_placement(member))).collect()
}

/// Whether the state's membership matches Raft's.
pub fn is_recorded(state: &State, replica: &Replica) -> bool {
    state.members().matches(&placements(&replica.members()))
}

/// Records membership changes and this node's build, for as long as the node runs.
pub async fn record_changes(engine: Arc<Engine>, replica: Replica, build: Build) {
    engine.forwarder.published().wait_started().await;
    let mut ticker = tokio::time::interval(POLL_EVERY);
    ticker.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        ticker.tick().await;
        let view = engine.view();
        let members = view.state.members();
        // Report only committed changes: a recorded removal is permanent, and a recorded join uses up a node id.
        let Some(agreed) = replica.committed_members() else { continue };
        let is_member = agreed.contains_key(&engine.node_id);
        let current = placements(&agreed);
        if replica.is_leader() && (!members.matches(&current) || members.is_level_rising()) {
            // Never forwarded, because a later leader may know of newer changes.
            log_outcome(
                engine.submit_local(SOURCE, system_command(MembersSystemCommand::See { members: current }), TIMEOUT).await,
            );
        }
        if is_member && members.build(engine.node_id) != Some(&build) {
            let announce = system_command(MembersSystemCommand::Announce { node: engine.node_id, build: build.clone() });
            log_outcome(engine.submit_system(SOURCE, announce, TIMEOUT).await);
        }
    }
}

fn system_command(command: MembersSystemCommand) -> Command {
    Command::System(Box::new(SystemCommand::Members(command)))
}

fn log_outcome(outcome: Result<(Decided, Arc<View>), SubmitError>) {
    match outcome.map(|(decided, _)| decided.answer) {
        Ok(Ok(_)) => {}
        Ok(Err(refused)) => tracing::error!(%refused, "this node's update of the member list was refused"),
        Err(lost) => tracing::debug!(%lost, "a membership change has not been recorded in the journal yet"),
    }
}
