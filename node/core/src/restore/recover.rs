//! Manual recovery from quorum loss, on the most up-to-date surviving node.
//!
//! Every entry in its log is treated as committed: acknowledged entries were on a majority, and this node has the most complete
//! log of those left. What neither it nor the backup has is lost.
//!
//! **Quorum loss is declared by an operator, never inferred.** `recover` runs offline, with a flag that acknowledges the loss.
//! The command refuses if another named survivor is further ahead, or if the survivors are a majority. Replaced files are moved
//! aside first and moved back after an interruption; a marker stops the node from starting in between. The other survivors must
//! be retired, because two nodes of the old epoch could diverge. Those that come back are fenced
//! (`ops/docs/reference/backups.md`). They restart as a process that only refuses requests, because that also ends every open
//! connection to a database or store.

use super::Progress;
use super::attempt::Attempt;
use super::catch_up::CatchUp;
use super::loss::{Loss, Reapply};
use super::options::operator;
use super::planner::{Intent, Plan, Planner};
use super::survivor::{
    NodeSummary, Survivor, catch_up_journal, check_not_diverged, open_stopped, read_stopped, restore_owner, summarize,
};
use super::timeline_start::{JOURNAL_DIRS, TimelineStart, begin_in_place};
use crate::backups::TO_CALLER;
use crate::certificates::Certificates;
use crate::config::Config;
use crate::engine::state_check::{ACCEPT_HINT, MismatchPolicy};
use crate::kit::NodePlan;
use crate::members::{KeyringProof, PeerLevels};
use crate::platform::{BootError, Platform, boot_error};
use crate::repair::address_book;
use crate::repair::peers::RepairPeers;
use node_domain::State;
use node_domain::recovery::{Recovered, RecoveryEvent, Timeline};
use raft::Member;
use raft::timeline::{next_position, read_position};
use raft::transport::grpc::{PeerChannels, PeerTrust};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A new process may first have to fetch the credentials of an object store.
const LOCATION_TIMEOUT: Duration = Duration::from_secs(20);

/// The options of a recovery.
pub struct RecoverOptions {
    /// New, empty nodes that become members too.
    pub others: Vec<NodePlan>,
    /// Summaries of the other surviving nodes' data.
    pub survivors: Vec<NodeSummary>,
    /// Whether the result is live or a test copy.
    pub intent: Intent,
    /// Only report what would happen.
    pub dry_run: bool,
    /// What to do if the node's data leads only to a state that does not match its digest.
    pub mismatch: MismatchPolicy,
}

/// What a recovery did, or would do.
#[derive(Clone, Debug, Serialize)]
pub struct RecoverReport {
    /// A summary of the node's data before the recovery.
    pub held: NodeSummary,
    /// The epoch that starts.
    pub epoch: u32,
    /// The number of kept records that were not known to be committed.
    pub unsure: u64,
    /// Members that are gone.
    pub lost: Vec<u64>,
    /// Members from now on.
    pub members: Vec<u64>,
    /// The number of connections and stores that stay paused until they are checked.
    pub paused: usize,
    /// The last record that is kept. Those after `held.revision` come from the backup.
    pub revision: u64,
    /// Its time, in microseconds since 1970.
    pub stamp_us: u64,
    /// `live` or `test-copy`.
    pub role: &'static str,
    /// The running owner of the backup location, if that is why this is a test copy.
    pub live_owner: Option<String>,
    /// What the backup shows of the time after `revision`.
    pub later: Loss,
    /// Failures of the backup location, and alternatives that may lose less data.
    pub warnings: Vec<String>,
    /// In a dry run, why the recovery would be refused.
    pub refusal: Option<String>,
}

/// Starts the next timeline from this node's data.
///
/// # Errors
/// As [`inspect`](super::inspect), or if another survivor is further ahead, the survivors still form a quorum, or the data
/// directory cannot be written.
pub async fn recover(
    config: &Config,
    platform: &Platform,
    inputs: Vec<zeroize::Zeroizing<String>>,
    options: &RecoverOptions,
    progress: Progress<'_>,
) -> Result<RecoverReport, BootError> {
    let recovered = async {
        let survivor = read_original(config, platform, inputs, options).await?;
        recover_from(config, platform, survivor, options, progress).await
    };
    restore_owner(config, recovered.await)
}

