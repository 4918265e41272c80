//! Notifies the owners of secrets that near the due date for their type, once per version and stage, unless a schedule rotates
//! them. A due date itself never replaces a value.

use super::to_event;
use crate::areas::posture::limits::NOTICE_SECRETS_MAX;
use crate::areas::posture::{PostureEvent, Stage};
use crate::decide::guard::alerts::printable;
use crate::decide::{CommandReply, Context, DecideResult, alert};
use crate::guard::{AlertKind, AlertMessage, Severity, with_manual};
use crate::ids::{EnvironmentName, SecretId, Stamp};
use crate::limits;
use crate::policy::vault_settings::is_setting;
use crate::redaction::mask_tokens;
use crate::rejection::Rejection;
use crate::secret::Secret;
use crate::state::State;
use std::collections::BTreeSet;

/// A notice names this many secrets, as far as they fit into `NAMES_BYTES_MAX`.
const NAMED_MAX: usize = 10;
const NAMES_BYTES_MAX: usize = 512;
const OWNER_BYTES_MAX: usize = 100;

impl State {
    /// The stage of which a secret's owner has yet to be notified at `now`, if any.
    #[must_use]
    pub fn due_notice(&self, environment: &EnvironmentName, secret: &Secret, now: Stamp) -> Option<Stage> {
        let posture = &self.areas.posture;
        let rotation = self.rotation.environment(environment);
        let (stage, _) = posture.expiry().stage_of(secret, now)?;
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
        (!posture.was_notified(secret.id, secret.newest, stage)).then_some(stage)
    }

    /// Whether a notice must wait, because it would only increment an earlier alert's count and reach no sink.
    #[must_use]
    pub fn is_notice_too_soon(&self, environment: &EnvironmentName, owner: &str, stage: Stage, now: Stamp) -> bool {
        self.guard.outbox.find_duplicate(AlertKind::Expiry, &notice_subject(environment, owner, stage), now).is_some()
    }
}

pub(super) fn notify(
    state: &State,
    context: &Context,
    environment: &EnvironmentName,
    owner: &str,
    stage: Stage,
    secrets: &BTreeSet<SecretId>,
) -> DecideResult {
    let mut due = still_due(state, context, environment, secrets, stage)?;
    due.retain(|secret| secret.about.owner == owner);
    due.truncate(NOTICE_SECRETS_MAX);
    if due.is_empty() || state.is_notice_too_soon(environment, owner, stage, context.stamp) {
        return Err(Rejection::not_found("due expiry notice in", environment));
    }
    let versions = due.iter().map(|secret| (secret.id, secret.newest)).collect();
    let notified = to_event(PostureEvent::Notified { environment: environment.clone(), stage, versions });
    let text = notice_text(environment, owner, stage, &due);
    let raised = alert(state, AlertKind::Expiry, Severity::Warning, &notice_subject(environment, owner, stage), text);
    Ok((std::iter::once(notified).chain(raised).collect(), CommandReply::Done))
}

/// Returns the secrets that are still due. The leader planned on an older state.
fn still_due<'a>(
    state: &'a State,
    context: &Context,
    environment: &EnvironmentName,
    secrets: &BTreeSet<SecretId>,
    stage: Stage,
) -> Result<Vec<&'a Secret>, Rejection> {
    let env = state.environment(environment)?;
    let existing = secrets.iter().filter_map(|id| env.secret_by_id(*id)).map(|secret| &**secret);
    let due: Vec<_> = existing.filter(|secret| state.due_notice(environment, secret, context.stamp) == Some(stage)).collect();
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

fn notice_text(environment: &EnvironmentName, owner: &str, stage: Stage, due: &[&Secret]) -> AlertMessage {
    let names: Vec<&str> = due.iter().take(NAMED_MAX).map(|secret| secret.path.as_str()).collect();
    let names = limits::truncate(names.join(", "), NAMES_BYTES_MAX);
    let more = if due.len() > NAMED_MAX { format!(" and {} more", due.len() - NAMED_MAX) } else { String::new() };
    let what = if stage == Stage::Overdue { "overdue for rotation" } else { "soon due for rotation" };
    let text = format!(
        "{what} in {environment} ({}): {names}{more}. `holdfast posture -e {environment} --kind {}` shows the dates and \
         fixes",
        owner_label(owner),
        stage.word()
    );
    with_manual(&text, "use/expiry.md#notices")
}
