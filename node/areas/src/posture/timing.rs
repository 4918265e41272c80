//! When a secret has to change: by its schedule, by its TTL, by the date in its value or by its type.

use super::deadline::Deadline;
use super::value_dates::ValueDates;
use node_domain::State;
use node_domain::areas::posture::Stage;
use node_domain::ids::{EnvironmentName, SecretPath, Stamp};
use node_domain::policy::vault_settings::is_setting_or_copy;
use node_domain::rotation::{EnvironmentRotations, Target, When};
use node_domain::secret::{Secret, SecretType};
use node_domain::state::Environment;
use node_services::rotation::calendar::Calendar;
use std::collections::{HashMap, HashSet};

/// What decides when a secret's current value is replaced. The stage is `None` before the lead time.
#[derive(Clone, Copy)]
pub(super) enum Timing {
    /// The time of the next scheduled rotation, and whether that rotation is late.
    Scheduled(Stamp, bool),
    /// The certificate or JWT in it expires soon, or has expired.
    Embedded(Deadline),
    /// The time at which the value's TTL expires and it becomes unreadable.
    Expires(Stamp, Option<Stage>),
    /// The due date that follows from the rotation period of the secret's type.
    Dated(Stamp, Option<Stage>),
    Undated,
}

/// Finds the timing of an environment's secrets. Each schedule is parsed once.
pub(super) struct Timings<'a> {
    state: &'a State,
    environment: EnvironmentName,
    rotation: &'a EnvironmentRotations,
    now: Stamp,
    dates: &'a ValueDates,
    /// The secrets that Holdfast itself logs in or signs with. Such use leaves no read in the audit log.
    pub(super) internal: HashSet<&'a SecretPath>,
    calendars: HashMap<&'a Target, Option<Calendar>>,
}

impl Timing {
    pub(super) fn is_overdue(self) -> bool {
        match self {
            Timing::Scheduled(_, is_late) => is_late,
            Timing::Embedded(deadline) => deadline.has_passed(),
            Timing::Dated(_, stage) => stage == Some(Stage::Overdue),
            Timing::Expires(..) | Timing::Undated => false,
        }
    }
}

impl<'a> Timings<'a> {
    pub(super) fn new(state: &'a State, dates: &'a ValueDates, environment: &EnvironmentName, now: Stamp) -> Timings<'a> {
        let rotation = state.rotation().environment(environment);
        let administrators = rotation.connections.values().filter_map(|connection| connection.admin.as_ref());
        let authorities = rotation.schedules.values().filter_map(|schedule| schedule.generator.authority.as_ref());
        let logins = state.areas().stores.of(environment).stores.values().filter_map(|store| store.credential.as_ref());
        let internal = administrators.chain(authorities).chain(logins).collect();
        Timings { state, environment: environment.clone(), rotation, now, dates, internal, calendars: HashMap::new() }
    }

    pub(super) fn for_secret(&mut self, secret: &Secret) -> Timing {
        let planned = self.by_metadata(secret);
        let kind = secret.about.kind;
        if !matches!(kind, SecretType::Tls | SecretType::Token) && !self.internal.contains(&secret.path) {
            return planned;
        }
        let lead_ms = self.state.areas().posture.expiry().lead_ms(kind);
        let near =
            self.dates.earliest_expiry(self.state, &self.environment, secret).filter(|deadline| deadline.is_within(lead_ms));
        let Some(deadline) = near else { return planned };
        match planned {
            Timing::Scheduled(date, _) | Timing::Expires(date, Some(_)) if date <= deadline.date() => planned,
            _ if planned.is_overdue() && !deadline.has_passed() => planned,
            _ => Timing::Embedded(deadline),
        }
    }

    fn by_metadata(&mut self, secret: &Secret) -> Timing {
        let Some(version) = secret.live() else { return Timing::Undated };
        let expiry = self.state.areas().posture.expiry();
        let rotation = self.rotation;
        let now = self.now;
        let scheduled = self.state.active_schedule(&self.environment, secret).and_then(|schedule| {
            let calendar = self.calendars.entry(&schedule.target).or_insert_with(|| Calendar::new(schedule).ok()).as_ref()?;
            let due = calendar.earliest_start(calendar.next_due(rotation, expiry, secret)?);
            Some((due, now >= due && now >= calendar.late_from(due)))
        });
        let stage = |date, start| expiry.stage_before(date, secret.about.kind, start, now);
        match (scheduled, secret.expires_at(version)) {
            (Some((due, is_late)), end) if end.is_none_or(|end| due <= end) => Timing::Scheduled(due, is_late),
            (_, Some(end)) => Timing::Expires(end, stage(end, version.created)),
            _ => expiry
                .due_of(secret, version)
                .map_or(Timing::Undated, |date| Timing::Dated(date, stage(date, version.value_created()))),
        }
    }
}

/// What a report says about the rotation of one environment's secrets.
#[derive(Default)]
pub(crate) struct RotationCounts {
    pub(crate) overdue: usize,
    /// Secrets in use without a configured lifetime. A TTL of `0s` and the schedule `never` are explicit choices, and are not
    /// counted.
    pub(crate) undated: usize,
}

/// Counts an environment's overdue and undated secrets. Skips canaries, which are never rotated, and Vault API settings that are
/// stored as secrets.
pub(crate) fn rotation_counts(state: &State, dates: &ValueDates, env: &Environment, now: Stamp) -> RotationCounts {
    let mut timings = Timings::new(state, dates, &env.metadata.name, now);
    let mut counts = RotationCounts::default();
    let secrets = env
        .secrets
        .values()
        .filter(|secret| !is_setting_or_copy(&env.metadata.name, &secret.path) && !state.areas().protection.is_canary(secret.id));
    for secret in secrets.filter(|secret| secret.live().is_some()) {
        let timing = timings.for_secret(secret);
        let is_exempt = secret.about.ttl_ms.is_some()
            || timings.rotation.schedule(secret).is_some_and(|schedule| schedule.when == When::Never);
        counts.overdue += usize::from(timing.is_overdue());
        counts.undated += usize::from(matches!(timing, Timing::Undated) && !is_exempt);
    }
    counts
}
