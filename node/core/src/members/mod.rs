//! Keeping the journal and the state told of who belongs to the cluster: the node that leads reports what replication has, and every node
//! says what it understands.

pub(crate) mod addresses;
mod admission;
pub mod auto_promotion;
mod flapping;
pub mod greetings;
pub mod liveness;
pub mod moved;
pub mod placement;
mod proof;
pub mod read_nodes;
pub mod settings;
pub mod standby;

pub use admission::AdmittedPeers;
pub use proof::RingProof;
pub(crate) use proof::all_prove;

use crate::engine::proposer::Decided;
use crate::engine::{Engine, Lost, View};
use node_domain::command::Upkeep;
use node_domain::limits;
use node_domain::members::{Build, MembersUpkeep, Seat};
use node_domain::{Command, State};
use raft::{MemberState, Replica};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How often it is looked whether something is new.
const LOOK: Duration = Duration::from_millis(500);
/// How long a report may take to commit.
const PATIENCE: Duration = Duration::from_secs(10);
/// Who says so, in the journal.
const SOURCE: &str = "members";

/// Where a member stands, as the state keeps it.
fn seat(member: &MemberState) -> Seat {
    Seat { zone: limits::cut(member.member.zone.clone(), limits::NAME_BYTES_MAX), voter: member.voter }
}

fn seats(members: &BTreeMap<u64, MemberState>) -> Vec<(u64, Seat)> {
    members.values().map(|member| (member.id, seat(member))).collect()
}

/// Whether the state knows all changes of members that replication has.
pub fn are_told(state: &State, replica: &Replica) -> bool {
    state.members().are(&seats(&replica.members()))
}

/// Reports and announces for as long as the node runs.
pub async fn keep_told(engine: Arc<Engine>, replica: Replica, build: Build) {
    engine.conduit.published().started().await;
    let mut next = tokio::time::interval(LOOK);
    next.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut is_proof_required = false;
    loop {
        next.tick().await;
        let view = engine.view();
        if !std::mem::replace(&mut is_proof_required, all_prove(&view.state)) && is_proof_required {
            tracing::info!("from now on, peers must prove that they hold the cluster's keyring");
        }
        let members = view.state.members();
        // A change that may still be taken back is no news: who has left stays out for good, and who joined has used up a number.
        let Some(agreed) = replica.agreed_members() else { continue };
        let is_member = agreed.contains_key(&engine.node_id);
        let seen = seats(&agreed);
        if replica.leads() && (!members.are(&seen) || members.is_level_rising()) {
            // Here, not at a later leader: that one knows of later changes.
            told(engine.submit_here(SOURCE, upkeep(MembersUpkeep::See { members: seen }), PATIENCE).await);
        }
        if is_member && members.build(engine.node_id) != Some(&build) {
            let announce = upkeep(MembersUpkeep::Announce { node: engine.node_id, build: build.clone() });
            told(engine.submit_own(SOURCE, announce, PATIENCE).await);
        }
    }
}

fn upkeep(upkeep: MembersUpkeep) -> Command {
    Command::Upkeep(Box::new(Upkeep::Members(upkeep)))
}

fn told(outcome: Result<(Decided, Arc<View>), Lost>) {
    match outcome.map(|(decided, _)| decided.answer) {
        Ok(Ok(_)) => {}
        Ok(Err(refused)) => tracing::error!(%refused, "this node's update of the member list was refused"),
        Err(lost) => tracing::debug!(%lost, "a membership change has not been recorded in the journal yet"),
    }
}
