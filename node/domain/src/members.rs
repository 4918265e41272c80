//! Cluster membership as recorded in the journal and the state: joins, voters, removals and the feature level. Raft owns the
//! actual membership, and the leader reports it.

use crate::ids::Stamp;
use crate::limits;
use crate::operation::Operation;
use crate::record::{AuditTarget, RecordContext, Rows};
use crate::stored::levels;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// The ids of read nodes: members that never vote, and choose a new id at each start.
pub const READ_NODE_IDS: Range<u64> = 9_000_000_000..10_000_000_000;

/// An event in the replicated log. New variants are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum MembersEvent {
    /// A node joined the cluster, or its placement changed.
    MemberSeen { node: NodeName, seat: Placement },
    /// A node was removed from the cluster. Only a node of an earlier epoch can use its id again.
    MemberLeft { node: NodeName },
    /// A node announced its version and feature level.
    MemberAnnounced { node: NodeName, build: Build },
    /// All members support this feature level. Its features are now enabled, and builds that lack it cannot join.
    LevelRaised { level: u32 },
    /// A member was marked as a standby, which takes effect whenever it is not a voter. A planned region switch marks the voters
    /// before it demotes them.
    StandbyMarked { node: NodeName },
    /// A voter's standby mark was cleared.
    StandbyUnmarked { node: NodeName },
    /// A learner is to become a voter once it has caught up.
    AutoPromotionRequested { node: NodeName },
}

/// A node's name in records: `node-<id>`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeName(String);

impl NodeName {
    /// The name of the node with this id.
    #[must_use]
    pub fn from_id(node: u64) -> NodeName {
        NodeName(format!("node-{node}"))
    }

    /// The node id; `None` if the name is malformed.
    fn id(&self) -> Option<u64> {
        self.0.strip_prefix("node-")?.parse().ok()
    }
}

/// A member's zone and voting status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    /// Two nodes of one zone may fail together.
    pub zone: String,
    /// Whether it votes; a learner only follows.
    pub voter: bool,
}

/// The software build that a node runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Build {
    /// The highest feature level that it supports, at least 1.
    pub level: u32,
    /// Its version, for display.
    pub version: String,
}

/// A membership command that a node issues without a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum MembersSystemCommand {
    /// Reports the current Raft membership.
    See {
        members: Vec<(u64, Placement)>,
    },
    Announce {
        node: u64,
        build: Build,
    },
    /// Sets or clears the standby mark of members.
    MarkStandbys {
        nodes: Vec<u64>,
        is_marked: bool,
    },
    /// Marks a learner for promotion once it has caught up.
    AutoPromote {
        node: u64,
    },
}

/// One member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its zone and voting status.
    pub placement: Placement,
    /// Its build, once announced.
    pub build: Option<Build>,
    /// Since when it has been a member.
    pub since: Stamp,
}

/// The replicated membership state.
#[derive(Clone, Debug, Default)]
pub struct MembersState {
    pub(crate) members: OrdMap<u64, Member>,
    /// The ids of removed nodes. Invariant: none of them is in `members`.
    pub(crate) removed: OrdSet<u64>,
    /// Builds announced by nodes that are not recorded as members yet.
    pub(crate) announced: OrdMap<u64, Build>,
    /// The cluster's feature level; 0 until it is first raised.
    pub(crate) level: u32,
    /// Members with the standby mark. Invariant: all of them are in `members`.
    pub(crate) marked_standbys: OrdSet<u64>,
    /// Former members that a recovery or a standby promotion excluded, and that have not rejoined.
    pub(crate) left_behind: OrdSet<u64>,
    /// Learners that the leader promotes by itself. Invariant: all of them are in `members`, and none is a standby.
    pub(crate) auto_promoted: OrdSet<u64>,
}

/// One row of this state in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum MembersRow {
    Member(u64, Member),
    Gone(u64),
    Announced(u64, Build),
    Level(u32),
    Standby(u64),
    LeftBehind(u64),
    AutoPromoted(u64),
}

impl MembersEvent {
    /// The operation under which the event is recorded.
    #[must_use]
    pub fn operation(&self) -> Operation {
        match self {
            MembersEvent::MemberSeen { .. } => Operation::MemberSeen,
            MembersEvent::MemberLeft { .. } => Operation::MemberLeft,
            MembersEvent::MemberAnnounced { .. } => Operation::MemberAnnounced,
            MembersEvent::LevelRaised { .. } => Operation::LevelRaised,
            MembersEvent::StandbyMarked { .. } => Operation::StandbyMarked,
            MembersEvent::StandbyUnmarked { .. } => Operation::StandbyUnmarked,
            MembersEvent::AutoPromotionRequested { .. } => Operation::MemberAutoPromote,
        }
    }

