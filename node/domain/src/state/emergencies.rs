//! Keeps a pending emergency rotation to what its approvers reviewed.
//!
//! A change of one of its secrets voids the approvals given so far. It does not refuse the request, or anyone who may write a
//! leaked secret could keep it from being rotated.

use super::State;
use crate::event::{Cause, Event};
use crate::ids::{EnvironmentName, SecretPath};
use crate::record::RecordContext;
use crate::rotation::{Emergency, RotationEvent, Target};
use crate::stored::levels;

impl State {
    /// Updates the pending emergency rotations for a record. Runs before the record itself is folded.
    pub(super) fn fold_pending_emergencies(&mut self, event: &Event, ctx: &RecordContext<'_>) {
        let Some(environment) = changed_environment(event).filter(|_| levels::voids_emergency_approvals(ctx.level)) else {
            return;
        };
        let pending = self.rotation.environment(environment).emergencies.values();
        let affected = pending.filter(|pending| pending.paths.iter().any(|path| self.affects_rotation(event, environment, path)));
        let affected: Vec<Emergency> = affected.map(|pending| Emergency::clone(pending)).collect();
        for mut emergency in affected {
            match event {
                // The request was for the secret that is leaving, not for the next one at its path.
                Event::SecretRenamed { from, .. } => emergency.paths.retain(|path| path != from),
                _ => emergency.approved_by.clear(),
            }
            self.rotation.revise_emergency(environment, emergency, &mut self.digest);
        }
    }

    /// Whether the event changes what rotating the secret at `path` would do.
    fn affects_rotation(&self, event: &Event, environment: &EnvironmentName, path: &SecretPath) -> bool {
        let secret = self.environments.get(environment).and_then(|env| env.secrets.get(path));
        let covers = |target: &Target| match target {
            Target::Secret(own) => own == path,
            Target::Folder(folder) => path.as_str().starts_with(folder.as_str()),
            Target::Kind(kind) => secret.is_some_and(|secret| secret.about.kind == *kind),
        };
        match event {
            Event::SecretVersionAdded { path: changed, .. }
            | Event::SecretMetadataChanged { path: changed, .. }
            | Event::SecretRenamed { from: changed, .. }
            | Event::Rotation(RotationEvent::GeneratorSet { path: changed, .. }) => changed == path,
            Event::Rotation(RotationEvent::SchedulePut { schedule, .. }) => covers(&schedule.target),
            Event::Rotation(RotationEvent::ScheduleDeleted { target, .. }) => covers(target),
            Event::Rotation(RotationEvent::ConnectionPut { connection, .. }) => {
                let schedule = secret.and_then(|secret| self.rotation.environment(environment).schedule(secret));
                schedule.and_then(|schedule| schedule.outside.as_ref()).is_some_and(|remote| remote.connection == connection.name)
            }
            _ => false,
        }
    }
}

/// The environment in which the event may change what a rotation does. A rotation's own version keeps all that was reviewed.
fn changed_environment(event: &Event) -> Option<&EnvironmentName> {
    match event {
        Event::SecretVersionAdded { cause: Cause::Rotation { .. }, .. } => None,
        Event::SecretVersionAdded { environment, .. }
        | Event::SecretMetadataChanged { environment, .. }
        | Event::SecretRenamed { environment, .. }
        | Event::Rotation(
            RotationEvent::GeneratorSet { environment, .. }
            | RotationEvent::SchedulePut { environment, .. }
            | RotationEvent::ScheduleDeleted { environment, .. }
            | RotationEvent::ConnectionPut { environment, .. },
        ) => Some(environment),
        _ => None,
    }
}
