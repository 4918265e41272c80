//! The health indicator for automatic rotation.

use super::Indicator;
use super::indicators::{fail, pass, warn};
use crate::rotation::Heartbeat;
use node_domain::{State, quantity};
use std::time::Duration;

/// The scheduler runs several times a second. After this long without a run, it has stopped or hangs.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The state of the scheduler, and counts of rotation problems.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RotationHealth {
    /// Time since the scheduler last ran, if this node is the leader.
    silence: Option<Duration>,
    /// Rotations whose last try failed.
    failing: usize,
    /// Overdue rotations.
    late: usize,
    /// Old values that could not be revoked after their grace period.
    unrevoked: usize,
    /// Connections that are paused until an operator checks them.
    paused: usize,
    /// Secrets that are due and queued.
    waiting: usize,
}

impl RotationHealth {
    pub(super) fn new(state: &State, heartbeat: &Heartbeat) -> RotationHealth {
        let mut rotations = RotationHealth {
            silence: heartbeat.elapsed(),
            late: heartbeat.late(),
            waiting: heartbeat.waiting(),
            ..RotationHealth::default()
        };
        for (_, env) in state.rotation().environments() {
            rotations.failing += env.unfinished().filter(|run| run.failures > 0).count();
            rotations.unrevoked += env.revoking().filter(|run| run.failures > 0).count();
            rotations.paused += env.connections.values().filter(|connection| connection.is_paused).count();
        }
        rotations
    }

    pub(super) fn indicator(&self) -> Indicator {
        let RotationHealth { silence, failing, late, unrevoked, paused, waiting } = *self;
        if let Some(silence) = silence.filter(|silence| *silence > STALL_TIMEOUT) {
            let message = format!("the rotation scheduler has not run for {} s", silence.as_secs());
            return fail("rotation", message).with_value(late as f64, "secrets late");
        }
        let message = if late > 0 {
            let late = quantity::count(late, "secret is", "secrets are");
            format!("{late} overdue for rotation: holdfast rotate status shows why")
        } else if unrevoked > 0 {
            let unrevoked = quantity::count(unrevoked, "old value", "old values");
            format!("{unrevoked} could not be revoked and may still log in: holdfast rotate status --state ending shows why")
        } else if failing > 0 {
            format!("{} could not be rotated and will be retried", quantity::count(failing, "secret", "secrets"))
        } else if paused > 0 {
            let paused = quantity::count(paused, "connection is", "connections are");
            format!("{paused} paused since a restore or an offboarding: run holdfast connection check")
        } else {
            let waiting = quantity::count(waiting, "is", "are");
            return pass("rotation", format!("secrets are rotated on schedule; {waiting} queued"))
                .with_value(0.0, "secrets late");
        };
        warn("rotation", message).with_value(late as f64, "secrets late")
    }
}

#[cfg(test)]
mod tests {
    use super::super::Grade;
    use super::*;

    #[test]
    fn what_is_late_warns_and_nobody_who_looks_fails() {
        let grade = |rotations: RotationHealth| rotations.indicator().status;
        assert_eq!(grade(RotationHealth::default()), Grade::Pass);
        assert_eq!(grade(RotationHealth { failing: 1, ..RotationHealth::default() }), Grade::Warn);
        assert_eq!(grade(RotationHealth { paused: 1, ..RotationHealth::default() }), Grade::Warn);
        assert_eq!(grade(RotationHealth { unrevoked: 1, ..RotationHealth::default() }), Grade::Warn);
        assert!(RotationHealth { late: 3, failing: 4, ..RotationHealth::default() }.indicator().says.starts_with("3 secrets"));
        assert!(RotationHealth { late: 1, ..RotationHealth::default() }.indicator().says.starts_with("1 secret is overdue"));
        assert_eq!(grade(RotationHealth { silence: Some(STALL_TIMEOUT * 2), ..RotationHealth::default() }), Grade::Fail);
    }
}
