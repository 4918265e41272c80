//! Scheduled snapshots: the leader saves them to `backup.to`, and every node retains the log that the next increment needs.

use node_core::backups::{BackupManager, BackupTracker};
use node_core::clock::Clock;
use node_core::config::BackupConfig;
use node_domain::State;
use node_domain::ids::{ClockTime, Stamp};
use node_domain::recovery::{RecordedSnapshot, RecoverySystemCommand};
use proto_time::Backoff;
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;
use storage_backup::RetentionPolicy;
use tokio::time::Instant;

/// How often the task checks whether a snapshot is due.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const RETRY: Backoff = Backoff::from_millis(30_000, 3_600_000);
/// Backoff between unscheduled full snapshots that fail to fix the problem, for example because the location cannot be read back.
const FULL_BACKOFF: Backoff = Backoff::from_millis(1000, 900_000);

/// The kind of snapshot that is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DueSnapshot {
    Full,
    Increment,
}

/// The dependencies of the snapshot task.
pub struct SnapshotTask {
    pub backups: Arc<BackupManager>,
    pub replica: Replica,
    pub clock: Arc<dyn Clock>,
    pub config: BackupConfig,
}

/// The newest known snapshots in the configured backup location. The state tracks the newest in any location, but the schedule
/// must not rely on a manual snapshot in another directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct LatestSnapshots {
    epoch: u32,
    full: Option<Stamp>,
    saved: Option<Stamp>,
    /// First entry of the log that the next increment needs.
    retain_from: Option<u64>,
    /// Whether the location must be listed, because the state's newest snapshots are in another one.
    needs_listing: bool,
    /// Whether nothing has been recorded since the newest snapshot, except that snapshot's own record.
    is_idle: bool,
}

pub async fn run(task: SnapshotTask) {
    let SnapshotTask { backups, replica, clock, config } = task;
    let Some(to) = config.to.clone() else { return };
    let mut backoff = RETRY;
    let mut not_before = Instant::now();
    let mut latest = LatestSnapshots::default();
    let mut unscheduled = Unscheduled { backoff: FULL_BACKOFF, not_before: Instant::now() };
    let mut was_unreadable = false;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        if backups.engine.check_live().is_err() {
            continue;
        }
        let location = backups.location_name().await.map_err(|error| error.to_string());
        let view = backups.engine.view();
        let mut failure = location.map(|location| latest.update_from_state(&view.state, &location)).err();
        // Before the first snapshot there is no base for an increment, so no log is retained.
        replica.hold_log(latest.retain_from);
        let is_unreadable = backups.engine.backup.progress().check_error.is_some();
        if std::mem::replace(&mut was_unreadable, is_unreadable) && !is_unreadable {
            // The location is back, and the continuous backup may be waiting for a snapshot.
            not_before = Instant::now();
            unscheduled.not_before = Instant::now();
        }
        let leads = replica.is_leader();
        if !leads || !view.state.is_initialized() || Instant::now() < not_before {
            continue;
        }
        let now = clock.log_time(&view.state);
        drop(view);
        if latest.needs_listing && failure.is_none() {
            failure = latest.update_from_listing(&backups).await.err();
        }
        if failure.is_none() {
            let Some(due) = unscheduled.due(&backups.engine.backup, &latest).or_else(|| scheduled_due(&latest, now, &config))
            else {
                continue;
            };
            failure = save(&backups, due, clock.retention_time(), &config).await.err();
        }
        let Some(why) = failure else {
            backoff = RETRY;
            continue;
        };
        tracing::error!(why, to, "a snapshot that is due was not saved");
        if let Err(error) = backups.record(RecoverySystemCommand::Failed { to: to.clone(), why }).await {
            tracing::error!(%error, "a failed snapshot could not be recorded in the journal");
        }
        not_before = Instant::now() + backoff.next_delay();
    }
}