/// This node's data, as it was before a test copy that this recovery replaces.
async fn read_original(
    config: &Config,
    platform: &Platform,
    inputs: Vec<zeroize::Zeroizing<String>>,
    options: &RecoverOptions,
) -> Result<Survivor, BootError> {
    let local = open_stopped(config, platform, inputs).await?;
    let data = &config.node.data;
    let others: Vec<u64> = options.others.iter().map(|other| other.id).collect();
    let copy = Attempt::replaceable(data, options.intent, &others).map_err(boot_error("the data directory"))?;
    let Some((aside, copy)) = copy.and_then(|copy| Some((copy.original(data)?, copy))) else {
        return read_stopped(config, platform, local, options.mismatch);
    };
    let mut before = config.clone();
    before.node.data = aside;
    let survivor = read_stopped(&before, platform, local, options.mismatch)?;
    if options.dry_run {
        return Ok(survivor);
    }
    // A refusal leaves the test copy as it is.
    let checked = check(config, platform, &survivor, options).await;
    survivor.wal.close();
    checked?;
    copy.discard(&*platform.disk, data).map_err(boot_error("discard the test copy"))?;
    read_stopped(config, platform, survivor.local, options.mismatch)
}

async fn recover_from(
    config: &Config,
    platform: &Platform,
    survivor: Survivor,
    options: &RecoverOptions,
    progress: Progress<'_>,
) -> Result<RecoverReport, BootError> {
    let summary = summarize(config, platform, &survivor).map_err(boot_error("inspect this node's data"))?;
    let refusal = match check(config, platform, &survivor, options).await {
        Err(refusal) if !options.dry_run => return Err(refusal),
        checked => checked.err().map(|refusal| refusal.cause),
    };
    let members = members(config, &options.others, &summary).map_err(boot_error("the members of the cluster"))?;
    let Survivor { local, wal, mut folded, position, last_committed, .. } = survivor;
    let disk = &*platform.disk;
    let id = config.node.id;
    let unsealed = local.seal_store.unsealed();
    let location = backup_location(config, &folded.applied.state);
    let mut catch_up = CatchUp::new(disk, &local.barrier, vec![id], &folded.applied).map_err(boot_error("read the backup"))?;
    catch_up.answer_timeout = LOCATION_TIMEOUT;
    catch_up.run(location.as_deref(), &mut folded).await.map_err(boot_error("read the backup"))?;
    let checked = folded.check_state(options.mismatch);
    checked.map_err(|error| boot_error("read this node's data")(format!("{error}. {ACCEPT_HINT}")))?;
    let applied = &folded.applied;
    let state = &folded.applied.state;
    let planner = Planner { platform, applied, replaces: Vec::new(), intent: options.intent, reapply: Reapply::WithTokens };
    let (plan, failure) = planner.plan_with_optional(catch_up.sources(&unsealed)).await;
    let mut warnings = catch_up.survey.warnings(state.revision().0, state.members().standbys().collect());
    warnings.extend(failure.into_iter().chain(folded.warnings.iter().cloned()));
    let report = RecoverReport {
        epoch: plan.epoch,
        unsure: if catch_up.increments.is_empty() { summary.revision - last_committed.revision.0 } else { 0 },
        lost: summary.members.iter().copied().filter(|id| !members.contains_key(id)).collect(),
        members: members.keys().copied().collect(),
        paused: super::count_external(state),
        revision: state.revision().0,
        stamp_us: state.stamp().0,
        role: plan.fork.role().word(),
        live_owner: plan.live_owner.clone(),
        later: plan.later.clone(),
        held: summary,
        warnings,
        refusal,
    };
    if options.dry_run {
        wal.close();
        return Ok(report);
    }
    // A test copy gets a journal of its own, so that the node's data stays usable for the real recovery.
    let was_copy = state.recovery().is_test_copy();
    let aside: &[&str] = if plan.fork.is_test_copy && !was_copy { &JOURNAL_DIRS } else { &[] };
    if aside.is_empty() {
        let replayed = catch_up_journal(config, platform, &local, &wal, &folded, &catch_up.increments);
        replayed.map_err(boot_error("replay the log into the journal"))?;
    }
    wal.close();
    if !was_copy {
        let others = options.others.iter().map(|other| other.id).collect();
        Attempt::write(disk, &config.node.data, &plan, others, None).map_err(boot_error("write the data directory"))?;
    }
    let position = next_position(&position, id, members.clone()).map_err(boot_error("the position of the snapshot"))?;
    let event = first_record(&report, state);
    let Plan { epoch, fork, carried_over, .. } = plan;
    let start = TimelineStart { config, platform, local: &local, position, epoch, event, root_token: None, fork, carried_over };
    begin_in_place(&start, folded, aside, progress).map_err(boot_error("write the data directory"))?;
    // While it is sealed, the node must not forward requests to its former cluster.
    address_book::write(disk, &config.node.data, members).map_err(boot_error("write the data directory"))?;
    Ok(report)
}

