//! Applies cluster membership events to the state.

use super::State;
use crate::limits::READ_NODES_MAX;
use crate::members::{MembersEvent, MembersState, READ_NODE_IDS};
use crate::record::RecordContext;
use crate::rejection::Rejection;
use crate::stored::levels;

/// From this feature level on, alerts, findings, scans and copies have fields for the facts that code reads.
const TYPED_FACTS_LEVEL: u32 = 20;

impl State {
    /// Whether every member can decode the commands, events and rows with typed facts. Until then, the facts are only in texts.
    #[must_use]
    pub fn has_typed_facts(&self) -> bool {
        self.members.level() >= TYPED_FACTS_LEVEL
    }

    pub(crate) fn fold_members(&mut self, event: &MembersEvent, ctx: &RecordContext<'_>) -> Result<(), &'static str> {
        self.members.change(&mut self.digest, |members| members.fold(event, ctx))
    }

    /// A cluster restored from a snapshot has its own members, which may reuse earlier node ids.
    pub(crate) fn forget_members(&mut self) {
        self.members
            .change(&mut self.digest, |members| *members = MembersState { level: members.level, ..MembersState::default() });
    }

    /// Lets the members that a recovery or a promotion has `lost` rejoin once.
    pub(crate) fn allow_rejoin(&mut self, lost: &[u64], ctx: &RecordContext<'_>) {
        if !levels::lets_lost_members_rejoin(ctx.level) {
            return;
        }
        self.members.change(&mut self.digest, |members| {
            for node in lost {
                // The survivor may have missed a removal that the backup has.
                if !READ_NODE_IDS.contains(node) && !members.has_left(*node) {
                    members.left_behind.insert(*node);
                }
            }
        });
    }

    /// Checks that a node may join under this id.
    pub(crate) fn check_node_id(&self, node: u64) -> Result<(), Rejection> {
        if READ_NODE_IDS.contains(&node) {
            return self.check_read_node(node);
        }
        if self.members.has_left(node) && !self.members.may_rejoin(node) {
            let free = self.members.next_id();
            return Err(Rejection::invalid(format!(
                "node {node} was removed from the cluster, and node ids cannot be reused; {free} is free"
            )));
        }
        Ok(())
    }

    fn check_read_node(&self, node: u64) -> Result<(), Rejection> {
        let others = self.members.members().filter(|(other, _)| *other != node && READ_NODE_IDS.contains(other));
        if others.count() >= READ_NODES_MAX {
            return Err(Rejection::Limit(format!("a cluster can have at most {READ_NODES_MAX} read nodes")));
        }
        Ok(())
    }
}
