//! Finding a state that has come apart from the others': what most voters say the digest of their state was after a record is written
//! down, and every node that folds this compares it with what it remembers of its own.
//!
//! A node that differs stops folding, marks its directory, and starts again with the state of another member. Its log and its journal
//! stay: they are the same on all nodes. The node that leads is no exception.

use super::values::ValueRepair;
use super::{Repairs, submit};
use crate::engine::digests::{Digest, Digests};
use node_domain::ids::Revision;
use node_domain::repair::{RepairPart, RepairSystemCommand};
use raft::Replica;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Takes the mark of a state that had come apart away, once a new one has been found to agree. Never ends.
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

/// Has the states of all members compared, while this node leads and something has happened since. Never ends.
pub async fn check(repair: Arc<ValueRepair>, replica: Replica, digests: Arc<Digests>, period: Duration) {
    let mut checked = Revision(0);
    loop {
        tokio::time::sleep(period).await;
        let (is_supported, revision) = {
            let view = repair.engine.view();
            // Whoever announces a level knows the record, and how to answer for it.
            (view.state.is_initialized() && view.state.members().level() > 0, view.state.revision())
        };
        let leads = replica.is_leader();
        // The record of a check is itself a record: after it nothing has happened yet.
        if !leads || !is_supported || revision.0 <= checked.0 + 1 {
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
    /// Those that are missing may make a majority of one.
    Unknown,
    /// All have spoken, and no majority agrees.
    Split,
}

/// What so many voters make of these digests.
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
    fn most_voters_decide_which_state_is_right_whoever_leads() {
        let (a, b, c) = ([1; 32], [2; 32], [3; 32]);
        assert_eq!(tally(&[a], 1), Verdict::Agreed(a));
        assert_eq!(tally(&[b, a, a], 3), Verdict::Agreed(a));
        assert_eq!(tally(&[a, a], 3), Verdict::Agreed(a));
        assert_eq!(tally(&[a, b], 3), Verdict::Unknown);
        assert_eq!(tally(&[a, b, c], 3), Verdict::Split);
        assert_eq!(tally(&[a, b], 2), Verdict::Split);
        assert_eq!(tally(&[a, a, b, c], 5), Verdict::Unknown);
    }
}