fn first_record(report: &RecoverReport, state: &State) -> RecoveryEvent {
    RecoveryEvent::Recovered(Box::new(Recovered {
        epoch: report.epoch,
        node: report.held.node,
        revision: state.revision(),
        stamp: state.stamp(),
        unsure: report.unsure,
        lost: report.lost.clone(),
        by: operator(),
    }))
}

/// The service may get `backup.to` from a variable or a flag that this command does not see. The state knows where it last saved.
fn backup_location(config: &Config, state: &State) -> Option<String> {
    let recorded = state.recovery().last_snapshot().map(|saved| saved.snapshot.to.clone()).filter(|to| to != TO_CALLER);
    config.backup.to.clone().or(recorded).filter(|_| !state.recovery().is_test_copy())
}

async fn check(config: &Config, platform: &Platform, survivor: &Survivor, options: &RecoverOptions) -> Result<(), BootError> {
    let summary = summarize(config, platform, survivor).map_err(boot_error("inspect this node's data"))?;
    let recovery = survivor.folded.applied.state.recovery();
    let action = "recover the cluster from this node";
    crate::fencing::check_marker(&config.node.data).map_err(boot_error(action))?;
    check_most_recent(&summary, &options.survivors).map_err(boot_error(action))?;
    check_not_diverged(&summary, &config.node.data).map_err(boot_error(action))?;
    check_epoch_started(&summary, recovery.timelines()).map_err(boot_error(action))?;
    match options.intent {
        Intent::TakeOver if recovery.is_test_copy() => {
            Err(boot_error(action)("it holds only a test copy: repeat the command that created the copy, with --take-over"))
        }
        Intent::TestCopy => Ok(()),
        Intent::TakeOver => check_none_running(config, platform, survivor).await,
        Intent::LiveIfAlone => {
            check_none_running(config, platform, survivor).await?;
            check_none_sealed(survivor).await.map_err(boot_error(action))
        }
    }
}

async fn check_none_sealed(survivor: &Survivor) -> Result<(), String> {
    let members = read_position(&survivor.position).map_err(|error| error.to_string())?.members;
    let sealed = super::sealed_members::find(survivor.folded.applied.state.cluster(), &members).await;
    sealed
        .map_or(Ok(()), |sealed| Err(format!("{sealed}, and not lost: run `holdfast operator unseal`, or stop every node first")))
}

/// Fails if another member is running. It may be part of a quorum, and a recovery would then cause a split brain that loses
/// acknowledged writes.
async fn check_none_running(config: &Config, platform: &Platform, survivor: &Survivor) -> Result<(), BootError> {
    let action = "check whether the other members are running";
    let members = read_position(&survivor.position).map_err(boot_error(action))?.members;
    let certificates = Certificates::load(&config.tls, config.node.id)?;
    // A member is running whether it accepts or rejects this node.
    let trust =
        PeerTrust::new(certificates.peer(), KeyringProof::new(&survivor.local.barrier), PeerLevels::new(platform.build.level));
    let channels = PeerChannels::new(trust, platform.peers.dial());
    let running = RepairPeers::from_members(channels, members).running().await;
    if running.is_empty() {
        return Ok(());
    }
    if running.iter().all(|id| survivor.folded.applied.state.members().is_standby(*id)) {
        return Err(boot_error(action)(format!(
            "the standbys {running:?} are running: promote them with `holdfast cluster standby promote`, or stop them if its \
             preview shows fewer records than this node has"
        )));
    }
    Err(boot_error(action)(format!(
        "nodes {running:?} are running: if they form a majority with this node, start it and nothing is lost; otherwise stop \
         them, compare them with holdfastd inspect, and recover from the most up-to-date one"
    )))
}

/// Prevents needless data loss: fails if the survivors form a quorum, or if another one has a more recent log.
fn check_most_recent(summary: &NodeSummary, survivors: &[NodeSummary]) -> Result<(), String> {
    let has_leaders = survivors.iter().all(|other| other.last_leader.is_some());
    let log_end = |node: &NodeSummary| (node.epoch, node.last_term, node.last_leader.filter(|_| has_leaders), node.last_index);
    let same_epoch = survivors.iter().filter(|other| other.epoch == summary.epoch).chain([summary]);
    let voters = &same_epoch.clone().max_by_key(|node| log_end(node)).unwrap_or(summary).voters;
    let surviving: BTreeSet<u64> = same_epoch.map(|node| node.node).filter(|id| voters.contains(id)).collect();
    if !survivors.is_empty() && surviving.len() * 2 > voters.len() {
        return Err(format!("nodes {surviving:?} are a majority of the voters {voters:?}: start them, nothing is lost"));
    }
    if let Some(ahead) = survivors.iter().filter(|other| log_end(other) > log_end(summary)).max_by_key(|other| log_end(other)) {
        let (epoch, term, _, index) = log_end(ahead);
        return Err(format!(
            "node {} is further ahead (epoch {epoch}, term {term}, entry {index}) than this node (epoch {}, term {}, entry {}): \
             recover there",
            ahead.node, summary.epoch, summary.last_term, summary.last_index
        ));
    }
    Ok(())
}

