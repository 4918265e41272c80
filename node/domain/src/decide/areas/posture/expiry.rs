//! Handles secrets that near the rotation due date for their type. A schedule takes precedence. Without one, a generated value is
//! rotated, and the owner of any other value is notified once per version and stage.

use super::to_event;
use crate::areas::posture::limits::{EXPIRY_ROTATIONS_MAX, NOTICE_SECRETS_MAX};
use crate::areas::posture::{ExpiryStep, PostureEvent, Stage};
use crate::decide::guard::alerts::printable;
use crate::decide::{CommandReply, Context, DecideResult, Trigger, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity, with_manual};
use crate::ids::{EnvironmentName, SecretId, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::policy::vault_settings::is_setting;
use crate::redaction::mask_tokens;
use crate::rejection::Rejection;
use crate::rotation::RotationEvent;
use crate::secret::Secret;
use crate::state::State;
use std::collections::BTreeSet;

/// A notice names this many secrets, as far as they fit into `NAMES_BYTES_MAX`.
const NAMED_MAX: usize = 10;
const NAMES_BYTES_MAX: usize = 512;
const OWNER_BYTES_MAX: usize = 100;

impl State {
    /// What the leader has to do about a secret at `now`, if anything.
    #[must_use]
    pub fn expiry_step(&self, environment: &EnvironmentName, secret: &Secret, now: Stamp) -> Option<ExpiryStep> {
        let posture = &self.areas.posture;
        let rotation = self.rotation.environment(environment);
        let (stage, _) = posture.expiry().stage_of(secret, now)?;
        // During an upgrade, wait for the log entry that switches automatic rotation off (see `upgrade`).
        if self.members.is_level_rising() {
            return None;
        }
        // A notice would ask the owner of a canary to replace it.
        let is_handled = self.areas.protection.is_canary(secret.id)
            || rotation.runs.contains_key(&secret.id)
            || rotation.queued.contains_key(&secret.id)
            || self.active_schedule(environment, secret).is_some();
        if is_handled
            || is_setting(environment, &secret.path)
            || self.check_unsealed_at(environment, secret.path.as_str()).is_err()
        {
            return None;
        }
        if self.expiry_rotation(environment, secret).is_some() {
            return Some(ExpiryStep::Rotate);
        }
        (!posture.was_notified(secret.id, secret.newest, stage)).then_some(ExpiryStep::Notify(stage))
    }

    /// When a secret without a schedule is rotated because of its type's date.
    #[must_use]
    pub fn expiry_rotation(&self, environment: &EnvironmentName, secret: &Secret) -> Option<Stamp> {
        let expiry = self.areas.posture.expiry();
        let start = expiry.lead_start_of(secret).filter(|_| expiry.is_automatic() && !is_setting(environment, &secret.path))?;
        let is_unscheduled = self.rotation.environment(environment).schedule(secret).is_none();
        (is_unscheduled && self.may_replace(Trigger::Expiry, environment, secret)).then_some(start)
    }

    /// Whether a notice must wait, because it would only increment an earlier alert's count and reach no sink.
    #[must_use]
    pub fn is_notice_too_soon(&self, environment: &EnvironmentName, owner: &str, stage: Stage, now: Stamp) -> bool {
        self.guard.outbox.find_duplicate(AlertKind::Expiry, &notice_subject(environment, owner, stage), now).is_some()
    }
}

pub(super) fn rotate(
    state: &State,
    context: &Context,
    environment: &EnvironmentName,
    secrets: &BTreeSet<SecretId>,
) -> DecideResult {
    let wanted = |secret: &Secret| {
        Event::Rotation(RotationEvent::Wanted {
            environment: environment.clone(),
            path: secret.path.clone(),
            secret: secret.id,
            reason: format!("v{} is due by its type {}", secret.newest, secret.about.kind.word()),
            is_emergency: false,
        })
    };
    let due = still_due(state, context, environment, secrets, ExpiryStep::Rotate)?;
    let environment = Some(environment.clone());
    let first = Event::Observed { operation: Operation::ExpiryRotate, environment, subject: String::new() };
    Ok((std::iter::once(first).chain(due.into_iter().take(EXPIRY_ROTATIONS_MAX).map(wanted)).collect(), CommandReply::Done))
}

pub(super) fn notify(
    state: &State,
    context: &Context,
    environment: &EnvironmentName,
    owner: &str,
    stage: Stage,
    secrets: &BTreeSet<SecretId>,
) -> DecideResult {
    let mut due = still_due(state, context, environment, secrets, ExpiryStep::Notify(stage))?;
    due.retain(|secret| secret.about.owner == owner);
    due.truncate(NOTICE_SECRETS_MAX);
    if due.is_empty() || state.is_notice_too_soon(environment, owner, stage, context.stamp) {
        return Err(Rejection::not_found("due expiry notice in", environment));
    }
    let versions = due.iter().map(|secret| (secret.id, secret.newest)).collect();
    let notified = to_event(PostureEvent::Notified { environment: environment.clone(), stage, versions });
    let text = notice_text(state, environment, owner, stage, &due);
    let raised = alert(state, AlertKind::Expiry, Severity::Warning, &notice_subject(environment, owner, stage), text);
    Ok((std::iter::once(notified).chain(raised).collect(), CommandReply::Done))
}

/// Returns the secrets that are still due. The leader planned on an older state.
fn still_due<'a>(
    state: &'a State,
    context: &Context,
    environment: &EnvironmentName,
    secrets: &BTreeSet<SecretId>,
    step: ExpiryStep,
) -> Result<Vec<&'a Secret>, Rejection> {
    let env = state.environment(environment)?;
    let existing = secrets.iter().filter_map(|id| env.secret_by_id(*id)).map(|secret| &**secret);
    let due: Vec<_> = existing.filter(|secret| state.expiry_step(environment, secret, context.stamp) == Some(step)).collect();
    if due.is_empty() { Err(Rejection::not_found("expiring secret in", environment)) } else { Ok(due) }
}

fn notice_subject(environment: &EnvironmentName, owner: &str, stage: Stage) -> String {
    format!("{} in {environment}: {}", stage.word(), owner_label(owner))
}

/// Sanitizes the owner as alerts sanitize their subjects, so that the lookup of an earlier alert matches.
fn owner_label(owner: &str) -> String {
    if owner.is_empty() {
        return "no owner".to_owned();
    }
    let label = printable(&mask_tokens(owner.to_owned()));
    format!("owner {}", limits::truncate(label, OWNER_BYTES_MAX))
}

fn notice_text(state: &State, environment: &EnvironmentName, owner: &str, stage: Stage, due: &[&Secret]) -> String {
    let names: Vec<&str> = due.iter().take(NAMED_MAX).map(|secret| secret.path.as_str()).collect();
    let names = limits::truncate(names.join(", "), NAMES_BYTES_MAX);
    let more = if due.len() > NAMED_MAX { format!(" and {} more", due.len() - NAMED_MAX) } else { String::new() };
    let what = if stage == Stage::Overdue { "overdue for rotation" } else { "soon due for rotation" };
    let is_opt_in = due.iter().any(|secret| state.may_replace(Trigger::Expiry, environment, secret));
    let opt_in = if is_opt_in { "; `holdfast expiry set --automatic on` lets Holdfast rotate the generated ones" } else { "" };
    let text = format!(
        "{what} in {environment} ({}): {names}{more}. `holdfast posture -e {environment} --kind {}` shows the dates and \
         fixes{opt_in}",
        owner_label(owner),
        stage.word()
    );
    with_manual(&text, "use/expiry.md#notices")
}
