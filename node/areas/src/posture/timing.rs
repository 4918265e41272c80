//! When a secret has to change: by its schedule, by its TTL or by its type.

use node_domain::areas::posture::Stage;
use node_domain::ids::{EnvironmentName, Stamp};
use node_domain::policy::vault_settings::is_setting;
use node_domain::rotation::{Home, Target, When};
use node_domain::secret::Secret;
use node_domain::state::Environment;
use node_domain::{State, limits};
use node_services::rotation::calendar::Calendar;
use std::collections::HashMap;

/// What decides when a secret's current value is replaced. The stage is `None` before the lead time.
#[derive(Clone, Copy)]
pub(super) enum Timing {
    /// Its schedule rotates it then.
    Scheduled(Stamp),
    /// It becomes unreadable then.
    Expires(Stamp, Option<Stage>),
    /// Its type makes it due then.
    Dated(Stamp, Option<Stage>),
    Undated,
}

/// Finds the timing of an environment's secrets. Each schedule is parsed once.
pub(super) struct Timings<'a> {
    state: &'a State,
    environment: EnvironmentName,
    rotation: &'a Home,
    now: Stamp,
    calendars: HashMap<&'a Target, Option<Calendar>>,
}

impl Timing {
    /// A schedule gets a day, as in the health indicator `rotation`.
    pub(super) fn is_overdue(self, now: Stamp) -> bool {
        match self {
            Timing::Scheduled(due) => now >= due.plus_ms(limits::LATE_MS),
            Timing::Dated(_, stage) => stage == Some(Stage::Overdue),
            Timing::Expires(..) | Timing::Undated => false,
        }
    }
}

impl<'a> Timings<'a> {
    pub(super) fn new(state: &'a State, environment: &EnvironmentName, now: Stamp) -> Timings<'a> {
        Timings {
            state,
            environment: environment.clone(),
            rotation: state.rotation().of(environment),
            now,
            calendars: HashMap::new(),
        }
    }

    pub(super) fn of(&mut self, secret: &Secret) -> Timing {
        let Some(version) = secret.live() else { return Timing::Undated };
        let (expiry, rotation, now) = (self.state.areas().posture.expiry(), self.rotation, self.now);
        let scheduled = self.state.active_schedule(&self.environment, secret).and_then(|schedule| {
            let calendar = self.calendars.entry(&schedule.target).or_insert_with(|| Calendar::of(schedule).ok()).as_ref()?;
            Some(calendar.opening(calendar.due_of(rotation, expiry, secret)?))
        });
        let stage = |date| expiry.stage_before(date, (secret.about.kind, version.created), now);
        match (scheduled, secret.end_of(version)) {
            (Some(due), end) if end.is_none_or(|end| due <= end) => Timing::Scheduled(due),
            (_, Some(end)) => Timing::Expires(end, stage(end)),
            _ => expiry.due_of(secret, version).map_or(Timing::Undated, |date| Timing::Dated(date, stage(date))),
        }
    }
}

/// What a report says about the rotation of one environment's secrets.
#[derive(Default)]
pub(crate) struct RotationCounts {
    pub(crate) overdue: usize,
    /// Secrets in use about whose lifetime nobody has decided. A TTL of `0s` and the schedule `never` are decisions.
    pub(crate) undated: usize,
}

/// Canaries are never rotated, and the settings of the Vault API are not secrets of users.
pub(crate) fn rotation_counts(state: &State, home: &Environment, now: Stamp) -> RotationCounts {
    let (mut timings, mut counts) = (Timings::new(state, &home.about.name, now), RotationCounts::default());
    let secrets = home
        .secrets
        .values()
        .filter(|secret| !is_setting(&home.about.name, &secret.path) && !state.areas().protection.is_canary(secret.id));
    for secret in secrets.filter(|secret| secret.live().is_some()) {
        let timing = timings.of(secret);
        let is_exempt = secret.about.ttl_ms.is_some()
            || timings.rotation.schedule(secret).is_some_and(|schedule| schedule.when == When::Never);
        counts.overdue += usize::from(timing.is_overdue(now));
        counts.undated += usize::from(matches!(timing, Timing::Undated) && !is_exempt);
    }
    counts
}
