//! Who belongs to the cluster, as far as the journal and the state know: who came, who votes, who left for good, and what all of them
//! understand. The membership itself is replication's; the node that leads reports it.

use crate::ids::Stamp;
use crate::limits;
use crate::operation::{ACL_LEVEL, Operation};
use crate::record::AuditTarget;
use crate::record::{Digest, RecordContext};
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// Kinds of rows in the digest: 120 to 127 are of members.
mod row {
    pub(super) const MEMBERS: u8 = 120;
}

/// From this feature level on, versions that were in use lately are spared. Older builds know no gaps between versions.
pub const PRUNE_GRACE_LEVEL: u32 = 2;

/// From this feature level on, whatever was wrapped of an environment waits while that is sealed. Older builds know that of secrets alone.
pub const WRAP_SOURCES_LEVEL: u32 = 5;

/// From this feature level on, the journal is asked who has read what under words of their own. Below it such a question is recorded as any
/// other search of the journal.
pub const READERS_LEVEL: u32 = 3;

/// The ids of read nodes: members that never vote, and choose a new id at each start.
pub const READ_NODE_IDS: Range<u64> = 9_000_000_000..10_000_000_000;

/// From this feature level on, all members accept the certificate of read nodes.
pub const READ_NODES_LEVEL: u32 = ACL_LEVEL;

/// One thing that happened. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum MembersEvent {
    /// The cluster agreed that a node belongs to it, or that it votes from now on or no longer.
    MemberSeen { node: NodeName, seat: Placement },
    /// The cluster agreed that a node does not belong to it any more. Only a node of an earlier epoch can use its number again.
    MemberLeft { node: NodeName },
    /// A node says what it understands.
    MemberAnnounced { node: NodeName, build: Build },
    /// All members understand this level: what needs it may happen from now on, and a build that does not understand it may not join.
    LevelRaised { level: u32 },
    /// A member is a standby whenever it has no vote. A planned switch marks the voters before it takes their votes.
    StandbyMarked { node: NodeName },
    /// A voter has lost that mark.
    StandbyUnmarked { node: NodeName },
    /// A learner is to become a voter once it has caught up.
    AutoPromotionRequested { node: NodeName },
}

/// A node's number as records name it: `node-<number>`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeName(String);

impl NodeName {
    /// The name of the node with this number.
    #[must_use]
    pub fn from_id(node: u64) -> NodeName {
        NodeName(format!("node-{node}"))
    }

    /// Its number; none where a record names something else.
    fn id(&self) -> Option<u64> {
        self.0.strip_prefix("node-")?.parse().ok()
    }
}

/// Where a member stands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    /// Two nodes of one zone may fail together.
    pub zone: String,
    /// Whether it votes; a learner only follows.
    pub voter: bool,
}

/// What a node runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Build {
    /// The highest feature level that it understands, from 1.
    pub level: u32,
    /// Its version, for people.
    pub version: String,
}

/// What nodes say of themselves and of each other, without a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum MembersSystemCommand {
    /// All members, as replication has them.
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
    /// Has a learner promoted once it has caught up.
    AutoPromote {
        node: u64,
    },
}

/// One member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Where it stands.
    pub placement: Placement,
    /// What it runs, where it has said so.
    pub build: Option<Build>,
    /// Since when it has been a member.
    pub since: Stamp,
}

/// The part of the state that is about members.
#[derive(Clone, Debug, Default)]
pub struct MembersState {
    pub(crate) members: OrdMap<u64, Member>,
    /// Numbers of nodes that left. Invariant: none of them is in `members`.
    pub(crate) removed: OrdSet<u64>,
    /// What a node says before it is reported as a member.
    pub(crate) announced: OrdMap<u64, Build>,
    /// The feature level of the cluster; 0 before anybody has said anything.
    pub(crate) level: u32,
    /// Members with the standby mark. Invariant: all of them are in `members`.
    pub(crate) marked_standbys: OrdSet<u64>,
    /// Nodes that a recovery or a promotion left behind, and that have not been members since.
    pub(crate) left_behind: OrdSet<u64>,
    /// Learners that the leader promotes by itself. Invariant: all of them are in `members`, and none is a standby.
    pub(crate) auto_promoted: OrdSet<u64>,
}

