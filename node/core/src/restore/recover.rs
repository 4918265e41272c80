//! Going on after a majority was lost, on the surviving node that is furthest: never by itself, and only by hand.
//!
//! Everything in this node's log counts from now on, whether it was known to be committed or not: what was acknowledged is on a majority, and
//! this node is the furthest of what is left of it. What it does not have is lost.

use super::Progress;
use super::beginning::{Beginning, begin_over, fork_at};
use super::plan::{epoch_after, operator};
use super::survivor::{Holding, Survivor, catch_journal_up, check_believed, given_back, holding, survivor};
use crate::ambient::{Ambient, BootError, failed};
use crate::certificates::Certificates;
use crate::config::Config;
use crate::kit::NodePlan;
use crate::members::RingProof;
use crate::repair::peers::RepairPeers;
use node_domain::recovery::{Recovered, RecoveryEvent, Timeline};
use raft::Member;
use raft::timeline::{next_position, read_position};
use raft::transport::grpc::PeerChannels;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// What a recovery did.
#[derive(Clone, Debug, Serialize)]
pub struct RecoverReport {
    /// What the node held.
    pub held: Holding,
    /// The epoch that starts.
    pub epoch: u32,
    /// Records that count from now on and were not known to be committed.
    pub unsure: u64,
    /// Members that are gone.
    pub lost: Vec<u64>,
    /// Members from now on.
    pub members: Vec<u64>,
    /// Connections and stores that wait for a check.
    pub paused: usize,
}

/// Makes this node the beginning of the next timeline, with `others` (new, empty nodes) as members besides. `survivors` are what other
/// survivors hold, as far as somebody looked.
///
/// # Errors
/// As [`inspect`](super::inspect), or when another survivor is further, enough of them are left to go on without a loss, or the data directory cannot be
/// written.
pub async fn recover(
    config: &Config,
    ambient: &Ambient,
    texts: Vec<zeroize::Zeroizing<String>>,
    around: (&[NodePlan], &[Holding]),
    progress: Progress<'_>,
) -> Result<RecoverReport, BootError> {
    given_back(config, go_on_alone(config, ambient, texts, around, progress).await)
}

async fn go_on_alone(
    config: &Config,
    ambient: &Ambient,
    texts: Vec<zeroize::Zeroizing<String>>,
    (others, survivors): (&[NodePlan], &[Holding]),
    progress: Progress<'_>,
) -> Result<RecoverReport, BootError> {
    let survivor = survivor(config, ambient, texts).await?;
    let held = holding(config, ambient, &survivor).map_err(failed("inspect this node's data"))?;
    crate::fencing::check_marker(&config.node.data).map_err(failed("recover the cluster from this node"))?;
    check_furthest(&held, survivors).map_err(failed("recover the cluster from this node"))?;
    check_believed(&held, &config.node.data).map_err(failed("recover the cluster from this node"))?;
    let timelines = survivor.folded.standing.state.recovery().timelines();
    check_epoch_started(&held, timelines).map_err(failed("recover the cluster from this node"))?;
    check_nobody_runs(config, ambient, &survivor).await?;
    let members = members(config, others, &held).map_err(failed("the members of the cluster"))?;
    let lost: Vec<u64> = held.members.iter().copied().filter(|id| !members.contains_key(id)).collect();
    let Survivor { local, wal, folded, position, certain, .. } = survivor;
    let unsure = held.revision - certain.revision.0;
    catch_journal_up(config, ambient, &local, &wal, &folded, &[]).map_err(failed("replay the log into the journal"))?;
    wal.close();
    let state = &folded.standing.state;
    let paused = super::outside_systems(state);
    let recovered = Recovered {
        epoch: epoch_after(state.epoch(), ambient),
        node: config.node.id,
        revision: state.revision(),
        stamp: state.stamp(),
        unsure,
        lost: lost.clone(),
        by: operator(),
    };
    let (epoch, ids) = (recovered.epoch, members.keys().copied().collect());
    let position = next_position(&position, config.node.id, members).map_err(failed("the position of the snapshot"))?;
    let event = RecoveryEvent::Recovered(Box::new(recovered));
    let (root_token, carried_over) = (None, Vec::new());
    let fork = fork_at(&folded.standing, state.recovery().is_test_copy(), []);
    let beginning = Beginning { config, ambient, local: &local, position, epoch, event, root_token, fork, carried_over };
    begin_over(&beginning, folded, progress).map_err(failed("write the data directory"))?;
    Ok(RecoverReport { held, epoch, unsure, lost, members: ids, paused })
}

/// A member that runs may be one of a majority: then there would be two clusters, and what one of them acknowledges would be lost.
async fn check_nobody_runs(config: &Config, ambient: &Ambient, survivor: &Survivor) -> Result<(), BootError> {
    let doing = "check whether the other members are running";
    let members = read_position(&survivor.position).map_err(failed(doing))?.members;
    let certificates = Certificates::load(&config.tls, config.node.id)?;
    // A member that runs accepts this node, or does not: both say that it runs.
    let trust = RingProof::new(&survivor.local.sealing).trust(certificates.peer(), &ambient.build);
    let channels = PeerChannels::new(trust, ambient.peers.dial());
    let running = RepairPeers::remembered(channels, members).running().await;
    if running.is_empty() {
        return Ok(());
    }
    Err(failed(doing)(format!(
        "nodes {running:?} are running: if they form a majority with this node, start it and nothing is lost; otherwise stop \
         them, compare them with holdfastd inspect, and recover from the most up-to-date one"
    )))
}

