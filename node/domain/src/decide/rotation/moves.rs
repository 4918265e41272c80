//! Schedules and connections know secrets by their paths. A move must not take a secret from them unnoticed.

use crate::decide::Desk;
use crate::ids::{ConnectionName, EnvironmentName, SecretPath};
use crate::rejection::Rejection;
use crate::rotation::Schedule;
use crate::secret::Secret;

fn system(schedule: &Schedule) -> Option<&ConnectionName> {
    schedule.outside.as_ref().map(|outside| &outside.connection)
}

impl Desk<'_> {
    /// Refuses to move the administrator of a connection, and a secret that would lose its own schedule or its outside system.
    pub(in crate::decide) fn check_leaving(
        &self,
        environment: &EnvironmentName,
        secret: &Secret,
        to: &SecretPath,
    ) -> Result<(), Rejection> {
        let home = self.state.rotation.of(environment);
        let held = |found: &str, remedy: String| {
            Err(Rejection::Conflict {
                path: secret.path.to_string(),
                found: found.to_owned(),
                expected: format!("unused before it can be moved: {remedy}"),
            })
        };
        if home.administered_by(&secret.path).next().is_some() {
            return held("in use by a connection", format!("copy it to {to}, and set that as the connection's admin secret"));
        }
        let Some(before) = home.schedule(secret).filter(|before| before.is_of_one() || before.outside.is_some()) else {
            return Ok(());
        };
        let after = home.schedule_of(to, secret.about.kind);
        if after.is_some_and(|after| system(after) == system(before) && (after.is_of_one() || !before.is_of_one())) {
            return Ok(());
        }
        held("in use by a rotation schedule", format!("first give {to} the same schedule, or delete this one"))
    }
}
