//! Snapshots by themselves: the leader saves them where setting `backup.to` says, and every node keeps the log that the next increment needs.

use node_core::backups::{BackupTracker, Saving};
use node_core::clock::Clock;
use node_core::config::BackupConfig;
use node_domain::State;
use node_domain::ids::{ClockTime, Stamp};
use node_domain::recovery::{RecoveryUpkeep, SavedAt};
use proto_time::Backoff;
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;
use storage_backup::Keep;
use tokio::time::Instant;

/// How often it is looked whether a snapshot is due.
const CHECK: Duration = Duration::from_millis(500);
const RETRY: Backoff = Backoff::from_millis(30_000, 3_600_000);
/// The pauses between full snapshots that are needed but do not help, as in a location that cannot be read back.
const REPLACEMENTS: Backoff = Backoff::from_millis(1000, 900_000);

/// What is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Due {
    Full,
    Increment,
}

/// What the manager of snapshots works with.
pub struct Snapshots {
    pub saving: Arc<Saving>,
    pub replica: Replica,
    pub clock: Arc<dyn Clock>,
    pub config: BackupConfig,
}

/// The newest snapshots in this cluster's own place, as far as this node knows. The state knows the newest ones anywhere: what somebody
/// saved into a directory of his own is none that the schedule may rest on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Known {
    epoch: u32,
    full: Option<Stamp>,
    saved: Option<Stamp>,
    /// First entry of the log that the next increment needs.
    held: Option<u64>,
    /// Whether the state's newest snapshots lie elsewhere, and the place itself has to be asked.
    is_unsure: bool,
    /// The only record after the newest snapshot is the one about it.
    is_idle: bool,
}

pub async fn run(snapshots: Snapshots) {
    let Snapshots { saving, replica, clock, config } = snapshots;
    let Some(to) = config.to.clone() else { return };
    let (mut backoff, mut not_before) = (RETRY, Instant::now());
    let mut known = Known::default();
    let mut needs = Needs { backoff: REPLACEMENTS, not_before: Instant::now() };
    let mut was_unreadable = false;
    loop {
        tokio::time::sleep(CHECK).await;
        if saving.engine.check_live().is_err() {
            continue;
        }
        let place = saving.place_name().await.map_err(|error| error.to_string());
        let view = saving.engine.view();
        let mut failure = place.map(|place| known.take(&view.state, &place)).err();
        // Where nothing was saved yet there is nothing that could go on.
        replica.hold_log(known.held);
        let is_unreadable = saving.engine.backup.progress().check_error.is_some();
        if std::mem::replace(&mut was_unreadable, is_unreadable) && !is_unreadable {
            // The location is back, and the continuous backup may be waiting for a snapshot.
            (not_before, needs.not_before) = (Instant::now(), Instant::now());
        }
        let leads = replica.leads();
        if !leads || !view.state.is_founded() || Instant::now() < not_before {
            continue;
        }
        let now = clock.log_time(&view.state);
        drop(view);
        if known.is_unsure && failure.is_none() {
            failure = known.ask(&saving).await.err();
        }
        if failure.is_none() {
            let Some(due) = needs.due(&saving.engine.backup, &known).or_else(|| due(&known, now, &config)) else {
                continue;
            };
            failure = save(&saving, due, clock.retention_time(), &config).await.err();
        }
        let Some(why) = failure else {
            backoff = RETRY;
            continue;
        };
        tracing::error!(why, to, "a snapshot that is due was not saved");
        if let Err(error) = saving.tell(RecoveryUpkeep::Failed { to: to.clone(), why }).await {
            tracing::error!(%error, "a failed snapshot could not be recorded in the journal");
        }
        not_before = Instant::now() + backoff.next_delay();
    }
}

/// Snapshots outside the schedule: after a new root key, lost files, or many changes.
struct Needs {
    backoff: Backoff,
    not_before: Instant,
}

impl Needs {
    fn due(&mut self, tracker: &BackupTracker, known: &Known) -> Option<Due> {
        let (full, any) = (*tracker.full_needed_after.lock(), *tracker.snapshot_needed_after.lock());
        if full.is_none() {
            (self.backoff, self.not_before) = (REPLACEMENTS, Instant::now());
        } else if known.full <= full && Instant::now() >= self.not_before {
            self.not_before = Instant::now() + self.backoff.next_delay();
            return Some(Due::Full);
        }
        (any.is_some() && known.saved <= any).then_some(Due::Increment)
    }
}

impl Known {
    /// Takes over what the state says of snapshots at `place`.
    fn take(&mut self, state: &State, place: &str) {
        if self.epoch != state.epoch() {
            *self = Known { epoch: state.epoch(), ..Known::default() };
        }
        let recovery = state.recovery();
        let ours = |saved: &&SavedAt| saved.snapshot.to == place;
        if let Some(full) = recovery.full().filter(ours) {
            (self.full, self.saved) = (Some(full.at), self.saved.max(Some(full.at)));
        }
        if let Some(saved) = recovery.saved().filter(ours) {
            (self.saved, self.held) = (Some(saved.at), Some(saved.snapshot.log_index + 1));
        }
        self.is_idle = recovery.saved().filter(ours).is_some_and(|saved| saved.snapshot.revision.0 + 1 == state.revision().0);
        let elsewhere = |saved: Option<&SavedAt>| saved.is_some_and(|saved| saved.snapshot.to != place);
        let is_elsewhere = elsewhere(recovery.full()) || elsewhere(recovery.saved());
        self.is_unsure = is_elsewhere && (self.full.is_none() || self.saved.is_none() || self.held.is_none());
    }

