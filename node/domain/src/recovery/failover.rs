//! Failover and failback. A failover promotes the standby nodes by force. A branch is the audit records that the old primary
//! region wrote after that, which are uploaded during failback.

use crate::ids::{Revision, Stamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The subject of records about branches.
pub const BRANCHES: &str = "branches";

/// A record, and the journal's chain hash at it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct ChainPoint {
    pub revision: Revision,
    pub chain: [u8; 32],
}

/// A forced promotion.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failover {
    /// The epoch that it starts.
    pub epoch: u32,
    /// The epoch of the old primary.
    pub parent: u32,
    /// The last record that the standbys inherited from the old primary.
    pub fork: ChainPoint,
    /// The last record known to be committed. A later leader of the old primary may have replaced the records after it.
    pub committed: ChainPoint,
    /// The standbys that became voters.
    pub voters: Vec<u64>,
}

/// The records of an old node that the live journal lacks. They are stored in the backup location.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Branch {
    /// The epoch that wrote them.
    pub epoch: u32,
    /// The node that had them in its log.
    pub node: u64,
    /// Term, leader and index of the last entry in that log.
    pub log_end: (u64, u64, u64),
    /// The voters as of that entry.
    pub voters: Vec<u64>,
    /// The revision just before the branch's first record. It equals that of `head` if the branch is empty.
    pub after: Revision,
    /// The last record.
    pub head: ChainPoint,
    /// The log time of the last record.
    pub stamp: Stamp,
}

/// A failover, and the progress of collecting the old primary's remaining records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failback {
    /// The promotion.
    pub failover: Failover,
    /// The most advanced branch that was uploaded.
    pub branch: Option<Branch>,
    /// The old primary's nodes that have uploaded their branches. None of them starts again. Invariant: at most
    /// `limits::MEMBERS_MAX`.
    pub nodes: BTreeSet<u64>,
    /// When an operator declared that the other old nodes are gone.
    pub closed: Option<Stamp>,
}

impl Failback {
    /// Whether every request that the old primary answered is in the journal or the branch. That holds once a majority of its
    /// voters have uploaded, because in Raft the most advanced log of any majority has all committed entries.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        let is_majority = |voters: &[u64]| voters.iter().filter(|voter| self.nodes.contains(*voter)).count() * 2 > voters.len();
        self.branch.as_ref().is_some_and(|branch| is_majority(&branch.voters))
    }

    /// The time after which the old primary answered nothing. `None` while it may still run.
    #[must_use]
    pub fn stopped_at(&self) -> Option<Stamp> {
        let last = self.branch.as_ref().map(|branch| branch.stamp);
        if self.is_complete() { last } else { self.closed.and(self.closed.max(last)) }
    }

    pub(super) fn add(&mut self, branch: &Branch) {
        self.nodes.insert(branch.node);
        if self.branch.as_ref().is_none_or(|current| current.log_end <= branch.log_end) {
            self.branch = Some(branch.clone());
        }
    }
}
