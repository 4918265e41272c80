//! Validates connections whose target issues the new key itself, such as AWS IAM, and rejects schedule options that have no
//! effect on them.

use super::uses_connection;
use crate::ids::EnvironmentName;
use crate::rejection::Rejection;
use crate::rotation::{Connection, Phase, Run, Schedule, Strategy, SystemKind};
use crate::state::State;

impl State {
    /// Rejects changing a connection's kind to or from one that issues keys, because its schedules and rotations were validated
    /// for the old kind. Also rejects changing the address while a rotation has keys to revoke there.
    pub(super) fn check_connection_kind(&self, environment: &EnvironmentName, new: &Connection) -> Result<(), Rejection> {
        let rotation = self.rotation.environment(environment);
        // A failing rotation does not block the change: it may be failing because the target has a new address.
        let holds_keys = |run: &Run| uses_connection(run, &new.name) && run.phase != Phase::Waiting && run.failures == 0;
        match rotation.connections.get(&new.name) {
            Some(old) if old.kind != new.kind && (old.kind.issues_keys() || new.kind.issues_keys()) => {
                Err(Rejection::invalid(format!(
                    "connection {} cannot change from {} to {}: delete it first, or use another name",
                    new.name,
                    old.kind.word(),
                    new.kind.word()
                )))
            }
            Some(old)
                if old.kind.issues_keys() && old.address != new.address && rotation.runs.values().any(|run| holds_keys(run)) =>
            {
                Err(Rejection::invalid(format!(
                    "connection {} cannot change its address while a rotation has keys to revoke there: wait until that has ended",
                    new.name
                )))
            }
            _ => Ok(()),
        }
    }
}

pub(super) fn check_schedule(schedule: &Schedule, connection: &Connection) -> Result<(), Rejection> {
    let has_user = schedule.outside.as_ref().is_some_and(|remote| !remote.user.is_empty());
    let why = match connection.kind {
        kind if !kind.issues_keys() => return Ok(()),
        _ if schedule.strategy == Strategy::TwoUsers => "the old key works during the grace period: use the strategy graceful",
        _ if schedule.generator.has_options() => "Holdfast generates nothing: omit the generator's options",
        // A user that came from the value would let every writer obtain the keys of any user.
        SystemKind::AwsIam if !has_user => "the schedule must be for one secret, and name its IAM user with `--user`",
        _ => return Ok(()),
    };
    Err(Rejection::invalid(format!("connection {} issues keys, so {why}", connection.name)))
}
