//! Detects diverged state. The leader records the digest that a majority of voters had at a revision, and each node compares it
//! with its own when it applies that record.
//!
//! A node that differs, even the leader, stops applying entries, marks its data directory, and restarts with another member's
//! state. It keeps its log and journal, which are the same on all nodes.
//!
//! A bug or a bit flip in memory can cause a divergence. The leader asks the other voters with `Repair.Digest`, and counts
//! itself. Without a majority, nothing is committed and an alert is raised: guessing would be worse than stopping no node.
//!
//! # Rejected alternatives
//!
//! If the leader committed its own digest, a diverged leader would stop all other nodes one by one, and rebuild them from its
//! wrong state.
//!
//! # Cost
//!
//! One small call to each voter every five minutes, and one record, only if something has changed. The digest is updated with
//! each change in any case. A node remembers the digests of its last 16,384 batches (about 700 KB).
//!
//! # Remaining risk
//!
//! A diverged node serves requests until the next check. Two of three nodes that diverge in the same way outvote the third. They
//! ran the same code on the same log, so no comparison can detect that; the audit log, from which the state can be rebuilt, is
//! then the reference.

use super::values::ValueRepair;
use super::{Repairs, submit};
use crate::engine::digests::{Digest, Digests};
use node_domain::ids::Revision;
use node_domain::repair::{RepairPart, RepairSystemCommand};
use raft::Replica;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Removes the divergence marker once the replacement state passes a check. Never returns.
pub async fn confirm_repair(digests: Arc<Digests>, repairs: Arc<Repairs>) {
    let mut agreed = digests.watch_agreed();
    while agreed.changed().await.is_ok() {
        if !repairs.is_active(RepairPart::State) {
            continue;
        }
        match digests.clear_marker().await {
            Ok(()) => repairs.finish(RepairPart::State),
            Err(error) => tracing::error!(error, "the marker file of a diverged state could not be removed"),
        }
    }
}

/// Periodically compares the members' states, while this node leads and there are new records. Never returns.
pub async fn check(repair: Arc<ValueRepair>, replica: Replica, digests: Arc<Digests>, period: Duration) {
    let mut checked = Revision(0);
    loop {
        tokio::time::sleep(period).await;
        let revision = repair.engine.view().state.revision();
        let leads = replica.is_leader();
        // The previous check's own record is not new activity.
        if !leads || repair.engine.forwarder.serving().check().is_err() || revision.0 <= checked.0 + 1 {
            continue;
        }
        let Some(own) = digests.at(revision) else { continue };
        let mut voters = replica.members();
        voters.retain(|_, member| member.voter);
        let others = voters.values().filter(|member| member.id != replica.id());
        let mut reported = repair.peers.digests(others.map(|voter| (voter.id, voter.member.clone())).collect(), revision).await;
        reported.push(own);
        let repairs = &repair.repairs;
        match tally(&reported, voters.len()) {
            Verdict::Agreed(digest) => {
                if submit(&repair.engine, RepairSystemCommand::CheckState { revision, digest }).await {
                    checked = revision;
                }
            }
            Verdict::Unknown => tracing::debug!(revision = revision.0, "too few members reported their state digest"),
            Verdict::Split => {
                repairs.begin(RepairPart::State, format!("members differ in their state at record {}", revision.0));
                repairs.fail(
                    RepairPart::State,
                    "no majority of the voters agrees on the state, so the correct state cannot be determined",
                );
            }
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    /// A majority of the voters has this one.
    Agreed(Digest),
    /// No majority yet, and not all voters have reported.
    Unknown,
    /// All voters have reported, and no majority agrees.
    Split,
}

/// Looks for a digest that a majority of the `voters` reported.
fn tally(reported: &[Digest], voters: usize) -> Verdict {
    let mut counts = BTreeMap::<Digest, usize>::new();
    for digest in reported {
        *counts.entry(*digest).or_default() += 1;
    }
    match counts.into_iter().find(|(_, count)| *count > voters / 2) {
        Some((digest, _)) => Verdict::Agreed(digest),
        None if reported.len() >= voters => Verdict::Split,
        None => Verdict::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_majority_of_voters_decides_which_state_is_correct_regardless_of_the_leader() {
        let a = [1; 32];
        let b = [2; 32];
        let c = [3; 32];
        assert_eq!(tally(&[a], 1), Verdict::Agreed(a));
        assert_eq!(tally(&[b, a, a], 3), Verdict::Agreed(a));
        assert_eq!(tally(&[a, a], 3), Verdict::Agreed(a));
        assert_eq!(tally(&[a, b], 3), Verdict::Unknown);
        assert_eq!(tally(&[a, b, c], 3), Verdict::Split);
        assert_eq!(tally(&[a, b], 2), Verdict::Split);
        assert_eq!(tally(&[a, a, b, c], 5), Verdict::Unknown);
    }
}
