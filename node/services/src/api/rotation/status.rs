//! Reports the rotation status of secrets.

use crate::api::convert;
use crate::api::cursor;
use crate::api::listing::page_size;
use crate::rotation::calendar::Calendar;
use node_core::engine::View;
use node_domain::areas::posture::ExpirySettings;
use node_domain::decide::Trigger;
use node_domain::folder::Folder;
use node_domain::ids::Stamp;
use node_domain::rotation::{EnvironmentRotations, Phase, Run, Schedule, Target, When};
use node_domain::secret::Secret;
use node_domain::state::{Environment, ExposureView, ListFilter};
use node_domain::{Rejection, limits};
use proto::v1;
use std::collections::HashMap;
use std::sync::Arc;

/// A cache of calendars, by schedule target.
pub(super) type Calendars = HashMap<Target, Option<Arc<Calendar>>>;

/// A parsed status request.
pub(super) struct StatusQuery {
    pub(super) folder: Folder,
    states: Vec<String>,
    within_ms: u64,
    size: usize,
    cursor: String,
}

impl StatusQuery {
    pub(super) fn parse(message: &v1::RotationStatusRequest) -> Result<StatusQuery, Rejection> {
        if message.states.iter().any(|state| v1::RotationState::parse(state).is_none()) {
            let valid: Vec<_> = v1::RotationState::ALL.iter().map(|state| state.as_str()).collect();
            return Err(Rejection::invalid(format!("the valid states are {}", valid.join(", "))));
        }
        Ok(StatusQuery {
            folder: Folder::parse(&message.folder)?,
            states: message.states.clone(),
            within_ms: message.within_ms,
            size: page_size(message.limit),
            cursor: cursor::decode(&message.cursor),
        })
    }

    fn matches(&self, status: &v1::Rotation, now: Stamp) -> bool {
        let is_soon = status.due_at_ms > 0 && status.due_at_ms <= now.plus_ms(self.within_ms).as_ms();
        (self.states.is_empty() || self.states.contains(&status.state)) && (self.within_ms == 0 || is_soon)
    }
}

/// One page, and the cursor of the next one.
pub(super) fn page(view: &View, env: &Environment, query: &StatusQuery, filter: &ListFilter<'_>) -> (Vec<v1::Rotation>, String) {
    let rotation = view.state.rotation().environment(&env.metadata.name);
    if rotation.is_idle() {
        return (Vec::new(), String::new());
    }
    let mut calendars = Calendars::new();
    let now = view.state.stamp();
    let mut below = env.under(&query.folder, &query.cursor).peekable();
    // If no secret lies below the name, the caller may mean the one secret of that name.
    let is_empty = query.cursor.is_empty() && below.peek().is_none();
    let path = convert::path(query.folder.as_str().trim_end_matches('/')).ok().filter(|_| is_empty);
    let below = below.chain(path.and_then(|path| env.secrets.get(&path)));
    let rotated = below.filter(|secret| {
        rotation.runs.contains_key(&secret.id)
            || rotation.queued.contains_key(&secret.id)
            || schedule(view, env, secret).is_some()
    });
    let visible = rotated.filter(|secret| filter.allows(secret.path.as_str()));
    let mut matching = visible
        .map(|secret| secret_status(view, env, secret, &mut calendars))
        .filter(|status| query.matches(status, now))
        .peekable();
    let rotations: Vec<v1::Rotation> = matching.by_ref().take(query.size).collect();
    let is_last = matching.peek().is_none();
    let next = rotations.last().filter(|_| !is_last).map(|last| last.path.clone()).unwrap_or_default();
    (rotations, cursor::encode(next))
}

/// Returns a secret's schedule. A secret that is pulled from an external store has none, because that store is its only writer.
fn schedule<'a>(view: &'a View, env: &Environment, secret: &Secret) -> Option<&'a Arc<Schedule>> {
    let is_pulled = view.state.areas().stores.of(&env.metadata.name).pulled(&secret.path).is_some();
    view.state.rotation().environment(&env.metadata.name).schedule(secret).filter(|_| !is_pulled)
}

