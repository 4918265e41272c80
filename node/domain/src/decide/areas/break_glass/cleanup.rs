//! The leader's automatic steps: reminders, the expiry of a request, and the clean-up after a grant.
//!
//! The next step follows from the state and the time alone, so a new leader continues where the old one stopped.

use super::{alerts, parse_line, step_event};
use crate::areas::break_glass::{
    BreakGlassSystemCommand, Closure, ClosureKind, Exposure, ExposureKey, ExposureState, Incident, RequestKind, Step,
};
use crate::areas::exposures::{ExposureCause, VersionId};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext, SYSTEM_PRINCIPAL, Trigger};
use crate::event::Event;
use crate::guard::Severity;
use crate::ids::Stamp;
use crate::limits;
use crate::rejection::Rejection;
use crate::rotation::RotationEvent;
use crate::secret::{Secret, Version, VersionState};
use crate::state::{ExposureView, State};

impl State {
    /// The requests for which the leader has a step to take at `now`.
    pub fn break_glass_due(&self, now: Stamp) -> impl Iterator<Item = u64> + '_ {
        let due = self.areas.break_glass.incidents().filter(move |incident| !next_step(self, incident, now).is_empty());
        due.map(|incident| incident.id())
    }
}

pub(in crate::decide::areas) fn system_command(
    state: &State,
    context: &Context,
    system_command: &BreakGlassSystemCommand,
) -> DecideResult {
    let BreakGlassSystemCommand::Advance { id } = system_command;
    let events = state.areas.break_glass.incident(*id).map(|incident| next_step(state, incident, context.stamp));
    let events = events.filter(|events| !events.is_empty());
    Ok((events.ok_or_else(|| Rejection::not_found("due step of break-glass request", id))?, CommandReply::Done))
}

pub(super) fn close_by_caller(ctx: &RequestContext<'_>, incident: &Incident, ending: ClosureKind, reason: &str) -> DecideResult {
    let by = Some(ctx.token.principal.clone());
    let closure = Closure { ending, at: ctx.context.stamp, by, reason: parse_line("reason", reason)? };
    Ok((close(ctx.state, incident, closure), CommandReply::Done))
}

/// Closes a request or its grant, and raises an alert.
pub(super) fn close(state: &State, incident: &Incident, closure: Closure) -> Vec<Event> {
    let request = &incident.request;
    let step = closure.ending.status().word();
    let what = format!("break-glass request {} of {}", request.id, request.requester);
    let mut text = closure.by.as_ref().map_or_else(|| format!("{what} has {step}"), |by| format!("{what} was {step} by {by}"));
    if !closure.reason.is_empty() {
        text = format!("{text}: {}", closure.reason);
    }
    let mut events = closing_records(state, incident, closure);
    events.extend(alerts::request_alert(state, request, Severity::Warning, step, &text));
    events
}

/// Returns the closing record and the revocations of the grant's tokens, which also invalidate their leases and one-time
/// passwords.
pub(super) fn closing_records(state: &State, incident: &Incident, closure: Closure) -> Vec<Event> {
    let mut events = vec![step_event(incident.id(), Step::Closed(closure))];
    let activity = state.areas.break_glass.activity(incident.id()).filter(|_| incident.request.kind != RequestKind::Root);
    let Some(credentials) = activity.map(|activity| &activity.credentials) else { return events };
    let tokens = credentials.iter().filter_map(|accessor| state.token_by_accessor(accessor));
    // Revoking a token revokes its children, so only the topmost ones are named.
    let topmost = tokens.filter(|token| !state.lineage(token).skip(1).any(|parent| credentials.contains(&parent.accessor)));
    events.extend(topmost.map(|token| Event::TokenRevoked { accessor: token.accessor, principal: token.principal.clone() }));
    events
}

fn next_step(state: &State, incident: &Incident, now: Stamp) -> Vec<Event> {
    let events = match (&incident.closure, incident.token()) {
        (None, _) => state.break_glass_closure(incident, now).map(|closure| close(state, incident, closure)),
        (Some(_), Some(_)) => clean_up(state, incident),
        (Some(_), None) => None,
    };
    events.or_else(|| remind(state, incident, now)).unwrap_or_default()
}

fn remind(state: &State, incident: &Incident, now: Stamp) -> Option<Vec<Event>> {
    let request = &incident.request;
    let id = incident.id();
    let step = || format!("reminder {}", incident.reminders + 1);
    let is_pending = incident.closure.is_none() && incident.grant.is_none() && incident.approved.is_none();
    let alert = if is_pending && incident.reminded.plus_ms(limits::BREAK_GLASS_REMINDER_MS) <= now {
        let missing = (request.profile.approvals as usize).saturating_sub(state.valid_approvals(incident, now).len());
        alerts::approval_alert(state, request, &step(), missing)
    } else {
        let due = state.break_glass_review_due(incident, now).filter(|due| *due <= now && incident.review.is_none())?;
        if due <= incident.reminded && now < incident.reminded.plus_ms(limits::BREAK_GLASS_OVERDUE_REMINDER_MS) {
            return None;
        }
        let text = format!(
            "the review of break-glass request {id} of {} is overdue: run `holdfast break-glass review {id}`",
            request.requester
        );
        alerts::review_alert(state, request, Severity::Critical, "review overdue", &text)
    };
    Some(std::iter::once(step_event(id, Step::Reminded)).chain(alert).collect())
}