    /// Estimates the size of its variable-length fields in the log, never far too low.
    #[must_use]
    pub fn varying_bytes(&self) -> usize {
        match self {
            MembersEvent::MemberSeen { node, seat: placement } => node.0.len() + placement.zone.len(),
            MembersEvent::MemberAnnounced { node, build } => node.0.len() + build.version.len(),
            MembersEvent::MemberLeft { node }
            | MembersEvent::StandbyMarked { node }
            | MembersEvent::StandbyUnmarked { node }
            | MembersEvent::AutoPromotionRequested { node } => node.0.len(),
            MembersEvent::LevelRaised { .. } => 0,
        }
    }

    /// The environment, subject, secret and version for the audit record.
    #[must_use]
    pub fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            MembersEvent::MemberSeen { node, .. }
            | MembersEvent::MemberLeft { node }
            | MembersEvent::StandbyMarked { node }
            | MembersEvent::StandbyUnmarked { node }
            | MembersEvent::AutoPromotionRequested { node }
            | MembersEvent::MemberAnnounced { node, .. } => AuditTarget::system(&node.0),
            MembersEvent::LevelRaised { level } => AuditTarget { version: u64::from(*level), ..AuditTarget::system("features") },
        }
    }
}

impl MembersSystemCommand {
    /// The operation, environment and subject to record if the command is refused.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        let operation = match self {
            MembersSystemCommand::See { .. } => Operation::MemberSeen,
            MembersSystemCommand::Announce { .. } => Operation::MemberAnnounced,
            MembersSystemCommand::MarkStandbys { is_marked: true, .. } => Operation::StandbyMarked,
            MembersSystemCommand::MarkStandbys { is_marked: false, .. } => Operation::StandbyUnmarked,
            MembersSystemCommand::AutoPromote { .. } => Operation::MemberAutoPromote,
        };
        (operation, String::new(), "members".to_owned())
    }
}

impl MembersState {
    /// All members, ordered by id.
    pub fn members(&self) -> impl Iterator<Item = (u64, &Member)> {
        self.members.iter().map(|(node, member)| (*node, member))
    }

    /// Whether a node has the standby mark. During a planned switch, the members of both regions have it.
    #[must_use]
    pub fn is_marked_standby(&self, node: u64) -> bool {
        self.marked_standbys.contains(&node)
    }

    /// Whether a node is a standby: it has the mark, and no vote.
    #[must_use]
    pub fn is_standby(&self, node: u64) -> bool {
        self.is_marked_standby(node) && self.members.get(&node).is_some_and(|member| !member.placement.voter)
    }

