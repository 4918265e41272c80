//! Health indicators for disaster recovery: the age of the newest snapshot, and the result of the last restore drill.

use super::backup_volume::SharedDisk;
use super::indicators::{pass, warn};
use super::{Grade, Indicator};
use node_core::backups::{BackupProgress, TO_CALLER};
use node_core::config::BackupConfig;
use node_domain::State;
use node_domain::ids::Stamp;
use std::time::Duration;

/// From this age on, the result of a check is shown with its age.
const CHECK_AGE_SHOWN: Duration = Duration::from_secs(2);

/// The recorded snapshots and drills, and their configured intervals.
#[derive(Clone, Debug, Default)]
pub(super) struct RecoveryHealth {
    /// The snapshot interval. `None` if `backup.to` is not set.
    snapshot_every: Option<Duration>,
    saved_at: Option<Stamp>,
    /// The cluster saves snapshots, but this node lacks `backup.to`, so none are saved while it is the leader.
    lacks_location: bool,
    failing: bool,
    /// When the last drill was, and whether it passed.
    drill: Option<(Stamp, bool)>,
    /// The drill interval. `None` if backups or drills are not configured.
    drill_every: Option<Duration>,
    /// The record that the last drill restored.
    drilled_revision: u64,
    seal_changed_at: Option<Stamp>,
    is_test_copy: bool,
    is_restored: bool,
    progress: BackupProgress,
    /// Says that the backups share the data's disk, in a place that the operator chose.
    volume_note: Option<String>,
}

impl RecoveryHealth {
    pub(super) fn new(state: &State, config: &BackupConfig) -> RecoveryHealth {
        let recorded = state.recovery();
        RecoveryHealth {
            snapshot_every: config.to.as_ref().map(|_| Duration::from_millis(config.due_every_ms())),
            saved_at: recorded.last_snapshot().map(|saved| saved.at),
            lacks_location: config.to.is_none() && recorded.last_snapshot().is_some_and(|saved| saved.snapshot.to != TO_CALLER),
            drilled_revision: recorded.drill().map_or(0, |drill| drill.drill.revision.0),
            seal_changed_at: state.keys().seal_changed_at(),
            is_test_copy: recorded.is_test_copy(),
            is_restored: recorded.timelines().iter().any(|timeline| timeline.anew),
            progress: BackupProgress::default(),
            volume_note: None,
            failing: recorded.failed_at().is_some(),
            drill: recorded.drill().map(|drill| (drill.at, drill.drill.passed)),
            drill_every: (config.to.is_some() && config.drill_every_ms > 0).then(|| Duration::from_millis(config.drill_every_ms)),
        }
    }

    pub(super) fn with_progress(self, mut progress: BackupProgress, shared: Option<SharedDisk>) -> RecoveryHealth {
        let mut volume_note = None;
        match shared {
            Some(SharedDisk::Unintended(warning)) => progress.location_warning = Some(warning),
            Some(SharedDisk::Chosen(note)) => volume_note = Some(note),
            None => {}
        }
        RecoveryHealth { progress, volume_note, ..self }
    }

    pub(super) fn indicators(&self, now: Stamp) -> [Indicator; 2] {
        if self.is_test_copy {
            return ["backup", "drill"].map(|name| pass(name, "a test copy saves no backups".to_owned()));
        }
        [self.with_location(self.backup(now), now), self.drill(now)]
    }

    /// Adds the results of the leader's check of the backup location to the indicator.
    fn with_location(&self, mut indicator: Indicator, now: Stamp) -> Indicator {
        let restorable = self.progress.restorable.as_ref();
        let failure = self.progress.failure();
        let failure = failure.or_else(|| self.progress.location_warning.clone()).or_else(|| self.progress.owner_warning.clone());
        let unconfirmed = self.progress.is_unconfirmed.then(|| "the leader does not report the state of the backup".to_owned());
        if failure.is_some() || unconfirmed.is_some() || restorable.is_some_and(|restorable| restorable.problem.is_some()) {
            indicator.status = Grade::Warn;
        }
        let when = match self.progress.checked_at.map(|at| since(at, now)) {
            _ if self.progress.is_outdated() => "at the previous check, ".to_owned(),
            Some(age) if age >= CHECK_AGE_SHOWN => format!("{} ago, ", approximate(age)),
            _ => String::new(),
        };
        let found: Vec<String> =
            restorable.map(|restorable| format!("{when}{restorable}")).into_iter().chain(failure).chain(unconfirmed).collect();
        if let Some(note) = &self.volume_note {
            indicator.says = format!("{}; {note}", indicator.says);
        }
        Indicator { why: (!found.is_empty()).then(|| found.join("; ")), ..indicator }
    }

    fn backup(&self, now: Stamp) -> Indicator {
        let Some(saved) = self.saved_at else {
            let message = "no snapshot was saved yet";
            return match self.snapshot_every {
                Some(_) if self.failing => warn("backup", format!("{message}, and one that was due failed")),
                Some(_) => pass("backup", message.to_owned()),
                None if self.is_restored => warn(
                    "backup",
                    "this cluster was restored, and has had no backup since: set backup.to on every node".to_owned(),
                ),
                None => pass("backup", format!("{message}; automatic snapshots are off because backup.to is not set")),
            };
        };
        let age = since(saved, now);
        let message = format!("the newest snapshot is {} old", approximate(age));
        let is_late = self.snapshot_every.is_some_and(|every| age > every * 2);
        let indicator = if self.lacks_location {
            warn("backup", format!("{message}; none are saved while this node is the leader, because its backup.to is not set"))
        } else if self.failing {
            warn("backup", format!("{message}; one that was due failed"))
        } else if is_late {
            warn("backup", format!("{message}; one is due every {}", approximate(self.snapshot_every.unwrap_or_default())))
        } else {
            pass("backup", message)
        };
        indicator.with_value(age.as_secs_f64(), "s old")
    }

