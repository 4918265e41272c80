//! What the state knows of an old primary after a promotion.
//!
//! Here, a *promotion* makes a standby take over from the primary.

use super::*;
use node_domain::recovery::{Branch, ChainPoint, Failover};

pub(super) fn promotion() -> RecoveryEvent {
    let fork = ChainPoint { revision: Revision(20), chain: [5; 32] };
    RecoveryEvent::StandbyPromoted(Box::new(Failover { epoch: 900, parent: 1, fork, committed: fork, voters: vec![4, 5, 6] }))
}

pub(crate) fn branch(node: u64, term: u64, index: u64) -> Branch {
    let head = ChainPoint { revision: Revision(index), chain: [6; 32] };
    Branch { epoch: 1, node, log_end: (term, 1, index), voters: vec![1, 2, 3], after: Revision(20), head, stamp: Stamp(index) }
}

/// A request to a cluster whose standbys were promoted.
pub(crate) fn promoted(request: Request) -> Request {
    Box::new(move |world| {
        if world.state.recovery().failbacks().is_empty() {
            *world =
                std::mem::replace(world, super::super::world::uninitialized_world()).recorded(vec![Event::Recovery(promotion())]);
        }
        request(world)
    })
}

#[test]
fn a_branch_is_the_most_advanced_log_and_is_complete_with_a_majority_of_the_old_voters() {
    let mut world = given([]);
    // A repeated upload and a learner add nothing to the majority, and a longer log of an earlier term does not win.
    for (node, (term, index), stopped_at) in
        [(1, (3, 30), None), (1, (3, 30), None), (7, (3, 25), None), (2, (2, 50), Some(Stamp(30)))]
    {
        world.establish_all([promoted(system_command(RecoverySystemCommand::KeepBranch(branch(node, term, index))))]);
        assert_eq!(world.state.recovery().failback_from(1).unwrap().stopped_at(), stopped_at, "after node {node}");
    }
    crate::invariants::rows_round_trip(&world.state);
}

#[test]
fn closing_a_branch_stops_its_failback_without_completing_it() {
    let close = |epoch| promoted(ask(RecoveryCommand::CloseBranch { epoch }));
    let refused = given([]).when("root", close(2)).then_refuses("no promotion has replaced epoch 2");
    let world = refused.when("root", close(1)).then_is_done();
    let failback = world.state.recovery().failback_from(1).unwrap();
    assert!(failback.stopped_at().is_some() && !failback.is_complete());
}