    /// Looks into the place itself.
    async fn ask(&mut self, saving: &Saving) -> Result<(), String> {
        let set = saving.own_set().await.map_err(|error| error.to_string())?;
        let stamp = |entry: &storage_backup::Entry| Stamp(entry.stamp_us.max(entry.created_ms.saturating_mul(1000)));
        let of_now = |entry: &&storage_backup::Entry| entry.epoch == self.epoch;
        let full = set.fulls().filter(of_now).map(stamp).max();
        let newest = set.newest().filter(of_now);
        self.full = self.full.max(full);
        self.saved = self.saved.max(newest.map(stamp));
        self.held = self.held.or(newest.map(|newest| newest.log_index + 1));
        self.is_unsure = false;
        Ok(())
    }
}

async fn save(saving: &Saving, due: Due, retention: ClockTime, config: &BackupConfig) -> Result<(), String> {
    saving.save(due == Due::Increment).await.map_err(|error| error.to_string())?;
    if config.keep == 0 || due == Due::Increment {
        return Ok(());
    }
    let keep = Keep { fulls: config.keep as usize, since_ms: retention.as_ms().saturating_sub(config.keep_ms) };
    // The snapshot is saved: where credentials may write and not delete, or objects are locked, older ones only stay.
    if let Err(error) = saving.prune(keep, false).await {
        tracing::warn!(%error, "a snapshot was saved, but those that are too old were not deleted");
    }
    Ok(())
}

fn due(known: &Known, now: Stamp, config: &BackupConfig) -> Option<Due> {
    let age = |at: Stamp| now.as_ms().saturating_sub(at.as_ms());
    match known.full {
        Some(full) if age(full) < config.full_every_ms => {}
        _ => return Some(Due::Full),
    }
    if known.is_idle && config.continuous_every().is_some() {
        return None;
    }
    let often = config.incremental_every_ms > 0 && age(known.saved?) >= config.incremental_every_ms;
    often.then_some(Due::Increment)
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::testing::unasked;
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
            state.apply(&unasked(Stamp(minute * MINUTE_US), saved)).unwrap();
        }
        state
    }

    fn known_of(saves: &[(&str, Option<u64>, u64)]) -> Known {
        let mut known = Known::default();
        (0..=saves.len()).for_each(|count| known.take(&state_with(&saves[..count]), PLACE));
        known
    }

    fn due_at(saves: &[(&str, Option<u64>, u64)], minute: u64) -> Option<Due> {
        let config = BackupConfig {
            to: Some(PLACE.into()),
            full_every_ms: 60 * 60_000,
            incremental_every_ms: 10 * 60_000,
            continuous_every_ms: Some(0),
            ..BackupConfig::default()
        };
        due(&known_of(saves), Stamp(minute * MINUTE_US), &config)
    }

    #[test]
    fn the_first_snapshot_is_a_full_one_and_increments_follow_until_the_next() {
        assert_eq!(due_at(&[], 1), Some(Due::Full));
        assert_eq!(due_at(&[(PLACE, None, 1)], 5), None);
        assert_eq!(due_at(&[(PLACE, None, 1)], 11), Some(Due::Increment));
        assert_eq!(due_at(&[(PLACE, None, 1), (PLACE, Some(1), 11)], 20), None);
        assert_eq!(due_at(&[(PLACE, None, 1), (PLACE, Some(1), 11)], 61), Some(Due::Full));
    }

    #[test]
    fn with_a_continuous_backup_an_idle_cluster_saves_no_increments() {
        let config = BackupConfig { to: Some(PLACE.into()), ..BackupConfig::default() };
        let due_after = |saves: &[(&str, Option<u64>, u64)]| due(&known_of(saves), Stamp(60 * MINUTE_US), &config);
        assert_eq!(due_after(&[(PLACE, None, 1)]), None);
        assert_eq!(due_after(&[(PLACE, None, 1), ("the caller", None, 2)]), Some(Due::Increment));
    }

    #[test]
    fn what_somebody_saves_for_himself_does_not_count_and_lets_go_of_no_log() {
        let saves = [(PLACE, None, 1), ("the caller", None, 9)];
        assert_eq!(due_at(&saves, 11), Some(Due::Increment));
        assert_eq!(known_of(&saves).held, Some(2));
        assert!(!known_of(&saves).is_unsure);
        // A node that has just started knows only of the newest, and asks the place itself.
        let mut fresh = Known::default();
        fresh.take(&state_with(&saves), PLACE);
        assert!(fresh.is_unsure);
    }
}