/// Snapshots outside the schedule: after a new root key, lost files, or many changes.
struct Unscheduled {
    backoff: Backoff,
    not_before: Instant,
}

impl Unscheduled {
    fn due(&mut self, tracker: &BackupTracker, latest: &LatestSnapshots) -> Option<DueSnapshot> {
        let full = *tracker.full_needed_after.lock();
        let any = *tracker.snapshot_needed_after.lock();
        if full.is_none() {
            self.backoff = FULL_BACKOFF;
            self.not_before = Instant::now();
        } else if latest.full <= full && Instant::now() >= self.not_before {
            self.not_before = Instant::now() + self.backoff.next_delay();
            return Some(DueSnapshot::Full);
        }
        (any.is_some() && latest.saved <= any).then_some(DueSnapshot::Increment)
    }
}

impl LatestSnapshots {
    /// Updates this from the state's records of snapshots in `location`.
    fn update_from_state(&mut self, state: &State, location: &str) {
        if self.epoch != state.epoch() {
            *self = LatestSnapshots { epoch: state.epoch(), ..LatestSnapshots::default() };
        }
        let recovery = state.recovery();
        let is_ours = |saved: &&RecordedSnapshot| saved.snapshot.to == location;
        if let Some(full) = recovery.last_full_snapshot().filter(is_ours) {
            self.full = Some(full.at);
            self.saved = self.saved.max(Some(full.at));
        }
        if let Some(saved) = recovery.last_snapshot().filter(is_ours) {
            self.saved = Some(saved.at);
            self.retain_from = Some(saved.snapshot.log_index + 1);
        }
        self.is_idle =
            recovery.last_snapshot().filter(is_ours).is_some_and(|saved| saved.snapshot.revision.0 + 1 == state.revision().0);
        let is_foreign = |saved: Option<&RecordedSnapshot>| saved.is_some_and(|saved| saved.snapshot.to != location);
        let has_foreign = is_foreign(recovery.last_full_snapshot()) || is_foreign(recovery.last_snapshot());
        self.needs_listing = has_foreign && (self.full.is_none() || self.saved.is_none() || self.retain_from.is_none());
    }

    /// Updates this by listing the backup location.
    async fn update_from_listing(&mut self, backups: &BackupManager) -> Result<(), String> {
        let set = backups.own_set().await.map_err(|error| error.to_string())?;
        let stamp = |entry: &storage_backup::Entry| Stamp(entry.stamp_us.max(entry.created_ms.saturating_mul(1000)));
        let in_epoch = |entry: &&storage_backup::Entry| entry.epoch == self.epoch;
        let full = set.fulls().filter(in_epoch).map(stamp).max();
        let newest = set.newest().filter(in_epoch);
        self.full = self.full.max(full);
        self.saved = self.saved.max(newest.map(stamp));
        self.retain_from = self.retain_from.or(newest.map(|newest| newest.log_index + 1));
        self.needs_listing = false;
        Ok(())
    }
}

async fn save(backups: &BackupManager, due: DueSnapshot, retention: ClockTime, config: &BackupConfig) -> Result<(), String> {
    backups.save(due == DueSnapshot::Increment).await.map_err(|error| error.to_string())?;
    if config.keep == 0 || due == DueSnapshot::Increment {
        return Ok(());
    }
    let keep = RetentionPolicy { fulls: config.keep as usize, since_ms: retention.as_ms().saturating_sub(config.keep_ms) };
    // The snapshot is saved. If the credentials cannot delete, or objects are locked, old snapshots merely remain.
    if let Err(error) = backups.prune(keep, false).await {
        tracing::warn!(%error, "a snapshot was saved, but those that are too old were not deleted");
    }
    Ok(())
}