/// Starts the rotations that are possible, and records the exposures whose state has changed.
fn clean_up(state: &State, incident: &Incident) -> Option<Vec<Event>> {
    let request = &incident.request;
    let id = incident.id();
    let is_finished = incident.cleaned_up.is_some() && state.open_exposures(incident) == 0;
    let activity = state.areas.break_glass.activity(id).filter(|_| !is_finished)?;
    let open = activity.unresolved.iter().filter_map(|key| Some((key, activity.exposures.get(key)?)));
    let mut changed = open.filter_map(|(key, exposure)| {
        let (next, rotation) = advance(state, incident, key, exposure)?;
        (next != exposure.state).then(|| ((key.clone(), next), rotation))
    });
    let (exposures, rotations): (Vec<_>, Vec<_>) = changed.by_ref().take(limits::BREAK_GLASS_CLEANUP_BATCH_MAX).unzip();
    let is_complete = changed.next().is_none();
    if exposures.is_empty() && incident.cleaned_up.is_some() {
        return None;
    }
    let mut events = vec![step_event(id, Step::CleanedUp { exposures, is_complete })];
    events.extend(rotations.into_iter().flatten());
    if is_complete && incident.cleaned_up.is_none() && incident.review.is_none() {
        let text = format!(
            "the emergency access of {} is over. Exposed secret versions: {}. Read `holdfast break-glass report {id}`, then sign it \
             off with `holdfast break-glass review {id}`",
            request.requester,
            activity.exposures.len()
        );
        events.extend(alerts::review_alert(state, request, Severity::Warning, "review due", &text));
    }
    Some(events)
}

/// The state that an exposure is in now, with the record that starts its rotation if that is the next step. `None` while it has to wait.
fn advance(state: &State, incident: &Incident, key: &ExposureKey, exposure: &Exposure) -> Option<(ExposureState, Option<Event>)> {
    let environment = &key.environment;
    let secret = state.environment(environment).ok()?.secret_by_id(key.secret)?;
    let newest = secret.versions.last()?;
    let rotations = state.rotation.environment(environment);
    let run = rotations.runs.get(&secret.id);
    if newest.state == VersionState::Destroyed {
        // The value still works where it was issued. Only a reviewer can confirm that the secret is retired.
        return Some((if incident.review.is_some() { ExposureState::Replaced } else { ExposureState::NeedsReplacement }, None));
    }
    if state.is_still_forwarded(incident, key, secret) {
        return Some((ExposureState::NeedsReplacement, None));
    }
    if !is_known_to_requester(state, incident, key, exposure, newest) {
        // The old value still logs in until the rotation's grace period is over.
        let is_in_grace = run.is_some_and(|run| {
            let from = secret.version(run.beginning.from);
            run.is_published() && from.is_none_or(|from| is_known_to_requester(state, incident, key, exposure, from))
        });
        let done = if newest.created_by.as_str() == SYSTEM_PRINCIPAL { ExposureState::Rotated } else { ExposureState::Replaced };
        return Some((if is_in_grace { ExposureState::Rotating } else { done }, None));
    }
    let cause = ExposureCause::BreakGlass(incident.id());
    let exposures = ExposureView::unrestricted(state).for_secret(environment, secret);
    if exposures.iter().any(|exposed| *exposed.cause == cause && exposed.sign_off.is_some()) {
        return Some((ExposureState::SignedOff, None));
    }
    let is_replacing = run.is_some_and(|run| !run.is_published() && !run.is_given_up && run.beginning.from == secret.newest);
    if is_replacing || rotations.queued.contains_key(&secret.id) {
        return Some((ExposureState::Rotating, None));
    }
    // A cancelled rotation is not started again. Nor is one started for a root token, which may have read everything to verify a restore.
    let should_rotate = exposure.state == ExposureState::Exposed && incident.request.kind != RequestKind::Root;
    if !should_rotate || secret.live().is_none() || !state.may_replace(Trigger::BreakGlass, environment, secret) {
        return Some((ExposureState::NeedsReplacement, None));
    }
    // During the grace period of an earlier rotation, the request is queued until that ends.
    let can_start = run.is_none_or(|run| run.is_published()) && state.keys.check_unsealed(environment).is_ok();
    can_start.then(|| (ExposureState::Rotating, Some(rotation_event(incident, key, secret))))
}

/// Whether a version has an exposed credential, or one that the requester wrote during the grant.
fn is_known_to_requester(state: &State, incident: &Incident, key: &ExposureKey, exposure: &Exposure, version: &Version) -> bool {
    let read = state.values_of(VersionId { secret: key.secret, number: key.version });
    let is_same = version.number == key.version
        || version.reuse.whole().is_some_and(|whole| Some(whole) == exposure.fingerprint)
        || read.iter().any(|value| version.credentials().contains(&value.fingerprint));
    let is_during_grant = incident.closure.as_ref().is_some_and(|closure| version.created <= closure.at);
    let is_by_requester = version.created_by == incident.request.requester && version.number > key.version && is_during_grant;
    is_same || is_by_requester
}

fn rotation_event(incident: &Incident, key: &ExposureKey, secret: &Secret) -> Event {
    Event::Rotation(RotationEvent::Wanted {
        environment: key.environment.clone(),
        path: secret.path.clone(),
        secret: secret.id,
        reason: format!("v{} was exposed under break-glass request {}", key.version, incident.id()),
        is_emergency: false,
    })
}