/// Refuses a node that has received the snapshot of a restore, but not the record after it. That record revokes the earlier tokens.
fn check_epoch_started(summary: &NodeSummary, timelines: &[Timeline]) -> Result<(), String> {
    let started = timelines.last().map_or(1, |timeline| timeline.epoch);
    if started == summary.epoch || summary.voters.contains(&summary.node) {
        return Ok(());
    }
    Err(format!(
        "it lacks the record that starts epoch {}, because the restore or recovery did not finish: start the node that was restored, \
         or restore the cluster again",
        summary.epoch
    ))
}

fn members(config: &Config, others: &[NodePlan], summary: &NodeSummary) -> Result<BTreeMap<u64, Member>, String> {
    let mut members = BTreeMap::from([(config.node.id, config.member())]);
    for other in others {
        if summary.members.contains(&other.id) {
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

    fn held(node: u64, last_term: u64, last_index: u64) -> NodeSummary {
        let members = vec![1, 2, 3, 4, 5];
        let voters = members.clone();
        NodeSummary {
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
        let restored = NodeSummary { epoch: 7, members: vec![1, 2, 3], voters: vec![1, 2, 3], ..held(1, 2, 12) };
        let snapshot_only = NodeSummary { node: 2, last_index: 10, voters: vec![1], ..restored.clone() };
        let timeline = |epoch| Timeline { epoch, after: Revision(0), since: node_domain::ids::Stamp(0), anew: true };
        for earlier in [&[][..], &[timeline(3)]] {
            let refused = check_epoch_started(&snapshot_only, earlier).unwrap_err();
            assert!(refused.starts_with("it lacks the record that starts epoch 7"), "{refused}");
        }
        assert_eq!(check_epoch_started(&snapshot_only, &[timeline(3), timeline(7)]), Ok(()), "a learner with the record");
        assert_eq!(check_epoch_started(&NodeSummary { epoch: 1, ..snapshot_only.clone() }, &[]), Ok(()), "never restored");

        let refused = check_most_recent(&snapshot_only, &[restored]).unwrap_err();
        assert_eq!(refused, "nodes {1, 2} are a majority of the voters [1, 2, 3]: start them, nothing is lost");
    }

    #[test]
    fn the_later_leader_of_a_term_is_further_if_all_survivors_report_theirs() {
        let later = NodeSummary { last_leader: Some(2), ..held(4, 2, 10) };
        assert_eq!(check_most_recent(&later, &[held(5, 2, 90)]), Ok(()));
        assert!(check_most_recent(&later, &[NodeSummary { last_leader: None, ..held(5, 2, 90) }]).is_err());
    }

    #[test]
    fn learners_are_no_majority() {
        let of = |node| NodeSummary { members: (1..=6).collect(), voters: vec![1, 2, 3], ..held(node, 2, 10) };
        assert_eq!(check_most_recent(&of(1), &[of(4), of(5), of(6)]), Ok(()));
        let refused = check_most_recent(&of(1), &[of(2)]).unwrap_err();
        assert_eq!(refused, "nodes {1, 2} are a majority of the voters [1, 2, 3]: start them, nothing is lost");
    }

    #[test]
    fn only_the_furthest_survivor_goes_on_and_only_where_no_majority_is_left() {
        assert_eq!(check_most_recent(&held(4, 2, 10), &[held(5, 2, 10)]), Ok(()));
        assert_eq!(check_most_recent(&held(4, 3, 1), &[held(5, 2, 900)]), Ok(()), "a later term counts more than a longer log");
        let refused = check_most_recent(&held(4, 2, 10), &[held(5, 2, 11)]).unwrap_err();
        assert!(refused.starts_with("node 5 is further ahead (epoch 1, term 2, entry 11) than this node"), "{refused}");
        let refused = check_most_recent(&held(3, 2, 10), &[held(4, 2, 11), held(5, 2, 10)]).unwrap_err();
        assert_eq!(refused, "nodes {3, 4, 5} are a majority of the voters [1, 2, 3, 4, 5]: start them, nothing is lost");
    }
}
