//! Secrets whose schedule loses its connection. The rotation target would reject a value that it was never given, so none is generated.

use crate::decide::SYSTEM_PRINCIPAL;
use crate::folder::Folder;
use crate::ids::EnvironmentName;
use crate::rejection::Rejection;
use crate::rotation::{EnvironmentRotations, Schedule, Target};
use crate::secret::Secret;
use crate::state::State;
use std::sync::Arc;

impl State {
    /// Rejects removing a schedule's connection, unless [`EnvironmentRotations::belongs_to_target`] would still keep each of its
    /// values from being regenerated. For any other value, the schedule is the only record that a rotation target uses it, and
    /// the API cannot tell whether the connection was omitted by mistake.
    pub(super) fn check_detachment(&self, environment: &EnvironmentName, new: &Schedule) -> Result<(), Rejection> {
        let rotation = self.rotation.environment(environment);
        let secrets = self.environment(environment)?;
        let old = rotation.schedules.get(&new.target).and_then(|old| old.outside.as_ref());
        let Some(old) = old.filter(|_| new.outside.is_none()) else { return Ok(()) };
        let is_unprotected = |secret: &Arc<Secret>| {
            secret.live().is_some()
                && rotation.schedule(secret).is_some_and(|applied| applied.target == new.target)
                && !rotation.belongs_to_target(secret)
        };
        let is_unsafe = match &new.target {
            Target::Secret(path) => secrets.secret(path).is_ok_and(is_unprotected),
            target => secrets.under(&Folder::parse(target.prefix())?, "").any(is_unprotected),
        };
        if !is_unsafe {
            return Ok(());
        }
        Err(Rejection::invalid(format!(
            "the schedule for {} would lose its connection {}, and could then generate values that the rotation target rejects: \
             keep the connection, or delete the schedule first if the target does not use these values",
            new.target, old.connection
        )))
    }
}

impl EnvironmentRotations {
    /// Whether a rotation target uses this secret: a rotation has set one of its values there. That still holds after someone has entered
    /// or restored a value, and ends when a value is generated without the target, as by `put --generate`.
    pub(super) fn belongs_to_target(&self, secret: &Secret) -> bool {
        // `in_target` is updated only when the grace period has ended.
        let in_grace = self.runs.get(&secret.id).filter(|run| run.is_published() && run.beginning.account.is_some());
        let last_set = in_grace.map(|run| run.version).or_else(|| self.in_target.get(&secret.id).map(|versions| versions.end));
        last_set.is_some_and(|version| version == secret.newest || !self.is_generated(secret))
    }

    /// Whether the current value comes from `put --generate` or from a rotation.
    pub(super) fn is_generated(&self, secret: &Secret) -> bool {
        self.generator_of(secret).is_some()
            || secret.versions.last().is_some_and(|newest| newest.created_by.as_str() == SYSTEM_PRINCIPAL)
    }
}