fn scheduled_due(latest: &LatestSnapshots, now: Stamp, config: &BackupConfig) -> Option<DueSnapshot> {
    let age = |at: Stamp| now.as_ms().saturating_sub(at.as_ms());
    match latest.full {
        Some(full) if age(full) < config.full_every_ms => {}
        _ => return Some(DueSnapshot::Full),
    }
    if latest.is_idle && config.continuous_every().is_some() {
        return None;
    }
    let is_due = config.incremental_every_ms > 0 && age(latest.saved?) >= config.incremental_every_ms;
    is_due.then_some(DueSnapshot::Increment)
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::testing::system_decision;
    use node_domain::Event;
    use node_domain::ids::Revision;
    use node_domain::recovery::{RecoveryEvent, SavedSnapshot};

    const MINUTE_US: u64 = 60_000_000;
    const PLACE: &str = "place";

    /// A state that heard of snapshots: where they lie, after which record, in which minute.
    fn state_with(saves: &[(&str, Option<u64>, u64)]) -> State {
        let mut state = State::empty([1; 16]);
        for (to, after, minute) in saves {
            let snapshot = SavedSnapshot {
                file: "file".into(),
                to: (*to).into(),
                after: after.map(Revision),
                revision: state.revision(),
                log_index: *minute,
                digest: [0; 32],
                bytes: 1,
                secrets: 0,
                note: String::new(),
            };
            let saved = Event::Recovery(RecoveryEvent::SnapshotSaved(Box::new(snapshot)));
            state.apply(&system_decision(Stamp(minute * MINUTE_US), saved)).unwrap();
        }
        state
    }

    fn known_of(saves: &[(&str, Option<u64>, u64)]) -> LatestSnapshots {
        let mut known = LatestSnapshots::default();
        (0..=saves.len()).for_each(|count| known.update_from_state(&state_with(&saves[..count]), PLACE));
        known
    }

    fn due_at(saves: &[(&str, Option<u64>, u64)], minute: u64) -> Option<DueSnapshot> {
        let config = BackupConfig {
            to: Some(PLACE.into()),
            full_every_ms: 60 * 60_000,
            incremental_every_ms: 10 * 60_000,
            continuous_every_ms: Some(0),
            ..BackupConfig::default()
        };
        scheduled_due(&known_of(saves), Stamp(minute * MINUTE_US), &config)
    }

    #[test]
    fn the_first_snapshot_is_a_full_one_and_increments_follow_until_the_next() {
        assert_eq!(due_at(&[], 1), Some(DueSnapshot::Full));
        assert_eq!(due_at(&[(PLACE, None, 1)], 5), None);
        assert_eq!(due_at(&[(PLACE, None, 1)], 11), Some(DueSnapshot::Increment));
        assert_eq!(due_at(&[(PLACE, None, 1), (PLACE, Some(1), 11)], 20), None);
        assert_eq!(due_at(&[(PLACE, None, 1), (PLACE, Some(1), 11)], 61), Some(DueSnapshot::Full));
    }

    #[test]
    fn with_a_continuous_backup_an_idle_cluster_saves_no_increments() {
        let config = BackupConfig { to: Some(PLACE.into()), ..BackupConfig::default() };
        let due_after = |saves: &[(&str, Option<u64>, u64)]| scheduled_due(&known_of(saves), Stamp(60 * MINUTE_US), &config);
        assert_eq!(due_after(&[(PLACE, None, 1)]), None);
        assert_eq!(due_after(&[(PLACE, None, 1), ("the caller", None, 2)]), Some(DueSnapshot::Increment));
    }

    #[test]
    fn a_manually_saved_snapshot_neither_delays_the_schedule_nor_releases_the_log() {
        let saves = [(PLACE, None, 1), ("the caller", None, 9)];
        assert_eq!(due_at(&saves, 11), Some(DueSnapshot::Increment));
        assert_eq!(known_of(&saves).retain_from, Some(2));
        assert!(!known_of(&saves).needs_listing);
        // A node that has just started knows only of the newest, and asks the place itself.
        let mut fresh = LatestSnapshots::default();
        fresh.update_from_state(&state_with(&saves), PLACE);
        assert!(fresh.needs_listing);
    }
}