/// Returns the rotation status of one secret.
pub(super) fn secret_status(view: &View, env: &Environment, secret: &Secret, calendars: &mut Calendars) -> v1::Rotation {
    let environment = &env.metadata.name;
    let now = view.state.stamp();
    let rotation = view.state.rotation().environment(environment);
    let schedule = schedule(view, env, secret);
    let run = rotation.runs.get(&secret.id);
    let newest = secret.versions.last();
    let timed = schedule.filter(|schedule| schedule.when != When::Never);
    let skipped = timed.and_then(|_| view.state.objection(Trigger::Schedule, environment, secret));
    let due = match (run.filter(|run| !run.is_published()), timed.filter(|_| skipped.is_none())) {
        (Some(run), _) => Some(run.beginning.due),
        (None, Some(schedule)) => next_due(rotation, view.state.areas().posture.expiry(), schedule, secret, calendars),
        (None, None) => None,
    };
    let pending = rotation.queued.get(&secret.id);
    // A requested rotation is due since it was requested, whatever the schedule says.
    let due = due.into_iter().chain(pending.map(|pending| pending.since)).min();
    let cause = run.and_then(|run| run.beginning.asked.as_ref()).or_else(|| pending.map(|pending| &pending.asked));
    let account = run.and_then(|run| run.beginning.account.as_ref());
    let target = schedule.and_then(|schedule| schedule.outside.as_ref());
    let connection = account.map(|account| &account.connection).or_else(|| target.map(|target| &target.connection));
    let is_paused = view.state.keys().sealed(environment).is_some()
        || connection.is_some_and(|name| rotation.connections.get(name).is_none_or(|connection| connection.is_paused));
    let is_due = pending.is_some() || due.is_some_and(|due| due <= now);
    let late_from = |due: Stamp| {
        let calendar = timed.and_then(|schedule| Calendar::new(schedule).ok());
        calendar.map_or(due.plus_ms(limits::LATE_MS), |calendar| calendar.late_from(due))
    };
    let mut status = v1::Rotation {
        environment: environment.to_string(),
        path: secret.path.to_string(),
        state: if is_paused { v1::RotationState::Paused } else { run_state(run, is_due) }.to_string(),
        is_late: due.is_some_and(|due| now >= due && now >= late_from(due)),
        schedule: schedule.map(|schedule| schedule.target.to_string()).unwrap_or_default(),
        skipped: skipped.unwrap_or_default().to_owned(),
        due_at_ms: due.map_or(0, Stamp::as_ms),
        version: secret.newest,
        version_at_ms: newest.map_or(0, |newest| newest.created.as_ms()),
        connection: connection.map(ToString::to_string).unwrap_or_default(),
        user: account.map(|account| account.user.clone()).unwrap_or_default(),
        asked_by: cause.map(|cause| cause.by.to_string()).unwrap_or_default(),
        reason: cause.map(|cause| cause.reason.clone()).unwrap_or_default(),
        is_emergency: cause.is_some_and(|cause| cause.is_emergency) || rotation.is_urgent(secret.id),
        old_value_revoked: view
            .state
            .is_predecessor_revoked(secret)
            .map(|is_revoked| is_revoked && !ExposureView::public(&view.state).has_unrevoked_emergency(environment, secret)),
        ..Default::default()
    };
    if let Some(run) = run {
        status.begun_at_ms = run.begun.as_ms();
        status.failures = run.failures;
        status.last_failure.clone_from(&run.last_failure);
        status.next_try_at_ms = if run.failures > 0 { run.retry_at().as_ms() } else { 0 };
        status.old_version = if run.is_published() { run.beginning.from } else { 0 };
        status.grace_ends_at_ms = if run.phase == Phase::Grace { run.grace_ends().as_ms() } else { 0 };
    }
    status
}

fn run_state(run: Option<&Arc<Run>>, is_due: bool) -> v1::RotationState {
    match run {
        None if is_due => v1::RotationState::Due,
        None => v1::RotationState::Waiting,
        Some(run) => match run.phase {
            Phase::Grace => v1::RotationState::Grace,
            Phase::Ending => v1::RotationState::Ending,
            Phase::Undoing => v1::RotationState::Undoing,
            Phase::Waiting | Phase::Setting if run.failures > 0 => v1::RotationState::Failed,
            Phase::Waiting | Phase::Setting => v1::RotationState::Running,
        },
    }
}

fn next_due(
    rotation: &EnvironmentRotations,
    expiry: &ExpirySettings,
    schedule: &Schedule,
    secret: &Secret,
    calendars: &mut Calendars,
) -> Option<Stamp> {
    let build = || Calendar::new(schedule).ok().map(Arc::new);
    let calendar = calendars.entry(schedule.target.clone()).or_insert_with(build).clone()?;
    Some(calendar.earliest_start(calendar.next_due(rotation, expiry, secret)?))
}
