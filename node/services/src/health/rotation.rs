//! Whether secrets that change by themselves do.

use super::Indicator;
use super::indicators::{fail, pass, warn};
use crate::rotation::Pulse;
use node_domain::{State, quantity};
use std::time::Duration;

/// The leader looks several times a second. After so long it has stopped, or hangs.
const STOPPED: Duration = Duration::from_secs(60);

/// How rotations go.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Rotations {
    /// How long ago the leader's work looked, where this node leads.
    silence: Option<Duration>,
    /// Rotations whose last try failed.
    failing: usize,
    /// Those that are late for their schedule.
    late: usize,
    /// Old values that could not be shut out when their grace had ended.
    lingering: usize,
    /// Connections that wait for somebody after a restore.
    paused: usize,
    /// Secrets whose time has come.
    waiting: usize,
}

impl Rotations {
    pub(super) fn of(state: &State, pulse: &Pulse) -> Rotations {
        let mut rotations =
            Rotations { silence: pulse.silence(), late: pulse.late(), waiting: pulse.waiting(), ..Rotations::default() };
        for (_, home) in state.rotation().homes() {
            rotations.failing += home.unfinished().filter(|run| run.failures > 0).count();
            rotations.lingering += home.ending().filter(|run| run.failures > 0).count();
            rotations.paused += home.connections.values().filter(|connection| connection.is_paused).count();
        }
        rotations
    }

    pub(super) fn indicator(&self) -> Indicator {
        let Rotations { silence, failing, late, lingering, paused, waiting } = *self;
        if let Some(silence) = silence.filter(|silence| *silence > STOPPED) {
            let words = format!("the rotation scheduler has not run for {} s", silence.as_secs());
            return fail("rotation", words).with(late as f64, "secrets late");
        }
        let words = if late > 0 {
            let late = quantity::count(late, "secret is", "secrets are");
            format!("{late} overdue for rotation: holdfast rotate status shows why")
        } else if lingering > 0 {
            let lingering = quantity::count(lingering, "old value", "old values");
            format!("{lingering} could not be revoked and may still log in: holdfast rotate status --state ending shows why")
        } else if failing > 0 {
            format!("{} could not be rotated and will be retried", quantity::count(failing, "secret", "secrets"))
        } else if paused > 0 {
            let paused = quantity::count(paused, "connection is", "connections are");
            format!("{paused} paused since a restore or an offboarding: run holdfast connection check")
        } else {
            let waiting = quantity::count(waiting, "is", "are");
            return pass("rotation", format!("secrets are rotated on schedule; {waiting} queued")).with(0.0, "secrets late");
        };
        warn("rotation", words).with(late as f64, "secrets late")
    }
}

#[cfg(test)]
mod tests {
    use super::super::Grade;
    use super::*;

    #[test]
    fn what_is_late_warns_and_nobody_who_looks_fails() {
        let grade = |rotations: Rotations| rotations.indicator().status;
        assert_eq!(grade(Rotations::default()), Grade::Pass);
        assert_eq!(grade(Rotations { failing: 1, ..Rotations::default() }), Grade::Warn);
        assert_eq!(grade(Rotations { paused: 1, ..Rotations::default() }), Grade::Warn);
        assert_eq!(grade(Rotations { lingering: 1, ..Rotations::default() }), Grade::Warn);
        assert!(Rotations { late: 3, failing: 4, ..Rotations::default() }.indicator().says.starts_with("3 secrets"));
        assert!(Rotations { late: 1, ..Rotations::default() }.indicator().says.starts_with("1 secret is overdue"));
        assert_eq!(grade(Rotations { silence: Some(STOPPED * 2), ..Rotations::default() }), Grade::Fail);
    }
}