    /// The ids of all standbys.
    pub fn standbys(&self) -> impl Iterator<Item = u64> + '_ {
        self.marked_standbys.iter().copied().filter(|node| self.is_standby(*node))
    }

    /// The learners that the leader promotes by itself, once they have started and announced their build.
    pub fn awaiting_vote(&self) -> impl Iterator<Item = u64> + '_ {
        self.auto_promoted.iter().copied().filter(|node| self.build(*node).is_some())
    }

    /// Whether a node was removed from the cluster.
    #[must_use]
    pub fn has_left(&self, node: u64) -> bool {
        self.removed.contains(&node)
    }

    /// Whether a node may rejoin under its old id. That is safe for a member of an earlier epoch: it has never voted in this one,
    /// so it cannot cast a conflicting Raft vote.
    #[must_use]
    pub fn may_rejoin(&self, node: u64) -> bool {
        self.left_behind.contains(&node)
    }

    /// Whether a node's commands are refused: it has left, or it is a read node that is not a member.
    #[must_use]
    pub fn is_excluded(&self, node: u64) -> bool {
        self.has_left(node) || (READ_NODE_IDS.contains(&node) && !self.members.contains_key(&node))
    }

    /// The build that a node has announced.
    #[must_use]
    pub fn build(&self, node: u64) -> Option<&Build> {
        self.members.get(&node).and_then(|member| member.build.as_ref()).or_else(|| self.announced.get(&node))
    }

    /// The cluster's feature level, which every member's build must support.
    #[must_use]
    pub fn level(&self) -> u32 {
        self.level
    }

    /// Whether all members support a higher level than the cluster uses. The leader's next membership report then raises it.
    #[must_use]
    pub fn is_level_rising(&self) -> bool {
        self.common_level().is_some_and(|common| common > self.level)
    }

    /// The next unused node id: one above those of all removed nodes and of all members except read nodes.
    #[must_use]
    pub fn next_id(&self) -> u64 {
        let newest = self.members.keys().rfind(|node| !READ_NODE_IDS.contains(node)).max(self.removed.iter().next_back());
        newest.map_or(1, |newest| newest + 1)
    }

    /// Whether the recorded members and their placements equal `reported`.
    #[must_use]
    pub fn matches(&self, reported: &[(u64, Placement)]) -> bool {
        reported.len() == self.members.len()
            && reported
                .iter()
                .all(|(node, placement)| self.members.get(node).is_some_and(|member| member.placement == *placement))
    }

    /// The highest feature level that all members support; `None` until all have announced their builds.
    pub(crate) fn common_level(&self) -> Option<u32> {
        self.members.values().map(|member| member.build.as_ref().map_or(0, |build| build.level)).min().filter(|level| *level > 0)
    }

    pub(crate) fn fold(&mut self, event: &MembersEvent, ctx: &RecordContext<'_>) -> Result<(), &'static str> {
        let id = |node: &NodeName| node.id().ok_or("it names no node");
        match event {
            MembersEvent::MemberSeen { node, seat: placement } => {
                let node = id(node)?;
                self.removed.remove(&node);
                self.left_behind.remove(&node);
                if placement.voter {
                    self.auto_promoted.remove(&node);
                }
                let announced = self.announced.remove(&node);
                let existing = self.members.get(&node);
                let build = existing.and_then(|member| member.build.clone()).or(announced);
                let since = existing.map_or(ctx.stamp, |member| member.since);
                self.members.insert(node, Member { placement: placement.clone(), build, since });
            }
            MembersEvent::MemberLeft { node } => {
                let node = id(node)?;
                self.members.remove(&node);
                self.marked_standbys.remove(&node);
                self.auto_promoted.remove(&node);
                self.announced.remove(&node);
                // Read nodes are not added to `removed`, because autoscaling would make it grow without bound.
                if !levels::forgets_read_nodes(ctx.level) || !READ_NODE_IDS.contains(&node) {
                    self.removed.insert(node);
                }
            }
            MembersEvent::MemberAnnounced { node, build } => {
                let node = id(node)?;
                if let Some(member) = self.members.get_mut(&node) {
                    member.build = Some(build.clone());
                    return Ok(());
                }
                if self.announced.len() >= limits::ANNOUNCED_MAX {
                    let first = self.announced.keys().next().copied();
                    first.map(|first| self.announced.remove(&first));
                }
                self.announced.insert(node, build.clone());
            }
            MembersEvent::LevelRaised { level } if *level <= self.level => return Err("a feature level never goes back"),
            MembersEvent::LevelRaised { level } => self.level = *level,
            MembersEvent::StandbyMarked { node } => {
                let node = id(node)?;
                if !self.members.contains_key(&node) || READ_NODE_IDS.contains(&node) {
                    return Err("only a member that is not a read node can be a standby");
                }
                self.marked_standbys.insert(node);
                self.auto_promoted.remove(&node);
            }
            MembersEvent::AutoPromotionRequested { node } => {
                let node = id(node)?;
                let is_learner = self.members.get(&node).is_some_and(|member| !member.placement.voter);
                if !is_learner || READ_NODE_IDS.contains(&node) || self.is_marked_standby(node) {
                    return Err("only a learner that is neither a read node nor a standby can be promoted automatically");
                }
                self.auto_promoted.insert(node);
            }
            MembersEvent::StandbyUnmarked { node } => drop(self.marked_standbys.remove(&id(node)?)),
        }
        Ok(())
    }
}

impl Rows for MembersState {
    type Row = MembersRow;

    const KIND: u8 = 120;

    fn rows(&self) -> impl Iterator<Item = MembersRow> {
        let members = self.members.iter().map(|(node, member)| MembersRow::Member(*node, member.clone()));
        members
            .chain(self.removed.iter().copied().map(MembersRow::Gone))
            .chain(self.announced.iter().map(|(node, build)| MembersRow::Announced(*node, build.clone())))
            .chain((self.level > 0).then_some(MembersRow::Level(self.level)))
            .chain(self.marked_standbys.iter().copied().map(MembersRow::Standby))
            .chain(self.left_behind.iter().copied().map(MembersRow::LeftBehind))
            .chain(self.auto_promoted.iter().copied().map(MembersRow::AutoPromoted))
    }

    fn load_row(&mut self, row: MembersRow) {
        match row {
            MembersRow::Member(node, member) => drop(self.members.insert(node, member)),
            MembersRow::Gone(node) => drop(self.removed.insert(node)),
            MembersRow::Announced(node, build) => drop(self.announced.insert(node, build)),
            MembersRow::Level(level) => self.level = level,
            MembersRow::LeftBehind(node) => drop(self.left_behind.insert(node)),
            MembersRow::AutoPromoted(node) => drop(self.auto_promoted.insert(node)),
            MembersRow::Standby(node) => drop(self.marked_standbys.insert(node)),
        }
    }
}
