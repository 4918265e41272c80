//! Rewrites a standby's data directory for a promotion, between two runs of the node in one process.

use super::catch_up::CatchUp;
use super::fold::open_snapshot;
use super::loss::Reapply;
use super::planner::{Intent, Plan, Planner};
use super::survivor::{Survivor, catch_up_journal, chain_point, check_not_diverged, fold_log, summarize};
use super::timeline_start::{JOURNAL_DIRS, TimelineStart, begin_in_place, prepare, remove_marker, swap, undo};
use crate::config::Config;
use crate::data_dir::{LocalNode, open_journal, open_local, open_wal};
use crate::engine::applied_state::AppliedState;
use crate::engine::snapshots;
use crate::engine::state_check::{MismatchPolicy, StateMismatch};
use crate::failover::{Restart, SEED_SNAPSHOT_FILE};
use crate::fault;
use crate::platform::Platform;
use crate::seal::Unsealed;
use node_domain::recovery::{Failover, Recovered, RecoveryEvent};
use node_domain::{Event, limits};
use proto::peer::v1::PromotionOrder;
use raft::timeline::{next_position, read_position};
use std::io;
use std::path::Path;
use storage::Disk;
use tokio::runtime::Handle;

/// Marker file in the data directory, which makes the next start roll back an unfinished promotion automatically. An unfinished
/// `holdfastd recover` has no such marker, and is left to the operator.
const MARKER: &str = "promoting";

/// Moves a stopped standby into the new epoch. Blocking. [`undo_promotion`] cleans up afterwards, whatever the result.
pub fn promote(config: &Config, platform: &Platform, unsealed: Unsealed, restart: Restart) -> io::Result<()> {
    fault::point("promotion: stopped");
    let local = open_local(config, platform, unsealed).map_err(io::Error::other)?;
    storage::disk::replace(&*platform.disk, &config.node.data.join(MARKER), b"a promotion writes here\n")?;
    match restart {
        Restart::TakeOver(order, applied) => take_over(config, platform, local, order, *applied)?,
        Restart::Follow { fork_revision } => follow(config, platform, &local, fork_revision)?,
    }
    fault::point("promotion: written");
    Ok(())
}

/// Rolls back an interrupted rewrite, so that the node is a standby again, and removes leftover files. The data directory must be
/// locked.
pub fn undo_promotion(disk: &dyn Disk, data: &Path) -> io::Result<()> {
    if disk.exists(&data.join(SEED_SNAPSHOT_FILE))? {
        disk.remove(&data.join(SEED_SNAPSHOT_FILE))?;
    }
    if disk.exists(&data.join(MARKER))? {
        undo(disk, data)?;
        remove_marker(disk, data, MARKER)?;
    }
    Ok(())
}

fn take_over(
    config: &Config,
    platform: &Platform,
    local: LocalNode,
    order: PromotionOrder,
    applied: AppliedState,
) -> io::Result<()> {
    let (wal, _) = open_wal(config, platform, &local).map_err(io::Error::other)?;
    // A state that is corrupt in memory is rebuilt from the log instead.
    let applied = StateMismatch::check(&applied.state).is_ok().then_some(applied);
    let survivor = fold_log(config, platform, local, wal, applied, MismatchPolicy::Refuse)?;
    let summary = summarize(config, platform, &survivor)?;
    check_not_diverged(&summary, &config.node.data).map_err(io::Error::other)?;
    let Survivor { local, wal, mut folded, position, last_committed, .. } = survivor;
    // If this node copied the snapshot of an unfinished promotion, no record has started its epoch. Continue from the last epoch
    // that did start.
    let parent = folded.applied.state.recovery().started_epoch();
    folded.applied.state = folded.applied.state.in_epoch(parent);

    let voters = order.voters;
    let unsealed = local.seal_store.unsealed();
    let mut catch_up = CatchUp::new(&*platform.disk, &local.barrier, voters.clone(), &folded.applied)?;
    Handle::current().block_on(catch_up.run(config.backup.to.as_deref(), &mut folded))?;
    let latest = &folded.applied;
    let replaces = vec![summary.epoch];
    let planner = Planner { platform, applied: latest, replaces, intent: Intent::TakeOver, reapply: Reapply::WithTokens };
    let (plan, failure) = Handle::current().block_on(planner.plan_with_optional(catch_up.sources(&unsealed)));
    let Plan { epoch, fork, carried_over: later, .. } = plan;
    let state = &latest.state;
    let end = chain_point(latest);
    tracing::info!(records = end.revision.0 - summary.revision, "took over later records from the backup location");
    for warning in catch_up.survey.warnings(end.revision.0, Vec::new()).into_iter().chain(failure) {
        tracing::warn!("{warning}");
    }
    catch_up_journal(config, platform, &local, &wal, &folded, &catch_up.increments)?;
    wal.close();

    let committed = if catch_up.increments.is_empty() { last_committed } else { end };
    let event = RecoveryEvent::Recovered(Box::new(Recovered {
        epoch,
        node: config.node.id,
        revision: end.revision,
        stamp: state.stamp(),
        unsure: end.revision.0 - committed.revision.0,
        lost: summary.members.iter().copied().filter(|id| !voters.contains(id)).collect(),
        by: limits::truncate(order.by, limits::NAME_BYTES_MAX),
    }));
    let mut members = read_position(&position)?.members;
    members.retain(|id, _| voters.contains(id));
    let failover = Failover { epoch, parent, fork: end, committed, voters: members.keys().copied().collect() };
    let mut carried_over = vec![Event::Recovery(RecoveryEvent::StandbyPromoted(Box::new(failover)))];
    carried_over.extend(later);
    let position = next_position(&position, config.node.id, members)?;
    let start = TimelineStart { config, platform, local: &local, position, epoch, event, root_token: None, fork, carried_over };
    begin_in_place(&start, folded, &[], &mut |_, _, _| ())
}

fn follow(config: &Config, platform: &Platform, local: &LocalNode, fork_revision: u64) -> io::Result<()> {
    let disk = &*platform.disk;
    let data = &config.node.data;
    let seed = open_snapshot(disk, &data.join(SEED_SNAPSHOT_FILE), &|version| local.barrier.snapshot_key(version))?;
    seed.verify().map_err(io::Error::other)?;
    let header = seed.header();
    let journal = open_journal(config, platform, local).map_err(io::Error::other)?;
    let head = journal.head();
    journal.close();
    // The old primary may have reached this node again since the survey.
    let has_diverged =
        head.next_seq > fork_revision + 1 || (head.next_seq == header.at.revision + 1 && head.chain != header.at.chain);

    let next = prepare(disk, data, header.epoch)?;
    disk.rename(&data.join(SEED_SNAPSHOT_FILE), &snapshots::path_at(&next, header.at.revision))?;
    disk.sync_dir(&next)?;
    swap(disk, data, header.epoch, if has_diverged { &JOURNAL_DIRS[..] } else { &[] }, || {
        let (wal, _) = open_wal(config, platform, local).map_err(io::Error::other)?;
        let written = raft::timeline::follow(&wal, &header.position);
        wal.close();
        written
    })
}