/// Refuses where data would be lost without need: the survivors are a majority and can go on, or another one has more of the log.
fn check_furthest(held: &Holding, survivors: &[Holding]) -> Result<(), String> {
    let has_leaders = survivors.iter().all(|other| other.last_leader.is_some());
    let reach = |one: &Holding| (one.epoch, one.last_term, one.last_leader.filter(|_| has_leaders), one.last_index);
    let together = survivors.iter().filter(|other| other.epoch == held.epoch).chain([held]);
    let voters = &together.clone().max_by_key(|one| reach(one)).unwrap_or(held).voters;
    let left: BTreeSet<u64> = together.map(|one| one.node).filter(|id| voters.contains(id)).collect();
    if !survivors.is_empty() && left.len() * 2 > voters.len() {
        return Err(format!("nodes {left:?} are a majority of the voters {voters:?}: start them, nothing is lost"));
    }
    if let Some(further) = survivors.iter().filter(|other| reach(other) > reach(held)).max_by_key(|other| reach(other)) {
        let (epoch, term, _, index) = reach(further);
        return Err(format!(
            "node {} is further ahead (epoch {epoch}, term {term}, entry {index}) than this node (epoch {}, term {}, entry {}): \
             recover there",
            further.node, held.epoch, held.last_term, held.last_index
        ));
    }
    Ok(())
}

/// Refuses a node that has received the snapshot of a restore, but not the record after it. That record revokes the earlier tokens.
fn check_epoch_started(held: &Holding, timelines: &[Timeline]) -> Result<(), String> {
    let started = timelines.last().map_or(1, |timeline| timeline.epoch);
    if started == held.epoch || held.voters.contains(&held.node) {
        return Ok(());
    }
    Err(format!(
        "it lacks the record that starts epoch {}, because the restore or recovery did not finish: start the node that was restored, \
         or restore the cluster again",
        held.epoch
    ))
}

fn members(config: &Config, others: &[NodePlan], held: &Holding) -> Result<BTreeMap<u64, Member>, String> {
    let mut members = BTreeMap::from([(config.node.id, config.member())]);
    for other in others {
        if held.members.contains(&other.id) {
            return Err(format!(
                "node {} was a member: other surviving nodes must rejoin with an empty data directory and a new node id, \
                 because their logs could conflict with this one",
                other.id
            ));
        }
        let member = Member { peer_address: other.peer.clone(), client_address: other.client.clone(), zone: other.zone.clone() };
        members.insert(other.id, member);
    }
    Ok(members)
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::Revision;

    fn held(node: u64, last_term: u64, last_index: u64) -> Holding {
        let members = vec![1, 2, 3, 4, 5];
        let voters = members.clone();
        Holding {
            node,
            epoch: 1,
            last_term,
            last_leader: Some(1),
            last_index,
            committed_index: 0,
            revision: 0,
            stamp_us: 0,
            members,
            voters,
            came_apart: None,
        }
    }

    #[test]
    fn a_node_that_has_only_the_snapshot_of_a_restore_is_not_recovered_from() {
        let restored = Holding { epoch: 7, members: vec![1, 2, 3], voters: vec![1, 2, 3], ..held(1, 2, 12) };
        let snapshot_only = Holding { node: 2, last_index: 10, voters: vec![1], ..restored.clone() };
        let timeline = |epoch| Timeline { epoch, after: Revision(0), since: node_domain::ids::Stamp(0), anew: true };
        for earlier in [&[][..], &[timeline(3)]] {
            let refused = check_epoch_started(&snapshot_only, earlier).unwrap_err();
            assert!(refused.starts_with("it lacks the record that starts epoch 7"), "{refused}");
        }
        assert_eq!(check_epoch_started(&snapshot_only, &[timeline(3), timeline(7)]), Ok(()), "a learner with the record");
        assert_eq!(check_epoch_started(&Holding { epoch: 1, ..snapshot_only.clone() }, &[]), Ok(()), "never restored");

        let refused = check_furthest(&snapshot_only, &[restored]).unwrap_err();
        assert_eq!(refused, "nodes {1, 2} are a majority of the voters [1, 2, 3]: start them, nothing is lost");
    }

    #[test]
    fn the_later_leader_of_a_term_is_further_if_all_survivors_report_theirs() {
        let later = Holding { last_leader: Some(2), ..held(4, 2, 10) };
        assert_eq!(check_furthest(&later, &[held(5, 2, 90)]), Ok(()));
        assert!(check_furthest(&later, &[Holding { last_leader: None, ..held(5, 2, 90) }]).is_err());
    }

    #[test]
    fn learners_are_no_majority() {
        let of = |node| Holding { members: (1..=6).collect(), voters: vec![1, 2, 3], ..held(node, 2, 10) };
        assert_eq!(check_furthest(&of(1), &[of(4), of(5), of(6)]), Ok(()));
        let refused = check_furthest(&of(1), &[of(2)]).unwrap_err();
        assert_eq!(refused, "nodes {1, 2} are a majority of the voters [1, 2, 3]: start them, nothing is lost");
    }

    #[test]
    fn only_the_furthest_survivor_goes_on_and_only_where_no_majority_is_left() {
        assert_eq!(check_furthest(&held(4, 2, 10), &[held(5, 2, 10)]), Ok(()));
        assert_eq!(check_furthest(&held(4, 3, 1), &[held(5, 2, 900)]), Ok(()), "a later term counts more than a longer log");
        let refused = check_furthest(&held(4, 2, 10), &[held(5, 2, 11)]).unwrap_err();
        assert!(refused.starts_with("node 5 is further ahead (epoch 1, term 2, entry 11) than this node"), "{refused}");
        let refused = check_furthest(&held(3, 2, 10), &[held(4, 2, 11), held(5, 2, 10)]).unwrap_err();
        assert_eq!(refused, "nodes {3, 4, 5} are a majority of the voters [1, 2, 3, 4, 5]: start them, nothing is lost");
    }
}