/// One piece of it in a snapshot.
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
    /// What was asked.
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

    /// About how many bytes of varying size it takes in the log, never much less than it does.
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

    /// Environment, subject, secret and version as a record shows them.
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
    /// Operation, environment and subject, for the record of a request that is not done.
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
    /// All members by their number.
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

    /// Whether a node was a member and is none any more.
    #[must_use]
    pub fn has_left(&self, node: u64) -> bool {
        self.removed.contains(&node)
    }

    /// Whether a node may join again under its id. It has never voted in this epoch, so it cannot contradict itself.
    #[must_use]
    pub fn may_rejoin(&self, node: u64) -> bool {
        self.left_behind.contains(&node)
    }

    /// Whether a node's commands are refused: it has left, or it is a read node that is not a member.
    #[must_use]
    pub fn is_excluded(&self, node: u64) -> bool {
        self.has_left(node) || (READ_NODE_IDS.contains(&node) && !self.members.contains_key(&node))
    }

    /// What a node has said that it runs.
    #[must_use]
    pub fn build(&self, node: u64) -> Option<&Build> {
        self.members.get(&node).and_then(|member| member.build.as_ref()).or_else(|| self.announced.get(&node))
    }

    /// The feature level of the cluster: what a build must understand to be a member.
    #[must_use]
    pub fn level(&self) -> u32 {
        self.level
    }

    /// Whether all members understand more than the cluster uses. The leader's next report of the members then raises the level.
    #[must_use]
    pub fn is_level_rising(&self) -> bool {
        self.common_level().is_some_and(|common| common > self.level)
    }

    /// The lowest number that no node has had.
    #[must_use]
    pub fn next_id(&self) -> u64 {
        let newest = self.members.keys().rfind(|node| !READ_NODE_IDS.contains(node)).max(self.removed.iter().next_back());
        newest.map_or(1, |newest| newest + 1)
    }

    /// Whether these are the members that the state has already.
    #[must_use]
    pub fn matches(&self, reported: &[(u64, Placement)]) -> bool {
        reported.len() == self.members.len()
            && reported
                .iter()
                .all(|(node, placement)| self.members.get(node).is_some_and(|member| member.placement == *placement))
    }

    /// What all members have said that they understand, where all of them have.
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
                // Autoscaling would make this set grow without a bound.
                if ctx.level < READ_NODES_LEVEL || !READ_NODE_IDS.contains(&node) {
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

    /// All pieces, lazily.
    pub(crate) fn rows(&self) -> impl Iterator<Item = MembersRow> + '_ {
        let members = self.members.iter().map(|(node, member)| MembersRow::Member(*node, member.clone()));
        members
            .chain(self.removed.iter().copied().map(MembersRow::Gone))
            .chain(self.announced.iter().map(|(node, build)| MembersRow::Announced(*node, build.clone())))
            .chain((self.level > 0).then_some(MembersRow::Level(self.level)))
            .chain(self.marked_standbys.iter().copied().map(MembersRow::Standby))
            .chain(self.left_behind.iter().copied().map(MembersRow::LeftBehind))
            .chain(self.auto_promoted.iter().copied().map(MembersRow::AutoPromoted))
    }

    /// Takes in one piece of a snapshot.
    pub(crate) fn load_row(&mut self, row: MembersRow) {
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

    /// Adds all rows to a digest that is computed anew.
    pub(crate) fn add_rows(&self, digest: &mut Digest) {
        self.rows().for_each(|row| digest.add(row::MEMBERS, &row));
    }

    pub(crate) fn subtract_rows(&self, digest: &mut Digest) {
        self.rows().for_each(|row| digest.subtract(row::MEMBERS, &row));
    }
}
