//! Records how a client generated a value. No external system issued such a value, so Holdfast can rotate it on request without a
//! schedule.

use super::done;
use crate::decide::{DecideResult, RequestContext};
use crate::ids::{EnvironmentName, SecretPath};
use crate::limits;
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::rotation::{Generator, GeneratorKind, RotationEvent, Schedule, Strategy, Target, When};

/// The minimum grace period, as for a schedule that sets none: one hour.
const GRACE_MS_MIN: u64 = 60 * 60 * 1000;

impl RequestContext<'_> {
    pub(super) fn set_generator(
        &self,
        environment: EnvironmentName,
        path: SecretPath,
        version: u64,
        generator: Generator,
    ) -> DecideResult {
        let created = self.permit(Capability::Create, &environment, path.clone());
        created.or_else(|_| self.permit(Capability::Update, &environment, path.clone()))?;
        let secret = self.state.environment(&environment)?.secret(&path)?;
        let newest = secret.readable(None)?;
        if newest.number != version {
            return Err(Rejection::conflict(&path, newest.number, version));
        }
        if newest.created_by != self.token.principal {
            return Err(Rejection::invalid(format!("only the writer of {path} v{version} can say how it was generated")));
        }
        if !matches!(generator.kind, Some(GeneratorKind::Password | GeneratorKind::Token)) {
            return Err(Rejection::invalid(
                "the generator's kind must be password or token; keys and certificates need a schedule",
            ));
        }
        let schedule = Schedule {
            target: Target::Secret(path.clone()),
            when: When::Never,
            time_zone: String::new(),
            window: None,
            strategy: Strategy::Graceful,
            grace_ms_min: GRACE_MS_MIN,
            grace_ms_max: limits::GRACE_MS_DEFAULT,
            outside: None,
            generator,
            // Stored schedules start at version 1, so a rotation prepared for one of them never matches this implicit schedule.
            version: 0,
            updated: self.context.stamp,
            updated_by: self.token.principal.clone(),
        };
        schedule.check(None)?;
        done(RotationEvent::GeneratorSet { environment, path, secret: secret.id, version, schedule: Box::new(schedule) })
    }
}
