//! Schedules and connections refer to secrets by path. A move must not silently detach a secret from them.

use crate::decide::RequestContext;
use crate::ids::{ConnectionName, EnvironmentName, SecretPath};
use crate::rejection::Rejection;
use crate::rotation::Schedule;
use crate::secret::Secret;

fn connection_of(schedule: &Schedule) -> Option<&ConnectionName> {
    schedule.outside.as_ref().map(|remote| &remote.connection)
}

impl RequestContext<'_> {
    /// Rejects moving a connection's administrator secret, or a secret that would lose its own schedule or its rotation target.
    pub(in crate::decide) fn check_movable(
        &self,
        environment: &EnvironmentName,
        secret: &Secret,
        to: &SecretPath,
    ) -> Result<(), Rejection> {
        let rotation = self.state.rotation.environment(environment);
        let in_use = |found: &str, remedy: String| {
            Err(Rejection::Conflict {
                path: secret.path.to_string(),
                found: found.to_owned(),
                expected: format!("unused before it can be moved: {remedy}"),
            })
        };
        if rotation.administered_by(&secret.path).next().is_some() {
            return in_use("in use by a connection", format!("copy it to {to}, and set that as the connection's admin secret"));
        }
        let Some(before) = rotation.schedule(secret).filter(|before| before.is_single_secret() || before.outside.is_some())
        else {
            return Ok(());
        };
        let after = rotation.schedule_for(to, secret.about.kind);
        if after.is_some_and(|after| {
            connection_of(after) == connection_of(before) && (after.is_single_secret() || !before.is_single_secret())
        }) {
            return Ok(());
        }
        in_use("in use by a rotation schedule", format!("first give {to} the same schedule, or delete this one"))
    }
}