    fn drill(&self, now: Stamp) -> Indicator {
        let Some((at, passed)) = self.drill else {
            let message = "no restore drill was reported: run holdfast drill --report-to-cluster";
            return match self.drill_every {
                Some(_) => warn("drill", format!("restoring the snapshots has not been tested yet; {message}")),
                None => pass("drill", message.to_owned()),
            };
        };
        let age = since(at, now);
        let indicator = match self.drill_every {
            _ if !passed => warn("drill", format!("the last restore drill failed {} ago: read its report", approximate(age))),
            Some(_) if self.progress.earlier_key_revision >= Some(self.drilled_revision) => {
                warn("drill", "no restore drill has tested the new root key: run one with the kit from your safe".to_owned())
            }
            Some(_) if self.seal_changed_at > Some(at) => {
                warn("drill", "the seal has changed since the last restore drill: run one with the kit from your safe".to_owned())
            }
            Some(every) if age > every => warn(
                "drill",
                format!("the last restore drill passed {} ago; one is due every {}", approximate(age), approximate(every)),
            ),
            _ => pass("drill", format!("the last restore drill passed {} ago", approximate(age))),
        };
        indicator.with_value(age.as_secs_f64(), "s old")
    }
}

fn since(at: Stamp, now: Stamp) -> Duration {
    Duration::from_micros(now.0.saturating_sub(at.0))
}

fn approximate(time: Duration) -> String {
    proto_time::duration::approximate(time.as_secs().saturating_mul(1000))
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_US: u64 = 3_600_000_000;

    fn grades(recovery: &RecoveryHealth) -> (Grade, Grade) {
        let [backup, drill] = recovery.indicators(Stamp(10 * HOUR_US));
        (backup.status, drill.status)
    }

    #[test]
    fn a_snapshot_that_failed_or_is_late_warns_and_so_does_a_failed_drill() {
        let hourly = RecoveryHealth {
            snapshot_every: Some(Duration::from_secs(3600)),
            saved_at: Some(Stamp(9 * HOUR_US)),
            ..RecoveryHealth::default()
        };
        assert_eq!(grades(&hourly), (Grade::Pass, Grade::Pass));
        let late = RecoveryHealth { saved_at: Some(Stamp(7 * HOUR_US)), drill: Some((Stamp(HOUR_US), true)), ..hourly.clone() };
        assert_eq!(grades(&late), (Grade::Warn, Grade::Pass));
        let failing = RecoveryHealth { failing: true, drill: Some((Stamp(HOUR_US), false)), ..hourly };
        assert_eq!(grades(&failing), (Grade::Warn, Grade::Warn));
        assert_eq!(late.indicators(Stamp(10 * HOUR_US))[0].says, "the newest snapshot is 3h old; one is due every 1h");
    }

    #[test]
    fn a_node_that_would_save_none_while_others_do_warns() {
        let saved = RecoveryHealth { saved_at: Some(Stamp(9 * HOUR_US)), ..RecoveryHealth::default() };
        assert_eq!(grades(&saved).0, Grade::Pass, "somebody made it by hand");
        assert_eq!(grades(&RecoveryHealth { lacks_location: true, ..saved }).0, Grade::Warn);
    }

    #[test]
    fn a_restored_cluster_warns_until_it_has_backups() {
        let restored = RecoveryHealth { is_restored: true, ..RecoveryHealth::default() };
        assert_eq!(grades(&restored).0, Grade::Warn);
        assert_eq!(grades(&RecoveryHealth { snapshot_every: Some(Duration::from_secs(3600)), ..restored }).0, Grade::Pass);
    }

    #[test]
    fn where_snapshots_are_saved_drills_are_due() {
        let due = RecoveryHealth { drill_every: Some(Duration::from_secs(2 * 3600)), ..RecoveryHealth::default() };
        assert_eq!(grades(&due).1, Grade::Warn);
        let drilled = |hour| RecoveryHealth { drill: Some((Stamp(hour * HOUR_US), true)), ..due.clone() };
        assert_eq!((grades(&drilled(9)).1, grades(&drilled(7)).1), (Grade::Pass, Grade::Warn));
        let says = |config: &BackupConfig| RecoveryHealth::new(&State::empty([1; 16]), config).indicators(Stamp(0))[1].status;
        let saving = BackupConfig { to: Some("backups".into()), ..BackupConfig::default() };
        assert_eq!((says(&BackupConfig::default()), says(&saving)), (Grade::Pass, Grade::Warn));
        assert_eq!(says(&BackupConfig { drill_every_ms: 0, ..saving }), Grade::Pass);
    }

    #[test]
    fn where_nothing_is_saved_by_itself_health_says_so() {
        let [backup, _] = RecoveryHealth::default().indicators(Stamp(0));
        assert!(backup.says.contains("backup.to"), "{}", backup.says);
    }
}
